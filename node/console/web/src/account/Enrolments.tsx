// The people who wait for an account. Operators and the managers of groups see this list.

import type { ReactNode } from "react";
import type { DecideEnrolment, Enrolment } from "../api/generated";
import { fullTime } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { Table } from "../ui/Table";

interface Props {
  enrolments: Enrolment[];
  /** Completes an action with how this person makes the decision. */
  decide: (decision: (name: string) => DecideEnrolment) => Pick<Action, "run" | "call" | "command">;
}

export function EnrolmentTable({ enrolments, decide }: Props): ReactNode {
  const actions = ({ id, name, identity }: Enrolment): ReactNode => (
    <>
      <ActionButton
        action={{
          label: t("Approve"),
          description: t("This creates an account with a personal space for {name}.", { name: identity }),
          fields: [{ name: "name", label: t("User name"), initial: name }],
          ...decide((typed) => ({ id, approve: true, name: typed === name ? null : typed })),
        }}
      />
      <ActionButton
        action={{
          label: t("Reject"),
          isDangerous: true,
          plan: async () => t("{name} gets no account, and can ask again.", { name }),
          ...decide(() => ({ id, approve: false })),
        }}
      />
    </>
  );
  return (
    <Table
      label={t("Requests for an account")}
      items={enrolments}
      id={({ id }) => id}
      empty={t("Nobody is waiting for approval.")}
      columns={[
        [t("Name"), ({ name }) => name],
        [t("Person (unverified)"), ({ person }) => person],
        [t("Mail address"), ({ email }) => email],
        [t("Identity provider"), ({ issuer }) => issuer],
        [t("When"), ({ requested }) => fullTime(requested)],
        [t("Actions"), actions, "actions"],
      ]}
    />
  );
}

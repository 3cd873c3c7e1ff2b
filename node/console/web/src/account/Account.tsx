// The person's account: usage, ways to sign in, and the groups that they manage.

import type { ReactNode } from "react";
import { own } from "../api/calls";
import type { Group, GroupRole, UserDetails } from "../api/generated";
import { useOwn } from "../api/queries";
import { session, signIn } from "../session";
import { fullTime, list } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { groupRoleField, groupRoleName } from "../ui/fields";
import { Card, Page } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Facts, Table } from "../ui/Table";
import { EnrolmentTable } from "./Enrolments";

export function Account(): ReactNode {
  const account = useOwn("GetAccount");
  const operate = !session.operator && session.may_operate && (
    <a className="text" href="/sign-in?next=operate">
      {t("Sign in as an operator")}
    </a>
  );
  return (
    <Page title={t("Account")} tools={operate}>
      <Loaded query={account}>
        {({ user }) => (
          <>
            <Card title={user.name} span={6}>
              <Facts
                facts={[
                  [t("Mail address"), user.email],
                  [t("Home site"), user.home],
                  [t("Groups"), list(user.groups.map(({ group, role }) => `${group} (${groupRoleName(role)})`))],
                  [t("Ends"), user.expires ? fullTime(user.expires) : t("Never")],
                ]}
              />
            </Card>
            <Identities user={user} />
            {user.groups.some(({ role }) => role === "manager") && <Managed />}
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Identities({ user }: { user: UserDetails }): ReactNode {
  const remove = (identity: string): Action => ({
    label: t("Remove"),
    isDangerous: true,
    description: t("You cannot sign in through {name} afterwards.", { name: identity }),
    run: () => own("UnlinkOwnIdentity", { identity }),
  });
  const revoke: Action = {
    label: t("Revoke everything"),
    isDangerous: true,
    description: t("All your keys, links, logins and sessions end at all sites, including this one. Your files stay."),
    confirmation: user.name,
    run: () => own("RevokeOwnCredentials", {}).then(signIn),
  };
  const tools = (
    <>
      <a className="button small" href="/identities">
        {t("Change or add")}
      </a>
      <ActionButton action={revoke} />
    </>
  );
  return (
    <Card title={t("Ways to sign in")} span={6} tools={tools}>
      {user.identities.map((identity) => (
        <div key={identity} className="row entry">
          <span className="grow">{identity === "password" ? t("Password") : identity}</span>
          <ActionButton action={user.identities.length > 1 && remove(identity)} />
        </div>
      ))}
    </Card>
  );
}

function Managed(): ReactNode {
  const [groups, waiting] = [useOwn("ListManagedGroups"), useOwn("ListManagedEnrolments")];
  return (
    <>
      <Loaded query={groups}>
        {(found) => found.groups.map((group) => <ManagedGroup key={group.id} group={group} />)}
      </Loaded>
      <Card title={t("Requests for an account")}>
        <Loaded query={waiting}>
          {({ enrolments }) => (
            <EnrolmentTable
              enrolments={enrolments}
              decide={(decision) => ({ run: (values) => own("DecideManagedEnrolment", decision(values("name"))) })}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}

function ManagedGroup({ group: { name: group, members } }: { group: Group }): ReactNode {
  const managers = members.filter(({ role }) => role === "manager").map(({ user }) => user);
  const warningFor = (user: string): ReactNode =>
    managers.length === 1 &&
    managers[0] === user && (
      <p>{t("The group will have no manager. Only an operator can then add members or name a new manager.")}</p>
    );
  const add: Action = {
    label: t("Add a member"),
    question: async (values) => values("role") !== "manager" && warningFor(values("user")),
    fields: [{ name: "user", label: t("User name") }, groupRoleField()],
    run: (values) => own("SetManagedMember", { group, user: values("user"), role: values("role") as GroupRole }),
  };
  const create: Action = {
    label: t("New space"),
    fields: [{ name: "bucket", label: t("Name"), initial: `${group}-` }],
    run: (values) => own("CreateManagedBucket", { group, bucket: values("bucket") }),
  };
  const remove = (user: string): Action => ({
    label: t("Remove"),
    isDangerous: true,
    description: (
      <>
        <p>{t("This ends the access of: {name}", { name: user })}</p>
        {managers.includes(user) && (
          <p>{t("The links that this person has made in the group’s spaces stop working.")}</p>
        )}
        {warningFor(user)}
      </>
    ),
    run: () => own("SetManagedMember", { group, user, role: null }),
  });
  const tools = (
    <>
      <ActionButton action={add} />
      <ActionButton action={create} />
    </>
  );
  return (
    <Card title={t("Group {name}", { name: group })} span={6} tools={tools}>
      <Table
        label={t("Members")}
        items={members}
        id={({ user }) => user}
        empty={t("There is nothing here yet.")}
        columns={[
          [t("Name"), ({ user }) => user],
          [t("Role"), ({ role }) => groupRoleName(role)],
          [t("Actions"), ({ user }) => <ActionButton action={remove(user)} />, "actions"],
        ]}
      />
    </Card>
  );
}

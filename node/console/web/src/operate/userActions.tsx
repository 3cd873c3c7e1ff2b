// What operators do with the account of a user.

import type { ReactNode } from "react";
import { admin } from "../api/calls";
import type { Role, User, UserInvited } from "../api/generated";
import { fullTime, list, size } from "../text/format";
import { ctl } from "../text/shell";
import type { Action, Values } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { adminRoleName, lifetimeField, lifetimeOption, lifetimeS, NewKey } from "../ui/fields";
import { Facts } from "../ui/Table";
import { mailingReset, restoringFor } from "./helpDesk";
import { t } from "./text";

function Invitation({ invited: { name, url, expires, mailed } }: { invited: UserInvited }): ReactNode {
  return (
    <>
      <p>
        {t("With this link, {name} chooses a password. It works once, until {time}.", {
          name,
          time: fullTime(expires),
        })}{" "}
        {mailed && t("It was also sent by mail.")}
      </p>
      <Copy label={t("Link")} text={url} />
    </>
  );
}

export function invitation(hasLinkedSites: boolean): Action {
  return {
    label: t("Invite a user"),
    call: "InviteUser",
    fields: [
      { name: "name", label: t("User name") },
      { name: "email", label: t("Mail address"), isOptional: true },
      lifetimeField(""),
      {
        name: "replicate",
        label: t("Replicate the bucket to all linked sites"),
        type: "checkbox",
        when: () => hasLinkedSites,
      },
    ],
    command: (values) =>
      ctl(
        "user invite",
        values("name"),
        ["--email", values("email")],
        lifetimeOption(values),
        values("replicate") && "--replicate",
      ),
    run: async (values) => {
      const request = {
        name: values("name"),
        email: values("email") || null,
        lifetime_s: lifetimeS(values),
        replicate: values("replicate") !== "",
      };
      return <Invitation invited={await admin("InviteUser", request)} />;
    },
  };
}

/** Suspends or bans a user, or lifts that. The two differ only in their reach. */
function blocking(user: string, call: "SuspendUser" | "BanUser", isBlocked: boolean): Action {
  const [block, lift, blockCommand, liftCommand] =
    call === "SuspendUser"
      ? [t("Suspend at all sites"), t("Lift the suspension"), "user suspend", "user resume"]
      : [t("Ban at this site"), t("Lift the ban"), "user ban", "user unban"];
  const run = (values: Values): Promise<unknown> => {
    const request = { user, reason: values("reason") || null };
    return call === "SuspendUser"
      ? admin(call, { ...request, suspended: !isBlocked })
      : admin(call, { ...request, banned: !isBlocked });
  };
  if (isBlocked) return { label: lift, title: user, call, run, command: () => ctl(liftCommand, user) };
  return {
    label: block,
    title: user,
    call,
    run,
    isDangerous: true,
    fields: [{ name: "reason", label: t("Reason"), isOptional: true }],
    plan: async () => t("The user cannot sign in, and their keys and links stop working. No data is deleted."),
    command: (values) => ctl(blockCommand, user, ["--reason", values("reason")]),
  };
}

export function userActions({ name: user, state }: Pick<User, "name" | "state">): Array<Action | false> {
  const [title, isDangerous] = [user, true];
  return [
    restoringFor(user),
    mailingReset(user),
    blocking(user, "SuspendUser", state === "suspended"),
    blocking(user, "BanUser", state === "banned"),
    {
      label: t("Set the end of the account"),
      title,
      call: "SetUserLifetime",
      fields: [lifetimeField("365")],
      command: (values) => ctl("user expire", user, values("days") ? ["--after", `${values("days")}d`] : "--never"),
      run: (values) => admin("SetUserLifetime", { user, lifetime_s: lifetimeS(values) }),
    },
    {
      label: t("Reset the password"),
      title,
      call: "ResetPassword",
      command: () => ctl("user reset-password", user),
      run: async () => <Invitation invited={await admin("ResetPassword", { user })} />,
    },
    {
      label: t("New key"),
      title,
      call: "CreateKey",
      fields: [{ name: "name", label: t("What it is for"), isOptional: true }, lifetimeField("365")],
      command: (values) => ctl("key create", user, ["--name", values("name")], lifetimeOption(values)),
      run: async (values) => (
        <NewKey
          created={await admin("CreateKey", { user, name: values("name") || null, lifetime_s: lifetimeS(values) })}
        />
      ),
    },
    {
      label: t("Grant a role"),
      title,
      call: "GrantRole",
      fields: [
        {
          name: "role",
          label: t("Role"),
          options: (["auditor", "help-desk", "operator"] as const).map((role) => [role, adminRoleName(role)]),
        },
      ],
      plan: async () => t("The user gets a new admin key. An earlier one stops working."),
      command: (values) => ctl("role grant", user, values("role")),
      run: async (values) => <NewKey created={await admin("GrantRole", { user, role: values("role") as Role })} />,
    },
    {
      label: t("Revoke everything"),
      title,
      isDangerous,
      call: "RevokeCredentials",
      plan: async () => {
        const { keys } = await admin("ListKeys", { user });
        return t(
          "{count, plural, one {# key} other {# keys}} and all tokens, links and sessions end for good. The user can still sign in.",
          { count: keys.length },
        );
      },
      command: () => ctl("user revoke", user),
      run: () => admin("RevokeCredentials", { user }),
    },
    {
      label: t("Hand the buckets over"),
      title,
      isDangerous,
      call: "HandOverUser",
      description: t("The account loses its identities, keys and memberships, and stays suspended."),
      fields: [{ name: "to", label: t("New owner") }],
      confirmation: user,
      plan: async (values) => {
        const to = values("to");
        const plan = await admin("HandOverUser", { user, to, dry_run: true });
        const { buckets, elsewhere, keys, identities, bytes, shares, quota_percent: percent } = plan;
        return (
          <>
            <Facts
              facts={[
                [t("Buckets"), list(buckets) || t("None")],
                [t("Size"), size(bytes ?? 0)],
                [t("Shares and links that end"), shares],
                [t("Access keys"), keys],
                [t("Ways to sign in"), identities],
                [t("To hand over at other sites"), list(elsewhere ?? [])],
              ]}
            />
            {typeof percent === "number" && (
              <p className={percent < 100 ? undefined : "error"}>
                {t("{name} will then use {percent, number} % of the quota.", { name: to, percent })}{" "}
                {percent >= 100 && t("Uploads will fail until you raise it.")}
              </p>
            )}
          </>
        );
      },
      command: (values) => ctl("user hand-over", user, ["--to", values("to")]),
      run: (values) => admin("HandOverUser", { user, to: values("to") }),
    },
    {
      label: t("Delete"),
      title,
      isDangerous,
      call: "DeleteUser",
      confirmation: user,
      plan: async () => {
        const { buckets } = await admin("GetUser", { user });
        return buckets.length > 0
          ? t("This fails while the user owns buckets: {names}", { names: list(buckets) })
          : t("The account and its keys are deleted for good.");
      },
      command: () => ctl("user delete", user),
      run: () => admin("DeleteUser", { user }),
    },
  ];
}

// One user as operators see them: the account, its keys, and its shares.

import type { ReactNode } from "react";
import { KeyTable } from "../account/Keys";
import { admin } from "../api/calls";
import type { AccountState, Key, Share } from "../api/generated";
import { useAdmin } from "../api/queries";
import { pathOf } from "../files/paths";
import { may } from "../session";
import { accessOf, audienceOf } from "../sharing/actions";
import { fullTime, list, visible } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionButton, ActionMenu } from "../ui/actions";
import { groupRoleName } from "../ui/fields";
import { Status } from "../ui/Icon";
import { Card } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Facts, Table } from "../ui/Table";
import { Diagnosis } from "./helpDesk";
import { t } from "./text";
import { userActions } from "./userActions";

export function UserState({ state }: { state?: AccountState | null }): ReactNode {
  if (!state || state === "active") return <Status tone="good">{t("Active")}</Status>;
  return (
    <Status tone="warn">
      {{ suspended: t("Suspended"), expired: t("Expired"), banned: t("Banned"), lapsed: t("Lapsed") }[state]}
    </Status>
  );
}

function keyActions({ access_key, enabled }: Key): Action[] {
  const plan = async (): Promise<string> => t("Programs that use this key stop working.");
  return [
    {
      label: enabled ? t("Disable") : t("Enable"),
      title: access_key,
      call: "SetKeyEnabled",
      plan: enabled ? plan : undefined,
      command: () => (enabled ? ctl("key disable", access_key) : ctl("key enable", access_key)),
      run: () => admin("SetKeyEnabled", { access_key, enabled: !enabled }),
    },
    {
      label: t("Delete"),
      title: access_key,
      call: "DeleteKey",
      isDangerous: true,
      plan,
      command: () => ctl("key delete", access_key),
      run: () => admin("DeleteKey", { access_key }),
    },
  ];
}

export function UserDetails({ user }: { user: string }): ReactNode {
  const [details, keys, shares] = [
    useAdmin("GetUser", { user }),
    useAdmin("ListKeys", { user }),
    useAdmin("ListShares", { owner: user }),
  ];
  const revoke = (share: Share): Action => ({
    label: t("Revoke"),
    call: "RevokeShare",
    isDangerous: true,
    plan: async () => t("This ends the access of: {name}", { name: audienceOf(share) }),
    command: () => ctl("user revoke-share", user, share.id),
    run: () => admin("RevokeShare", { owner: user, id: share.id }),
  });
  return (
    <Loaded query={details}>
      {(account) => (
        <>
          <Card title={account.name} tools={<ActionMenu name={account.name} actions={userActions(account)} />}>
            <Facts
              facts={[
                [t("State"), <UserState key="state" state={account.state} />],
                [t("Reason"), account.reason],
                [t("Mail address"), account.email],
                [t("Home site"), account.home],
                [t("Ways to sign in"), list(account.identities)],
                [t("Last sign-in"), account.last_sign_in ? fullTime(account.last_sign_in) : t("Never")],
                [t("Ends"), account.expires ? fullTime(account.expires) : t("Never")],
                [t("Groups"), list(account.groups.map(({ group, role }) => `${group} (${groupRoleName(role)})`))],
                [t("Buckets"), list(account.buckets)],
              ]}
            />
          </Card>
          <Diagnosis user={account.name} />
          {may("ListKeys") && (
            <Card title={t("Access keys")}>
              <Loaded query={keys}>
                {(found) => (
                  <KeyTable
                    keys={found.keys}
                    actions={(key) => <ActionMenu name={key.access_key} actions={keyActions(key)} />}
                  />
                )}
              </Loaded>
            </Card>
          )}
          {may("ListShares") && (
            <Card title={t("Shares and links")}>
              <Loaded query={shares}>
                {({ given }) => (
                  <Table
                    label={t("Shares and links")}
                    items={given}
                    id={({ id }) => id}
                    empty={t("There is nothing here yet.")}
                    columns={[
                      [t("Name"), ({ bucket, path }) => visible(pathOf({ bucket, key: path })), "wide"],
                      [t("Shared with"), audienceOf],
                      [t("Access"), accessOf],
                      [t("Actions"), (share) => <ActionButton action={revoke(share)} />, "actions"],
                    ]}
                  />
                )}
              </Loaded>
            </Card>
          )}
        </>
      )}
    </Loaded>
  );
}

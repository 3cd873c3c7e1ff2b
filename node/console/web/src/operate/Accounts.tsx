// The people of the site: requests for an account, users, groups and roles.

import type { ReactNode } from "react";
import { Link } from "wouter";
import { EnrolmentTable } from "../account/Enrolments";
import { admin } from "../api/calls";
import type { DecideEnrolment, Group, GroupRole } from "../api/generated";
import { useAdmin } from "../api/queries";
import { list, shortTime } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionButton, ActionMenu } from "../ui/actions";
import { adminRoleName, groupRoleField, groupRoleName } from "../ui/fields";
import { Card, Page, Search, useFilter, useParameter } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Table } from "../ui/Table";
import { t } from "./text";
import { UserDetails, UserState } from "./UserDetails";
import { invitation, userActions } from "./userActions";

export function Accounts(): ReactNode {
  const user = useParameter("user");
  if (user) {
    return (
      <Page title={`${t("Accounts")} · ${user}`}>
        <UserDetails user={user} />
      </Page>
    );
  }
  return (
    <Page title={t("Accounts")} tools={<Search label={t("Filter")} />}>
      <Requests />
      <Users />
      <Groups />
      <Roles />
    </Page>
  );
}

function Requests(): ReactNode {
  const command = ({ id, approve, name }: DecideEnrolment): string =>
    approve ? ctl("enrolment approve", id, ["--name", name]) : ctl("enrolment reject", id);
  return (
    <Card title={t("Requests for an account")}>
      <Loaded query={useAdmin("ListEnrolments")}>
        {({ enrolments }) => (
          <EnrolmentTable
            enrolments={enrolments}
            decide={(decision) => ({
              call: "DecideEnrolment",
              command: (values) => command(decision(values("name"))),
              run: (values) => admin("DecideEnrolment", decision(values("name"))),
            })}
          />
        )}
      </Loaded>
    </Card>
  );
}

function Users(): ReactNode {
  const [filter, hasLinkedSites] = [useFilter(), Boolean(useAdmin("ListSites").data?.sites.length)];
  return (
    <Card title={t("Users")} tools={<ActionButton className="primary small" action={invitation(hasLinkedSites)} />}>
      <Loaded query={useAdmin("ListUsers")}>
        {({ users }) => (
          <Table
            label={t("Users")}
            items={filter(users, ({ name, email }) => `${name} ${email}`).sort((a, b) => a.name.localeCompare(b.name))}
            id={({ id }) => id}
            empty={t("There is nothing here yet.")}
            columns={[
              [
                t("Name"),
                ({ name }) => <Link href={`/operate/accounts?user=${encodeURIComponent(name)}`}>{name}</Link>,
              ],
              [t("Mail address"), ({ email }) => email],
              [t("Created"), ({ created }) => shortTime(created)],
              [t("State"), ({ state }) => <UserState state={state} />],
              [t("Actions"), (user) => <ActionMenu name={user.name} actions={userActions(user)} />, "actions"],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function groupActions({ name: group, members, buckets }: Group): Array<Action | false> {
  return [
    {
      label: t("Add a member"),
      title: group,
      call: "SetGroupMember",
      fields: [{ name: "user", label: t("User name") }, groupRoleField()],
      command: (values) => ctl("group add", group, values("user"), ["--role", values("role")]),
      run: (values) => admin("SetGroupMember", { group, user: values("user"), role: values("role") as GroupRole }),
    },
    members.length > 0 && {
      label: t("Remove a member"),
      title: group,
      call: "SetGroupMember",
      isDangerous: true,
      fields: [{ name: "user", label: t("User name"), options: members.map(({ user }) => [user, user]) }],
      plan: async (values) => t("This ends the access of: {name}", { name: values("user") }),
      command: (values) => ctl("group remove", group, values("user")),
      run: (values) => admin("SetGroupMember", { group, user: values("user"), role: null }),
    },
    {
      label: t("New bucket"),
      title: group,
      call: "CreateGroupBucket",
      fields: [{ name: "bucket", label: t("Name") }],
      command: (values) => ctl("group create-bucket", group, values("bucket")),
      run: (values) => admin("CreateGroupBucket", { group, bucket: values("bucket") }),
    },
    buckets.length === 0 && {
      label: t("Delete"),
      title: group,
      call: "DeleteGroup",
      isDangerous: true,
      confirmation: group,
      plan: async () =>
        t("This ends the access of: {name}", { name: list(members.map(({ user }) => user)) || t("None") }),
      command: () => ctl("group delete", group),
      run: () => admin("DeleteGroup", { group }),
    },
  ];
}

function Groups(): ReactNode {
  const filter = useFilter();
  const create: Action = {
    label: t("New group"),
    call: "CreateGroup",
    fields: [
      { name: "name", label: t("Name") },
      { name: "manager", label: t("Manager"), isOptional: true },
    ],
    command: (values) => ctl("group create", values("name"), ["--manager", values("manager")]),
    run: (values) => admin("CreateGroup", { name: values("name"), manager: values("manager") || null }),
  };
  return (
    <Card title={t("Groups")} tools={<ActionButton action={create} />}>
      <Loaded query={useAdmin("ListGroups")}>
        {({ groups }) => (
          <Table
            label={t("Groups")}
            items={filter(groups, ({ name }) => name)}
            id={({ id }) => id}
            empty={t("There is nothing here yet.")}
            columns={[
              [t("Name"), ({ name }) => name],
              [
                t("Members"),
                ({ members, mappings }) =>
                  list(
                    [...members, ...mappings].map(
                      (member) => `${"user" in member ? member.user : member.asserted} (${groupRoleName(member.role)})`,
                    ),
                  ),
                "wide",
              ],
              [t("Buckets"), ({ buckets }) => list(buckets), "wide"],
              [t("Actions"), (group) => <ActionMenu name={group.name} actions={groupActions(group)} />, "actions"],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function Roles(): ReactNode {
  const revoke = (user: string): Action => ({
    label: t("Revoke"),
    title: user,
    call: "RevokeRole",
    isDangerous: true,
    plan: async () => t("The admin key of the user stops working, and its sessions end."),
    command: () => ctl("role revoke", user),
    run: () => admin("RevokeRole", { user }),
  });
  return (
    <Card title={t("Operators and auditors")}>
      <Loaded query={useAdmin("ListRoles")}>
        {({ holders }) => (
          <Table
            label={t("Operators and auditors")}
            items={holders}
            id={({ user }) => user}
            empty={t("Nobody has a role. Root grants one in the menu of a user.")}
            columns={[
              [t("Name"), ({ user }) => user],
              [t("Role"), ({ role }) => adminRoleName(role)],
              [t("Created"), ({ granted }) => shortTime(granted)],
              [t("Actions"), ({ user }) => <ActionButton action={revoke(user)} />, "actions"],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

// The access keys of a person.

import type { ReactNode } from "react";
import { own } from "../api/calls";
import type { Key, ScopePart } from "../api/generated";
import { useOwn } from "../api/queries";
import { spaceName } from "../files/names";
import { pathOf } from "../files/paths";
import { useSpaces } from "../files/Spaces";
import { list, shortTime, visible } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { lifetimeField, lifetimeS, NewKey } from "../ui/fields";
import { Status } from "../ui/Icon";
import { Card, Page } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Table } from "../ui/Table";

function describeScope({ scope = [], login }: Key): string {
  const part = ({ bucket, prefix, read, write }: ScopePart): string =>
    `${visible(pathOf({ bucket, key: prefix }))} (${list([read && t("read"), write && t("write")].filter((word) => word !== false))})`;
  return login ? "mucuractl login" : list(scope.map(part)) || t("Everything");
}

export function KeyTable({ keys, actions }: { keys: Key[]; actions: (key: Key) => ReactNode }): ReactNode {
  return (
    <Table
      label={t("Access keys")}
      items={keys}
      id={({ access_key }) => access_key}
      empty={t("There are no access keys.")}
      columns={[
        [t("Name"), ({ name = "" }) => visible(name)],
        [t("Access key"), ({ access_key }) => <code>{access_key}</code>],
        [
          t("Access"),
          (key) => (key.enabled ? describeScope(key) : <Status tone="warn">{t("Disabled")}</Status>),
          "wide",
        ],
        [t("Last used"), ({ last_used }) => (last_used ? shortTime(last_used) : t("Never"))],
        [t("Ends"), ({ expires }) => (expires ? shortTime(expires) : t("Never"))],
        [t("Actions"), actions, "actions"],
      ]}
    />
  );
}

function newKey(spaces: string[]): Action {
  return {
    label: t("New key"),
    fields: [
      { name: "name", label: t("What it is for") },
      lifetimeField("365"),
      {
        name: "bucket",
        label: t("Space"),
        options: [["", t("All spaces")], ...spaces.map((name): [string, string] => [name, spaceName(name)])],
      },
      { name: "prefix", label: t("Path begins with"), isOptional: true, when: (values) => values("bucket") !== "" },
      {
        name: "access",
        label: t("Access"),
        options: [
          ["write", t("Can edit")],
          ["read", t("Can read")],
        ],
      },
    ],
    run: async (values) => {
      const part = {
        bucket: values("bucket") || "*",
        prefix: values("prefix"),
        read: true,
        write: values("access") === "write",
      };
      const scope = values("bucket") || !part.write ? [part] : [];
      return (
        <NewKey created={await own("CreateOwnKey", { name: values("name"), lifetime_s: lifetimeS(values), scope })} />
      );
    },
  };
}

export function Keys(): ReactNode {
  const spaces = useSpaces().data?.map(({ name }) => name) ?? [];
  const remove = ({ access_key, name = "" }: Key): Action => ({
    label: t("Delete"),
    title: t("Delete {name}", { name: visible(name) || access_key }),
    description: t("Programs that use this key stop working."),
    isDangerous: true,
    run: () => own("DeleteOwnKey", { access_key }),
  });
  return (
    <Page title={t("Access keys")}>
      <Card
        title={t("Keys for programs and jobs")}
        tools={<ActionButton className="primary small" action={newKey(spaces)} />}
      >
        <Loaded query={useOwn("ListOwnKeys")}>
          {({ keys }) => <KeyTable keys={keys} actions={(key) => <ActionButton action={remove(key)} />} />}
        </Loaded>
      </Card>
    </Page>
  );
}

// The settings that apply to all nodes, the webhooks, and the identity providers.

import type { ReactNode } from "react";
import { admin } from "../api/calls";
import type { Setting } from "../api/generated";
import { useAdmin } from "../api/queries";
import { may } from "../session";
import { list } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionButton, type Values } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { Card, Page, Search, useFilter } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Facts, Table } from "../ui/Table";
import { planOf } from "./nodeActions";
import { t } from "./text";

function change(setting: Setting): Action {
  const { name } = setting;
  return {
    label: t("Change"),
    title: name,
    call: "ChangeSetting",
    description: <p lang="en">{setting.about}</p>,
    fields: [
      {
        name: "value",
        label: t("Value"),
        initial: setting.value,
        isOptional: true,
        hint: t("Allowed: {allowed}. Leave it empty for the default.", { allowed: setting.allowed }),
      },
    ],
    plan: async (values) => {
      const value = values("value") || setting.default;
      return (
        <>
          <Facts facts={[[t("On all nodes, at once"), `${setting.value} → ${value}`]]} />
          {name === "storage.profile" && (await planOf({ profile: value }))}
        </>
      );
    },
    command: (values) => (values("value") ? ctl("config set", name, values("value")) : ctl("config unset", name)),
    run: (values) => admin("ChangeSetting", { name, value: values("value") || null }),
  };
}

export function Settings(): ReactNode {
  const filter = useFilter();
  const describe = ({ name, about }: Setting): ReactNode => (
    <>
      <code>{name}</code>
      <small lang="en">{about}</small>
    </>
  );
  return (
    <Page title={t("Settings")} tools={<Search label={t("Filter")} />}>
      <Card title={t("All nodes")}>
        <Loaded query={useAdmin("ListSettings")}>
          {({ settings }) => (
            <Table
              label={t("Settings")}
              items={filter(settings, ({ name, about }) => `${name} ${about}`)}
              id={({ name }) => name}
              empty={t("Nothing matches.")}
              columns={[
                [t("Name"), describe, "wide"],
                [
                  t("Value"),
                  (setting) => (setting.value === setting.default ? setting.value : <b>{setting.value}</b>),
                  "number",
                ],
                [t("Default"), (setting) => <span className="quiet">{setting.default}</span>, "number"],
                [t("Actions"), (setting) => <ActionButton action={change(setting)} />, "actions"],
              ]}
            />
          )}
        </Loaded>
      </Card>
      {may("ListWebhooks") && <Webhooks />}
      <Issuers />
    </Page>
  );
}

function Webhooks(): ReactNode {
  const users = (values: Values): string[] =>
    values("users")
      .split(/[\s,]+/)
      .filter(Boolean);
  const add: Action = {
    label: t("Add a webhook"),
    call: "AddWebhook",
    fields: [
      { name: "name", label: t("Name") },
      { name: "url", label: "URL" },
      { name: "secret", label: t("Secret that signs the requests"), type: "password", isOptional: true },
      { name: "users", label: t("Users whose buckets may use it, or *"), isOptional: true },
    ],
    command: (values) =>
      ctl(
        "webhook add",
        values("name"),
        values("url"),
        ["--secret-file", values("secret") && "secret.txt"],
        ...users(values).map((user): [string, string] => ["--user", user]),
      ),
    run: (values) =>
      admin("AddWebhook", {
        name: values("name"),
        url: values("url"),
        secret: values("secret") || null,
        users: users(values),
      }),
  };
  const remove = (name: string): Action => ({
    label: t("Remove"),
    title: name,
    call: "RemoveWebhook",
    isDangerous: true,
    plan: async () => {
      const queue = (await admin("ListQueues")).queues.find((known) => known.kind === "webhook" && known.name === name);
      return t(
        "{count, plural, one {# event that was not delivered is} other {# events that were not delivered are}} lost.",
        { count: queue?.waiting ?? 0 },
      );
    },
    command: () => ctl("webhook remove", name),
    run: () => admin("RemoveWebhook", { name }),
  });
  return (
    <Card title={t("Webhooks")} span={6} tools={<ActionButton action={add} />}>
      <Loaded query={useAdmin("ListWebhooks")}>
        {({ webhooks }) => (
          <Table
            label={t("Webhooks")}
            items={webhooks}
            id={({ name }) => name}
            empty={t("There is nothing here yet.")}
            columns={[
              [t("Name"), ({ name }) => name],
              ["URL", ({ url }) => url, "wide"],
              [t("Actions"), ({ name }) => <ActionButton action={remove(name)} />, "actions"],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function Issuers(): ReactNode {
  return (
    <Card title={t("Identity providers")} span={6}>
      <Loaded query={useAdmin("ListIssuers")}>
        {({ issuers }) => (
          <Table
            label={t("Identity providers")}
            items={issuers}
            id={({ name }) => name}
            empty={t("There is nothing here yet.")}
            columns={[
              [t("Name"), ({ name }) => name],
              ["URL", ({ url }) => url, "wide"],
              [
                t("Who can enrol"),
                ({ rules = [] }) => list(rules.map(({ group }) => group ?? "*")) || t("None"),
                "wide",
              ],
            ]}
          />
        )}
      </Loaded>
      <Copy text={ctl("issuer set", "--help")} />
    </Card>
  );
}

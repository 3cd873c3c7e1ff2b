// Who uses what: the quotas, the usage of the last days, and the busiest users now.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { admin, adminAt, allPages } from "../api/calls";
import type { LimitName, UsageLine } from "../api/generated";
import { REFRESH_MS, useAdmin } from "../api/queries";
import { count, size } from "../text/format";
import { ctl } from "../text/shell";
import { ActionButton } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { Card, Page, Search, useFilter, useTab } from "../ui/Page";
import { Loaded, Notice } from "../ui/States";
import { type Column, Table } from "../ui/Table";
import { MissingNodes, useEveryNode } from "./everyNode";
import { kindName, QuotaTable } from "./Quotas";
import { describeLimit, limitLabels, quotaAction } from "./quotaAction";
import { t } from "./text";

const REPORT_PAGES_MAX = 20;

export function Usage(): ReactNode {
  const [tab, tabs] = useTab("tab", { quotas: t("Quotas"), month: t("Last 30 days"), now: t("Busiest now") });
  return (
    <Page title={t("Usage and quotas")} tools={<Search label={t("Filter")} />}>
      {tabs}
      {tab === "quotas" && <Quotas />}
      {tab === "month" && <Month />}
      {tab === "now" && <Busiest />}
    </Page>
  );
}

function Quotas(): ReactNode {
  const filter = useFilter();
  return (
    <Loaded query={useAdmin("ListOwnerUsage")}>
      {({ quotas, defaults }) => (
        <>
          <Card title={t("Users and groups")}>
            <QuotaTable
              label={t("Users and groups")}
              quotas={filter(quotas, ({ name }) => name).sort((a, b) => b.usage.total.bytes - a.usage.total.bytes)}
              actions={[
                t("Actions"),
                ({ kind, name, limits }) => (
                  <ActionButton action={name !== "root" && quotaAction(kind, name, limits, name)} />
                ),
                "actions",
              ]}
            />
            <Copy text={ctl("quota list")} />
          </Card>
          <Card title={t("Default limits")}>
            <Table
              label={t("Default limits")}
              items={defaults}
              id={({ kind }) => kind}
              empty={t("There is nothing here yet.")}
              columns={[
                [t("Kind"), ({ kind }) => kindName(kind)],
                ...Object.entries(limitLabels()).map(
                  ([name, label]): Column<(typeof defaults)[number]> => [
                    label,
                    ({ limits }) => describeLimit(limits, name as LimitName),
                    "number",
                  ],
                ),
                [
                  t("Actions"),
                  ({ kind, limits }) => (
                    <ActionButton
                      action={quotaAction(kind, null, limits, `${t("Default limits")} · ${kindName(kind)}`)}
                    />
                  ),
                  "actions",
                ],
              ]}
            />
          </Card>
        </>
      )}
    </Loaded>
  );
}

function sum<T>(items: T[], value: (item: T) => number): number {
  return items.reduce((total, item) => total + value(item), 0);
}

function Month(): ReactNode {
  const filter = useFilter();
  const query = useQuery({
    queryKey: ["usage report"],
    queryFn: () => allPages((place) => admin("GetUsageReport", { kind: "user", place }), REPORT_PAGES_MAX),
    refetchOnWindowFocus: false,
  });
  const total = (field: "requests" | "uploaded_bytes" | "downloaded_bytes", lines: UsageLine[]): number =>
    sum(lines, (line) => line[field]);
  return (
    <Card title={t("Last 30 days")}>
      <Loaded query={query}>
        {({ pages, isComplete }) => (
          <>
            {!isComplete && <Notice>{t("The command lists more than is shown here.")}</Notice>}
            <Table
              label={t("Last 30 days")}
              items={filter(
                [
                  ...Map.groupBy(
                    pages.flatMap(({ lines }) => lines),
                    ({ name }) => name,
                  ),
                ],
                ([name]) => name,
              )}
              id={([name]) => name}
              empty={t("There is nothing here yet.")}
              columns={[
                [t("User"), ([name]) => name],
                [t("Used"), ([, lines]) => size(lines.at(-1)?.stored_bytes ?? 0), "number"],
                [t("Requests"), ([, lines]) => count(total("requests", lines)), "number"],
                [t("Uploaded"), ([, lines]) => size(total("uploaded_bytes", lines)), "number"],
                [t("Downloaded"), ([, lines]) => size(total("downloaded_bytes", lines)), "number"],
              ]}
            />
          </>
        )}
      </Loaded>
      <Copy text={ctl("usage", ["--by", "user"], "--csv")} />
    </Card>
  );
}

function Busiest(): ReactNode {
  const [query, filter] = [useEveryNode(["activity"], (node) => adminAt(node, "GetActivity"), REFRESH_MS), useFilter()];
  const rates = query.data?.responses.flatMap(({ response: { users, window_ms } }) =>
    users.map(({ name, requests, received_bytes, sent_bytes }) => {
      const seconds = Math.max(1, window_ms / 1000);
      return { name, requests: requests / seconds, bytes: (received_bytes + sent_bytes) / seconds };
    }),
  );
  const users = [...Map.groupBy(rates ?? [], ({ name }) => name)].map(([name, parts]) => ({
    name,
    requests: sum(parts, (part) => part.requests),
    bytes: sum(parts, (part) => part.bytes),
  }));
  return (
    <Card title={t("Busiest now")}>
      <Loaded query={query}>
        {({ missing }) => (
          <>
            <MissingNodes missing={missing} />
            <Table
              label={t("Busiest now")}
              items={filter(users, ({ name }) => name).sort((a, b) => b.requests - a.requests)}
              id={({ name }) => name}
              empty={t("No client has sent a request in the last seconds.")}
              columns={[
                [t("User"), ({ name }) => name],
                [t("Requests per second"), ({ requests }) => count(requests, 1), "number"],
                [t("Bytes per second"), ({ bytes }) => size(bytes), "number"],
              ]}
            />
          </>
        )}
      </Loaded>
      <Copy text={ctl("top")} />
    </Card>
  );
}

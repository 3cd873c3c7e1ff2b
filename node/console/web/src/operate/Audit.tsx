// Who did what: the newest records of the audit logs of all nodes.

import type { ReactNode } from "react";
import { adminAt } from "../api/calls";
import { may } from "../session";
import { fullTime, visible } from "../text/format";
import { ctl } from "../text/shell";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Card, Page, Search, useParameter, useTab } from "../ui/Page";
import { Loaded, Notice } from "../ui/States";
import { Table } from "../ui/Table";
import { MissingNodes, useEveryNode } from "./everyNode";
import { t } from "./text";

const DETAIL_CHARS_MAX = 300;
/** These calls change nothing. The console makes many of them, also to show this log. */
const READING_CALLS = /^(Examine|Explain|Get|List|Plan|Read\w+Log)/;

/** The fields of docs/reference/audit-log.md that are shown. */
interface AuditRecord {
  time: string;
  address?: string | null;
  user?: string | null;
  call?: string;
  operation?: string;
  bucket?: string | null;
  key?: string | null;
  request?: unknown;
  error?: string | null;
}

function detail({ bucket, key, request }: AuditRecord): string {
  const text = request
    ? JSON.stringify(request, (_, value) => value ?? undefined)
    : [bucket, key].filter(Boolean).join("/");
  return text === "{}" ? "" : visible(text.slice(0, DETAIL_CHARS_MAX));
}

export function Audit(): ReactNode {
  const contains = useParameter("q");
  const [log, tabs] = useTab<string>("log", {
    changes: t("Changes and errors"),
    operators: t("All admin calls"),
    ...(may("ReadRequestLog") && { requests: t("Requests and sign-ins") }),
  });
  const query = useEveryNode(["audit", log === "requests", contains], (node) =>
    adminAt(node, log === "requests" ? "ReadRequestLog" : "ReadOperatorLog", { contains }),
  );
  return (
    <Page title={t("Audit log")} tools={<Search label={t("Filter")} />}>
      {tabs}
      <Card title={t("All nodes")}>
        <Loaded query={query}>
          {({ responses, missing }) => (
            <>
              <MissingNodes missing={missing} />
              {responses.some(({ response }) => response.truncated) && (
                <Notice>{t("Older records are only in the files of the nodes.")}</Notice>
              )}
              <Table
                label={t("Audit log")}
                items={responses
                  .flatMap(({ node, response }) =>
                    (response.records as AuditRecord[]).map((record) => ({ ...record, node: node.name })),
                  )
                  .filter(({ call = "", error }) => log !== "changes" || error || !READING_CALLS.test(call))
                  .sort((a, b) => b.time.localeCompare(a.time))}
                id={(_, index) => index}
                empty={t("Nothing matches.")}
                columns={[
                  [t("When"), ({ time }) => fullTime(time)],
                  [t("User"), ({ user }) => user ?? "–"],
                  [t("Action"), ({ call, operation }) => visible(call ?? operation ?? "")],
                  [t("Details"), (record) => <code>{detail(record)}</code>, "wide"],
                  [
                    t("Result"),
                    ({ error }) =>
                      error ? <Status tone="bad">{visible(error)}</Status> : <Status tone="good">{t("Done")}</Status>,
                    "wide",
                  ],
                  [t("IP address"), ({ address }) => address],
                  [t("Node"), ({ node }) => node],
                ]}
              />
            </>
          )}
        </Loaded>
        <Copy text={ctl("audit", log === "requests" && "--requests", ["--contains", contains])} />
      </Card>
    </Page>
  );
}

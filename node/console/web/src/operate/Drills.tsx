// The reports of failure drills. The console starts no drill, because that needs root on the machines.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { admin } from "../api/calls";
import { count, duration, fullTime, list, visible } from "../text/format";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Card, Page, useParameter, withParameters } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Facts, Sentences, Table } from "../ui/Table";
import { t } from "./text";

/** The fields of docs/reference/drill-report.md that are shown. */
interface Report {
  schema_version: 1;
  verdict: string;
  began: string;
  duration_s: number;
  is_real: boolean;
  plan: { drill: { name: string; about: string } };
  sites: Array<{ name: string }>;
  failures: string[];
  findings: Record<string, { checked: number; violated: number; doubts: string[] }>;
  figures: Array<{ measure: string; value: number; limit: number | null }>;
  faults: Array<{ name: string; about: string; began_s: number; ended_s: number | null; recovered_s: number | null }>;
}

function asReport(value: unknown): Report | undefined {
  const report = value as Partial<Report> | null;
  return report?.schema_version === 1 && report.plan?.drill ? (report as Report) : undefined;
}

function Verdict({ verdict }: { verdict?: string }): ReactNode {
  if (verdict === "passed") return <Status tone="good">{t("Passed")}</Status>;
  if (verdict === "violated") return <Status tone="bad">{t("Violated")}</Status>;
  return <Status tone="warn">{verdict ? t("Inconclusive") : t("This is not a report of a drill.")}</Status>;
}

export function Drills(): ReactNode {
  const [query, chosen] = [
    useQuery({ queryKey: ["drills"], queryFn: () => admin("ListDrillReports") }),
    useParameter("report"),
  ];
  const reports = query.data?.reports.map(({ key, report }) => ({ key, report: asReport(report) })) ?? [];
  const shown = (reports.find(({ key }) => key === chosen) ?? reports[0])?.report;
  return (
    <Page title={t("Drills")}>
      <Card title={t("Reports")} span={7}>
        <Loaded query={query}>
          {() => (
            <Table
              label={t("Reports")}
              items={reports}
              id={({ key }) => key}
              empty={t("No report is stored yet.")}
              columns={[
                [
                  t("Drill"),
                  ({ key, report }) => (
                    <Link href={withParameters({ report: key })}>{visible(report?.plan.drill.name ?? key)}</Link>
                  ),
                  "wide",
                ],
                [t("When"), ({ report }) => report && fullTime(report.began)],
                [t("Result"), ({ report }) => <Verdict verdict={report?.verdict} />],
              ]}
            />
          )}
        </Loaded>
      </Card>
      <Card title={t("Run a drill")} span={5}>
        <Copy
          label={t("On a machine that reaches all nodes over ssh")}
          text="mucura-chaos run lose-node --inventory inventory.toml --reports drills"
        />
        <Copy
          label={t("Store the reports here, with the root key")}
          text={
            "aws s3 mb s3://drill-reports\naws s3 sync drills s3://drill-reports --exclude '*' --include '*/report.*'"
          }
        />
      </Card>
      {shown && <Details report={shown} />}
    </Page>
  );
}

function Details({ report }: { report: Report }): ReactNode {
  const recovery = ({ ended_s, recovered_s }: Report["faults"][number]): string =>
    ended_s == null || recovered_s == null ? "–" : duration(Math.max(0, recovered_s - ended_s));
  return (
    <>
      <Card title={report.plan.drill.name} span={7} tools={<Verdict verdict={report.verdict} />}>
        <p lang="en">{report.plan.drill.about}</p>
        <Sentences sentences={report.failures} />
        <Facts
          facts={[
            [t("When"), `${fullTime(report.began)} · ${duration(report.duration_s)}`],
            [report.is_real ? t("Sites") : t("Testbed"), list(report.sites.map(({ name }) => name))],
            ...report.figures.map(({ measure, value, limit }): [string, string] => [
              measure,
              `${count(value, 1)}${limit == null ? "" : ` (≤ ${count(limit, 1)})`}`,
            ]),
          ]}
        />
        <Table
          label={t("Fault")}
          items={report.faults}
          id={(_, index) => index}
          empty={t("None")}
          columns={[
            [t("Fault"), ({ name }) => name],
            [t("Details"), ({ about }) => about, "wide"],
            [t("Recovered after"), recovery, "number"],
          ]}
        />
      </Card>
      <Card title={t("Guarantees")} span={5}>
        <Table
          label={t("Guarantees")}
          items={Object.entries(report.findings)}
          id={([name]) => name}
          empty={t("None")}
          columns={[
            [t("Name"), ([name]) => name],
            [t("Checks"), ([, { checked }]) => count(checked), "number"],
            [
              t("Result"),
              ([, { checked, violated, doubts }]) =>
                checked + violated + doubts.length === 0 ? (
                  "–"
                ) : (
                  <Verdict verdict={violated ? "violated" : doubts.length ? "inconclusive" : "passed"} />
                ),
            ],
          ]}
        />
      </Card>
    </>
  );
}

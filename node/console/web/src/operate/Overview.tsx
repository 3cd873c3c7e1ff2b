// The site at a glance.

import type { ReactNode } from "react";
import { adminAt } from "../api/calls";
import type { Summary, TrafficHistory, TrafficPeriod } from "../api/generated";
import { useAdmin } from "../api/queries";
import { session } from "../session";
import { count, duration, fullTime, size } from "../text/format";
import { ctl } from "../text/shell";
import { Bar, Sparkline } from "../ui/Charts";
import { Copy } from "../ui/Copy";
import { Card, Page } from "../ui/Page";
import { Incomplete, Loaded } from "../ui/States";
import { Attention } from "./Attention";
import { MissingNodes, useEveryNode } from "./everyNode";
import { JobTable } from "./Jobs";
import { NodeTable } from "./Nodes";
import { SiteTable } from "./Sites";
import { t } from "./text";
import { Verdict } from "./Verdict";

const TRAFFIC_REFRESH_MS = 10_000;

type Counter = Exclude<keyof TrafficPeriod, "start_ms">;

export function Overview(): ReactNode {
  const [status, jobs, sites] = [useAdmin("GetStatus"), useAdmin("ListWorks"), useAdmin("ListSites")];
  return (
    <Page
      title={session.site}
      tools={status.data && <small>{t("Read on {time}", { time: fullTime(status.dataUpdatedAt) })}</small>}
    >
      <Loaded query={status}>
        {(site) => (
          <>
            <Verdict status={site} />
            <Space summary={site.summary} />
            <Traffic />
            <Card title={t("Nodes and drives")} span={7}>
              <NodeTable status={site} />
            </Card>
            <Attention status={site} />
            <Card title={t("Background jobs")} span={7}>
              <Loaded query={jobs}>{({ works }) => <JobTable jobs={works} isBrief />}</Loaded>
              <Copy text={ctl("jobs")} />
            </Card>
            <Card title={t("Linked sites")} span={5}>
              <Loaded query={sites}>{(found) => <SiteTable sites={found.sites} isBrief />}</Loaded>
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Figure(props: { title: string; value: string; unit: string; note: string; children: ReactNode }): ReactNode {
  return (
    <section className="card span-3" aria-label={props.title}>
      <span className="quiet">{props.title}</span>
      <div className="figure">
        {props.value} <small>{props.unit}</small>
      </div>
      {props.children}
      <small>{props.note}</small>
    </section>
  );
}

function Space({ summary }: { summary?: Summary | null }): ReactNode {
  const [total, free] = [summary?.usable_bytes ?? 0, summary?.usable_free_bytes ?? 0];
  return (
    <Figure
      title={t("Used space")}
      value={size(total - free)}
      unit={t("of {total}", { total: size(total) })}
      note={t("{size} are free, after erasure coding", { size: size(free) })}
    >
      <Bar label={t("Used space")} value={total - free} max={total} />
    </Figure>
  );
}

/** The sum over all nodes of some counters in each period, per second. */
function rates(histories: TrafficHistory[], ...counters: Counter[]): number[] {
  const sums = new Map<number, number>();
  for (const { periods, period_ms } of histories) {
    for (const period of periods) {
      const value = counters.reduce((sum, counter) => sum + period[counter], 0);
      sums.set(period.start_ms, (sums.get(period.start_ms) ?? 0) + (value * 1000) / period_ms);
    }
  }
  return [...sums].sort(([a], [b]) => a - b).map(([, rate]) => rate);
}

function Traffic(): ReactNode {
  const { data, error } = useEveryNode(["traffic"], (node) => adminAt(node, "GetTrafficHistory"), TRAFFIC_REFRESH_MS);
  const histories = data?.responses.map(({ response }) => response) ?? [];
  const figure = (title: string, values: number[], format: (value: number) => string): ReactNode => {
    const time = duration((values.length * (histories[0]?.period_ms ?? 0)) / 1000);
    const peak = Math.max(0, ...values);
    const measured =
      peak > 0
        ? t("At most {peak} in the last {time}", { peak: format(peak), time })
        : t("None in the last {time}", { time });
    const note = values.length > 0 ? measured : t("Not measured yet");
    return (
      <Figure
        title={title}
        value={values.length > 0 ? format(values.at(-1) ?? 0) : "–"}
        unit={t("per second")}
        note={note}
      >
        <Sparkline label={note} values={values} />
      </Figure>
    );
  };
  const perSecond = (value: number): string => count(value, value < 10 ? 1 : 0);
  return (
    <>
      {figure(t("Client traffic"), rates(histories, "received_bytes", "sent_bytes"), size)}
      {figure(t("Requests"), rates(histories, "requests"), perSecond)}
      {figure(t("Server errors"), rates(histories, "failures"), perSecond)}
      <Incomplete queries={[{ error }]} />
      <MissingNodes missing={data?.missing.filter(({ node }) => node.state === "up") ?? []} />
    </>
  );
}

// The background jobs, each summed up over all nodes.

import type { ReactNode } from "react";
import { admin } from "../api/calls";
import type { Work, WorkState } from "../api/generated";
import { useAdmin } from "../api/queries";
import { count, duration, list, shortTime } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionMenu } from "../ui/actions";
import { Bar } from "../ui/Charts";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Card, Page, Search, useFilter } from "../ui/Page";
import { Loaded, Notice } from "../ui/States";
import { Table } from "../ui/Table";
import { t } from "./text";

/** A job has the first of these states that it has on any node. */
const STATES: WorkState[] = ["resting", "paused", "running", "waiting", "finished", "elsewhere"];
/** The overview always lists these. */
const MAIN_JOBS = ["repair", "rebalance", "scrub", "garbage"];

interface Job {
  name: string;
  state: WorkState;
  onNodes: Work[];
}

function summarise(works: Work[]): Job[] {
  const jobs = [...Map.groupBy(works, ({ name }) => name)].map(([name, onNodes]): Job => {
    return { name, onNodes, state: STATES.find((state) => onNodes.some((work) => work.state === state)) ?? "waiting" };
  });
  const rank = ({ name, state }: Job): number =>
    ["resting", "paused"].includes(state) ? 0 : MAIN_JOBS.includes(name) ? 1 : 2;
  return jobs.sort((a, b) => rank(a) - rank(b) || a.name.localeCompare(b.name));
}

function State({ job: { state, onNodes } }: { job: Job }): ReactNode {
  if (state === "running") return <Status tone="busy">{t("Running")}</Status>;
  if (state === "paused") return <Status tone="warn">{t("Paused")}</Status>;
  if (state !== "resting") return <Status tone="good">{t("Idle")}</Status>;
  return (
    <>
      <Status tone="bad">{t("Failing")}</Status>
      <small lang="en">{onNodes.find((work) => work.state === "resting")?.last_failure?.reason}</small>
    </>
  );
}

function Progress({ job: { name, onNodes } }: { job: Job }): ReactNode {
  const parts = onNodes.flatMap(({ state, progress }) => (state === "running" && progress?.total ? [progress] : []));
  if (parts.length === 0) return null;
  const [done, total] = [
    parts.reduce((sum, part) => sum + part.done, 0),
    parts.reduce((sum, part) => sum + (part.total ?? 0), 0),
  ];
  const left = Math.max(...parts.map(({ left_s }) => left_s ?? 0));
  return (
    <span className="row fill">
      <Bar label={name} value={done} max={total} tone="busy" />
      <span className="quiet">{t("{done, number} of {total, number}", { done, total })}</span>
      {left > 0 && t("{time} left", { time: duration(left) })}
    </span>
  );
}

function actions({ name, state }: Job): Array<Action | false> {
  const isPaused = state === "paused";
  return [
    !isPaused && {
      label: t("Run now"),
      title: name,
      call: "RunWork",
      command: () => ctl("jobs run", name),
      run: () => admin("RunWork", { name }),
    },
    isPaused && {
      label: t("Continue"),
      title: name,
      call: "ResumeWork",
      command: () => ctl("jobs resume", name),
      run: () => admin("ResumeWork", { name }),
    },
    !isPaused && {
      label: t("Pause"),
      title: name,
      call: "PauseWork",
      isDangerous: true,
      plan: async () => t("The job stops on all nodes until somebody continues it, also across restarts."),
      command: () => ctl("jobs pause", name),
      run: () => admin("PauseWork", { name }),
    },
  ];
}

export function JobTable({ jobs, isBrief = false }: { jobs: Work[]; isBrief?: boolean }): ReactNode {
  const isNotable = ({ name, state }: Job): boolean =>
    MAIN_JOBS.includes(name) || state === "resting" || state === "paused";
  const completed = ({ onNodes }: Job): number => Math.max(...onNodes.map(({ completed_ms }) => completed_ms ?? 0));
  return (
    <Table
      label={t("Background jobs")}
      items={summarise(jobs).filter((job) => !isBrief || isNotable(job))}
      id={({ name }) => name}
      empty={t("Nothing matches.")}
      columns={[
        [t("Job"), ({ name }) => name],
        [t("State"), (job) => <State job={job} />, isBrief ? undefined : "wide"],
        [t("Progress"), (job) => <Progress job={job} />],
        [t("Last completed"), (job) => completed(job) > 0 && shortTime(completed(job)), "number"],
        !isBrief && [
          t("Failures"),
          ({ onNodes }) => count(onNodes.reduce((sum, { failures }) => sum + failures, 0)),
          "number",
        ],
        !isBrief && [t("Actions"), (job) => <ActionMenu name={job.name} actions={actions(job)} />, "actions"],
      ]}
    />
  );
}

export function Jobs(): ReactNode {
  const filter = useFilter();
  return (
    <Page title={t("Background jobs")} tools={<Search label={t("Filter")} />}>
      <Card title={t("All nodes")}>
        <Loaded query={useAdmin("ListWorks")}>
          {({ works, silent_nodes }) => (
            <>
              {silent_nodes.length > 0 && (
                <Notice>{t("{name} is not included.", { name: `${t("Node")} ${list(silent_nodes)}` })}</Notice>
              )}
              <JobTable jobs={filter(works, ({ name }) => name)} />
            </>
          )}
        </Loaded>
        <Copy text={ctl("jobs", "--all")} />
      </Card>
    </Page>
  );
}

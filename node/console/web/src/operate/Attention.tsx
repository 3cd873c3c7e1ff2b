// The list of what an operator should look at, the most urgent first.

import type { ReactNode } from "react";
import { Link } from "wouter";
import { admin } from "../api/calls";
import type { SiteStatus } from "../api/generated";
import { useAdmin } from "../api/queries";
import { fullTime, list, size, visible } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionButton } from "../ui/actions";
import { Icon, type IconName } from "../ui/Icon";
import { Card } from "../ui/Page";
import { Incomplete } from "../ui/States";
import { Table } from "../ui/Table";
import { t } from "./text";

const SHOWN_MAX = 8;

type Item = { title: string; detail?: string; runbook?: string; icon?: IconName } & (
  | { href: string }
  | { action: Action }
);

function listUnreadable(): Action {
  return {
    label: t("List the objects"),
    call: "ListUnreadable",
    command: () => ctl("unreadable"),
    run: async () => (
      <Table
        label={t("Some data cannot be read.")}
        items={(await admin("ListUnreadable")).objects}
        id={(_, index) => index}
        empty={t("There is nothing here yet.")}
        columns={[
          [t("File"), ({ bucket, key }) => visible(`${bucket}/${key}`), "wide"],
          [t("Size"), ({ bytes }) => size(bytes), "number"],
        ]}
      />
    ),
  };
}

function acceptClock(): Action {
  let now_ms = 0;
  return {
    label: t("Confirm the time"),
    call: "AcceptClock",
    isDangerous: true,
    command: () => ctl("clock accept"),
    plan: async () => {
      ({ now_ms } = await admin("GetClocks"));
      return t("The site takes it to be {time}. Lifecycle rules and retention periods then go by that time.", {
        time: fullTime(now_ms),
      });
    },
    run: () => admin("AcceptClock", { now_ms }),
  };
}

function endHold(since_ms: number): Action {
  return {
    label: t("End the hold"),
    call: "EndHold",
    isDangerous: true,
    command: () => ctl("hold end"),
    plan: async () =>
      t(
        "Data that was not recovered is then deleted for good, as are expired trash and versions. After a rebuild, read the report first: {command}",
        { command: "mucuractl metadata report" },
      ),
    run: () => admin("EndHold", { since_ms }),
  };
}

function ofStatus(status: SiteStatus): Item[] {
  const [items, href]: [Item[], string] = [[], "/operate/nodes"];
  if (status.leader == null)
    items.push({ title: t("The site has no leader, and serves no requests."), runbook: "no-majority", href });
  else if (status.unreadable_stripes > 0)
    items.push({ title: t("Some data cannot be read."), runbook: "unreadable-data", action: listUnreadable() });
  for (const { name, state, obstacles, certificate_valid } of status.nodes) {
    if (state === "down") items.push({ title: t("{name} is down", { name }), runbook: "dead-machine", href });
    else if (obstacles.length > 0)
      items.push({
        title: t("{name} is not ready", { name }),
        detail: list(obstacles),
        runbook: "node-not-ready",
        href,
      });
    if (certificate_valid === false)
      items.push({
        title: t("The certificate of {name} is invalid", { name }),
        runbook: "expired-certificates",
        href: "/operate/keys",
      });
  }
  for (const { id, node, state, slow, path: detail } of status.drives) {
    const names = { id, name: status.nodes.find((known) => known.id === node)?.name ?? node };
    if (state === "failed")
      items.push({ title: t("Replace drive {id} in {name}", names), detail, runbook: "failed-drive", href });
    else if (state === "full")
      items.push({ title: t("Drive {id} in {name} is full", names), detail, runbook: "full-drives", href });
    else if (slow) items.push({ title: t("Drive {id} in {name} is slow", names), detail, runbook: "slow-drive", href });
  }
  for (const { name, state, faults, warnings, damaged_blobs } of status.backends ?? []) {
    if (state === "up" && damaged_blobs === 0 && !warnings?.length) continue;
    const title = t("The back end {name} has a problem", { name });
    items.push({ title, detail: faults[0]?.reason ?? warnings?.[0], runbook: "backend", href: "/operate/storage" });
  }
  if (status.clock_jumped)
    items.push({ title: t("The time has jumped"), runbook: "wrong-clock", action: acceptClock() });
  if (status.hold) {
    const title = t("Deletions are on hold since {time}", { time: fullTime(status.hold.since_ms) });
    const item = { title, runbook: "hold" };
    if (status.hold.searching)
      items.push({ ...item, detail: t("The site is still searching its drives."), href: "/operate/jobs" });
    else items.push({ ...item, action: endHold(status.hold.since_ms) });
  }
  for (const title of status.replication ?? [])
    items.push({ title, icon: "sites", runbook: "site-unreachable", href: "/operate/sites" });
  // The server may know reasons that have no item of their own here.
  if (items.length === 0) items.push(...(status.summary?.reasons ?? []).map((title) => ({ title, href })));
  return items;
}

export function Attention({ status }: { status: SiteStatus }): ReactNode {
  const items = ofStatus(status);
  const [jobs, requests, replicas] = [useAdmin("ListWorks"), useAdmin("ListEnrolments"), useAdmin("ListCopies")];
  const isComplete = [jobs, requests, replicas].every(({ isSuccess }) => isSuccess);
  const failing = jobs.data?.works.filter(({ state }) => state === "resting") ?? [];
  const waiting = requests.data?.enrolments.length;
  const copies = replicas.data?.copies.filter(({ state }) => state === "waiting").length;
  for (const name of new Set(failing.map((job) => job.name))) {
    items.push({ title: t("The job {name} is failing", { name }), runbook: "failing-work", href: "/operate/jobs" });
  }
  if (waiting) {
    const title = t("{count, plural, one {# person waits} other {# people wait}} for approval", { count: waiting });
    items.push({ title, icon: "people", href: "/operate/accounts" });
  }
  if (copies) {
    const title = t(
      "{count, plural, one {# bucket of another site waits} other {# buckets of other sites wait}} for approval",
      { count: copies },
    );
    items.push({ title, icon: "sites", href: "/operate/sites" });
  }
  return (
    <Card
      title={t("Needs your attention")}
      span={5}
      tools={<small>{t("{count, plural, one {# item} other {# items}}", { count: items.length })}</small>}
    >
      <Incomplete queries={[jobs, requests, replicas]} />
      {items.length === 0 && isComplete && <p className="none">{t("Nothing needs your attention.")}</p>}
      <ul className="attention">
        {items.slice(0, SHOWN_MAX).map((item) => (
          <li key={item.title} className="row">
            <Icon name={item.icon ?? "warning"} tone={item.icon ? "quiet" : "warn"} />
            <div className="grow">
              {item.title.replaceAll("`", "")}
              <small>
                {item.detail}
                {item.detail && item.runbook && " · "}
                {item.runbook && (
                  <Link className="runbook-link" href={`/operate/runbooks/${item.runbook}`}>
                    {t("Runbook")}
                  </Link>
                )}
              </small>
            </div>
            {"action" in item ? (
              <ActionButton action={item.action} />
            ) : (
              <Link className="button small" href={item.href}>
                {t("Show")}
              </Link>
            )}
          </li>
        ))}
      </ul>
    </Card>
  );
}

// What operators do with nodes and drives. A change that moves data first shows the plan that the site calculates.

import type { ReactNode } from "react";
import { admin, adminAt } from "../api/calls";
import type { Drive, Node, PlanChange, SiteStatus, Vote } from "../api/generated";
import { session } from "../session";
import { count, fullTime, size } from "../text/format";
import { ctl } from "../text/shell";
import type { Action, Field } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Facts, Sentences, Table } from "../ui/Table";
import { askEveryNode, MissingNodes } from "./everyNode";
import { t } from "./text";

export async function planOf(change: PlanChange): Promise<ReactNode> {
  const plan = await admin("PlanChange", change);
  return (
    <>
      {plan.objections.length === 0 ? (
        <Status tone="good">{t("The site has no objection.")}</Status>
      ) : (
        <Status tone="bad">{t("This is not safe:")}</Status>
      )}
      <Sentences sentences={plan.objections} />
      <Facts
        facts={[
          [
            t("Data that moves"),
            `${size(plan.bytes)} (${t("{count, plural, one {# shard} other {# shards}}", { count: plan.shards })})`,
          ],
          [t("The most that one drive reads or writes"), size(plan.busiest_bytes)],
          [
            t("Shards that any chunk can still lose meanwhile"),
            plan.least_spare_shards == null ? null : count(plan.least_spare_shards),
          ],
          [
            t("Erasure code"),
            plan.profile === plan.profile_after
              ? plan.profile
              : `${plan.profile ?? "–"} → ${plan.profile_after ?? "–"}`,
          ],
        ]}
      />
    </>
  );
}

function draining(
  title: string,
  command: () => string,
  { drives, nodes }: { drives?: number[]; nodes?: number[] },
): Action {
  return {
    label: t("Drain"),
    title,
    call: "DrainDrives",
    isDangerous: true,
    description: t("The data moves to other drives, and stays readable meanwhile."),
    plan: () => planOf({ drain_drives: drives, drain_nodes: nodes }),
    command,
    run: () => admin("DrainDrives", { drives, nodes }),
  };
}

export function driveActions({ id, node, path, state, draining: isDraining }: Drive): Array<Action | false> {
  const title = t("Drive {id}", { id });
  return [
    !isDraining && draining(title, () => ctl("drive drain", id), { drives: [id] }),
    isDraining && {
      label: t("Stop draining"),
      title,
      call: "UndrainDrives",
      command: () => ctl("drive undrain", id),
      run: () => admin("UndrainDrives", { drives: [id] }),
    },
    state === "failed" && {
      label: t("Replace"),
      title,
      call: "ReplaceDrive",
      fields: [{ name: "path", label: t("Empty directory on the new disk"), initial: path }],
      plan: async (values) =>
        t("Node {node} formats {path}, and the site rebuilds the data of the old drive there.", {
          node,
          path: values("path"),
        }),
      command: (values) => ctl("drive replace", id, values("path")),
      run: (values) => admin("ReplaceDrive", { drive: id, path: values("path") }),
    },
    isDraining && {
      label: t("Remove"),
      title,
      call: "RemoveDrive",
      isDangerous: true,
      plan: () => planOf({ drain_drives: [id] }),
      description: t("Only a drive that is drained completely can be removed."),
      command: () => ctl("drive remove", id),
      run: () => admin("RemoveDrive", { drive: id }),
    },
  ];
}

export function nodeActions(
  { id, name: title, state, rack, vote, maintenance_until_ms }: Node,
  status: SiteStatus,
): Array<Action | false> {
  const isDraining = status.drives.some((drive) => drive.node === id && drive.draining);
  const votes: Array<[Vote, string]> = [
    ["auto", t("Automatic")],
    ["prefer", t("Prefer")],
    ["avoid", t("Avoid")],
  ];
  return [
    {
      label: t("Add a drive"),
      title,
      call: "AddDrive",
      fields: [{ name: "path", label: t("Empty directory on the new disk") }],
      command: (values) => ctl("drive add", values("path"), ["--node", id]),
      run: (values) => adminAt(id, "AddDrive", { path: values("path") }),
    },
    maintenance_until_ms
      ? {
          label: t("End the maintenance"),
          title,
          call: "SetMaintenance",
          command: () => ctl("node maintenance", id, "--end"),
          run: () => admin("SetMaintenance", { node: id, minutes: 0 }),
        }
      : {
          label: t("Begin a maintenance"),
          title,
          call: "SetMaintenance",
          description: t("For this long, the site does not rebuild the data of the node while it is down."),
          fields: [{ name: "minutes", label: t("Minutes"), type: "number", initial: "120" }],
          command: (values) => ctl("node maintenance", id, ["--for", `${values("minutes")}m`]),
          run: (values) => admin("SetMaintenance", { node: id, minutes: Number(values("minutes")) }),
        },
    {
      label: t("Set the rack"),
      title,
      call: "SetRack",
      fields: [{ name: "rack", label: t("Rack"), initial: rack ?? "", isOptional: true }],
      command: (values) => ctl("node rack", values("rack") || "none", id),
      run: (values) => admin("SetRack", { nodes: [id], rack: values("rack") || null }),
    },
    {
      label: t("Set the preference as a voter"),
      title,
      call: "SetVote",
      fields: [{ name: "vote", label: t("Voter"), options: votes, initial: vote }],
      command: (values) => ctl("node vote", values("vote"), id),
      run: (values) => admin("SetVote", { nodes: [id], vote: values("vote") as Vote }),
    },
    state === "up" &&
      status.leader != null &&
      status.leader !== id && {
        label: t("Make it the leader"),
        title,
        call: "TransferLeader",
        command: () => ctl("node transfer-leader", ["--to", id]),
        run: () => adminAt(status.leader ?? id, "TransferLeader", { to: id }),
      },
    draining(title, () => ctl("node drain", id), { nodes: [id] }),
    isDraining && {
      label: t("Stop draining"),
      title,
      call: "UndrainDrives",
      command: () => ctl("node undrain", id),
      run: () => admin("UndrainDrives", { nodes: [id] }),
    },
    {
      label: t("Remove"),
      title,
      call: "RemoveNode",
      isDangerous: true,
      description: t("The node must be drained or down. It can never return under its number."),
      confirmation: title,
      plan: () => planOf({ remove: id }),
      command: () => ctl("node remove", id),
      run: () => admin("RemoveNode", { node: id }),
    },
  ];
}

/** The machine waits at the node that made its token, so both steps must go to the same node. */
export function joiningActions({ nodes }: SiteStatus): Action[] {
  const options = nodes
    .filter(({ state }) => state === "up")
    .map(({ id, name }): [string, string] => [String(id), name]);
  const at: Field = {
    name: "node",
    label: t("Node that the machine contacts"),
    options,
    initial: String(session.node),
  };
  const urlOf = (id: string): string | undefined => nodes.find((node) => String(node.id) === id)?.admin;
  return [
    {
      label: t("Create a join token"),
      call: "CreateJoinToken",
      fields: [at],
      command: (values) => ctl("node token", ["--admin", urlOf(values("node"))]),
      run: async (values) => {
        const { token, expires } = await adminAt(Number(values("node")), "CreateJoinToken", {});
        return (
          <Copy
            label={t("Give this to mucura join on the new machine before {time}, then admit the machine.", {
              time: fullTime(expires),
            })}
            text={token}
          />
        );
      },
    },
    {
      label: t("Admit a machine"),
      call: "AdmitNode",
      isDangerous: true,
      fields: [at, { name: "machine", label: t("Fingerprint that mucura join has printed") }],
      plan: async () => t("The machine gets the keys of the site, and can then read all its data."),
      command: (values) => ctl("node admit", values("machine"), ["--admin", urlOf(values("node"))]),
      run: (values) => adminAt(Number(values("node")), "AdmitNode", { machine: values("machine") }),
    },
  ];
}

export function examination(): Action {
  return {
    label: t("Check all nodes"),
    call: "ExamineNode",
    description: t("Each node checks its disks, clock, certificates, limits and connections."),
    command: () => ctl("doctor"),
    run: async () => {
      const { responses, missing } = await askEveryNode((node) => adminAt(node, "ExamineNode", {}));
      const findings = responses.flatMap(({ node, response }) =>
        response.findings.map((finding) => ({ node, ...finding })),
      );
      return (
        <>
          <MissingNodes missing={missing} />
          <Table
            label={t("Result")}
            items={findings.filter(({ severity }) => severity !== "fine")}
            id={(_, index) => index}
            empty={t("Nothing needs your attention.")}
            columns={[
              [t("Node"), ({ node }) => node.name],
              [
                t("Result"),
                ({ severity, subject, text }) => (
                  <Status tone={severity === "FAULT" ? "bad" : "warn"}>{`${subject}: ${text}`}</Status>
                ),
                "wide",
              ],
            ]}
          />
        </>
      );
    },
  };
}

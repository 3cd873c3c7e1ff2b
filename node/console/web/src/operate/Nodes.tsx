// The nodes and drives of the site.

import type { CSSProperties, ReactNode } from "react";
import { adminAt } from "../api/calls";
import type { Disk, Drive, Node, SiteStatus } from "../api/generated";
import { REFRESH_MS, useAdmin } from "../api/queries";
import { count, fullTime, list, size } from "../text/format";
import { ctl } from "../text/shell";
import { ActionButton, ActionMenu } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { Icon, Status } from "../ui/Icon";
import { Card, Page, Search, useFilter } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Table } from "../ui/Table";
import { useEveryNode } from "./everyNode";
import { driveActions, examination, joiningActions, nodeActions } from "./nodeActions";
import { t } from "./text";

/** How much of these drives is used, or a dash if none has responded. */
function fill(drives: Drive[]): string {
  const sum = (bytes: "bytes_total" | "bytes_free"): number =>
    drives.reduce((total, { usage }) => total + (usage?.[bytes] ?? 0), 0);
  return sum("bytes_total") > 0 ? `${Math.round(100 - (100 * sum("bytes_free")) / sum("bytes_total"))}%` : "–";
}

function DriveBoxes({ drives }: { drives: Drive[] }): ReactNode {
  const isOut = ({ state }: Drive): boolean => state === "failed" || state === "unknown";
  const describe = (drive: Drive): string =>
    `${t("Drive {id}", { id: drive.id })}: ${isOut(drive) ? t("Out of service") : fill([drive])}`;
  return (
    <span className="drives" role="img" aria-label={list(drives.map(describe))}>
      {drives.map((drive) => (
        <span
          key={drive.id}
          className={isOut(drive) ? "drive failed" : "drive"}
          title={describe(drive)}
          style={{ "--fill": fill([drive]) } as CSSProperties}
        >
          {isOut(drive) && <Icon name="close" />}
        </span>
      ))}
    </span>
  );
}

function NodeState({ node, drives }: { node: Node; drives: Drive[] }): ReactNode {
  const failed = drives.filter(({ state }) => state === "failed").length;
  if (node.maintenance_until_ms)
    return <Status tone="busy">{node.state === "down" ? t("Down for maintenance") : t("In maintenance")}</Status>;
  if (node.state === "down") return <Status tone="bad">{t("Down")}</Status>;
  if (node.obstacles.length > 0) return <Status tone="warn">{t("Not ready")}</Status>;
  if (failed > 0)
    return (
      <Status tone="warn">
        {t("{count, plural, one {# drive has failed} other {# drives have failed}}", { count: failed })}
      </Status>
    );
  return <Status tone="good">{t("Serving")}</Status>;
}

function DriveState({ drive }: { drive: Drive }): ReactNode {
  if (drive.state === "failed") return <Status tone="bad">{t("Out of service")}</Status>;
  if (drive.state === "unknown" || drive.hung) return <Status tone="bad">{t("Not responding")}</Status>;
  if (drive.draining) return <Status tone="busy">{drive.usage?.shards === 0 ? t("Drained") : t("Draining")}</Status>;
  if (drive.state === "full") return <Status tone="warn">{t("Full")}</Status>;
  if (drive.slow) return <Status tone="warn">{t("Slow")}</Status>;
  return drive.usage?.missing_shards ? (
    <Status tone="busy">{t("Being filled")}</Status>
  ) : (
    <Status tone="good">{t("Serving")}</Status>
  );
}

/** With `nodes`, the table shows only these, and has more columns. */
export function NodeTable({ status, nodes }: { status: SiteStatus; nodes?: Node[] }): ReactNode {
  const drivesOf = ({ id }: Node): Drive[] => status.drives.filter(({ node }) => node === id);
  const role = ({ id, log }: Node): string =>
    id === status.leader ? t("Leader") : log ? (log.voter ? t("Voter") : t("Member")) : "–";
  return (
    <Table
      label={t("Nodes")}
      items={nodes ?? status.nodes}
      id={({ id }) => id}
      empty={t("Nothing matches.")}
      columns={[
        [t("Node"), ({ name }) => name],
        status.nodes.some(({ rack }) => rack) && [t("Rack"), ({ rack }) => rack],
        [t("Role"), role],
        nodes !== undefined && [t("Version"), ({ version }) => version],
        [t("Drives, by fill"), (node) => <DriveBoxes drives={drivesOf(node)} />],
        [t("Used"), (node) => fill(drivesOf(node)), "number"],
        [t("State"), (node) => <NodeState node={node} drives={drivesOf(node)} />],
        nodes !== undefined && [
          t("Actions"),
          (node) => <ActionMenu name={node.name} actions={nodeActions(node, status)} />,
          "actions",
        ],
      ]}
    />
  );
}

function DiskFacts({ disk }: { disk?: Disk }): ReactNode {
  if (!disk) return null;
  return (
    <>
      <div>{[disk.device, disk.serial].filter(Boolean).join(" · ")}</div>
      {disk.failed_ms && <small>{t("Out of service since {time}", { time: fullTime(disk.failed_ms) })}</small>}
    </>
  );
}

export function Nodes(): ReactNode {
  const [query, filter] = [useAdmin("GetStatus"), useFilter()];
  const ofNodes = useEveryNode(["disks"], (node) => adminAt(node, "ListDisks"), 2 * REFRESH_MS).data?.responses ?? [];
  const disks = new Map(ofNodes.flatMap(({ response }) => response.disks).map((disk) => [disk.drive, disk]));
  const sizeOf = ({ id, usage }: Drive): string => {
    const bytes = usage?.bytes_total || disks.get(id)?.bytes_total;
    return bytes ? size(bytes) : "–";
  };
  const nameOf = (drive: Drive): string => query.data?.nodes.find(({ id }) => id === drive.node)?.name ?? "";
  return (
    <Page title={t("Nodes and drives")} tools={<Search label={t("Node, rack or path")} />}>
      <Loaded query={query}>
        {(status) => (
          <>
            <Card
              title={t("Nodes")}
              tools={[examination(), ...joiningActions(status)].map((action) => (
                <ActionButton key={action.label} action={action} />
              ))}
            >
              <NodeTable status={status} nodes={filter(status.nodes, ({ name, rack }) => `${name} ${rack ?? ""}`)} />
            </Card>
            <Card
              title={t("Drives")}
              tools={<small>{`${t("Erasure code")} ${status.placement.profile ?? "–"}`}</small>}
            >
              <Table
                label={t("Drives")}
                items={filter(status.drives, (drive) => `${nameOf(drive)} ${drive.path}`)}
                id={({ id }) => id}
                empty={t("Nothing matches.")}
                columns={[
                  [t("Drive"), ({ id }) => id],
                  [t("Node"), nameOf],
                  [t("State"), (drive) => <DriveState drive={drive} />],
                  [t("Path"), ({ path }) => path, "wide"],
                  [t("Disk"), ({ id }) => <DiskFacts disk={disks.get(id)} />],
                  [t("Size"), sizeOf, "number"],
                  [t("Used"), (drive) => fill([drive]), "number"],
                  [t("Shards"), ({ usage }) => usage && count(usage.shards), "number"],
                  [
                    t("Actions"),
                    (drive) => <ActionMenu name={t("Drive {id}", { id: drive.id })} actions={driveActions(drive)} />,
                    "actions",
                  ],
                ]}
              />
              <Copy text={ctl("status", "--all")} />
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

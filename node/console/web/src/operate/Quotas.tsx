// The usage and the limits of users, groups or buckets.

import type { ReactNode } from "react";
import type { QuotaStatus } from "../api/generated";
import { count, size } from "../text/format";
import { Bar } from "../ui/Charts";
import { Status } from "../ui/Icon";
import { type Column, Table } from "../ui/Table";
import { t } from "./text";

export function kindName(kind: QuotaStatus["kind"]): string {
  return { user: t("User"), group: t("Group"), guest: t("Guest"), bucket: t("Bucket") }[kind];
}

function Fill({ quota: { name, percent, nearly_full, counted } }: { quota: QuotaStatus }): ReactNode {
  if (!counted) return <Status tone="busy">{t("Counting…")}</Status>;
  if (percent == null) return null;
  return (
    <span className="row fill">
      <Bar label={name} value={percent} max={100} tone={nearly_full ? "warn" : undefined} />
      {nearly_full ? <Status tone="warn">{percent} %</Status> : `${percent} %`}
    </span>
  );
}

export function QuotaTable(props: { label: string; quotas: QuotaStatus[]; actions?: Column<QuotaStatus> }): ReactNode {
  return (
    <Table
      label={props.label}
      items={props.quotas}
      id={({ kind, name }) => `${kind} ${name}`}
      empty={t("There is nothing here yet.")}
      columns={[
        [t("Name"), ({ name }) => name],
        [t("Kind"), ({ kind, owner }) => (owner ? t("Bucket of {name}", { name: owner }) : kindName(kind))],
        [t("Files"), ({ usage }) => count(usage.current.objects), "number"],
        [t("Used"), ({ usage }) => size(usage.total.bytes), "number"],
        [t("Old versions"), ({ usage }) => size(usage.old.bytes), "number"],
        [t("Unfinished uploads"), ({ usage }) => size(usage.uploads.bytes), "number"],
        [t("Trash"), ({ usage }) => size(usage.trash.bytes), "number"],
        [t("Quota"), ({ limits }) => (limits.bytes == null ? t("None") : size(limits.bytes)), "number"],
        [t("Fill"), (quota) => <Fill quota={quota} />],
        props.actions ?? false,
      ]}
    />
  );
}

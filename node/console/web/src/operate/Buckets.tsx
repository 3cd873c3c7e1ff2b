// All buckets of the site, with their usage, limits and replication.

import type { ReactNode } from "react";
import { admin } from "../api/calls";
import type { QuotaStatus, WritingSites } from "../api/generated";
import { useAdmin } from "../api/queries";
import { session } from "../session";
import { list, size } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionMenu, type Values } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { Card, Page, Search, useFilter } from "../ui/Page";
import { Incomplete, Loaded } from "../ui/States";
import { Facts } from "../ui/Table";
import { QuotaTable } from "./Quotas";
import { quotaAction } from "./quotaAction";
import { t } from "./text";

export function Buckets(): ReactNode {
  const [query, filter] = [useAdmin("ListBucketUsage"), useFilter()];
  const [linked, replicated] = [useAdmin("ListSites"), useAdmin("ListSharedBuckets")];
  const [sites, replicas] = [linked.data?.sites.map(({ name }) => name) ?? [], replicated.data?.buckets];
  const replicate = ({ name: bucket, usage }: QuotaStatus): Action | false => {
    const now = replicas?.filter((replica) => replica.bucket === bucket);
    if (!now || sites.length === 0 || now.some(({ home }) => home !== session.site)) return false;
    const had = now.map(({ site }) => site);
    const chosen = (values: Values): string[] => sites.filter((site) => values(`to ${site}`));
    const writes = (values: Values): WritingSites | null =>
      chosen(values).length > 0 ? (values("writes") as WritingSites) : null;
    return {
      label: t("Replicate"),
      title: bucket,
      call: "ReplicateBucket",
      fields: [
        ...sites.map((site) => ({
          name: `to ${site}`,
          label: site,
          type: "checkbox" as const,
          initial: had.includes(site) ? "on" : "",
        })),
        {
          name: "writes",
          label: t("Clients write"),
          initial: now[0]?.writes,
          options: [
            ["any", t("At any site")],
            ["home", t("Only at the home site")],
          ],
        },
      ],
      plan: async (values) => (
        <Facts
          facts={[
            [t("Size"), size(usage.total.bytes)],
            [t("Gets a copy"), list(chosen(values).filter((site) => !had.includes(site)))],
            [t("Keeps only a read-only copy"), list(had.filter((site) => !chosen(values).includes(site)))],
          ]}
        />
      ),
      command: (values) =>
        ctl("bucket replicate", bucket, ...chosen(values).map((site): [string, string] => ["--to", site]), [
          "--writes",
          writes(values),
        ]),
      run: (values) => admin("ReplicateBucket", { bucket, to: chosen(values), writes: writes(values) }),
    };
  };
  const menu = (bucket: QuotaStatus): ReactNode => (
    <ActionMenu
      name={bucket.name}
      actions={[quotaAction("bucket", bucket.name, bucket.limits, bucket.name), replicate(bucket)]}
    />
  );
  return (
    <Page title={t("Buckets")} tools={<Search label={t("Filter")} />}>
      <Card title={t("All buckets")}>
        <Loaded query={query}>
          {({ quotas }) => (
            <QuotaTable
              label={t("Buckets")}
              quotas={filter(quotas, ({ name, owner }) => `${name} ${owner}`)}
              actions={[t("Actions"), menu, "actions"]}
            />
          )}
        </Loaded>
        {query.isSuccess && <Incomplete queries={[linked, replicated]} />}
        <Copy text={ctl("bucket list")} />
      </Card>
    </Page>
  );
}

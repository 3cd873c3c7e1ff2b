// Shows which links have one space and what this site stores for it, and lets an operator change that.

import type { ReactNode } from "react";
import { admin } from "../api/calls";
import type { KeptBucket, OneSpaceLink, PurgedFiles, SiteCache } from "../api/generated";
import { useAdmin } from "../api/queries";
import { size } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionButton, ActionMenu } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Card } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Table } from "../ui/Table";
import { t } from "./text";

function LinkState({ link: { enabled_here, enabled_there } }: { link: OneSpaceLink }): ReactNode {
  if (enabled_here && enabled_there) return <Status tone="good">{t("Enabled at both sites")}</Status>;
  if (enabled_here) return <Status tone="busy">{t("Waiting for the other site")}</Status>;
  if (enabled_there) return <Status tone="warn">{t("The other site has enabled it")}</Status>;
  return <Status tone="quiet">{t("Not enabled")}</Status>;
}

function CacheState({ cache: { used_bytes, limit_bytes, hits, misses } }: { cache: SiteCache }): ReactNode {
  const reads = hits + misses;
  return (
    <p>
      {t("The cache holds {used} of {limit}.", { used: size(used_bytes), limit: size(limit_bytes) })}{" "}
      {reads > 0 &&
        t("Its hit rate is {rate} % of {count, plural, one {# read} other {# reads}} today and yesterday.", {
          rate: Math.floor((100 * hits) / reads),
          count: reads,
        })}
    </p>
  );
}

function consent({ site, enabled_here }: OneSpaceLink): Action {
  return {
    label: enabled_here ? t("Disable one space") : t("Enable one space"),
    title: site,
    call: "SetOneSpace",
    description: enabled_here
      ? t("No further buckets are sent. Those that were sent stay as they are.")
      : t(
          "The other site gets the names and the files of up to 8 KiB in all buckets of users and groups, and can read the other files. First restrict the buckets that must not leave this site.",
        ),
    command: () => ctl(enabled_here ? "site one-space --off" : "site one-space", site),
    run: () => admin("SetOneSpace", { site, enabled: !enabled_here }),
  };
}

function bucketActions({ bucket, is_keeper, absent_versions }: KeptBucket): Array<Action | false> {
  const purge = async (remove: boolean): Promise<number> => {
    let [versions, place]: [number, string | undefined] = [0, undefined];
    do {
      const page: PurgedFiles = await admin("PurgeLostFiles", { bucket, remove, place });
      [versions, place] = [versions + page.versions, page.place ?? undefined];
    } while (place);
    return versions;
  };
  return [
    {
      label: t("Choose the keeper"),
      title: bucket,
      call: "MoveKeeper",
      description: t("That site fetches all data of the bucket. The former keeper then drops what is not marked."),
      fields: [{ name: "to", label: t("Site") }],
      command: (values) => ctl("bucket keeper", bucket, "--to", values("to")),
      run: (values) => admin("MoveKeeper", { bucket, to: values("to") }),
    },
    {
      label: t("Restrict to this site"),
      title: bucket,
      call: "RestrictBucket",
      description: t("The replication ends, and the owner cannot begin another."),
      command: () => ctl("bucket restrict", bucket),
      run: () => admin("RestrictBucket", { bucket, restricted: true }),
    },
    is_keeper &&
      absent_versions > 0 && {
        label: t("Purge lost files"),
        title: bucket,
        call: "PurgeLostFiles",
        isDangerous: true,
        confirmation: bucket,
        plan: async () =>
          t("This removes {count, plural, one {# version} other {# versions}} whose data no linked site has.", {
            count: await purge(false),
          }),
        command: () => ctl("bucket purge", bucket),
        run: async () => void (await purge(true)),
      },
  ];
}

export function OneSpace(): ReactNode {
  const query = useAdmin("GetOneSpace");
  if (query.isPending || (query.data?.links.length === 0 && query.data.buckets.length === 0)) return null;
  return (
    <Card title={t("One space")}>
      <Loaded query={query}>
        {({ links, buckets, cache }) => (
          <>
            <Table
              label={t("One space")}
              items={links}
              id={({ site }) => site}
              empty={t("No other site is linked.")}
              columns={[
                [t("Other site"), ({ site }) => site],
                [t("State"), (link) => <LinkState link={link} />],
                [t("Actions"), (link) => <ActionButton action={consent(link)} />, "actions"],
              ]}
            />
            {buckets.length > 0 && (
              <Table
                label={t("Buckets with a keeper")}
                items={buckets}
                id={({ bucket }) => bucket}
                empty=""
                columns={[
                  [t("Bucket"), ({ bucket }) => bucket],
                  [t("Keeper"), ({ keeper }) => keeper],
                  [t("Marked folders"), ({ marked_folders }) => marked_folders, "number"],
                  [t("Stored here"), ({ stored_bytes }) => size(stored_bytes), "number"],
                  [t("Cached"), ({ cached_bytes }) => size(cached_bytes), "number"],
                  [t("Not here"), ({ absent_bytes }) => size(absent_bytes), "number"],
                  [t("Actions"), (it) => <ActionMenu name={it.bucket} actions={bucketActions(it)} />, "actions"],
                ]}
              />
            )}
            {buckets.length > 0 && cache && <CacheState cache={cache} />}
          </>
        )}
      </Loaded>
      <Copy text={ctl("site one-space")} />
    </Card>
  );
}

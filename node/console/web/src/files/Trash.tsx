// Deleted and overwritten files, and the files that two sites have changed at the same time.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link, Redirect } from "wouter";
import { navigate } from "wouter/use-browser-location";
import { allPages, own } from "../api/calls";
import type { TrashedVersion } from "../api/generated";
import { listVersions } from "../api/listing";
import { s3 } from "../api/s3";
import { covers, offerBack } from "../sharing/affected";
import { DAY_S, days, duration, fullTime, size, visible } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton, type Values } from "../ui/actions";
import { Card, Page, Search, useParameter } from "../ui/Page";
import { Empty, Incomplete, Loaded, Notice } from "../ui/States";
import { Table } from "../ui/Table";
import { useListing } from "./listing";
import { viewUrl } from "./paths";
import { useSpaces } from "./Spaces";

const LISTED_PAGES_MAX = 10;
const RESTORED_PAGES_MAX = 10_000;

export function Trash({ bucket }: { bucket: string }): ReactNode {
  const [spaces, prefix] = [useSpaces(), useParameter("q")];
  const first = spaces.data?.[0]?.name;
  if (!bucket && first) return <Redirect replace to={`/trash/${first}`} />;
  const tools = bucket && (
    <>
      <select aria-label={t("Space")} value={bucket} onChange={(event) => navigate(`/trash/${event.target.value}`)}>
        {[...new Set([bucket, ...(spaces.data ?? []).map(({ name }) => name)])].sort().map((name) => (
          <option key={name}>{name}</option>
        ))}
      </select>
      <Search label={t("Path begins with")} />
    </>
  );
  return (
    <Page title={t("Deleted files")} tools={tools}>
      {bucket ? (
        <>
          <Deleted bucket={bucket} prefix={prefix} />
          <Hidden bucket={bucket} prefix={prefix} />
          <Conflicts bucket={bucket} prefix={prefix} />
        </>
      ) : (
        <Loaded query={spaces}>
          {() => <Empty icon="trash" title={t("There are no spaces here. Create one to store files.")} />}
        </Loaded>
      )}
    </Page>
  );
}

interface Props {
  bucket: string;
  prefix: string;
}

function restoreMany({ bucket, prefix }: Props): Action {
  let sinceMs = 0;
  let denied = 0;
  const restore = async (
    values: Values,
    isDryRun: boolean,
    signal: AbortSignal,
    report?: (done: number) => void,
  ): Promise<number> => {
    const wanted = {
      bucket,
      prefix: values("prefix"),
      since_ms: sinceMs,
      replaced: values("replaced") !== "",
      dry_run: isDryRun,
    };
    let total = 0;
    denied = 0;
    await allPages(async (place) => {
      signal.throwIfAborted();
      const page = await own("RestoreOwnObjects", { ...wanted, place });
      total += page.restored;
      denied += page.denied ?? 0;
      report?.(total);
      return page;
    }, RESTORED_PAGES_MAX);
    return total;
  };
  let planned = 0;
  return {
    label: t("Restore many files"),
    fields: [
      { name: "prefix", label: t("Path begins with"), initial: prefix, isOptional: true },
      {
        name: "within",
        label: t("Deleted within the last"),
        options: [
          [String(600), duration(600)],
          [String(3600), duration(3600)],
          ...[1, 7, 90].map((count): [string, string] => [String(count * DAY_S), days(count)]),
        ],
        initial: String(3600),
      },
      { name: "replaced", label: t("Also undo overwrites"), type: "checkbox" },
    ],
    plan: async (values, signal) => {
      sinceMs = Date.now() - Number(values("within")) * 1000;
      planned = await restore(values, true, signal);
      const restores = t("This restores {count, plural, one {# file} other {# files}}.", { count: planned });
      if (denied === 0) return restores;
      const skips = t(
        "The access rules do not let you restore {count, plural, one {# other file} other {# other files}}.",
        {
          count: denied,
        },
      );
      return `${restores} ${skips}`;
    },
    run: async (values, { signal, report }) => {
      await restore(values, false, signal, (done) => report(done, planned));
      const key = values("prefix");
      return offerBack(
        (share) => covers(share, { bucket, key }) || (share.bucket === bucket && share.path.startsWith(key)),
      );
    },
  };
}

function Deleted({ bucket, prefix }: Props): ReactNode {
  const trashDays = useSpaces().data?.find(({ name }) => name === bucket)?.trash_days;
  const query = useQuery({
    queryKey: ["trash", bucket, prefix],
    queryFn: () => allPages((place) => own("ListOwnTrash", { bucket, prefix, place }), LISTED_PAGES_MAX),
  });
  const restore = ({ key, id, replaced }: TrashedVersion): Action => ({
    label: t("Restore"),
    title: t("Restore {name}", { name: visible(key) }),
    description: replaced
      ? t("It takes the place of the present file of this name, which can then be restored in turn.")
      : t("It returns to its folder."),
    run: async () => {
      await own("RestoreOwnVersion", { bucket, key, id });
      return offerBack((share) => covers(share, { bucket, key }));
    },
  });
  const tools = (
    <>
      {Boolean(trashDays) && <small>{t("Kept for {time}", { time: days(trashDays ?? 0) })}</small>}
      <ActionButton action={restoreMany({ bucket, prefix })} />
    </>
  );
  return (
    <Card title={t("Trash")} tools={tools}>
      <Loaded query={query}>
        {({ pages, isComplete }) => (
          <>
            {!isComplete && <Notice>{t("There is more than is shown here. Type the beginning of a path.")}</Notice>}
            <Table
              label={t("Trash")}
              items={pages.flatMap(({ versions }) => versions).sort((a, b) => b.removed.localeCompare(a.removed))}
              id={({ key, id }) => `${id} ${key}`}
              empty={t("The trash is empty.")}
              columns={[
                [t("File"), ({ key }) => visible(key), "wide"],
                [t("Reason"), ({ replaced }) => (replaced ? t("Overwritten") : t("Deleted"))],
                [t("When"), ({ removed }) => fullTime(removed)],
                [t("Size"), (version) => size(version.size), "number"],
                [t("Actions"), (version) => <ActionButton action={restore(version)} />, "actions"],
              ]}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

/** With versioning, a deletion only puts a marker on top of the versions. */
function Hidden({ bucket, prefix }: Props): ReactNode {
  const query = useQuery({
    queryKey: ["versions", { bucket, key: prefix }],
    queryFn: () => listVersions({ bucket, key: prefix }),
  });
  const markers = query.data?.versions.filter(({ isDeleteMarker, isLatest }) => isDeleteMarker && isLatest) ?? [];
  const hasVersions = query.data?.versions.some(({ id }) => id !== "null");
  if (markers.length === 0 && (!hasVersions || query.data?.isComplete)) return <Incomplete queries={[query]} />;
  const restore = (key: string, versionId: string): Action => ({
    label: t("Restore"),
    title: t("Restore {name}", { name: visible(key) }),
    description: t("It returns to its folder."),
    run: async () => {
      await s3("DELETE", { bucket, key }, { query: { versionId } });
      return offerBack((share) => covers(share, { bucket, key }));
    },
  });
  return (
    <Card title={t("Deleted, with earlier versions")}>
      <Incomplete queries={[query]} />
      {!query.data?.isComplete && (
        <Notice>{t("There is more than is shown here. Type the beginning of a path.")}</Notice>
      )}
      <Table
        label={t("Deleted, with earlier versions")}
        items={markers}
        id={({ key }) => key}
        empty=""
        columns={[
          [t("File"), ({ key }) => visible(key), "wide"],
          [t("When"), ({ modified }) => fullTime(modified)],
          [t("Actions"), ({ key, id }) => <ActionButton action={restore(key, id)} />, "actions"],
        ]}
      />
    </Card>
  );
}

function Conflicts({ bucket, prefix }: Props): ReactNode {
  const { query, entries, searched, isLoadingMore } = useListing({ bucket, key: prefix }, "conflicts");
  if (!query.data?.pages[0]?.other_sites.length) return <Incomplete queries={[query]} />;
  return (
    <Card
      title={t("Changed at two sites")}
      tools={isLoadingMore && <small>{t("{count, number} searched so far", { count: searched })}</small>}
    >
      <Incomplete queries={[query]} />
      <Table
        label={t("Changed at two sites")}
        items={entries}
        id={({ key }) => key}
        empty={t("There are no conflicts.")}
        columns={[
          [t("File"), ({ key }) => visible(key), "wide"],
          [
            t("Actions"),
            ({ key }) => (
              <Link className="button small" href={viewUrl({ bucket, key }, "versions")}>
                {t("Choose a version")}
              </Link>
            ),
            "actions",
          ],
        ]}
      />
    </Card>
  );
}

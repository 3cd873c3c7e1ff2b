// Finds deleted files and brings them back, whether they are in the trash or behind a delete marker.

import type { ReactNode } from "react";
import { allPages, own } from "../api/calls";
import type { DeletedFile } from "../api/generated";
import { type Place, s3 } from "../api/s3";
import { forEachFile } from "../files/batch";
import { placeName } from "../files/names";
import { isFolder } from "../files/paths";
import { covers, offerBack } from "../sharing/affected";
import { DAY_S, days, duration } from "../text/format";
import { t } from "../text/language";
import type { Action, Progress, Values } from "../ui/actions";
import { lastChange } from "../ui/Toast";

const LISTED_PAGES_MAX = 110;
const RESTORED_PAGES_MAX = 10_000;

export async function listDeleted(
  { bucket, key }: Place,
  signal: AbortSignal,
): Promise<{ files: DeletedFile[]; isComplete: boolean }> {
  const { pages, isComplete } = await allPages((place) => {
    signal.throwIfAborted();
    return own("ListOwnDeletedFiles", { bucket, prefix: key, place });
  }, LISTED_PAGES_MAX);
  // The first entry of a key counts.
  const byKey = new Map(
    pages
      .flatMap(({ files }) => files)
      .reverse()
      .map((file) => [file.key, file]),
  );
  return { files: [...byKey.values()], isComplete };
}

export function newReaders(count: number): string {
  return t(
    "Other people would get access to {count, plural, one {# restored file} other {# restored files}}, through a share, a link or an access rule.",
    { count },
  );
}

/** Restores the wanted files among those that begin with a prefix and are still deleted. */
export async function restoreFiles(
  within: Place,
  isWanted: (key: string) => boolean,
  progress: Progress,
  hasConsent = false,
): Promise<ReactNode> {
  const [{ bucket }, { files, isComplete }] = [within, await listDeleted(within, progress.signal)];
  if (!isComplete) throw new Error(t("These are too many files. Use “Restore many files” under “Deleted files”."));
  const wanted = files.filter(({ key }) => isWanted(key));
  if (wanted.length === 0)
    throw new Error(t("There is nothing to restore. If a new file has the same name, look under its “Versions”."));
  const failures = await forEachFile(wanted, progress, async ({ key, id, markers, new_readers }) => {
    if (new_readers && !hasConsent) throw new Error(newReaders(1));
    if (id) await own("RestoreOwnVersion", { bucket, key, id, only_if_deleted: true, allow_new_readers: hasConsent });
    for (const versionId of markers) await s3("DELETE", { bucket, key }, { query: { versionId } });
  });
  if (failures) return failures;
  const count = wanted.filter(({ key }) => !isFolder(key)).length;
  lastChange.set({
    text: t("Restored {count, plural, =0 {an empty folder} one {# file} other {# files}}.", { count }),
  });
  return offerBack((share) => wanted.some(({ key }) => covers(share, { bucket, key })));
}

/** Restores one file, or a folder with all that was deleted in it. */
export function restoration(place: Place): Action {
  const isWanted = (key: string): boolean => isFolder(place.key) || key === place.key;
  let opened = 0;
  return {
    label: t("Restore"),
    title: t("Restore {name}", { name: placeName(place) }),
    isImmediate: true,
    question: async (_, signal) => {
      opened = (await listDeleted(place, signal)).files.filter((file) => file.new_readers && isWanted(file.key)).length;
      return opened > 0 && newReaders(opened);
    },
    run: (_, progress) => restoreFiles(place, isWanted, progress, opened > 0),
  };
}

export function restoreMany({ bucket, key: prefix }: Place): Action {
  let sinceMs = 0;
  let denied = 0;
  let withheld = 0;
  let unreadable = 0;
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
      // The plan has asked about these.
      allow_new_readers: !isDryRun && withheld > 0,
    };
    let total = 0;
    withheld = 0;
    denied = 0;
    unreadable = 0;
    await allPages(async (place) => {
      signal.throwIfAborted();
      const page = await own("RestoreOwnObjects", { ...wanted, place });
      total += page.restored + (page.withheld ?? 0);
      withheld += page.withheld ?? 0;
      denied += page.denied ?? 0;
      unreadable += page.unreadable ?? 0;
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
      { name: "replaced", label: t("Also undo overwrites and renames"), type: "checkbox" },
    ],
    plan: async (values, signal) => {
      sinceMs = Date.now() - Number(values("within")) * 1000;
      planned = await restore(values, true, signal);
      const total = t("This restores {count, plural, one {# file} other {# files}}.", { count: planned });
      const skips = t(
        "The access rules do not let you restore {count, plural, one {# other file} other {# other files}}.",
        {
          count: denied,
        },
      );
      const lacks = t("{count, plural, one {# other file} other {# other files}} cannot be read.", {
        count: unreadable,
      });
      return [total, withheld && newReaders(withheld), denied && skips, unreadable && lacks].filter(Boolean).join(" ");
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

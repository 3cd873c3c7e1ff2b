// Finds deleted files and brings them back, whether they are in the trash or behind a delete marker.

import type { ReactNode } from "react";
import { allPages, own } from "../api/calls";
import type { DeletedFile, FileRequest, OperationPlan } from "../api/generated";
import type { Place } from "../api/s3";
import { placeName } from "../files/names";
import { contains, isFolder } from "../files/paths";
import { planned } from "../files/planned";
import { DAY_S, days, duration } from "../text/format";
import { t } from "../text/language";
import type { Action, Values } from "../ui/actions";

const LISTED_PAGES_MAX = 110;
/** Files that were deleted further apart than this belong to different deletions. */
const DELETION_GAP_MS = 10_000;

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

/** When the last deletion among these files began. */
function lastDeletion(files: DeletedFile[]): number {
  const times = files.map(({ removed }) => Date.parse(removed)).sort((a, b) => b - a);
  return times.find((time, index) => time - (times[index + 1] ?? 0) > DELETION_GAP_MS) ?? 0;
}

/** Restores one file, or what was last deleted in a folder. `listed` are the deleted files around it. */
export function restoration(place: Place, listed: DeletedFile[]): Action {
  const files = listed.filter(({ key }) => contains(place, { ...place, key }));
  const since = lastDeletion(files);
  const count = files.filter(({ key, removed }) => !isFolder(key) && Date.parse(removed) < since).length;
  const label = t("Also restore {count, plural, one {# file that was} other {# files that were}} deleted earlier", {
    count,
  });
  const request = (values: Values): FileRequest => ({
    action: "restore",
    bucket: place.bucket,
    paths: [place.key],
    since_ms: count === 0 || values("earlier") ? 0 : since,
  });
  return {
    label: t("Restore"),
    title: t("Restore {name}", { name: placeName(place) }),
    isImmediate: count === 0,
    fields: count === 0 ? [] : [{ name: "earlier", label, type: "checkbox" }],
    ...planned(request),
  };
}

export function restoreMany({ bucket, key: prefix }: Place): Action {
  const request = (values: Values): FileRequest => ({
    action: "restore",
    bucket,
    prefix: values("prefix"),
    since_ms: Date.now() - Number(values("within")) * 1000,
    replaced: values("replaced") !== "",
  });
  const describe = async ({ files, truncated }: OperationPlan): Promise<ReactNode> => (
    <p>
      {t("This restores {count, plural, one {# file} other {# files}}.", { count: files })}{" "}
      {truncated && t("There are more, which were not counted.")}
    </p>
  );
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
    ...planned(request, { describe }),
  };
}

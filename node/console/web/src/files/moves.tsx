// Renames and moves the entries of a folder. Within a space the site renames them; between spaces they are copied.

import type { ReactNode } from "react";
import { RequestError } from "../api/errors";
import { type ListedFile, listPage } from "../api/listing";
import { LONG_TIMEOUT_MS, type Place, s3 } from "../api/s3";
import { covers, isWithin, ownShares, ShareList } from "../sharing/affected";
import { visible } from "../text/format";
import { t } from "../text/language";
import type { Action, Progress, Values } from "../ui/actions";
import { checkName, filesOf, nameOf, type Selection, vacate } from "./actions";
import { forEachFile } from "./batch";
import { move } from "./copy";
import type { Entry } from "./FileList";
import { baseName, isFolder, parentOf } from "./paths";

/** An entry with its new place. */
interface Move {
  entry: Entry;
  to: Place;
}

/** The site answers so if it would have to copy more than it does in one request, or cannot rename yet. */
const NEEDS_COPY = ["InvalidRequest", "NotImplemented"];

/** Copies the files of these entries one by one, and deletes the sources. No file is replaced. */
async function copyAll({ bucket, isHome }: Selection, moves: Move[], progress: Progress): Promise<ReactNode> {
  const [files, places]: [ListedFile[], Map<string, Place>] = [[], new Map()];
  for (const { entry, to } of moves) {
    const first = files.length;
    await filesOf(bucket, entry, progress.signal, files);
    for (const { key } of files.slice(first)) places.set(key, { ...to, key: to.key + key.slice(entry.key.length) });
  }
  const [anyPlace] = places.values();
  if (!anyPlace) return null;
  const homes = { from: isHome, to: (await listPage(anyPlace, "totals", {})).is_home };
  const result = await forEachFile(files, progress, (file) =>
    move(bucket, file, places.get(file.key) ?? anyPlace, homes),
  );
  await vacate(
    bucket,
    moves.map(({ entry }) => entry),
  );
  return result;
}

/** Renames entries within their space. Only the files at the keys in `replaced` may be replaced. */
async function renameAll(
  selection: Selection,
  moves: Move[],
  replaced: Set<string>,
  progress: Progress,
): Promise<ReactNode> {
  const toCopy: Move[] = [];
  const rename = async ({ entry, to }: Move): Promise<void> => {
    const headers = {
      "x-amz-rename-source": `/${to.bucket}/${encodeURIComponent(entry.key)}`,
      ...(entry.file && !replaced.has(to.key) && { "if-none-match": "*" }),
    };
    try {
      await s3("PUT", to, { query: { renameObject: "" }, headers, timeoutMs: LONG_TIMEOUT_MS });
    } catch (error) {
      if (!(error instanceof RequestError && NEEDS_COPY.includes(error.code))) throw error;
      toCopy.push({ entry, to });
    }
  };
  const [only] = moves;
  const items = moves.map((it) => ({ ...it, key: it.entry.key }));
  const failures = only && moves.length === 1 ? await rename(only) : await forEachFile(items, progress, rename);
  const copyFailures = await copyAll(selection, toCopy, progress);
  return failures || copyFailures ? (
    <>
      {failures}
      {copyFailures}
    </>
  ) : null;
}

/** The keys of the files that these moves would replace. It fails if a folder is in the way. */
async function replacedBy(moves: Move[], signal: AbortSignal): Promise<Set<string>> {
  const replaced = new Set<string>();
  for (const { entry, to } of moves) {
    const name = to.key.replace(/\/$/, "");
    const [{ files }, inside] = await Promise.all([
      listPage({ ...to, key: name }, "folder", { signal }),
      listPage({ ...to, key: `${name}/` }, "folder", { signal }),
    ]);
    const isFile = files[0]?.key === name;
    if (inside.files.length + inside.folders.length > 0 || (isFile && !entry.file))
      throw new Error(t("“{name}” exists already.", { name: visible(baseName(name)) }));
    if (isFile) replaced.add(name);
  }
  return replaced;
}

/** The parts of an action that move each entry to the place that `target` gives for it. */
function movingTo(
  selection: Selection,
  target: (values: Values, entry: Entry) => Place,
): Pick<Action, "question" | "run"> {
  const { bucket, entries } = selection;
  const movesFor = (values: Values): Move[] =>
    entries.map((entry) => {
      const to = target(values, entry);
      if (to.bucket === bucket && (to.key === entry.key || (!entry.file && to.key.startsWith(entry.key))))
        throw new Error(t("The destination is the same place, or lies inside it."));
      return { entry, to };
    });
  const staysInSpace = (moves: Move[]): boolean => moves.every(({ to }) => to.bucket === bucket);
  let replaced = new Set<string>();
  return {
    question: async (values, signal) => {
      const [moves, shares] = [movesFor(values), await ownShares()];
      replaced = staysInSpace(moves) ? await replacedBy(moves, signal) : new Set();
      const opened = shares.filter((share) =>
        moves.some(
          ({ entry, to }) =>
            share.access !== "upload" &&
            (covers(share, to) || isWithin(share, to)) &&
            !covers(share, { bucket, key: entry.key }),
        ),
      );
      const ended = shares.filter(
        (share) => !staysInSpace(moves) && entries.some(({ key }) => isWithin(share, { bucket, key })),
      );
      if (replaced.size + opened.length + ended.length === 0) return null;
      return (
        <>
          {replaced.size > 0 && (
            <p>
              {t("{count, plural, one {This replaces the file} other {This replaces # files, such as}} {name}", {
                count: replaced.size,
                name: visible([...replaced][0] ?? ""),
              })}
            </p>
          )}
          <ShareList intro={t("The destination is shared. These people will get access:")} shares={opened} />
          <ShareList intro={t("These shares and links will end:")} shares={ended} />
        </>
      );
    },
    run: (values, progress) => {
      const moves = movesFor(values);
      return staysInSpace(moves)
        ? renameAll(selection, moves, replaced, progress)
        : copyAll(selection, moves, progress);
    },
  };
}

export function renaming(selection: Selection): Action {
  return {
    label: t("Rename"),
    title: t("Rename {name}", { name: nameOf(selection) }),
    fields: [{ name: "name", label: t("New name"), initial: baseName(selection.entries[0]?.key ?? "") }],
    ...movingTo(selection, (values, { key }) => ({
      bucket: selection.bucket,
      key: parentOf(key) + checkName(values("name")) + (isFolder(key) ? "/" : ""),
    })),
  };
}

export function moving(selection: Selection, folder: Place, spaces: string[]): Action {
  return {
    label: t("Move"),
    title: t("Move {name}", { name: nameOf(selection) }),
    description: t("Within a space, shares, links and versions move along. For another space, the files are copied."),
    fields: [
      {
        name: "bucket",
        label: t("Space"),
        options: [...new Set([folder.bucket, ...spaces])].map((name) => [name, name]),
      },
      {
        name: "folder",
        label: t("Folder"),
        initial: folder.key,
        isOptional: true,
        hint: t("For example analysis/2026. It is created if it does not exist."),
      },
    ],
    ...movingTo(selection, (values, { key }) => {
      const typed = values("folder").replace(/\/+/g, "/").replace(/^\//, "");
      const chosen = values("folder") === folder.key ? folder.key : typed;
      return {
        bucket: values("bucket"),
        key: (isFolder(chosen) ? chosen : `${chosen}/`) + key.slice(parentOf(key).length),
      };
    }),
  };
}

// Renames and moves the entries of a folder. Within a space the site renames them; between spaces they are copied.

import type { ReactNode } from "react";
import { navigate } from "wouter/use-browser-location";
import { RequestError } from "../api/errors";
import { isHomeOf, type ListedFile } from "../api/listing";
import { LONG_TIMEOUT_MS, type Place, s3 } from "../api/s3";
import { covers, offerBack } from "../sharing/affected";
import { visible } from "../text/format";
import { t } from "../text/language";
import type { Action, Progress, Values } from "../ui/actions";
import { withParameters } from "../ui/Page";
import { lastChange } from "../ui/Toast";
import { checkName, filesOf, keepFolders, nameOf, type Selection, vacate } from "./actions";
import { forEachFile } from "./batch";
import { move } from "./copy";
import type { Entry } from "./FileList";
import { destinationFields, destinationOf } from "./FolderPicker";
import { placeName } from "./names";
import { occupantOf } from "./occupant";
import { baseName, isFolder, parentOf, parsePath } from "./paths";
import { planOf } from "./plan";

/** An entry with its new place. */
export interface Move {
  entry: Entry;
  to: Place;
}

/** The site answers so if it would have to copy more than it does in one request, or cannot rename yet. */
const NEEDS_COPY = ["InvalidRequest", "NotImplemented"];

/** Each file of these entries, with its new place. */
export async function eachFileOf(
  bucket: string,
  moves: Move[],
  signal: AbortSignal,
): Promise<Array<ListedFile & { to: Place }>> {
  const [files, placed]: [ListedFile[], Array<ListedFile & { to: Place }>] = [[], []];
  for (const { entry, to } of moves) {
    await filesOf(bucket, entry, signal, files);
    for (const file of files.slice(placed.length))
      placed.push({ ...file, to: { ...to, key: to.key + file.key.slice(entry.key.length) } });
  }
  return placed;
}

/** The move that takes an entry back. */
function reverse(bucket: string, { entry: { key, file }, to }: Move): Move {
  return { entry: { key: to.key, file: file && { ...file, key: to.key } }, to: { bucket, key } };
}

/** Copies the files of these entries one by one, and deletes the sources. No file is replaced. */
async function copyAll(bucket: string, moves: Move[], progress: Progress, back: Move[]): Promise<ReactNode> {
  const files = await eachFileOf(bucket, moves, progress.signal);
  const [first] = files;
  if (!first) return null;
  const homes = { from: await isHomeOf({ bucket, key: first.key }), to: await isHomeOf(first.to) };
  const result = await forEachFile(files, progress, async (file) => {
    await move(bucket, file, file.to, homes);
    back.push(reverse(bucket, { entry: { key: file.key, file }, to: file.to }));
  });
  await vacate(
    bucket,
    moves.map(({ entry }) => entry),
  );
  return result;
}

/** Renames entries within their space. Only the files at the keys in `replaced` may be replaced. */
async function renameAll(
  bucket: string,
  moves: Move[],
  replaced: Set<string>,
  progress: Progress,
  back: Move[],
): Promise<ReactNode> {
  const toCopy: Move[] = [];
  const rename = async ({ entry, to }: Move): Promise<void> => {
    const headers = {
      "x-amz-rename-source": `/${to.bucket}/${encodeURIComponent(entry.key)}`,
      ...(entry.file && !replaced.has(to.key) && { "if-none-match": "*" }),
    };
    try {
      await s3("PUT", to, { query: { renameObject: "" }, headers, timeoutMs: LONG_TIMEOUT_MS });
      back.push(reverse(bucket, { entry, to }));
    } catch (error) {
      if (!(error instanceof RequestError && NEEDS_COPY.includes(error.code))) throw error;
      toCopy.push({ entry, to });
    }
  };
  const [only] = moves;
  const items = moves.map((it) => ({ ...it, key: it.entry.key }));
  const failures = only && moves.length === 1 ? await rename(only) : await forEachFile(items, progress, rename);
  const copyFailures = await copyAll(bucket, toCopy, progress, back);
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
    const found = await occupantOf(to, signal);
    if (found === "folder" || (found && !entry.file))
      throw new Error(t("“{name}” exists already.", { name: placeName(to) }));
    if (found) replaced.add(to.key);
  }
  return replaced;
}

/** The place of an entry in another folder. */
export function inside(folder: Place, { key }: Entry): Place {
  return { ...folder, key: folder.key + key.slice(parentOf(key).length) };
}

/** Carries out moves into one bucket, and adds to `back` the moves that undo them. */
async function moveAll(
  bucket: string,
  moves: Move[],
  replaced: Set<string>,
  progress: Progress,
  back: Move[],
): Promise<ReactNode> {
  try {
    return await (moves[0]?.to.bucket === bucket
      ? renameAll(bucket, moves, replaced, progress, back)
      : copyAll(bucket, moves, progress, back));
  } finally {
    followOpenFile(moves[0]?.to.bucket ?? bucket, back);
  }
}

/** Keeps the panel of a file open under its new name, or closes it if the file has left the folder. */
function followOpenFile(newBucket: string, back: Move[]): void {
  const [[, folder], name] = [parsePath(location.pathname), new URLSearchParams(location.search).get("file")];
  const key = name && back.find(({ to }) => to.bucket === folder.bucket && to.key === folder.key + name)?.entry.key;
  if (!key) return;
  const isInFolder = newBucket === folder.bucket && parentOf(key) === folder.key;
  navigate(withParameters({ file: isInFolder ? baseName(key) : "" }), { replace: true });
}

function undoing(bucket: string, back: Move[]): Action["run"] {
  return async (_, progress) =>
    (await moveAll(bucket, back, new Set(), progress, [])) ??
    offerBack((share) => back.some(({ to }) => covers(share, to)));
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
      const moves = movesFor(values);
      replaced = staysInSpace(moves) ? await replacedBy(moves, signal) : new Set();
      const access = await planOf(bucket, moves, true, signal);
      if (replaced.size + access.length === 0) return null;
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
          {access}
        </>
      );
    },
    run: async (values, progress) => {
      const [moves, back]: [Move[], Move[]] = [movesFor(values), []];
      const to = moves[0]?.to ?? { bucket, key: "" };
      lastChange.set(null);
      const folder = placeName({ ...to, key: parentOf(to.key) });
      const report = (text: string): void => {
        // Moving back would not bring back a file that was replaced. Its history does.
        if (back.length > 0) lastChange.set({ text, undo: replaced.size === 0 ? undoing(to.bucket, back) : undefined });
      };
      const failures = await moveAll(bucket, moves, replaced, progress, back).catch((error: unknown) => {
        report(t("The move has stopped. Some files are in {name}.", { name: folder }));
        throw error;
      });
      await keepFolders(bucket, entries);
      const isRename = to.bucket === bucket && parentOf(to.key) === parentOf(entries[0]?.key ?? "");
      report(isRename ? t("Renamed to {name}", { name: placeName(to) }) : t("Moved to {name}", { name: folder }));
      return failures;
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

export function moving(selection: Selection, folder: Place): Action {
  return {
    label: t("Move"),
    title: t("Move {name}", { name: nameOf(selection) }),
    description: t("Shares, links and versions move along within a space, but not to another space."),
    fields: destinationFields(selection, folder),
    ...movingTo(selection, (values, entry) => inside(destinationOf(values), entry)),
  };
}

/** The move of entries that were dragged onto a folder. */
export function dropping(selection: Selection, target: Place): Action {
  return {
    label: t("Move"),
    title: t("Move {name}", { name: nameOf(selection) }),
    isImmediate: target.bucket === selection.bucket,
    ...movingTo(selection, (_, entry) => inside(target, entry)),
  };
}

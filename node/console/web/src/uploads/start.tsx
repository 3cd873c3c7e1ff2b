// Starts the uploads into a folder, and asks first about the names that are taken.

import type { ReactNode } from "react";
import { describeError } from "../api/errors";
import { collectFiles, type ListedFile, listPages } from "../api/listing";
import type { Place } from "../api/s3";
import { forEachAtOnce, REQUESTS_AT_ONCE } from "../concurrency";
import { placeName } from "../files/names";
import { freePlace } from "../files/occupant";
import { isFolder, parentOf } from "../files/paths";
import { visible } from "../text/format";
import { t } from "../text/language";
import { type Action, openAction, type Progress } from "../ui/actions";
import type { Chosen } from "./choose";
import type { Replaceable } from "./condition";
import { uploads } from "./queue";

/** Up to this many entries are looked up by their names, so that a huge folder need not be listed. */
const LOOKUPS_MAX = 10;

/** The chosen paths whose names are taken. */
interface Taken {
  /** The ETag of each file that an upload would replace. */
  files: Map<string, string>;
  /** The files that have the name of a stored folder, and the folders that have the name of a stored file. */
  clashes: Set<string>;
}

/** A path with all folders above it. */
function withParents(path: string): string[] {
  const paths: string[] = [];
  for (let rest = path; rest !== ""; rest = parentOf(rest)) paths.push(rest);
  return paths;
}

async function findTaken(folder: Place, chosen: Chosen[]): Promise<Taken> {
  const paths = new Set(chosen.flatMap(({ path }) => withParents(path)));
  const tops = [...paths].filter((path) => parentOf(path) === "");
  const relative = (key: string): string => key.slice(folder.key.length);
  const [stored, files]: [Set<string>, ListedFile[]] = [new Set(), []];
  for (const name of tops.length > LOOKUPS_MAX ? [""] : tops) {
    for await (const page of listPages({ ...folder, key: folder.key + name.replace(/\/$/, "") }, "folder")) {
      const isNeeded = (key: string): boolean => paths.has(relative(key)) || paths.has(namesake(relative(key)));
      files.push(...page.files.filter(({ key }) => isNeeded(key)));
      for (const key of page.folders.filter(isNeeded)) stored.add(relative(key));
    }
  }
  for (const name of tops.filter((top) => stored.has(top)))
    await collectFiles(files, { ...folder, key: folder.key + name }, "tree");
  for (const path of files.flatMap(({ key }) => withParents(relative(key)))) stored.add(path);
  const etags = files.map(({ key, etag }): [string, string] => [relative(key), etag]);
  return {
    files: new Map(etags.filter(([path]) => paths.has(path) && !isFolder(path))),
    clashes: new Set([...paths].filter((path) => stored.has(namesake(path)) && !stored.has(path))),
  };
}

/** The folder with the name of a file, or the file with the name of a folder. */
function namesake(path: string): string {
  return isFolder(path) ? path.slice(0, -1) : `${path}/`;
}

/** Gives the files and folders at `paths` free names. */
async function renamed(folder: Place, chosen: Chosen[], paths: string[], progress: Progress): Promise<Chosen[]> {
  const keys = new Set(chosen.flatMap(({ path }) => withParents(path)).map((path) => folder.key + path));
  const newPaths = new Map<string, string>();
  await forEachAtOnce(paths, REQUESTS_AT_ONCE, async (path) => {
    const { key } = await freePlace({ ...folder, key: folder.key + path }, keys, progress.signal);
    progress.report(newPaths.set(path, key.slice(folder.key.length)).size, paths.length);
  });
  return chosen.map(({ path, file }) => {
    const old = withParents(path).findLast((it) => newPaths.has(it));
    return { file, path: old === undefined ? path : newPaths.get(old) + path.slice(old.length) };
  });
}

function start(folder: Place, chosen: Chosen[], replaceable: (path: string) => Replaceable | undefined): void {
  for (const { path, file } of chosen) uploads.add({ ...folder, key: folder.key + path }, file, replaceable(path));
}

function describe({ files, clashes }: Taken): ReactNode {
  const [[file], [clash]] = [files.keys(), clashes];
  return (
    <>
      {file !== undefined && (
        <p>
          {t("{count, plural, one {# file exists already:} other {# files exist already, such as}} {name}", {
            count: files.size,
            name: visible(file),
          })}
        </p>
      )}
      {clash !== undefined && (
        <p>
          {t(
            "A file and a folder cannot both be named “{name}”. The new one gets another name, unless you leave it out.",
            { name: visible(clash.replace(/\/$/, "")) },
          )}
        </p>
      )}
    </>
  );
}

type Question = Pick<Action, "description" | "run"> & { options: Array<[value: string, label: string]> };

function aboutTaken(folder: Place, chosen: Chosen[], taken: Taken): Question {
  const { files, clashes } = taken;
  const skip: [string, string] = ["skip", t("Keep them, and upload only the others")];
  const both: [string, string] = ["both", t("Keep both")];
  return {
    description: describe(taken),
    options: files.size > 0 ? [skip, both, ["replace", t("Replace them")]] : [both, skip],
    run: async (values, progress) => {
      const choice = values("existing");
      const isFree = ({ path }: Chosen): boolean =>
        !files.has(path) && !withParents(path).some((it) => clashes.has(it));
      const moved = [...clashes, ...(choice === "both" ? files.keys() : [])];
      const sent = choice === "skip" ? chosen.filter(isFree) : await renamed(folder, chosen, moved, progress);
      start(folder, sent, (path) => files.get(path) ?? null);
    },
  };
}

function aboutUnknown(folder: Place, chosen: Chosen[], error: unknown): Question {
  return {
    description: `${t("It is not known which of the files exist already.")} ${describeError(error)}`,
    options: [
      ["ask", t("Ask about each one")],
      ["replace", t("Replace them")],
    ],
    run: async (values) => start(folder, chosen, () => (values("existing") === "ask" ? null : undefined)),
  };
}

export async function upload(folder: Place, chosen: Chosen[]): Promise<void> {
  const ask = ({ options, description, run }: Question): void =>
    openAction.set({
      label: t("Upload"),
      title: t("Upload to {name}", { name: placeName(folder) }),
      description,
      fields: [{ name: "existing", label: t("Files that exist already"), options }],
      run: (values, progress) => run(values, progress).then(forgetUnsent),
    });
  const forgetUnsent = (): void =>
    uploads.forgetUnsent(folder.bucket, new Set(chosen.map(({ path }) => folder.key + path)));
  let taken: Taken;
  try {
    taken = await findTaken(folder, chosen);
  } catch (error) {
    return ask(aboutUnknown(folder, chosen, error));
  }
  if (taken.files.size + taken.clashes.size > 0) return ask(aboutTaken(folder, chosen, taken));
  start(folder, chosen, () => null);
  forgetUnsent();
}

// What a person can do with the entries of a folder: upload, create and delete.

import { describeError } from "../api/errors";
import { collectFiles, type ListedFile, listPage } from "../api/listing";
import { type Place, s3 } from "../api/s3";
import { forEachAtOnce } from "../concurrency";
import { isWithin, ownShares, ShareList } from "../sharing/affected";
import { size, visible } from "../text/format";
import { t } from "../text/language";
import { type Action, openAction } from "../ui/actions";
import type { Chosen } from "../uploads/choose";
import { uploads } from "../uploads/queue";
import { forEachFile, REQUESTS_AT_ONCE } from "./batch";
import { deleteUnchanged } from "./copy";
import type { Entry } from "./FileList";
import { baseName, isFolder, pathOf } from "./paths";

const EMPTY_MD5 = "1B2M2Y8AsgTpgAmY7PhCfg==";

/** The entries that an action works on, with what is known of their bucket. */
export interface Selection {
  bucket: string;
  entries: Entry[];
  isHome: boolean;
}

export function checkName(name: string): string {
  if (["", ".", ".."].includes(name) || name.includes("/"))
    throw new Error(t("A name cannot contain a slash, or be only dots."));
  return name;
}

export async function filesOf(bucket: string, entry: Entry, signal: AbortSignal, files: ListedFile[]): Promise<void> {
  if (entry.file) files.push(entry.file);
  else await collectFiles(files, { bucket, key: entry.key }, "tree", signal);
}

function amount(files: ListedFile[]): { count: number; size: string } {
  return {
    count: files.filter(({ key }) => !isFolder(key)).length,
    size: size(files.reduce((sum, file) => sum + file.size, 0)),
  };
}

export function nameOf({ entries }: Selection): string {
  return entries.length === 1
    ? visible(baseName(entries[0]?.key ?? ""))
    : t("{count, plural, one {# item} other {# items}}", { count: entries.length });
}

/** Ends the shares and links of entries that are gone. The site keeps those of files that are still there. */
export function vacate(bucket: string, entries: Entry[]): Promise<void> {
  return forEachAtOnce(entries, REQUESTS_AT_ONCE, async ({ key }) => {
    await s3("DELETE", { bucket, key }, { query: { "x-mucura-vacate": "1" } });
  });
}

export function newFolder(parent: Place): Action {
  return {
    label: t("New folder"),
    fields: [{ name: "name", label: t("Name") }],
    run: async (values) => {
      const place = { ...parent, key: `${parent.key}${checkName(values("name"))}/` };
      const { files, folders } = await listPage(place, "folder", {});
      if (files.length + folders.length > 0) throw new Error(t("“{name}” exists already.", { name: values("name") }));
      await s3("PUT", place, { headers: { "content-md5": EMPTY_MD5 } });
    },
  };
}

/** `trashDays` is missing if the person does not know the settings of the bucket. */
export function deletion(selection: Selection, trashDays?: number | null): Action {
  const { bucket, entries, isHome } = selection;
  let files: ListedFile[] = [];
  return {
    label: t("Delete"),
    title: t("Delete {name}", { name: nameOf(selection) }),
    isDangerous: true,
    plan: async (_, signal) => {
      files = [];
      for (const entry of entries) await filesOf(bucket, entry, signal, files);
      const shares = (await ownShares()).filter((share) => entries.some(({ key }) => isWithin(share, { bucket, key })));
      return (
        <>
          <p>{t("This deletes {count, plural, one {# file} other {# files}} ({size}).", amount(files))}</p>
          <p>
            {trashDays
              ? t("You can restore them from “Deleted files” for {days, plural, one {# day} other {# days}}.", {
                  days: trashDays,
                })
              : t("Do not count on restoring them: this space may keep deleted files only for a short time.")}
          </p>
          <ShareList intro={t("These shares and links will end:")} shares={shares} />
        </>
      );
    },
    run: (_, progress) =>
      forEachFile(files, progress, (file) =>
        deleteUnchanged({ bucket, key: file.key }, `"${file.etag}"`, isHome),
      ).finally(() => vacate(bucket, entries)),
  };
}

/** The chosen files that would replace one in the folder. */
async function existing(folder: Place, chosen: Chosen[]): Promise<Set<string>> {
  const tops = new Set(chosen.map(({ path }) => path.replace(/\/.*/s, "/")));
  const [inner, loose] = [[...tops].filter(isFolder), [...tops].filter((top) => !isFolder(top))];
  const files: ListedFile[] = [];
  // A few files are looked up by their names, so that a huge folder need not be listed.
  for (const name of loose.length > 10 ? [""] : loose)
    await collectFiles(files, { ...folder, key: folder.key + name }, "folder");
  for (const name of inner) await collectFiles(files, { ...folder, key: folder.key + name }, "tree");
  const stored = new Set(files.map(({ key }) => key.slice(folder.key.length)));
  return new Set(chosen.map(({ path }) => path).filter((path) => stored.has(path) && !isFolder(path)));
}

/** Starts the uploads, and asks first if that would replace files. */
export async function upload(folder: Place, chosen: Chosen[]): Promise<void> {
  const start = (some: Chosen[]): void => {
    for (const { path, file } of some) uploads.add({ ...folder, key: folder.key + path }, file);
  };
  const ask = (description: string, taken?: Set<string>): void => {
    const skip: Array<[string, string]> = taken ? [["skip", t("Keep them, and upload only the others")]] : [];
    openAction.set({
      label: t("Upload"),
      title: t("Upload to {name}", { name: visible(pathOf(folder)) }),
      description,
      fields: [
        { name: "existing", label: t("Files that exist already"), options: [...skip, ["replace", t("Replace them")]] },
      ],
      run: async (values) => start(chosen.filter(({ path }) => values("existing") === "replace" || !taken?.has(path))),
    });
  };
  try {
    const taken = await existing(folder, chosen);
    if (taken.size === 0) return start(chosen);
    ask(
      t("{count, plural, one {# file exists already:} other {# files exist already, such as}} {name}", {
        count: taken.size,
        name: visible([...taken][0] ?? ""),
      }),
      taken,
    );
  } catch (error) {
    ask(`${t("It is not known which of the files exist already.")} ${describeError(error)}`);
  }
}

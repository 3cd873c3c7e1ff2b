// What a person can do with the entries of a folder: create and delete.

import { collectFiles, type ListedFile } from "../api/listing";
import { type Place, s3 } from "../api/s3";
import { forEachAtOnce } from "../concurrency";
import { restoreFiles } from "../history/restore";
import { isWithin, ownShares, ShareList } from "../sharing/affected";
import { size, visible } from "../text/format";
import { t } from "../text/language";
import type { Action } from "../ui/actions";
import { lastChange } from "../ui/Toast";
import { forEachFile, REQUESTS_AT_ONCE } from "./batch";
import { deleteUnchanged } from "./copy";
import type { Entry } from "./FileList";
import { occupantOf } from "./occupant";
import { baseName, isFolder, parentOf } from "./paths";
import type { Space } from "./Spaces";
import { versioningOf } from "./settings";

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

/** Resolves to false if a file or folder has this name. */
async function createFolder(place: Place): Promise<boolean> {
  if (await occupantOf(place)) return false;
  await s3("PUT", place, { headers: { "content-md5": EMPTY_MD5 } });
  return true;
}

export function newFolder(parent: Place): Action {
  return {
    label: t("New folder"),
    fields: [{ name: "name", label: t("Name") }],
    run: async (values) => {
      const place = { ...parent, key: `${parent.key}${checkName(values("name"))}/` };
      if (!(await createFolder(place))) throw new Error(t("“{name}” exists already.", { name: values("name") }));
    },
  };
}

/** Keeps the folders that these entries have left, which would vanish with their last file. A failure loses no file. */
export async function keepFolders(bucket: string, entries: Entry[]): Promise<void> {
  const gone = entries.map(({ key }) => key).filter(isFolder);
  const parents = [...new Set(entries.map(({ key }) => parentOf(key)))];
  const keep = async (key: string): Promise<void> => {
    if (key && !gone.some((folder) => key.startsWith(folder))) await createFolder({ bucket, key });
  };
  await Promise.allSettled([forEachAtOnce(parents, REQUESTS_AT_ONCE, keep)]);
}

async function fateOfDeleted(bucket: string, space?: Space): Promise<string> {
  if (!space) return t("They go to the trash of their owner, who can restore them.");
  if ((await versioningOf(bucket).catch(() => "")) === "Enabled")
    return t(
      "You can restore them from “Deleted files”. They count towards the quota until you delete old versions under “Storage”.",
    );
  return space.trash_days
    ? t("You can restore them from “Deleted files” for {days, plural, one {# day} other {# days}}.", {
        days: space.trash_days,
      })
    : t("Do not count on restoring them: this space may keep deleted files only for a short time.");
}

function commonPrefix(entries: Entry[]): string {
  let prefix = entries[0]?.key ?? "";
  while (!entries.every(({ key }) => key.startsWith(prefix))) prefix = parentOf(prefix);
  return prefix;
}

/** `space` is missing in somebody else's bucket, whose trash the person cannot use. */
export function deletion(selection: Selection, space?: Space): Action {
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
          <p>{await fateOfDeleted(bucket, space)}</p>
          <ShareList intro={t("These shares and links will end:")} shares={shares} />
        </>
      );
    },
    run: async (_, progress) => {
      const deleted = new Set<string>();
      const undo: Action["run"] = (_, again) =>
        restoreFiles({ bucket, key: commonPrefix(entries) }, (key) => deleted.has(key), again);
      try {
        return await forEachFile(files, progress, async ({ key, etag }) => {
          await deleteUnchanged({ bucket, key }, `"${etag}"`, isHome);
          deleted.add(key);
        });
      } finally {
        const name =
          deleted.size < files.length
            ? t("{count, plural, one {# item} other {# items}}", { count: deleted.size })
            : nameOf(selection);
        lastChange.set(deleted.size > 0 ? { text: t("Deleted: {name}", { name }), undo: space && undo } : null);
        await vacate(bucket, entries);
        await keepFolders(bucket, entries);
      }
    },
  };
}

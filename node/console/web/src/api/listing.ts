// Lists folders, trees and versions.

import { t } from "../text/language";
import { children, field, type Place, s3, s3Xml } from "./s3";

export interface Copies {
  written_at: string | null;
  pending: string[];
  /** This and the next three are absent if a node with an older release responds. */
  paused_at?: string[];
  stored_at?: string[];
  damaged_at?: string[];
  in_sync_ms?: number | null;
  /** This and the next are absent too if a node with an older release responds. */
  quota_full_at?: string[];
  is_marked?: boolean;
  is_arriving: boolean;
  has_conflict: boolean;
}

export interface ListedFile {
  key: string;
  size: number;
  /** When the file was uploaded. */
  modified_ms: number;
  /** When it was last changed, as its uploader has stated. */
  mtime_ms: number;
  etag: string;
  /** Who has uploaded it, if the person may know that. */
  writer: string | null;
  copies: Copies | null;
}

export interface Totals {
  files: number;
  bytes: number;
  on_the_way: number;
  conflicts: number;
}

/** A folder with everything below it. One that is very deep has no sums. */
export interface FolderFacts {
  modified_ms: number;
  files: number | null;
  bytes: number | null;
}

export interface KeptFolders {
  keeper: string | null;
  /** Prefixes in order, each with whether all sites keep it. The longest match decides. */
  marks: Array<[string, boolean]>;
  can_change: boolean;
}

/** The JSON of `FolderPage` in node/files. */
export interface FolderPage {
  folders: string[];
  folder_facts: Record<string, FolderFacts | undefined>;
  files: ListedFile[];
  /** The files and folders that anybody can read without a link. A node of an earlier release does not say. */
  public?: string[];
  next: string | null;
  totals: Totals;
  other_sites: string[];
  is_home: boolean;
  /** A node of an earlier release does not say. */
  kept?: KeptFolders;
}

export interface Version {
  key: string;
  id: string;
  size: number;
  modified: string;
  isLatest: boolean;
  isDeleteMarker: boolean;
  writer?: string | null;
}

export type ListMode = "folder" | "tree" | "totals" | "conflicts";

/** The most entries that a view or an operation keeps in memory. */
export const ENTRIES_MAX = 100_000;

export async function listPage(
  { bucket, key }: Place,
  mode: ListMode,
  options: { marker?: string; search?: string; signal?: AbortSignal },
): Promise<FolderPage> {
  const { marker = "", search = "", signal } = options;
  const query = { "x-mucura-list": mode, prefix: key, marker, ...(search && { "x-mucura-search": search }) };
  return (await s3("GET", { bucket, key: "" }, { query, signal })).json();
}

export async function* listPages(folder: Place, mode: ListMode, signal?: AbortSignal): AsyncGenerator<FolderPage> {
  for (let marker: string | null = ""; marker !== null;) {
    const page = await listPage(folder, mode, { marker, signal });
    yield page;
    marker = page.next;
  }
}

/** Adds all files of a listing to `files`, and fails if there are too many. */
export async function collectFiles(
  files: ListedFile[],
  folder: Place,
  mode: ListMode,
  signal?: AbortSignal,
): Promise<void> {
  for await (const page of listPages(folder, mode, signal)) {
    files.push(...page.files);
    if (files.length > ENTRIES_MAX) {
      throw new Error(
        t("These are more than {count, number} files. Work on smaller folders, or use rclone.", { count: ENTRIES_MAX }),
      );
    }
  }
}

/** Reads a field of a listing that was asked for with `encoding-type=url`. */
export function keyIn(element: Element, name: string = "Key"): string {
  return decodeURIComponent(field(element, name).replaceAll("+", " "));
}

/** Up to a thousand versions and delete markers with a prefix, by key and the newest first. */
export async function listVersions(
  { bucket, key }: Place,
  after?: Version,
  signal?: AbortSignal,
): Promise<{ versions: Version[]; isComplete: boolean }> {
  const result = await s3Xml(
    "GET",
    { bucket, key: "" },
    {
      query: {
        versions: "",
        prefix: key,
        "encoding-type": "url",
        ...(after && { "key-marker": after.key, "version-id-marker": after.id }),
      },
      signal,
    },
  );
  const versions = children(result, "Version", "DeleteMarker").map((version) => ({
    key: keyIn(version),
    id: field(version, "VersionId"),
    size: Number(field(version, "Size")),
    modified: field(version, "LastModified"),
    isLatest: field(version, "IsLatest") === "true",
    isDeleteMarker: version.localName === "DeleteMarker",
  }));
  return { versions, isComplete: field(result, "IsTruncated") !== "true" };
}

/** The versions that a file has left under its earlier names, the newest first. */
export async function listEarlierVersions({ bucket, key }: Place): Promise<Version[]> {
  const response = await s3("GET", { bucket, key: "" }, { query: { "x-mucura-list": "history", prefix: key } });
  const found: Array<{ key: string; id: string; size: number; modified_ms: number; writer: string | null }> =
    await response.json();
  return found.map(({ modified_ms, ...version }) => ({
    ...version,
    modified: new Date(modified_ms).toISOString(),
    isLatest: false,
    isDeleteMarker: false,
  }));
}

/** Who has made the versions of a file, by their IDs. */
export async function listWriters({ bucket, key }: Place): Promise<Record<string, string>> {
  return (await s3("GET", { bucket, key: "" }, { query: { "x-mucura-list": "writers", prefix: key } })).json();
}

// What the server tells the page of a link or a drop box.

import type { ListedFile } from "../api/listing";

export interface FolderView {
  kind: "folder";
  folders: string[];
  files: ListedFile[];
  /** The name after which the next page begins. */
  next: string | null;
}

export interface FileView {
  kind: "file";
  file: ListedFile;
  download: string;
}

export interface Visit {
  site: string;
  /** The name of the user who made the link. */
  sender: string;
  title: string;
  bucket: string;
  /** The file or folder of the link. */
  prefix: string;
  token: string;
  /** The URL path of the link, and the decoded path below it. */
  base: string;
  rest: string;
  view: FolderView | FileView | { kind: "drop-box" };
}

export function urlOf({ base }: Visit, path: string): string {
  return base + encodeURIComponent(path).replaceAll("%2F", "/");
}

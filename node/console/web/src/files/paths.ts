// Converts between keys and the URLs of views.

import { type Place, s3Url } from "../api/s3";

export function isFolder(key: string): boolean {
  return key === "" || key.endsWith("/");
}

/** The folder that contains a file or folder. */
export function parentOf(key: string): string {
  return key.slice(0, key.slice(0, -1).lastIndexOf("/") + 1);
}

/** The last part of a key, without the slash of a folder. */
export function baseName(key: string): string {
  return key.slice(parentOf(key).length).replace(/\/$/, "");
}

export function pathOf({ bucket, key }: Place): string {
  return key ? `${bucket}/${key}` : bucket;
}

/** The reverse of `pathOf`. */
export function placeAt(path: string): Place {
  const [bucket = "", ...rest] = path.split("/");
  return { bucket, key: rest.join("/") };
}

/** Whether a place is this file or folder, or lies inside it. */
export function contains(outer: Place, { bucket, key }: Place): boolean {
  return outer.bucket === bucket && (isFolder(outer.key) ? key.startsWith(outer.key) : key === outer.key);
}

/** A browser would resolve the parts `.` and `..`, so a prefix that has one keeps its slashes escaped. */
export function folderUrl({ bucket, key }: Place): string {
  const escaped = encodeURIComponent(key);
  return `/files/${encodeURIComponent(bucket)}/${/(^|\/)\.{1,2}\//.test(key) ? escaped : escaped.replaceAll("%2F", "/")}`;
}

/** The view of a folder, or of a file within its folder. */
export function viewUrl({ bucket, key }: Place, tab?: string): string {
  if (isFolder(key)) return folderUrl({ bucket, key });
  const parameters = new URLSearchParams({ file: baseName(key), ...(tab && { tab }) });
  return `${folderUrl({ bucket, key: parentOf(key) })}?${parameters}`;
}

/** The archive of a folder, or of those of its entries that have these keys. */
export function zipUrl(folder: Place, keys: string[] = []): string {
  const names = keys.map((key) => `&name=${encodeURIComponent(key.slice(folder.key.length))}`);
  return s3Url({ ...folder, key: "" }, { "x-mucura-zip": "", prefix: folder.key }) + names.join("");
}

/** Splits `/files/BUCKET/PREFIX/` into the name of the view and the folder. */
export function parsePath(path: string): [section: string, folder: Place] {
  const [, section = "", bucket = "", ...rest] = path.split("/");
  const key = decode(rest.join("/"));
  return [section, { bucket: decode(bucket), key: isFolder(key) ? key : `${key}/` }];
}

function decode(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    // Somebody has typed a percent sign as it is.
    return text;
  }
}

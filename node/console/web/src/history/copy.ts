// Copies objects, and moves those that the site cannot rename.

import { RequestError, statusOf } from "../api/errors";
import type { ListedFile } from "../api/listing";
import { field, LONG_TIMEOUT_MS, type Place, partList, s3, s3Xml } from "../api/s3";
import { t } from "../text/language";
import { isFolder } from "./paths";

const COPY_BYTES_MAX = 5 * 2 ** 30;
const PART_BYTES = 2 ** 30;
/** The console's server puts `x-mucura-` before the headers that an object was stored with. */
const RENAMED = /^x-mucura-(cache-control|content-(disposition|encoding|language|type)|expires)$/;

/** The headers of an object, or nothing if there is none. */
async function head(place: Place, versionId?: string): Promise<Headers | undefined> {
  try {
    return (await s3("HEAD", place, { query: versionId ? { versionId } : {} })).headers;
  } catch (error) {
    if (statusOf(error) === 404) return undefined;
    throw error;
  }
}

/** Copies an object with its metadata, tags, storage class and encryption. Resolves to the ETag of the source. */
export async function copy(
  from: Place,
  to: Place,
  options: { versionId?: string; onlyNew?: boolean },
): Promise<string> {
  const { versionId, onlyNew } = options;
  const stored = await head(from, versionId);
  if (!stored) throw new RequestError(404, "NoSuchKey", "");
  const [etag, size] = [stored.get("etag") ?? "", Number(stored.get("content-length"))];
  const matching = (pattern: RegExp): Record<string, string> =>
    Object.fromEntries(
      [...stored].filter(([name]) => pattern.test(name)).map(([name, value]) => [name.replace("x-mucura-", ""), value]),
    );
  const kept = matching(/^x-amz-(storage-class|server-side-encryption(-aws-kms-key-id)?)$/);
  const source = {
    "x-amz-copy-source": `/${from.bucket}/${encodeURIComponent(from.key)}${versionId ? `?versionId=${versionId}` : ""}`,
    "x-amz-copy-source-if-match": etag,
  };
  const condition: Record<string, string> = onlyNew ? { "if-none-match": "*" } : {};
  if (size <= COPY_BYTES_MAX) {
    await s3Xml("PUT", to, { headers: { ...kept, ...source, ...condition }, timeoutMs: LONG_TIMEOUT_MS });
    return etag;
  }
  const metadata = { ...kept, ...matching(/^x-amz-(meta-|website-redirect-location$)/), ...matching(RENAMED) };
  const uploadId = field(await s3Xml("POST", to, { query: { uploads: "" }, headers: metadata }), "UploadId");
  try {
    const etags: string[] = [];
    for (let start = 0; start < size; start += PART_BYTES) {
      const headers = {
        ...source,
        "x-amz-copy-source-range": `bytes=${start}-${Math.min(size, start + PART_BYTES) - 1}`,
      };
      const query = { uploadId, partNumber: String(etags.length + 1) };
      etags.push(field(await s3Xml("PUT", to, { query, headers, timeoutMs: LONG_TIMEOUT_MS }), "ETag"));
    }
    await s3Xml("POST", to, {
      query: { uploadId },
      headers: condition,
      body: partList(etags),
      timeoutMs: LONG_TIMEOUT_MS,
    });
  } catch (error) {
    await Promise.allSettled([s3("DELETE", to, { query: { uploadId } })]);
    throw error;
  }
  if (stored.has("x-amz-tagging-count")) {
    const tags = await s3("GET", from, { query: { tagging: "", ...(versionId && { versionId }) } });
    await s3("PUT", to, { query: { tagging: "" }, body: await tags.text() });
  }
  return etag;
}

/** Deletes an object unless it was replaced after it had this ETag. Only a bucket's home site can check that atomically. */
export async function deleteUnchanged(place: Place, etag: string, isHome: boolean): Promise<void> {
  const changed = (): Error => new Error(t("It was changed meanwhile, and is kept."));
  if (!isHome && ((await head(place))?.get("etag") ?? etag) !== etag) throw changed();
  try {
    await s3("DELETE", place, { headers: isHome ? { "if-match": etag } : {} });
  } catch (error) {
    if (statusOf(error) !== 404) throw statusOf(error) === 412 ? changed() : error;
  }
}

/**
 * Moves one object unless the target exists, and deletes the source only once the copy is stored. At the home site of
 * the target, a file that appears there meanwhile is not replaced either.
 */
export async function move(
  bucket: string,
  file: ListedFile,
  to: Place,
  isHome: { from: boolean; to: boolean },
): Promise<void> {
  const from = { bucket, key: file.key };
  const exists = await head(to);
  if (exists && !(isFolder(file.key) && file.size === 0)) throw new Error(t("A file of this name exists there."));
  const etag = exists ? `"${file.etag}"` : await copy(from, to, { onlyNew: isHome.to });
  await deleteUnchanged(from, etag, isHome.from);
}

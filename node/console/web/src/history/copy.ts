// Makes an earlier version of a file the current one, by copying it.

import { field, LONG_TIMEOUT_MS, type Place, partList, s3, s3Xml } from "../api/s3";

const COPY_BYTES_MAX = 5 * 2 ** 30;
const PART_BYTES = 2 ** 30;
/** The console's server puts `x-mucura-` before the headers that an object was stored with. */
const RENAMED = /^x-mucura-(cache-control|content-(disposition|encoding|language|type)|expires)$/;

/** The copy has the same metadata, tags, storage class and encryption. */
export async function copyVersion(from: Place, versionId: string, to: Place): Promise<void> {
  const stored = (await s3("HEAD", from, { query: { versionId } })).headers;
  const [etag, size] = [stored.get("etag") ?? "", Number(stored.get("content-length"))];
  const matching = (pattern: RegExp): Record<string, string> =>
    Object.fromEntries(
      [...stored].filter(([name]) => pattern.test(name)).map(([name, value]) => [name.replace("x-mucura-", ""), value]),
    );
  const kept = matching(/^x-amz-(storage-class|server-side-encryption(-aws-kms-key-id)?)$/);
  const source = {
    "x-amz-copy-source": `/${from.bucket}/${encodeURIComponent(from.key)}?versionId=${versionId}`,
    "x-amz-copy-source-if-match": etag,
  };
  if (size <= COPY_BYTES_MAX) {
    await s3Xml("PUT", to, { headers: { ...kept, ...source }, timeoutMs: LONG_TIMEOUT_MS });
    return;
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
      body: partList(etags),
      timeoutMs: LONG_TIMEOUT_MS,
    });
  } catch (error) {
    await Promise.allSettled([s3("DELETE", to, { query: { uploadId } })]);
    throw error;
  }
  if (stored.has("x-amz-tagging-count")) {
    const tags = await s3("GET", from, { query: { tagging: "", versionId } });
    await s3("PUT", to, { query: { tagging: "" }, body: await tags.text() });
  }
}

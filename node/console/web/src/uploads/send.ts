// Uploads one file. A large file goes in parts, and the parts that the site has already are not sent again.

import { RequestError } from "../api/errors";
import { children, field, LONG_TIMEOUT_MS, type Place, partList, s3Url, s3Xml } from "../api/s3";
import { forEachAtOnce, Slots } from "../concurrency";
import { isFolder } from "../files/paths";
import { type Replaceable, writeIfUnchanged } from "./condition";
import { md5 } from "./md5";
import { put, retrying } from "./transport";

const MIB = 1 << 20;
const PART_BYTES_MIN = 16 * MIB;
const PARTS_MAX = 10_000;
/** A browser opens six connections to a host, and the page needs some too. */
const REQUESTS_AT_ONCE = 4;

const slots = new Slots(REQUESTS_AT_ONCE);

export interface Transfer {
  place: Place;
  file: File;
  signal: AbortSignal;
  /** Without it, the upload replaces any file. */
  replaceable?: Replaceable;
  /** The multipart upload that an earlier attempt began. */
  uploadId?: string;
  onBegin: (uploadId: string) => void;
  /** `sent` is what was sent since the last call. `stored` also counts the parts of earlier attempts. */
  onProgress: (stored: number, sent: number) => void;
  onWait: () => void;
}

interface StoredPart {
  etag: string;
  size: number;
}

export async function send(transfer: Transfer): Promise<void> {
  const { place, file, signal, replaceable } = transfer;
  const retry = <T>(attempt: () => Promise<T>): Promise<T> => retrying(signal, transfer.onWait, attempt);
  const headers = {
    "content-type": file.type || "application/octet-stream",
    "x-amz-meta-mtime": String(file.lastModified / 1000),
  };
  const sendPiece = pieceSender(transfer);
  const finish = (
    ownEtag: () => Promise<string>,
    write: (condition: Record<string, string>) => Promise<unknown>,
  ): Promise<unknown> =>
    retry(() =>
      replaceable === undefined || isFolder(place.key)
        ? write({})
        : writeIfUnchanged(place, replaceable, ownEtag, write),
    );
  if (file.size <= PART_BYTES_MIN) {
    await finish(
      async () => (await md5(file)).hex,
      (condition) => sendPiece(0, file, s3Url(place), { ...headers, ...condition }),
    );
    return;
  }
  const earlier = transfer.uploadId;
  const stored = earlier === undefined ? undefined : await retry(() => storedParts(place, earlier, signal));
  const begin = async (): Promise<string> =>
    field(await s3Xml("POST", place, { query: { uploads: "" }, headers }), "UploadId");
  const uploadId = stored && earlier ? earlier : await retry(begin);
  transfer.onBegin(uploadId);

  const partBytes = Math.max(PART_BYTES_MIN, Math.ceil(file.size / PARTS_MAX / MIB) * MIB);
  const etags = Array.from({ length: Math.ceil(file.size / partBytes) }, () => "");
  await forEachAtOnce([...etags.keys()], REQUESTS_AT_ONCE, async (index) => {
    const part = file.slice(index * partBytes, (index + 1) * partBytes);
    const url = s3Url(place, { partNumber: String(index + 1), uploadId });
    etags[index] = await retry(() => sendPiece(index, part, url, {}, stored?.get(index + 1)));
  });
  const completion = { query: { uploadId }, body: partList(etags), timeoutMs: LONG_TIMEOUT_MS };
  await finish(
    () => etagOfParts(etags),
    (condition) => s3Xml("POST", place, { ...completion, headers: condition }),
  );
}

/** The ETag of an object that consists of parts with these ETags. */
async function etagOfParts(etags: string[]): Promise<string> {
  const bytes = Uint8Array.from(etags.join("").match(/[\da-f]{2}/g) ?? [], (pair) => Number.parseInt(pair, 16));
  return `${(await md5(new Blob([bytes]))).hex}-${etags.length}`;
}

type PieceSender = (
  index: number,
  piece: Blob,
  url: string,
  headers: Record<string, string>,
  stored?: StoredPart,
) => Promise<string>;

/** Returns a function that sends a piece unless the same bytes are stored already, and resolves to its ETag. */
function pieceSender({ signal, onProgress }: Transfer): PieceSender {
  const counted = new Map<number, number>();
  let total = 0;
  const count = (index: number, bytes: number, isSent: boolean): void => {
    const more = bytes - (counted.get(index) ?? 0);
    counted.set(index, bytes);
    total += more;
    onProgress(total, isSent ? Math.max(0, more) : 0);
  };
  return (index, piece, url, headers, stored) =>
    slots.run(async () => {
      signal.throwIfAborted();
      const digest = await md5(piece);
      if (stored?.etag === `"${digest.hex}"`) {
        count(index, piece.size, false);
        return stored.etag;
      }
      const withDigest = { ...headers, "content-md5": digest.base64 };
      return put(url, piece, { headers: withDigest, signal, onProgress: (bytes) => count(index, bytes, true) });
    });
}

/** The parts of an upload by their numbers, or nothing if the upload is over. */
export async function storedParts(
  place: Place,
  uploadId: string,
  signal?: AbortSignal,
): Promise<Map<number, StoredPart> | undefined> {
  const parts = new Map<number, StoredPart>();
  try {
    for (let marker = "0"; marker !== "";) {
      const page = await s3Xml("GET", place, { query: { uploadId, "part-number-marker": marker }, signal });
      for (const part of children(page, "Part")) {
        parts.set(Number(field(part, "PartNumber")), { etag: field(part, "ETag"), size: Number(field(part, "Size")) });
      }
      marker = field(page, "IsTruncated") === "true" ? field(page, "NextPartNumberMarker") : "";
    }
  } catch (error) {
    if (error instanceof RequestError && error.status === 404) return undefined;
    throw error;
  }
  return parts;
}

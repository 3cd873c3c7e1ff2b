// Keeps an upload from replacing a file that its user has not seen.

import { RequestError } from "../api/errors";
import { listPage } from "../api/listing";
import type { Place } from "../api/s3";
import { t } from "../text/language";

/** The home site of a bucket can change while an upload waits. */
const HOME_CACHE_MS = 10_000;

/** The ETag of the file that an upload may replace, without quotes. It is `null` if the upload may replace none. */
export type Replaceable = string | null;

export class Conflict extends Error {
  constructor(readonly etag: string) {
    super(t("Another file of this name was stored meanwhile."));
  }
}

/** When each bucket was last seen to have its home at this site. */
const seenAtHome = new Map<string, number>();

function headersFor(etag: Replaceable): Record<string, string> {
  return etag === null ? { "if-none-match": "*" } : { "if-match": `"${etag}"` };
}

function isFailedCondition(error: unknown): boolean {
  return error instanceof RequestError && ["PreconditionFailed", "NoSuchKey"].includes(error.code);
}

/**
 * Calls `write` with the headers of the condition, or throws a `Conflict`. Only a bucket's home site accepts a condition,
 * so at other sites the file is checked just before the write. `ownEtag` is the ETag that the write will give the file.
 */
export async function writeIfUnchanged(
  place: Place,
  replaceable: Replaceable,
  ownEtag: () => Promise<string>,
  write: (headers: Record<string, string>) => Promise<unknown>,
): Promise<void> {
  const check = async (): Promise<Record<string, string>> => {
    const { files, is_home } = await listPage(place, "folder", {});
    if (is_home) seenAtHome.set(place.bucket, performance.now());
    const etag = files[0]?.key === place.key ? files[0].etag : null;
    // The file is this upload's own if the response to an earlier attempt was lost.
    if (etag !== null && etag !== replaceable && etag !== (await ownEtag())) throw new Conflict(etag);
    return is_home ? headersFor(etag) : {};
  };
  const isHome = performance.now() - (seenAtHome.get(place.bucket) ?? -Infinity) < HOME_CACHE_MS;
  try {
    await write(isHome ? headersFor(replaceable) : await check());
  } catch (error) {
    if (!isFailedCondition(error)) throw error;
    await write(await check());
  }
}

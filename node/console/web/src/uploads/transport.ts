// Sends one body with progress, and repeats requests that failed for a passing reason.

import { FROM_SCRIPT } from "../api/calls";
import { errorOf, RequestError, unreachable } from "../api/errors";
import { credentials } from "../api/s3";

/** A request without any progress for this long is given up. */
const STALL_MS = 120_000;
/** With the delays below, an upload keeps trying for about ten minutes. */
const ATTEMPTS_MAX = 60;
const DELAY_MAX_MS = 10_000;

/** Resolves to the ETag of the response. `fetch` cannot report the progress of a request's body. */
export function put(
  url: string,
  body: Blob,
  options: { headers: Record<string, string>; signal: AbortSignal; onProgress: (bytes: number) => void },
): Promise<string> {
  const { headers, signal, onProgress } = options;
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const request = new XMLHttpRequest();
    const abort = (): void => request.abort();
    let timer = setTimeout(abort, STALL_MS);
    request.open("PUT", url);
    for (const [name, value] of Object.entries({ ...FROM_SCRIPT, ...credentials, ...headers }))
      request.setRequestHeader(name, value);
    request.upload.onprogress = ({ loaded }): void => {
      clearTimeout(timer);
      timer = setTimeout(abort, STALL_MS);
      onProgress(loaded);
    };
    request.onloadend = (): void => {
      clearTimeout(timer);
      signal.removeEventListener("abort", abort);
      if (request.status === 200) resolve(request.getResponseHeader("etag") ?? "");
      else if (signal.aborted) reject(signal.reason);
      else reject(request.status === 0 ? unreachable() : errorOf(request.status, request.responseText));
    };
    signal.addEventListener("abort", abort);
    request.send(body);
  });
}

/** Repeats `attempt` while it fails for a passing reason. `onWait` hears of each such failure. */
export async function retrying<T>(signal: AbortSignal, onWait: () => void, attempt: () => Promise<T>): Promise<T> {
  for (let failures = 1; ; failures++) {
    signal.throwIfAborted();
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof RequestError && error.isTemporary) || failures === ATTEMPTS_MAX) throw error;
    }
    onWait();
    await pause(Math.min(250 * 2 ** failures, DELAY_MAX_MS), signal);
  }
}

/** Waits, but not beyond the return of the connection or the end of the upload. */
function pause(ms: number, signal: AbortSignal): Promise<void> {
  return new Promise((resolve) => {
    const end = (): void => {
      clearTimeout(timer);
      removeEventListener("online", end);
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = setTimeout(end, ms);
    addEventListener("online", end);
    signal.addEventListener("abort", end);
  });
}

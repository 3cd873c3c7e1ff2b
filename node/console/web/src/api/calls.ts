// Calls of the self-service API and the admin API, with the types of their OpenAPI documents.

import { errorOf, unreachable } from "./errors";
import type { AdminCalls, OwnCalls } from "./generated";

const TIMEOUT_MS = 60_000;
/** The server accepts a change only with this header, which pages of other origins cannot send. */
export const FROM_SCRIPT = { "x-mucura-request": "1" };

/** Fetches a URL, and throws a `RequestError` unless the request succeeds. */
export async function request(
  url: string,
  options: RequestInit = {},
  timeoutMs: number = TIMEOUT_MS,
): Promise<Response> {
  const signal = AbortSignal.any([AbortSignal.timeout(timeoutMs), ...(options.signal ? [options.signal] : [])]);
  let response: Response;
  let body: ArrayBuffer;
  try {
    response = await fetch(url, { ...options, signal, headers: { ...FROM_SCRIPT, ...options.headers } });
    body = await response.arrayBuffer();
  } catch {
    options.signal?.throwIfAborted();
    throw unreachable();
  }
  if (!response.ok) throw errorOf(response.status, new TextDecoder().decode(body));
  return new Response(body, { headers: response.headers });
}

export async function fetchJson<T>(url: string, body?: object): Promise<T> {
  const response = await request(url, body ? { method: "POST", body: JSON.stringify(body) } : {});
  return response.json();
}

export function own<N extends keyof OwnCalls>(
  name: N,
  ...body: OwnCalls[N]["request"]
): Promise<OwnCalls[N]["response"]> {
  return fetchJson(`/api/v1/${name}`, body[0]);
}

export function admin<N extends keyof AdminCalls>(
  name: N,
  ...body: AdminCalls[N]["request"]
): Promise<AdminCalls[N]["response"]> {
  return fetchJson(`/api/admin/${name}`, body[0]);
}

/** Makes a call that is about the called node. */
export function adminAt<N extends keyof AdminCalls>(
  node: number,
  name: N,
  ...body: AdminCalls[N]["request"]
): Promise<AdminCalls[N]["response"]> {
  return fetchJson(`/api/admin/${name}?node=${node}`, body[0]);
}

/** Repeats a call with the continuation token of its response. `isComplete` is false if `pagesMax` stopped it. */
export async function allPages<R extends { place?: string | null }>(
  call: (place: string | null) => Promise<R>,
  pagesMax: number,
): Promise<{ pages: R[]; isComplete: boolean }> {
  const pages: R[] = [];
  let place: string | null = null;
  do {
    const page: R = await call(place);
    pages.push(page);
    place = page.place ?? null;
  } while (place !== null && pages.length < pagesMax);
  return { pages, isComplete: place === null };
}

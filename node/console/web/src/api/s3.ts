// Requests to S3 through the console's path /s3/.

import { request } from "./calls";
import { errorOf } from "./errors";

export interface Place {
  bucket: string;
  /** The key of an object, a prefix, or nothing for the bucket itself. */
  key: string;
}

export interface S3Options {
  query?: Record<string, string>;
  headers?: Record<string, string>;
  body?: string;
  signal?: AbortSignal;
  timeoutMs?: number;
}

/** Copying or assembling several gigabytes takes minutes. */
export const LONG_TIMEOUT_MS = 30 * 60_000;

/** The headers that every request to S3 has. The page of a drop box adds the token of its visit. */
export const credentials: Record<string, string> = {};

/** The slashes of the key are escaped, because a browser would resolve `a/../b` to another object. */
export function s3Url({ bucket, key }: Place, query: Record<string, string> = {}): string {
  const separator = key === "." || key === ".." ? "%2F" : "/";
  const pairs = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
  const path = `/s3/${encodeURIComponent(bucket)}${key && separator}${encodeURIComponent(key)}`;
  return pairs.length > 0 ? `${path}?${pairs.join("&")}` : path;
}

export function s3(method: string, place: Place, options: S3Options = {}): Promise<Response> {
  const { query, headers, body, signal, timeoutMs } = options;
  return request(s3Url(place, query), { method, headers: { ...credentials, ...headers }, body, signal }, timeoutMs);
}

/** Like `s3`, for a response in XML. A long operation reports its failure there, after the status 200. */
export async function s3Xml(method: string, place: Place, options: S3Options = {}): Promise<Element> {
  const text = await (await s3(method, place, options)).text();
  const root = new DOMParser().parseFromString(text.trim(), "application/xml").documentElement;
  if (root.localName === "Error") {
    const isTemporary = ["InternalError", "ServiceUnavailable", "SlowDown"].includes(field(root, "Code"));
    throw errorOf(isTemporary ? 503 : 400, `<?xml version="1.0"?>${root.outerHTML}`);
  }
  return root;
}

export function children(parent: Element, ...names: string[]): Element[] {
  return [...parent.children].filter((child) => names.includes(child.localName));
}

export function field(parent: Element, name: string): string {
  return children(parent, name)[0]?.textContent ?? "";
}

/** The body of CompleteMultipartUpload for parts with these ETags, which are numbered from 1. */
export function partList(etags: string[]): string {
  const parts = etags.map((etag, index) => `<Part><PartNumber>${index + 1}</PartNumber><ETag>${etag}</ETag></Part>`);
  return `<CompleteMultipartUpload>${parts.join("")}</CompleteMultipartUpload>`;
}

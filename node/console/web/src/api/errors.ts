// The errors of all requests, whichever API they went to.

import { t } from "../text/language";

export class RequestError extends Error {
  /** `status` is 0 if no response arrived. */
  constructor(
    readonly status: number,
    readonly code: string,
    message: string,
  ) {
    super(message);
  }

  /** Whether the same request may succeed later. */
  get isTemporary(): boolean {
    return (
      [0, 408, 429, 500, 502, 503, 504].includes(this.status) ||
      ["RequestTimeout", "IncompleteBody"].includes(this.code)
    );
  }
}

export function unreachable(): RequestError {
  return new RequestError(0, "Unreachable", t("The site cannot be reached."));
}

/** Reads an error of S3 in XML or of an API in JSON. A proxy may send anything else. */
export function errorOf(status: number, body: string): RequestError {
  let code: string | null | undefined;
  let message: string | null | undefined;
  if (body.startsWith("<?xml")) {
    const document = new DOMParser().parseFromString(body, "application/xml");
    [code, message] = ["Code", "Message"].map((name) => document.querySelector(name)?.textContent);
  } else if (/^\{"code":.*\}\s*$/.test(body)) {
    ({ code, message } = JSON.parse(body));
  }
  return new RequestError(
    status,
    code ?? "",
    message ?? t("The request failed with the HTTP status {status}.", { status }),
  );
}

export function statusOf(error: unknown): number | undefined {
  return error instanceof RequestError ? error.status : undefined;
}

/** The message of an error, as a sentence. The most common ones are translated. */
export function describeError(error: unknown): string {
  const message = error instanceof Error ? error.message : String(error);
  const code = error instanceof RequestError ? error.code : "";
  if (code === "NotSignedIn") return t("Your session has ended.");
  if (code === "AccessDenied" && /^Access Denied\.?$/.test(message))
    return t("You do not have the permission for this.");
  if (code === "NoSuchBucket") return t("This space does not exist.");
  if (code === "NoSuchKey") return t("This file does not exist.");
  return `${message.charAt(0).toUpperCase()}${message.slice(1)}${/[.。!?]$/.test(message) ? "" : "."}`;
}

// The errors of all requests, whichever API they went to.

import explanations from "../text/errors.json";
import { language, t } from "../text/language";

export class RequestError extends Error {
  /** `status` is 0 if no response arrived. */
  constructor(
    readonly status: number,
    readonly code: string,
    message: string,
    /** Names the cause more exactly than the code. */
    readonly reason: string = "",
    readonly reasonValue: string = "",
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
  let [code, message, reason, value]: Array<string | null | undefined> = [];
  if (body.startsWith("<?xml")) {
    const document = new DOMParser().parseFromString(body, "application/xml");
    [code, message, reason, value] = ["Code", "Message", "Reason", "ReasonValue"].map(
      (name) => document.querySelector(name)?.textContent,
    );
  } else if (/^\{"code":.*\}\s*$/.test(body)) {
    ({ code, message, reason, reason_value: value } = JSON.parse(body));
  }
  return new RequestError(
    status,
    code ?? "",
    message ?? t("The request failed with the HTTP status {status}.", { status }),
    reason ?? "",
    value ?? "",
  );
}

export function statusOf(error: unknown): number | undefined {
  return error instanceof RequestError ? error.status : undefined;
}

/** node/console/src/explain.rs has the same rules. */
function explain({ message, code, status, reason, reasonValue }: RequestError): string {
  const wanted = [reason, code, String(status), status < 500 ? "400" : "500"];
  const [found] = wanted.flatMap((name) =>
    explanations.filter((it) => it.reasons?.includes(name) || it.codes?.includes(name)),
  );
  return found?.text[{ en: 0, fr: 1, zh: 2 }[language()]]?.replace("{}", () => reasonValue) ?? message;
}

export function needsSignIn(error: unknown): boolean {
  return error instanceof RequestError && (error.status === 401 || error.reason === "SignInNeeded");
}

/** Operators get the server's own words, which name nodes, settings and commands. */
function isExplained(error: unknown): error is RequestError {
  return error instanceof RequestError && (!location.pathname.startsWith("/operate") || error.status === 401);
}

/** Says in the language of the page what has happened, and what to do. */
export function describeError(error: unknown): string {
  if (isExplained(error)) return explain(error);
  const message = error instanceof Error ? error.message : String(error);
  return `${message.charAt(0).toUpperCase()}${message.slice(1)}${/[.。!?]$/.test(message) ? "" : "."}`;
}

/** The server's own words, if `describeError` has replaced them. */
export function detailsOf(error: unknown): string {
  return isExplained(error) && error.status !== 0 ? error.message : "";
}

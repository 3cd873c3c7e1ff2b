// Who is signed in. It is read once, when the page loads.

import { fetchJson } from "./api/calls";
import type { AdminCalls, Role } from "./api/generated";

interface Session {
  site: string;
  /** The number of the node that served the page. */
  node: number;
  s3_url: string;
  region: string;
  grid_url: string | null;
  user: string | null;
  /** The bucket that the console calls "My files". */
  home: string | null;
  operator: { name: string; role: Role; calls: string[] } | null;
  /** Whether operators can sign in from this address. */
  may_operate: boolean;
}

const RETURN_KEY = "mucura-return-to";

export let session: Session;

export async function loadSession(): Promise<void> {
  session = await fetchJson<Session>("/api/session");
}

/** All tabs share one session, so signing in as somebody else in one of them changes whom the others act for. */
export function reloadWhenUserChanges(): void {
  addEventListener("focus", async () => {
    const current = await fetchJson<Session>("/api/session").catch(() => session);
    if (current.user !== session.user) location.assign(location.pathname.startsWith("/operate") ? location.href : "/");
  });
}

/** Whether the files are shown as root sees them, because no user is signed in. */
export function isRoot(): boolean {
  return session.user === null && session.operator?.role === "root";
}

export function may(call: keyof AdminCalls): boolean {
  return session.operator?.calls.includes(call) ?? false;
}

/** Goes to the sign-in page, and comes back to this view afterwards. */
export function signIn(): void {
  sessionStorage.setItem(RETURN_KEY, location.pathname + location.search);
  location.assign(location.pathname.startsWith("/operate") ? "/sign-in?next=operate" : "/sign-in");
}

/** The view that asked for the sign-in, if there is one. */
export function takeReturnPath(): string | null {
  const path = sessionStorage.getItem(RETURN_KEY);
  sessionStorage.removeItem(RETURN_KEY);
  return ["/", "/operate"].includes(location.pathname) ? path : null;
}

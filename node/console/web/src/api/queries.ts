// Hooks that keep the responses of calls up to date.

import { QueryClient, type UseQueryResult, useQuery } from "@tanstack/react-query";
import { may, session } from "../session";
import { admin, own } from "./calls";
import type { AdminCalls, OwnCalls } from "./generated";

export const REFRESH_MS = 5000;
const SHARES_REFRESH_MS = 60_000;

export const queries = new QueryClient({
  defaultOptions: { queries: { retry: false, networkMode: "always", refetchOnReconnect: true, staleTime: 1000 } },
});

/** Reads everything that is on the screen again. */
export function refresh(): void {
  void queries.invalidateQueries();
}

/** The query stays pending if no user is signed in. */
export function useOwn<N extends keyof OwnCalls>(
  name: N,
  ...body: OwnCalls[N]["request"]
): UseQueryResult<OwnCalls[N]["response"]> {
  return useQuery({
    queryKey: [name, body],
    queryFn: () => own(name, ...body),
    enabled: session.user !== null,
    refetchInterval: name === "ListOwnShares" && SHARES_REFRESH_MS,
  });
}

/**
 * The query stays pending if the role does not allow the call. Calls with a body are noted in the audit log, so only
 * the others are repeated.
 */
export function useAdmin<N extends keyof AdminCalls>(
  name: N,
  ...body: AdminCalls[N]["request"]
): UseQueryResult<AdminCalls[N]["response"]> {
  return useQuery({
    queryKey: [name, body],
    queryFn: () => admin(name, ...body),
    enabled: may(name),
    refetchInterval: body.length === 0 && REFRESH_MS,
    refetchOnWindowFocus: body.length === 0,
  });
}

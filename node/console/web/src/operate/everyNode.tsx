// Asks every node for something that only it knows.

import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { admin } from "../api/calls";
import { describeError, statusOf } from "../api/errors";
import type { Node } from "../api/generated";
import { Notice } from "../ui/States";
import { t } from "./text";

export interface OfNodes<T> {
  responses: Array<{ node: Node; response: T }>;
  /** The nodes that have not responded, each with the reason. */
  missing: Array<{ node: Node; reason: string }>;
}

export async function askEveryNode<T>(call: (node: number) => Promise<T>): Promise<OfNodes<T>> {
  const all: OfNodes<T> = { responses: [], missing: [] };
  const { nodes } = await admin("GetStatus");
  const results = await Promise.allSettled(
    nodes.map(({ id, state }) => (state === "up" ? call(id) : Promise.reject(t("Down")))),
  );
  for (const [index, result] of results.entries()) {
    const node = nodes[index] as Node;
    if (result.status === "fulfilled") all.responses.push({ node, response: result.value });
    else if (statusOf(result.reason) === 403) throw result.reason;
    else all.missing.push({ node, reason: describeError(result.reason) });
  }
  return all;
}

export function useEveryNode<T>(
  key: unknown[],
  call: (node: number) => Promise<T>,
  refreshMs?: number,
): UseQueryResult<OfNodes<T>> {
  return useQuery({
    queryKey: key,
    queryFn: () => askEveryNode(call),
    refetchInterval: refreshMs,
    refetchOnWindowFocus: false,
  });
}

export function MissingNodes({ missing }: Pick<OfNodes<unknown>, "missing">): ReactNode {
  return missing.map(({ node, reason }) => (
    <Notice key={node.id}>
      {t("{name} is not included.", { name: node.name })} {reason}
    </Notice>
  ));
}

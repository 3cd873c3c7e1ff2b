// Starts operations on files, and follows them. The site does the work, so it goes on when the page is closed.

import { own } from "../api/calls";
import { RequestError } from "../api/errors";
import type { FileRequest, Operation } from "../api/generated";
import { refresh } from "../api/queries";
import { Store } from "../store";

const RETRY_MS = 3000;
const DISMISSED_KEY = "mucura-dismissed-operations";
const DISMISSED_MAX = 100;

/** The operations that are running, or that have ended in a way that the person has yet to see. The key is the ID. */
export const openOperations = new Store<Map<string, Operation>>(new Map());

function dismissed(): string[] {
  return localStorage.getItem(DISMISSED_KEY)?.split(" ") ?? [];
}

function show(id: string, operation?: Operation): void {
  const all = new Map(openOperations.get());
  if (operation) all.set(id, operation);
  else all.delete(id);
  openOperations.set(all);
}

export function dismiss(id: string): void {
  show(id);
  localStorage.setItem(DISMISSED_KEY, [id, ...dismissed()].slice(0, DISMISSED_MAX).join(" "));
}

export function needsAttention({ state, skipped, undone_by }: Operation): boolean {
  return (state !== "done" || skipped > 0) && !undone_by;
}

/** Resolves when the operation is no longer running. It keeps asking while the site cannot be reached. */
export async function follow(started: Operation, report?: (operation: Operation) => void): Promise<Operation> {
  let operation = started;
  const id = started.id ?? "";
  try {
    while (operation.state === "running") {
      show(id, operation);
      report?.(operation);
      operation = await own("GetOperation", { id }).catch(async (error: unknown) => {
        if (!(error instanceof RequestError && error.isTemporary)) throw error;
        await new Promise((resolve) => setTimeout(resolve, RETRY_MS));
        return operation;
      });
    }
    return operation;
  } finally {
    show(id, id && operation.state !== "running" && needsAttention(operation) ? operation : undefined);
    refresh();
  }
}

export async function start(request: FileRequest, consent: string): Promise<Operation> {
  const started = await own("StartOperation", { request, consent });
  if (request.operation) show(request.operation);
  return started;
}

/** Shows the operations that earlier pages have left. Resolves to those that are still running. */
export async function loadOperations(): Promise<Operation[]> {
  const [{ operations }, hidden] = [await own("ListOwnOperations"), dismissed()];
  const open = operations.filter(
    (it) => needsAttention(it) && (it.state === "running" || !hidden.includes(it.id ?? "")),
  );
  for (const operation of open) show(operation.id ?? "", operation);
  return open.filter(({ state }) => state === "running");
}

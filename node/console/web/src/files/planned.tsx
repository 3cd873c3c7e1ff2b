// The actions that the site plans and then carries out, and the notices of those that outlast their dialog.

import { type ReactNode, useEffect } from "react";
import { own } from "../api/calls";
import type { FileRequest, Operation, OperationPlan, Share, StopReason } from "../api/generated";
import { isRoot, session } from "../session";
import { covers, isWithin, offerBack } from "../sharing/affected";
import { useStore } from "../store";
import { size } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton, type Values } from "../ui/actions";
import { Bar } from "../ui/Charts";
import { Icon } from "../ui/Icon";
import { lastChange } from "../ui/Toast";
import { placeName } from "./names";
import { dismiss, follow, loadOperations, openOperations, start } from "./operations";
import { parentOf } from "./paths";
import { consequencesOf, Skipped } from "./plan";

const NOTICES_MAX = 3;

interface Options {
  /** Introduces the plan. With it, the plan is shown even if it has no consequences. */
  describe?: (plan: OperationPlan) => Promise<ReactNode>;
  onEnd?: (operation: Operation) => void;
}

export function planned(
  requestOf: (values: Values) => FileRequest,
  { describe, onEnd }: Options = {},
): Pick<Action, "plan" | "question" | "run" | "outlastsDialog"> {
  let [request, consent]: [FileRequest | undefined, string] = [undefined, ""];
  const ask = async (values: Values): Promise<ReactNode> => {
    request = requestOf(values);
    const plan = await own("PlanOperation", { request });
    const [intro, consequences] = [await describe?.(plan), consequencesOf(plan)];
    consent = plan.consent;
    return (
      (intro || consequences.length > 0) && (
        <>
          {intro}
          {consequences}
        </>
      )
    );
  };
  const run: Action["run"] = async (values, { signal, report }) => {
    lastChange.set(null);
    const started = await start(request ?? requestOf(values), consent);
    const ended = await follow(started, ({ files, total_files }) => report(files, total_files ?? files));
    onEnd?.(ended);
    announce(ended);
    if (ended.state !== "done" || signal.aborted) return null;
    if (ended.skipped === 0) return sharesToOffer(ended);
    dismiss(ended.id ?? "");
    return <Skipped {...ended} />;
  };
  return { [describe ? "plan" : "question"]: ask, run, outlastsDialog: true };
}

/** Offers back the shares and links that had ended with what is now in its place again. */
async function sharesToOffer({ action, undoes, from, to, paths }: Operation): Promise<ReactNode> {
  const first = action === "restore" ? from : undoes && to;
  if (!first) return null;
  const place = paths > 1 ? { ...first, key: parentOf(first.key) } : first;
  return offerBack((share: Share) => covers(share, place) || isWithin(share, place));
}

async function describeUndo({ action, files: count, bytes }: OperationPlan): Promise<ReactNode> {
  const values = { count, size: size(bytes) };
  if (action === "move")
    return <p>{t("This moves {count, plural, one {# file} other {# files}} ({size}) back.", values)}</p>;
  if (action === "delete")
    return <p>{t("This deletes {count, plural, one {# file} other {# files}} ({size}).", values)}</p>;
  return <p>{t("This restores {count, plural, one {# file} other {# files}}.", values)}</p>;
}

/** What the person has just done is undone at once. For anything else, the plan comes first. */
export function undoing({ id, can_undo, undone_by }: Operation, isRecent = false): Action | false {
  const request = (): FileRequest => ({ action: "undo", operation: id });
  const describe = isRecent ? undefined : describeUndo;
  return can_undo && !undone_by && { label: t("Undo"), isImmediate: isRecent, ...planned(request, { describe }) };
}

export function resuming({ id, can_resume }: Operation): Action | false {
  const request = (): FileRequest => ({ action: "resume", operation: id });
  return can_resume && { label: t("Resume"), isImmediate: true, ...planned(request) };
}

export function stopping({ id, can_stop }: Operation): Action | false {
  return can_stop && { label: t("Stop"), isImmediate: true, run: () => own("StopOperation", { id: id ?? "" }) };
}

export function showingSkipped(operation: Operation): Action | false {
  return (
    operation.skipped > 0 && {
      label: t("Skipped files"),
      isImmediate: true,
      run: async () => <Skipped {...operation} />,
    }
  );
}

function subjectOf({ from, paths }: Operation): string {
  return from && paths === 1 ? placeName(from) : t("{count, plural, one {# item} other {# items}}", { count: paths });
}

function resultOf(operation: Operation): string {
  const { action, from, to, files } = operation;
  if (action === "restore")
    return t("Restored {count, plural, =0 {no files} one {# file} other {# files}}.", { count: files });
  if (!from || !to) return t("Deleted: {name}", { name: subjectOf(operation) });
  const name = placeName({ ...to, key: parentOf(to.key) });
  if (action === "copy") return t("Copied to {name}", { name });
  const isRename = to.bucket === from.bucket && parentOf(to.key) === parentOf(from.key);
  return isRename ? t("Renamed to {name}", { name: placeName(to) }) : t("Moved to {name}", { name });
}

function announce(operation: Operation): void {
  const isWorthIt = operation.state === "done" && (operation.files > 0 || operation.skipped === 0);
  if (isWorthIt) lastChange.set({ text: resultOf(operation), undo: undoing(operation, true) || undefined });
}

export function stopReason(reason: StopReason): string {
  return {
    requested: t("It was stopped."),
    revoked: t("It has stopped because its author’s access was revoked."),
    quota: t("It has stopped because a quota is full."),
    "new-readers": t("It has stopped because the destination was shared meanwhile."),
    denied: t("It has stopped because of an access rule or a lock."),
    failed: t("It has stopped because of a failure of the site."),
  }[reason];
}

function OperationNotice({ operation }: { operation: Operation }): ReactNode {
  const { id, action, state, stop_reason, files, total_files } = operation;
  const verbs = { move: t("Move"), copy: t("Copy"), delete: t("Delete") };
  const label = `${action in verbs ? verbs[action as keyof typeof verbs] : t("Restore")} · ${subjectOf(operation)}`;
  return (
    <div className="row news operation" role="status">
      <Icon name={state === "running" ? "clock" : "warning"} tone={state === "running" ? "accent" : "warn"} />
      <span className="grow">
        <b>{label}</b> ·{" "}
        {t("{done, number} of {total, plural, one {# file} other {# files}}", {
          done: files,
          total: total_files ?? files,
        })}
        {stop_reason && ` · ${stopReason(stop_reason)}`}
      </span>
      {state === "running" && <Bar label={label} value={files} max={total_files ?? files} tone="busy" />}
      <ActionButton action={stopping(operation)} />
      <ActionButton action={showingSkipped(operation)} />
      <ActionButton action={resuming(operation)} />
      <ActionButton action={state === "stopped" && undoing(operation)} />
      {state !== "running" && (
        <button type="button" className="bare square" aria-label={t("Dismiss")} onClick={() => dismiss(id ?? "")}>
          <Icon name="close" />
        </button>
      )}
    </div>
  );
}

export function OperationNotices(): ReactNode {
  const operations = [...useStore(openOperations).values()];
  useEffect(() => {
    if ((session.user === null && !isRoot()) || openOperations.get().size > 0) return;
    const followAll = async (): Promise<unknown> =>
      Promise.all((await loadOperations()).map(async (operation) => announce(await follow(operation))));
    // The views report what keeps these calls from working.
    void Promise.allSettled([followAll()]);
  }, []);
  return operations.slice(0, NOTICES_MAX).map((it) => <OperationNotice key={it.id} operation={it} />);
}

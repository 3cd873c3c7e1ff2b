// Confirms what was just done, and offers to undo it.

import { type ReactNode, useEffect } from "react";
import { Store, useStore } from "../store";
import { t } from "../text/language";
import { type Action, openAction } from "./actions";
import { Icon } from "./Icon";

const SHOWN_MS = 60_000;

export const lastChange = new Store<{ text: string; undo?: Action } | null>(null);

function undo(): void {
  const action = lastChange.get()?.undo;
  if (!action || openAction.get()) return;
  lastChange.set(null);
  openAction.set(action);
}

export function Toast(): ReactNode {
  const change = useStore(lastChange);
  useEffect(() => {
    if (!change) return;
    const timer = setTimeout(() => lastChange.set(null), SHOWN_MS);
    const onKeyDown = ({ key, ctrlKey, metaKey, target }: KeyboardEvent): void => {
      const isTyping = target instanceof Element && target.matches("input:not([type=checkbox]), textarea");
      if (key === "z" && (ctrlKey || metaKey) && !isTyping) undo();
    };
    addEventListener("keydown", onKeyDown);
    return () => {
      clearTimeout(timer);
      removeEventListener("keydown", onKeyDown);
    };
  }, [change]);
  if (!change) return null;
  return (
    <div className="row toast" role="status">
      <Icon name="check" tone="good" />
      <span>{change.text}</span>
      {change.undo && (
        <button type="button" className="small" onClick={undo}>
          {t("Undo")}
        </button>
      )}
      <button type="button" className="bare square end" aria-label={t("Dismiss")} onClick={() => lastChange.set(null)}>
        <Icon name="close" />
      </button>
    </div>
  );
}

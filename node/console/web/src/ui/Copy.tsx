// Text with a button that copies it.

import { type ReactNode, useRef, useState } from "react";
import { t } from "../text/language";

const CONFIRMATION_MS = 2000;

export function Copy({ text, label }: { text: string; label?: string }): ReactNode {
  const code = useRef<HTMLElement>(null);
  const [isCopied, setCopied] = useState(false);
  const copy = async (): Promise<void> => {
    try {
      await navigator.clipboard.writeText(text);
    } catch {
      // Plain HTTP has no clipboard API. If this fails too, the text is at least selected.
      if (code.current) getSelection()?.selectAllChildren(code.current);
      if (!document.execCommand("copy")) return;
    }
    setCopied(true);
    setTimeout(() => setCopied(false), CONFIRMATION_MS);
  };
  return (
    <figure className="copy" aria-label={label}>
      {label && <figcaption>{label}</figcaption>}
      <div>
        <code ref={code}>{text}</code>
        <button type="button" className="small" aria-live="polite" onClick={() => void copy()}>
          {isCopied ? t("Copied") : t("Copy")}
        </button>
      </div>
    </figure>
  );
}

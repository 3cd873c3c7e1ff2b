// Shows a runbook of this release, so that an operator needs no other source during an incident.

import DOMPurify from "dompurify";
import { marked } from "marked";
import type { ReactNode } from "react";
import pages from "runbooks";
import { Page } from "../ui/Page";
import { Empty } from "../ui/States";
import { t } from "./text";

function render(markdown: string, article: HTMLElement | null): void {
  if (!article) return;
  article.innerHTML = DOMPurify.sanitize(marked.parse(markdown, { async: false }));
  for (const link of Array.from(article.querySelectorAll("a"))) {
    const [path = ""] = (link.getAttribute("href") ?? "").split("#");
    const name = path.replace(/\.md$/, "");
    if (Object.hasOwn(pages, name)) link.href = `/operate/runbooks/${name}`;
    // The console has no other pages of the manual.
    else link.replaceWith(...Array.from(link.childNodes), path.startsWith("../") ? ` (docs/${path.slice(3)})` : "");
  }
}

export function Runbook({ name }: { name: string }): ReactNode {
  const [, title, text] = /^# ([^\n]*)\n(.*)/s.exec(Object.hasOwn(pages, name) ? (pages[name] ?? "") : "") ?? [];
  return (
    <Page title={title ?? t("Not found")}>
      {text ? (
        <article className="card span-12 runbook" lang="en" ref={(article) => render(text, article)} />
      ) : (
        <Empty icon="search" title={t("There is no such page.")} />
      )}
    </Page>
  );
}

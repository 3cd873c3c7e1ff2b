// Starts the page that the visitor of a link or a drop box sees.

import type { ReactNode } from "react";
import { createRoot } from "react-dom/client";
import { credentials } from "../api/s3";
import { LANGUAGES } from "../text/language";
import { Logo } from "../ui/Icon";
import { DropBox } from "./DropBox";
import { LinkedFile, LinkedFolder } from "./Linked";
import { urlOf, type Visit } from "./visit";

function VisitorPage({ visit }: { visit: Visit }): ReactNode {
  const { view } = visit;
  return (
    <main className="visitor">
      <div className="brand">
        <Logo />
        Mucura <small>{visit.site}</small>
      </div>
      <div className="card">
        {view.kind === "drop-box" && <DropBox visit={visit} />}
        {view.kind === "folder" && <LinkedFolder visit={visit} view={view} />}
        {view.kind === "file" && <LinkedFile visit={visit} view={view} />}
      </div>
      <p className="row">
        {Object.entries(LANGUAGES).map(([tag, name]) => (
          <a key={tag} className="text" lang={tag} href={`${urlOf(visit, visit.rest)}?lang=${tag}`}>
            {name}
          </a>
        ))}
      </p>
    </main>
  );
}

const element = document.getElementById("app");
if (element) {
  const visit: Visit = JSON.parse(element.dataset.page ?? "");
  credentials["x-mucura-visit"] = visit.token;
  createRoot(element).render(<VisitorPage visit={visit} />);
}

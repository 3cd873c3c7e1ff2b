// The page on which the visitor of a drop box sends files.

import type { ReactNode } from "react";
import { createRoot } from "react-dom/client";
import { credentials } from "./api/s3";
import { LANGUAGES, t } from "./text/language";
import { Logo } from "./ui/Icon";
import { Empty } from "./ui/States";
import { type Chosen, chooseFiles, DropTarget } from "./uploads/choose";
import { uploads } from "./uploads/queue";
import { Tray } from "./uploads/Tray";

interface Visit {
  site: string;
  bucket: string;
  prefix: string;
  token: string;
}

function DropBox({ visit }: { visit: Visit }): ReactNode {
  const send = (chosen: Chosen[]): void => {
    for (const { path, file } of chosen) uploads.add({ bucket: visit.bucket, key: visit.prefix + path }, file);
  };
  return (
    <main className="visitor">
      <div className="brand">
        <Logo />
        Mucura <small>{visit.site}</small>
      </div>
      <div className="card">
        <h1>{t("Send files")}</h1>
        <Empty icon="upload" title={t("Drop files or folders here")}>
          <p>{t("Only the owner of this drop box can see what you send.")}</p>
          <div className="row">
            <button type="button" className="primary" onClick={() => chooseFiles("files", send)}>
              {t("Choose files")}
            </button>
            <button type="button" onClick={() => chooseFiles("folder", send)}>
              {t("Choose a folder")}
            </button>
          </div>
        </Empty>
        <Tray />
      </div>
      <p className="row">
        {Object.entries(LANGUAGES).map(([tag, name]) => (
          <a key={tag} className="text" lang={tag} href={`/visit/${visit.token}/?lang=${tag}`}>
            {name}
          </a>
        ))}
      </p>
      <DropTarget label={t("Send files")} onChosen={send} />
    </main>
  );
}

const element = document.getElementById("app");
if (element) {
  const visit: Visit = JSON.parse(element.dataset.page ?? "");
  credentials["x-mucura-visit"] = visit.token;
  createRoot(element).render(<DropBox visit={visit} />);
}

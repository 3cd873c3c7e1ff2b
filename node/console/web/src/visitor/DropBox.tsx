// The form with which the visitor of a drop box sends files.

import { type ReactNode, useState } from "react";
import { describeError, RequestError } from "../api/errors";
import { t } from "../text/language";
import { Empty } from "../ui/States";
import { type Chosen, chooseFiles, DropTarget } from "../uploads/choose";
import { uploads } from "../uploads/queue";
import { Tray } from "../uploads/Tray";
import type { Visit } from "./visit";

function explain(error: unknown, name: string): string {
  const code = error instanceof RequestError && error.code;
  if (code === "QuotaExceeded") return t("This drop box is too full for this file. Tell {name}.", { name });
  if (code === "AccessDenied" || code === "PreconditionFailed")
    return t("This file was not accepted. If you have sent one of the same name, rename it. Otherwise, tell {name}.", {
      name,
    });
  return describeError(error);
}

export function DropBox({ visit: { bucket, prefix, sender } }: { visit: Visit }): ReactNode {
  const [name, setName] = useState("");
  const send = (chosen: Chosen[]): void => {
    const folder = name.replace(/[\p{Cc}/\\:*?"<>|]/gu, " ").replace(/^[\s.]+|[\s.]+$/g, "");
    for (const { path, file } of chosen) uploads.add({ bucket, key: prefix + (folder && `${folder}/`) + path }, file);
  };
  return (
    <>
      <h1>{t("Send files to {name}", { name: sender })}</h1>
      <p className="quiet">{t("Only the owner of this drop box can see what you send.")}</p>
      <label className="field">
        <span>
          {t("Your name")} <span className="quiet">{t("(optional)")}</span>
        </span>
        <input value={name} maxLength={60} autoComplete="name" onChange={(event) => setName(event.target.value)} />
      </label>
      <Empty icon="upload" title={t("Drop files or folders here")}>
        <div className="row">
          <button type="button" className="primary" onClick={() => chooseFiles("files", send)}>
            {t("Choose files")}
          </button>
          <button type="button" onClick={() => chooseFiles("folder", send)}>
            {t("Choose a folder")}
          </button>
        </div>
      </Empty>
      <Tray explain={(error) => explain(error, sender)} />
      <DropTarget label={() => t("Send files")} onChosen={send} />
    </>
  );
}

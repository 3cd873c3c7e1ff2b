// Gets files and whole folders from the person: through the file chooser, or by drag and drop.

import { type ReactNode, useEffect, useState } from "react";
import { describeError } from "../api/errors";
import { ENTRIES_MAX } from "../api/listing";
import { t } from "../text/language";
import { Icon } from "../ui/Icon";
import { Notice } from "../ui/States";

const CHOOSER_ID = "file-chooser";

/** `path` is relative to the folder that receives the file. That of an empty folder ends with a slash. */
export interface Chosen {
  path: string;
  file: File;
}

export function chooseFiles(what: "file" | "files" | "folder", onChosen: (chosen: Chosen[]) => void): void {
  // Safari reports no choice from an input that is outside the document.
  document.getElementById(CHOOSER_ID)?.remove();
  const input = Object.assign(document.body.appendChild(document.createElement("input")), {
    id: CHOOSER_ID,
    hidden: true,
    type: "file",
    multiple: what === "files",
    webkitdirectory: what === "folder",
  });
  input.onchange = (): void =>
    onChosen([...(input.files ?? [])].map((file) => ({ path: file.webkitRelativePath || file.name, file })));
  input.click();
}

async function collect(entry: FileSystemEntry, chosen: Chosen[]): Promise<void> {
  const path = entry.fullPath.replace(/^\//, "");
  if (chosen.length >= ENTRIES_MAX) {
    throw new Error(
      t("These are more than {count, number} files. Work on smaller folders, or use rclone.", { count: ENTRIES_MAX }),
    );
  }
  if (entry.isFile) {
    chosen.push({ path, file: await new Promise((...settle) => (entry as FileSystemFileEntry).file(...settle)) });
    return;
  }
  const [reader, before] = [(entry as FileSystemDirectoryEntry).createReader(), chosen.length];
  // Each call returns only the next hundred entries or so.
  const next = (): Promise<FileSystemEntry[]> => new Promise((...settle) => reader.readEntries(...settle));
  for (let entries = await next(); entries.length > 0; entries = await next()) {
    for (const inner of entries) await collect(inner, chosen);
  }
  if (chosen.length === before) chosen.push({ path: `${path}/`, file: new File([], "") });
}

async function dropped(transfer: DataTransfer): Promise<Chosen[]> {
  // The items are gone after the first `await`.
  const items = [...transfer.items].map((item) => [item.webkitGetAsEntry(), item.getAsFile()] as const);
  const chosen: Chosen[] = [];
  for (const [entry, file] of items) {
    if (entry) await collect(entry, chosen);
    else if (file) chosen.push({ path: file.name, file });
  }
  return chosen;
}

interface DropProps {
  label: (folder: string) => string;
  onChosen: (chosen: Chosen[], folder: string) => void;
}

/** Takes what is dropped anywhere on the page. `folder` is the attribute `data-folder` at that point, if there is one. */
export function DropTarget({ label, onChosen }: DropProps): ReactNode {
  const [over, setOver] = useState<string>();
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    const controller = new AbortController();
    const listen = (
      name: "dragover" | "dragleave" | "drop",
      act: (transfer: DataTransfer, folder: string) => void,
    ): void => {
      const listener = (event: DragEvent): void => {
        if (!event.dataTransfer?.types.includes("Files")) return;
        event.preventDefault();
        const target = event.target instanceof Element ? event.target.closest("[data-folder]") : null;
        act(event.dataTransfer, target?.getAttribute("data-folder") ?? "");
      };
      addEventListener(name, listener, { signal: controller.signal });
    };
    listen("dragover", (_, folder) => setOver(folder));
    listen("dragleave", () => setOver(undefined));
    listen("drop", (transfer, folder) => {
      setOver(undefined);
      setError(undefined);
      dropped(transfer).then((chosen) => onChosen(chosen, folder), setError);
    });
    return () => controller.abort();
  }, [onChosen]);
  return (
    <>
      {error !== undefined && <Notice>{describeError(error)}</Notice>}
      {over !== undefined && (
        <div className="drop-target">
          <span>
            <Icon name="upload" /> {label(over)}
          </span>
        </div>
      )}
    </>
  );
}

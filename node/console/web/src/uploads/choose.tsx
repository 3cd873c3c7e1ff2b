// Gets files and whole folders from the person: through the file chooser, or by drag and drop.

import { type ReactNode, useEffect, useState } from "react";
import { describeError } from "../api/errors";
import { ENTRIES_MAX } from "../api/listing";
import { t } from "../text/language";
import { Icon } from "../ui/Icon";
import { Notice } from "../ui/States";

/** `path` is relative to the folder that receives the file. That of an empty folder ends with a slash. */
export interface Chosen {
  path: string;
  file: File;
}

export function chooseFiles(what: "file" | "files" | "folder", onChosen: (chosen: Chosen[]) => void): void {
  const input = Object.assign(document.createElement("input"), {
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

/** Takes what is dropped anywhere on the page. */
export function DropTarget({ label, onChosen }: { label: string; onChosen: (chosen: Chosen[]) => void }): ReactNode {
  const [isOver, setOver] = useState(false);
  const [error, setError] = useState<unknown>();
  useEffect(() => {
    const controller = new AbortController();
    const listen = (name: "dragover" | "dragleave" | "drop", act: (transfer: DataTransfer) => void): void => {
      const listener = (event: DragEvent): void => {
        if (!event.dataTransfer?.types.includes("Files")) return;
        event.preventDefault();
        act(event.dataTransfer);
      };
      addEventListener(name, listener, { signal: controller.signal });
    };
    listen("dragover", () => setOver(true));
    listen("dragleave", () => setOver(false));
    listen("drop", (transfer) => {
      setOver(false);
      setError(undefined);
      dropped(transfer).then(onChosen, setError);
    });
    return () => controller.abort();
  }, [onChosen]);
  return (
    <>
      {error !== undefined && <Notice>{describeError(error)}</Notice>}
      {isOver && (
        <div className="drop-target">
          <Icon name="upload" />
          {label}
        </div>
      )}
    </>
  );
}

// Starts the viewer for one file, inside the sandboxed frame. The frame can only ask the console for that file's bytes.

import { t } from "../text/language";
import { element } from "./elements";
import type { Opening, RangeRequest, RangeResponse, Source } from "./protocol";

function connect(opening: Opening, port: MessagePort): Source {
  const waiting = new Map<number, (response: RangeResponse) => void>();
  let lastId = 0;
  port.onmessage = ({ data }: MessageEvent<RangeResponse>): void => {
    waiting.get(data.id)?.(data);
    waiting.delete(data.id);
  };
  const read = (start: number, end: number): Promise<ArrayBuffer> =>
    new Promise((resolve, reject) => {
      const id = ++lastId;
      waiting.set(id, (response) =>
        "bytes" in response ? resolve(response.bytes) : reject(new Error(response.error)),
      );
      port.postMessage({ id, start, end: Math.min(end, opening.size) } satisfies RangeRequest);
    });
  return { ...opening, read };
}

async function show(source: Source, view: HTMLElement): Promise<void> {
  switch (source.kind) {
    case "root":
      return (await import("./root")).showRoot(source, view);
    case "parquet":
      return (await import("./parquet")).showParquet(source, view);
    case "csv":
      return (await import("./csv")).showCsv(source, view);
    case "markdown":
      return (await import("./documents")).showMarkdown(source, view);
    case "notebook":
      return (await import("./documents")).showNotebook(source, view);
    case "pdf":
      return (await import("./pdf")).showPdf(source, view);
    case "image":
    case "svg":
      return (await import("./documents")).showImage(source, view);
    default:
      return (await import("./text")).showText(source, view);
  }
}

let isOpened = false;

addEventListener("message", async ({ data, ports: [port], source }: MessageEvent<Opening>): Promise<void> => {
  if (source !== parent || !port || isOpened) return;
  isOpened = true;
  const [view, loading] = [element("main"), element("p", "message", t("Loading"))];
  view.tabIndex = 0;
  document.body.append(loading, view);
  try {
    await show(connect(data, port), view);
  } catch (error) {
    view.replaceChildren(
      element(
        "p",
        "message",
        `${t("There is no preview of this file.")} ${error instanceof Error ? error.message : ""}`,
      ),
    );
  }
  loading.remove();
});

// Draws the pages of a PDF with PDF.js. The viewers of browsers work neither in a sandbox nor inside a page on a phone.

// The frame may start no worker. With this import, PDF.js parses in the frame itself.
import "pdfjs-dist/legacy/build/pdf.worker.mjs";
import { getDocument, type PDFPageProxy } from "pdfjs-dist/legacy/build/pdf.mjs";
import { t } from "../text/language";
import { element } from "./elements";
import type { Source } from "./protocol";
import { DOCUMENT_BYTES_MAX, readWhole } from "./whole";

const PAGES_SHOWN = 10;
/** The longer side of a page has this many pixels. */
const PAGE_PX = 1800;

async function drawPage(page: PDFPageProxy): Promise<HTMLElement> {
  const { width, height } = page.getViewport({ scale: 1 });
  const viewport = page.getViewport({ scale: PAGE_PX / Math.max(width, height) });
  const canvas = Object.assign(element("canvas", "page"), { width: viewport.width, height: viewport.height });
  await page.render({ canvas, viewport }).promise;
  // Screen readers read the content of a canvas.
  const { items } = await page.getTextContent();
  canvas.append(items.map((item) => ("str" in item ? item.str : "")).join(" "));
  return canvas;
}

export async function showPdf(source: Source, view: HTMLElement): Promise<void> {
  const warning = element("p", "note");
  /** PDF.js asks this for the fonts and decoders that the console does not have. */
  class BinaryDataFactory {
    async fetch(): Promise<never> {
      warning.textContent = t("Some symbols or pictures may be missing. Download the file to see everything.");
      throw new Error("not bundled");
    }
  }
  const data = await readWhole(source, DOCUMENT_BYTES_MAX);
  const pdf = await getDocument({ data, BinaryDataFactory, useWorkerFetch: false, verbosity: 0 }).promise;
  const [count, total] = [Math.min(pdf.numPages, PAGES_SHOWN), pdf.numPages];
  if (count < total)
    view.append(element("p", "note", t("The first {count, number} of {total, number} pages", { count, total })));
  view.append(warning);
  for (let number = 1; number <= count; number++) view.append(await drawPage(await pdf.getPage(number)));
}

// Shows Markdown, Jupyter notebooks and images. The frame's policy would stop their scripts even without the sanitiser.

import DOMPurify from "dompurify";
import { marked } from "marked";
import temml from "temml";
import { t } from "../text/language";
import { element } from "./elements";
import type { Source } from "./protocol";
import { decode } from "./text";
import { DOCUMENT_BYTES_MAX, readWhole } from "./whole";

const MARKDOWN_BYTES_MAX = 1_000_000;

/** `$$…$$`, or `$…$` without a space inside the signs and a digit after them, so that prices stay text. */
const FORMULA = /^\$\$([^$]+)\$\$|^\$(?!\s)([^$\n]+)(?<!\s)\$(?!\d)/;

/** The elements that cannot work in the frame, because they need a script or another file. */
const INTERACTIVE = /<(script|iframe|object|embed|canvas|video|audio)\b/i;
const RASTER_TYPES = ["image/png", "image/jpeg", "image/gif"];

marked.use({
  extensions: [
    {
      name: "formula",
      level: "inline",
      start: (text) => text.indexOf("$"),
      tokenizer: (text) => {
        const [raw, display, inline] = FORMULA.exec(text) ?? [];
        return raw ? { type: "formula", raw, tex: display ?? inline, displayMode: display !== undefined } : undefined;
      },
      renderer: ({ tex, displayMode }) => temml.renderToString(tex, { displayMode }),
    },
  ],
});

type Lines = string | string[] | undefined;

interface Output {
  text?: Lines;
  traceback?: string[];
  data?: Record<string, Lines>;
}

interface Cell {
  cell_type: string;
  source?: Lines;
  outputs?: Output[];
  /** The pictures of a Markdown cell, by their names and then by their types. */
  attachments?: Record<string, Record<string, Lines>>;
}

function omission(text: string): HTMLElement {
  return element("span", "omission", text);
}

function omittedInteractive(): HTMLElement {
  return omission(t("Interactive or embedded content is not shown here."));
}

function fromHtml(html: string): HTMLElement {
  const clean = DOMPurify.sanitize(html, {
    RETURN_DOM_FRAGMENT: true,
    FORBID_TAGS: ["style", "form", "button"],
    FORBID_ATTR: ["style"],
  });
  const content = element("div", "document", clean ?? "");
  // The frame can open no other page, so a link only shows where it leads.
  for (const link of content.querySelectorAll("a")) {
    link.title = link.getAttribute("href") ?? "";
    link.removeAttribute("href");
  }
  for (const picture of content.querySelectorAll("img:not([src^='data:'])")) {
    const name = picture.getAttribute("src") ?? picture.getAttribute("alt") ?? "";
    picture.replaceWith(omission(t("The picture “{name}” is not shown, because it is in another file.", { name })));
  }
  if (INTERACTIVE.test(html)) content.append(omittedInteractive());
  return content;
}

function fromMarkdown(text: string): HTMLElement {
  return fromHtml(marked.parse(text, { async: false }));
}

function image(src: string, alt: string): HTMLElement {
  return Object.assign(element("img"), { src, alt });
}

/** As an image, SVG runs no script. */
function svgUrl(svg: BlobPart): string {
  return URL.createObjectURL(new Blob([svg], { type: "image/svg+xml" }));
}

export async function showMarkdown(source: Source, view: HTMLElement): Promise<void> {
  view.append(fromMarkdown(decode(await readWhole(source, MARKDOWN_BYTES_MAX))));
}

export async function showImage(source: Source, view: HTMLElement): Promise<void> {
  const bytes = await readWhole(source, DOCUMENT_BYTES_MAX);
  const shown = image(source.kind === "svg" ? svgUrl(bytes) : URL.createObjectURL(new Blob([bytes])), source.name);
  shown.onerror = (): void => shown.replaceWith(element("p", "message", t("There is no preview of this file.")));
  view.className = "picture";
  view.append(shown);
}

function join(lines: Lines): string {
  return Array.isArray(lines) ? lines.join("") : (lines ?? "");
}

function rasterUrl(data: Record<string, Lines> = {}): string | undefined {
  const type = RASTER_TYPES.find((known) => data[known]);
  return type && `data:${type};base64,${join(data[type]).replace(/\s/g, "")}`;
}

function withAttachments({ source, attachments }: Cell): string {
  return join(source).replace(
    /attachment:([^)"'\s]+)/g,
    (reference, name: string) => rasterUrl(attachments?.[name.replaceAll("%20", " ")]) ?? reference,
  );
}

function showOutput({ text, traceback, data = {} }: Output): HTMLElement {
  const [raster, plain] = [rasterUrl(data), join(data["text/plain"])];
  if (raster) return image(raster, plain);
  if (data["image/svg+xml"]) return image(svgUrl(join(data["image/svg+xml"])), plain);
  if (data["text/html"]) return fromHtml(join(data["text/html"]));
  if (data["text/markdown"]) return fromMarkdown(join(data["text/markdown"]));
  // biome-ignore lint/suspicious/noControlCharactersInRegex: these are the colour codes of terminals
  const shown = element("pre", "", (traceback?.join("\n") ?? (join(text) || plain)).replace(/\x1b\[[\d;]*m/g, ""));
  const isText = Object.keys(data).every((type) => type.startsWith("text/") || type === "application/json");
  return isText ? shown : element("div", "", shown, omittedInteractive());
}

/** Python writes `NaN` and `Infinity` into the outputs of a notebook, which JSON does not allow. */
function withoutSpecialNumbers(json: string): string {
  return json.replace(/"[^"\\]*(?:\\.[^"\\]*)*"?|-?Infinity|NaN/g, (token) => (token.startsWith('"') ? token : "null"));
}

export async function showNotebook(source: Source, view: HTMLElement): Promise<void> {
  const json = decode(await readWhole(source, DOCUMENT_BYTES_MAX));
  const { cells }: { cells?: Cell[] } = JSON.parse(withoutSpecialNumbers(json));
  if (!Array.isArray(cells)) throw new Error(t("The file is damaged."));
  for (const cell of cells) {
    if (cell.cell_type === "markdown") view.append(fromMarkdown(withAttachments(cell)));
    else view.append(element("pre", "code", join(cell.source)), ...(cell.outputs ?? []).map(showOutput));
  }
}

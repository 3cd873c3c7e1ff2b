// Shows the first records of a table in CSV, with any separator that spreadsheets use.

import Papa from "papaparse";
import { t } from "../text/language";
import { element, RECORDS_SHOWN, table } from "./elements";
import type { Source } from "./protocol";
import { decode, TEXT_BYTES } from "./text";

const RECORDS_SAMPLED = 20;

/** The median, because a title or comments may precede the table. */
function usualWidth(records: string[][]): number {
  return records.map(({ length }) => length).sort((a, b) => a - b)[Math.floor(records.length / 2)] ?? 0;
}

/** The number of titles and comments before the table. The last comment is the heading if it has the table's width. */
function preambleLength(records: string[][]): number {
  const isComment = (record?: string[]): boolean => record?.[0]?.startsWith("#") ?? false;
  const width = usualWidth(records.filter((record) => !isComment(record)).slice(0, RECORDS_SAMPLED));
  const isInTable = (record: string[], index: number): boolean =>
    isComment(record) ? record.length === width && !isComment(records[index + 1]) : record.length > 1 || width === 1;
  return Math.max(0, records.findIndex(isInTable));
}

/** In a French table, the commas are decimal signs. So they separate only if neither of the others does. */
function separatorOf(text: string): string | undefined {
  return ["\t", ";", ","].find((delimiter) => {
    const { data } = Papa.parse<string[]>(text.replace(/^(#.*\n)+/, ""), {
      delimiter,
      preview: RECORDS_SAMPLED,
      skipEmptyLines: "greedy",
    });
    const width = usualWidth(data);
    return width > 1 && data.filter(({ length }) => length === width).length > data.length / 2;
  });
}

function isNumber(cell: string): boolean {
  return /\d/.test(cell) && !Number.isNaN(Number(cell.replace(/[\s%]/g, "").replace(",", ".")));
}

export async function showCsv(source: Source, view: HTMLElement): Promise<void> {
  // Papa Parse expects one kind of line end in a file.
  const text = decode(await source.read(0, TEXT_BYTES)).replace(/\r\n?/g, "\n");
  // Excel can name the separator in a first line.
  const [hint = "", delimiter = separatorOf(text)] = /^sep=(.)\n/.exec(text) ?? [];
  const { data, meta } = Papa.parse<string[]>(text.slice(hint.length), { delimiter, skipEmptyLines: "greedy" });
  const isCut = source.size > TEXT_BYTES;
  const lines = isCut && data.length > 1 ? data.slice(0, -1) : data;
  const preamble = lines.splice(0, preambleLength(lines)).map((record) => record.join(meta.delimiter));
  if (preamble.length > 0) view.append(element("pre", "note", preamble.join("\n")));
  const [names = [], ...records] = lines[0]?.every(isNumber) ? [[], ...lines] : lines;
  const shown = records.slice(0, RECORDS_SHOWN);
  if (isCut || records.length > shown.length)
    view.append(element("p", "note", t("The first {count, number} records", { count: shown.length })));
  view.append(...table(names, shown));
}

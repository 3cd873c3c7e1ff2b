// Shows the first records of a table in CSV, with any separator that spreadsheets use.

import Papa from "papaparse";
import { t } from "../text/language";
import { element, RECORDS_SHOWN, table } from "./elements";
import type { Source } from "./protocol";
import { decode, TEXT_BYTES } from "./text";

/** In a French table, the commas are decimal signs. So they separate only if neither of the others does. */
function separatorOf(text: string): string | undefined {
  return ["\t", ";", ","].find((delimiter) => {
    const { data } = Papa.parse<string[]>(text, { delimiter, preview: 20, skipEmptyLines: "greedy" });
    // The median, because a title or comments may precede the table.
    const width = data.map(({ length }) => length).sort((a, b) => a - b)[Math.floor(data.length / 2)] ?? 0;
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
  const { data } = Papa.parse<string[]>(text.slice(hint.length), { delimiter, skipEmptyLines: "greedy" });
  const isCut = source.size > TEXT_BYTES;
  const lines = isCut && data.length > 1 ? data.slice(0, -1) : data;
  const [names = [], ...records] = lines[0]?.every(isNumber) ? [[], ...lines] : lines;
  const shown = records.slice(0, RECORDS_SHOWN);
  if (isCut || records.length > shown.length)
    view.append(element("p", "note", t("The first {count, number} records", { count: shown.length })));
  view.append(...table(names, shown));
}

// Shows the first records of a table in CSV, with any separator that spreadsheets use.

import Papa from "papaparse";
import { t } from "../text/language";
import { element, RECORDS_SHOWN, table } from "./elements";
import type { Source } from "./protocol";
import { decode, TEXT_BYTES } from "./text";

export async function showCsv(source: Source, view: HTMLElement): Promise<void> {
  // Papa Parse expects one kind of line end in a file.
  const text = decode(await source.read(0, TEXT_BYTES)).replace(/\r\n?/g, "\n");
  // Excel can name the separator in a first line.
  const [hint = "", delimiter] = /^sep=(.)\n/.exec(text) ?? [];
  const { data } = Papa.parse<string[]>(text.slice(hint.length), { delimiter, skipEmptyLines: "greedy" });
  const isCut = source.size > TEXT_BYTES;
  const [names = [], ...records] = isCut && data.length > 1 ? data.slice(0, -1) : data;
  const shown = records.slice(0, RECORDS_SHOWN);
  if (isCut || records.length > shown.length)
    view.append(element("p", "note", t("The first {count, number} records", { count: shown.length })));
  view.append(table(names, shown));
}

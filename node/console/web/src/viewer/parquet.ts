// Shows the first records of a Parquet file. It reads the footer and the first row group of some columns.

import { parquetMetadataAsync, parquetReadObjects, parquetSchema } from "hyparquet";
import { compressors } from "hyparquet-compressors";
import { t } from "../text/language";
import { element, RECORDS_SHOWN, table } from "./elements";
import type { Source } from "./protocol";

/** Columns are added for as long as their first row group stays below this size. */
const COLUMN_BYTES_MAX = 32e6;

function cellText(value: unknown): string {
  if (value instanceof Date) return value.toISOString();
  if (typeof value !== "object") return value === undefined ? "" : String(value);
  return value === null ? "" : JSON.stringify(value, (_, inner) => (typeof inner === "bigint" ? String(inner) : inner));
}

export async function showParquet(source: Source, view: HTMLElement): Promise<void> {
  const file = { byteLength: source.size, slice: (start: number, end = source.size) => source.read(start, end) };
  const metadata = await parquetMetadataAsync(file, { initialFetchSize: 64_000 });
  const [names, group] = [parquetSchema(metadata).children.map((child) => child.element.name), metadata.row_groups[0]];
  let bytes = 0;
  const columns = names.filter((name, index) => {
    for (const { meta_data } of group?.columns ?? []) {
      if (meta_data?.path_in_schema[0] === name) bytes += Number(meta_data.total_compressed_size);
    }
    return index === 0 || bytes <= COLUMN_BYTES_MAX;
  });
  const rowEnd = Math.min(RECORDS_SHOWN, Number(group?.num_rows ?? 0));
  const records = rowEnd > 0 ? await parquetReadObjects({ file, metadata, columns, rowEnd, compressors }) : [];
  const counts = {
    records: records.length,
    allRecords: Number(metadata.num_rows),
    columns: columns.length,
    allColumns: names.length,
  };
  view.append(
    element(
      "p",
      "note",
      t("{records, number} of {allRecords, number} records, {columns, number} of {allColumns, number} columns", counts),
    ),
    ...table(
      columns,
      records.map((record) => columns.map((name) => cellText(record[name]))),
    ),
  );
}

// Offers the numeric fields of an RNTuple as histograms.
//
// JSROOT takes the offsets of an RVec or an untyped collection for its values, and does not know projected fields. A
// histogram needs only the innermost column, so each one is given to JSROOT as if it were a tuple with one plain field.

import { addUserStreamer } from "jsroot/io";
import { type Field, type Layout, type PhysicalColumn, readHeaderFooter, rntupleProcess } from "jsroot/rntuple";
import { t } from "../text/language";
import { type Column, drawHistogram } from "./histogram";

export const RNTUPLE = "ROOT::RNTuple";
const NUMERIC = /^(bool|char|float|double|std::u?int\d+_t)$/;
const DEPTH_MAX = 32;

// The files of uproot do not describe this class. The format fixes its layout.
addUserStreamer(RNTUPLE, (buffer, anchor) => {
  for (const part of ["Epoch", "Major", "Minor", "Patch"]) anchor[`fVersion${part}`] = buffer.ntou2();
  for (const part of ["Header", "Footer"]) {
    for (const name of ["fSeek", "fNBytes", "fLen"]) anchor[name + part] = Number(buffer.ntou8());
  }
  anchor.fMaxKeySize = buffer.ntou8();
  anchor.$file = buffer.fFile;
});

/** The elements of a collection are a field named `_0`, which means nothing to the reader. */
function pathOf(fields: Field[], field: Field, depth: number = 0): string {
  const parent = fields[field.parentFieldId];
  if (!parent || parent === field || depth === DEPTH_MAX) return field.fieldName;
  return pathOf(fields, parent, depth + 1) + (field.fieldName === "_0" ? "" : `.${field.fieldName}`);
}

function drawColumn(
  tuple: object,
  layout: Layout,
  field: Field,
  column: PhysicalColumn,
  valuesMax: number,
): ReturnType<Column["draw"]> {
  const valuesIn = (cluster: Layout["pageLocations"][number]): number =>
    cluster[column.index]?.pages.reduce((sum, { numElements }) => sum + Number(numElements), 0) ?? 0;
  const pageLocations = layout.pageLocations.filter((cluster) => valuesIn(cluster) > 0);
  const branch = { ...field, fieldName: "value", parentFieldId: 0 };
  const builder = Object.assign(Object.create(layout), {
    fieldDescriptors: [branch],
    columnDescriptors: [{ ...column, fieldId: 0 }],
    pageLocations,
    clusterSummaries: pageLocations.map((cluster) => ({ numEntries: valuesIn(cluster) })),
  });
  const stored = pageLocations.reduce((sum, cluster) => sum + valuesIn(cluster), 0);
  const count = Math.min(stored, valuesMax);
  // JSROOT reads only the first group of clusters.
  const note =
    count < stored || layout.clusterGroups.length > 1
      ? t("The first {count, number} values", { count })
      : t("All {count, number} stored values", { count });
  const caption = `${note} · ${t("Only numeric fields are listed")}`;
  return drawHistogram({ ...tuple, builder }, branch, count, caption, rntupleProcess);
}

export async function columnsOfTuple(tuple: object, valuesMax: number): Promise<Column[]> {
  const layout = await readHeaderFooter(tuple);
  if (!layout) throw new Error(t("It has no numbers to draw."));
  const fields = layout.fieldDescriptors;
  const projected = new Set(fields.map(({ sourceFieldId }) => sourceFieldId));
  return fields.flatMap((field, id) => {
    const column = layout.columnDescriptors.find(({ fieldId }) => fieldId === (field.sourceFieldId ?? id));
    if (!column || projected.has(id) || !NUMERIC.test(field.typeName)) return [];
    return [{ name: pathOf(fields, field), draw: () => drawColumn(tuple, layout, field, column, valuesMax) }];
  });
}

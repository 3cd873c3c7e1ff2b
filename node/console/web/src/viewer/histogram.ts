// Fills the histogram of a branch or field, with an axis that covers all its values.

import { type Histogram, type ProcessFunction, TDrawSelector, treeDraw } from "jsroot/tree";
import { t } from "../text/language";

/** The range of the axis comes from at most this many values, which are kept in memory. */
const VALUES_KEPT_MAX = 5_000_000;

/** A branch of a tree, or a field of an RNTuple. The note says how much of it the histogram has. */
export interface Column {
  name: string;
  draw: () => Promise<{ histogram: Histogram; note: string }>;
}

/** By itself, JSROOT takes the range from the first thousand values, without the very first one. */
class WholeRangeSelector extends TDrawSelector {
  override arr_limit: number = VALUES_KEPT_MAX;

  override getMinMaxBins(axis: number, bins: number): unknown {
    const variable = this.vars[axis];
    if (!variable) return super.getMinMaxBins(axis, bins);
    const values = variable.buf;
    variable.buf = [values[0], ...values];
    const range = super.getMinMaxBins(axis, bins);
    variable.buf = values;
    return range;
  }
}

/** Fails if the branch has no numbers. `note` is extended if some values are not drawn. */
export async function drawHistogram(
  source: object,
  branch: object,
  count: number,
  note: string,
  processFunction?: ProcessFunction,
): ReturnType<Column["draw"]> {
  const options = { expr: "", branch, numentries: count, SelectorClass: WholeRangeSelector, processFunction };
  const histogram = count > 0 ? await treeDraw(source, options) : null;
  // The first and the last bin count the values outside the axis, and everything that is no finite number.
  const [below = 0, ...bins] = histogram?.fArray ?? [];
  const missing = below + (bins.pop() ?? 0);
  if (!histogram || !bins.some(Boolean)) throw new Error(t("It has no numbers to draw."));
  if (missing === 0) return { histogram, note };
  const omission = t("{count, plural, one {# value is} other {# values are}} outside the axis or not a number", {
    count: missing,
  });
  return { histogram, note: `${note} · ${omission}` };
}

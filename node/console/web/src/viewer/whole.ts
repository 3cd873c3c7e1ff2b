// Reads a file that cannot be shown in parts.

import { size } from "../text/format";
import { t } from "../text/language";
import type { Source } from "./protocol";

export const DOCUMENT_BYTES_MAX = 30_000_000;

export function readWhole(source: Source, limit: number): Promise<ArrayBuffer> {
  if (source.size > limit)
    throw new Error(t("A preview reads at most {limit}. Download the file instead.", { limit: size(limit) }));
  return source.read(0, source.size);
}

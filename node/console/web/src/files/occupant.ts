// Finds what has a name, and a name that is free. A file and a folder must not have the same name.

import { listPage } from "../api/listing";
import type { Place } from "../api/s3";
import { t } from "../text/language";
import { placeName } from "./names";

const NUMBERS_MAX = 100;

/** What has the name of this file or folder. */
export async function occupantOf(place: Place, signal?: AbortSignal): Promise<"file" | "folder" | null> {
  const name = place.key.replace(/\/$/, "");
  const [{ files }, inside] = await Promise.all([
    listPage({ ...place, key: name }, "folder", { signal }),
    listPage({ ...place, key: `${name}/` }, "folder", { signal }),
  ]);
  if (inside.files.length + inside.folders.length > 0) return "folder";
  return files[0]?.key === name ? "file" : null;
}

/** The first of `fit.py`, `fit (2).py` and so on that is neither stored nor among `taken`. It is added to `taken`. */
export async function freePlace(wanted: Place, taken: Set<string>, signal?: AbortSignal): Promise<Place> {
  for (let number = 1; number <= NUMBERS_MAX; number++) {
    const key = number === 1 ? wanted.key : wanted.key.replace(/\/$|(?<=[^/])(\.tar)?\.[^./]+$|$/, ` (${number})$&`);
    const name = key.replace(/\/$/, "");
    if (!taken.has(name) && !taken.has(`${name}/`) && !(await occupantOf({ ...wanted, key }, signal))) {
      taken.add(key);
      return { ...wanted, key };
    }
  }
  throw new Error(t("“{name}” exists already.", { name: placeName(wanted) }));
}

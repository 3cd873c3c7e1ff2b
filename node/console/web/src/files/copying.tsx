// Copies the entries of a folder. A copy never replaces anything: it gets another name instead.

import { isHomeOf } from "../api/listing";
import type { Place } from "../api/s3";
import { t } from "../text/language";
import type { Action } from "../ui/actions";
import { lastChange } from "../ui/Toast";
import { nameOf, type Selection } from "./actions";
import { forEachFile } from "./batch";
import { copy } from "./copy";
import { destinationFields, destinationOf } from "./FolderPicker";
import { eachFileOf, inside, type Move } from "./moves";
import { placeName } from "./names";
import { freePlace } from "./occupant";
import { planOf } from "./plan";

export function copying(selection: Selection, start: Place): Action {
  const { bucket, entries } = selection;
  return {
    label: t("Copy"),
    title: t("Copy {name}", { name: nameOf(selection) }),
    fields: destinationFields(selection, start),
    question: async (values, signal) => {
      const copies = entries.map((entry) => ({ entry, to: inside(destinationOf(values), entry) }));
      const access = await planOf(bucket, copies, false, signal);
      return access.length > 0 && access;
    },
    run: async (values, progress) => {
      const [folder, taken, copies]: [Place, Set<string>, Move[]] = [destinationOf(values), new Set(), []];
      for (const entry of entries)
        copies.push({ entry, to: await freePlace(inside(folder, entry), taken, progress.signal) });
      const [files, onlyNew] = [await eachFileOf(bucket, copies, progress.signal), await isHomeOf(folder)];
      const failures = await forEachFile(files, progress, async ({ key, to }) => {
        await copy({ bucket, key }, to, { onlyNew });
      });
      lastChange.set(failures ? null : { text: t("Copied to {name}", { name: placeName(folder) }) });
      return failures;
    },
  };
}

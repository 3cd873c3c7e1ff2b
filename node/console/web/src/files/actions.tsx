// What a person can do with the entries of a folder: create and delete.

import type { ReactNode } from "react";
import type { OperationPlan } from "../api/generated";
import { type Place, s3 } from "../api/s3";
import { size, visible } from "../text/format";
import { t } from "../text/language";
import type { Action } from "../ui/actions";
import type { Entry } from "./FileList";
import { occupantOf } from "./occupant";
import { baseName } from "./paths";
import { planned } from "./planned";
import type { Space } from "./Spaces";
import { versioningOf } from "./settings";

const EMPTY_MD5 = "1B2M2Y8AsgTpgAmY7PhCfg==";

/** The entries that an action works on. */
export interface Selection {
  bucket: string;
  entries: Entry[];
}

export function checkName(name: string): string {
  if (["", ".", ".."].includes(name) || name.includes("/"))
    throw new Error(t("A name cannot contain a slash, or be only dots."));
  return name;
}

export function nameOf({ entries }: Selection): string {
  return entries.length === 1
    ? visible(baseName(entries[0]?.key ?? ""))
    : t("{count, plural, one {# item} other {# items}}", { count: entries.length });
}

export function newFolder(parent: Place): Action {
  return {
    label: t("New folder"),
    fields: [{ name: "name", label: t("Name") }],
    run: async (values) => {
      const place = { ...parent, key: `${parent.key}${checkName(values("name"))}/` };
      if (await occupantOf(place)) throw new Error(t("“{name}” exists already.", { name: values("name") }));
      await s3("PUT", place, { headers: { "content-md5": EMPTY_MD5 } });
    },
  };
}

async function fateOfDeleted(bucket: string, space?: Space): Promise<string> {
  if (!space) return t("They go to the trash of their owner, who can restore them.");
  if ((await versioningOf(bucket).catch(() => "")) === "Enabled")
    return t(
      "You can restore them from “Deleted files”. They count towards the quota until you delete old versions under “Storage”.",
    );
  return space.trash_days
    ? t("You can restore them from “Deleted files” for {days, plural, one {# day} other {# days}}.", {
        days: space.trash_days,
      })
    : t("Do not count on restoring them: this space may keep deleted files only for a short time.");
}

/** `space` is missing in somebody else's bucket, whose trash the person cannot use. */
export function deletion(selection: Selection, space?: Space): Action {
  const { bucket, entries } = selection;
  const describe = async ({ files, bytes, truncated }: OperationPlan): Promise<ReactNode> => (
    <>
      <p>
        {t("This deletes {count, plural, one {# file} other {# files}} ({size}).", { count: files, size: size(bytes) })}{" "}
        {truncated && t("There are more, which were not counted.")}
      </p>
      <p>{await fateOfDeleted(bucket, space)}</p>
    </>
  );
  return {
    label: t("Delete"),
    title: t("Delete {name}", { name: nameOf(selection) }),
    isDangerous: true,
    ...planned(() => ({ action: "delete", bucket, paths: entries.map(({ key }) => key) }), { describe }),
  };
}

// Renames, moves and copies the entries of a folder.

import { navigate } from "wouter/use-browser-location";
import type { FileRequest, Operation } from "../api/generated";
import type { Place } from "../api/s3";
import { t } from "../text/language";
import type { Action } from "../ui/actions";
import { withParameters } from "../ui/Page";
import { checkName, nameOf, type Selection } from "./actions";
import { destinationFields, destinationOf } from "./FolderPicker";
import { baseName, parentOf, parsePath } from "./paths";
import { planned } from "./planned";

function transfer(action: "move" | "copy", { bucket, entries }: Selection, folder: Place, name?: string): FileRequest {
  const paths = entries.map(({ key }) => key);
  const isInPlace = (key: string): boolean =>
    action === "move" && folder.key === parentOf(key) && (name ?? baseName(key)) === baseName(key);
  const isInside = (key: string): boolean => key.endsWith("/") && folder.key.startsWith(key);
  if (folder.bucket === bucket && paths.some((key) => isInPlace(key) || isInside(key)))
    throw new Error(t("The destination is the same place, or lies inside it."));
  return { action, bucket, paths, to_bucket: folder.bucket, to_folder: folder.key, new_name: name };
}

/** Keeps the panel of a file open under its new name, or closes it if the file has left the folder. */
function followOpenFile({ bucket, entries }: Selection, { to, files }: Operation): void {
  const [[, folder], name] = [parsePath(location.pathname), new URLSearchParams(location.search).get("file")];
  if (!to || files === 0 || folder.bucket !== bucket || !entries.some(({ key }) => key === folder.key + name)) return;
  const isInFolder = to.bucket === bucket && parentOf(to.key) === folder.key;
  navigate(withParameters({ file: isInFolder ? baseName(to.key) : "" }), { replace: true });
}

function move(selection: Selection, requestOf: Parameters<typeof planned>[0]): Action {
  const onEnd = (operation: Operation): void => followOpenFile(selection, operation);
  return { label: t("Move"), title: t("Move {name}", { name: nameOf(selection) }), ...planned(requestOf, { onEnd }) };
}

export function renaming(selection: Selection): Action {
  const key = selection.entries[0]?.key ?? "";
  const folder = { bucket: selection.bucket, key: parentOf(key) };
  return {
    ...move(selection, (values) => transfer("move", selection, folder, checkName(values("name")))),
    label: t("Rename"),
    title: t("Rename {name}", { name: nameOf(selection) }),
    fields: [{ name: "name", label: t("New name"), initial: baseName(key) }],
  };
}

export function moving(selection: Selection, folder: Place): Action {
  return {
    ...move(selection, (values) => transfer("move", selection, destinationOf(values))),
    description: t("Shares, links and versions move along within a space, but not to another space."),
    fields: destinationFields(selection, folder),
  };
}

/** The move of entries that were dragged onto a folder. */
export function dropping(selection: Selection, target: Place): Action {
  return {
    ...move(selection, () => transfer("move", selection, target)),
    isImmediate: target.bucket === selection.bucket,
  };
}

/** A copy never replaces anything: it gets another name instead. */
export function copying(selection: Selection, start: Place): Action {
  return {
    label: t("Copy"),
    title: t("Copy {name}", { name: nameOf(selection) }),
    fields: destinationFields(selection, start),
    ...planned((values) => transfer("copy", selection, destinationOf(values))),
  };
}

// What the person can do with selected entries. The tool bar, the context menu and the panel of a file all offer this.

import { type Place, s3Url } from "../api/s3";
import { session } from "../session";
import { askingManagers, sharing } from "../sharing/actions";
import { t } from "../text/language";
import type { Action, Shortcut } from "../ui/actions";
import { deletion, type Selection } from "./actions";
import { copying, moving, renaming } from "./moves";
import { isFolder, zipUrl } from "./paths";
import type { Permissions, Space } from "./Spaces";

export function actionsOn(
  selection: Selection,
  folder: Place,
  { mayWrite, mayManage, group }: Permissions,
  space?: Space,
): Action[] {
  const [first, second] = selection.entries;
  if (!first) return [];
  const actions = [
    mayManage && !second && sharing({ ...folder, key: first.key }),
    !mayManage && !second && group !== undefined && askingManagers(group),
    copying(selection, mayWrite || !session.home ? folder : { bucket: session.home, key: "" }),
    mayWrite && moving(selection, folder),
    mayWrite && !second && renaming(selection),
    mayWrite && deletion(selection, space),
  ];
  return actions.filter((action) => action !== false);
}

export function downloading(place: Place): Shortcut {
  const href = isFolder(place.key) ? zipUrl(place) : s3Url(place);
  return {
    label: t("Download"),
    onPress: () => Object.assign(document.createElement("a"), { href, download: "" }).click(),
  };
}

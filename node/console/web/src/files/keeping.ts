// Chooses the folders that all sites keep.

import { own } from "../api/calls";
import type { FolderPage } from "../api/listing";
import type { Place } from "../api/s3";
import { t } from "../text/language";
import type { Action } from "../ui/actions";
import { placeName } from "./names";

/** `page` lists the folder or its parent. */
export function keeping(folder: Place, page?: FolderPage): Action | false {
  if (!page?.kept?.can_change) return false;
  const change = (isKept: boolean) => () =>
    own("KeepFolder", { bucket: folder.bucket, folder: folder.key, kept: isKept });
  if (!page.kept.marks.findLast(([path]) => folder.key.startsWith(path))?.[1])
    return {
      label: page.other_sites.length > 1 ? t("Keep at all centres") : t("Keep at both centres"),
      isImmediate: true,
      run: change(true),
    };
  return {
    label: t("Keep at one centre"),
    title: placeName(folder),
    description: t(
      "The files stay listed everywhere. If their own centre is unreachable, they cannot be read, and if it is lost, they are lost too.",
    ),
    run: change(false),
  };
}

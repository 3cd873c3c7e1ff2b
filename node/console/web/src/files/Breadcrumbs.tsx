// The path of a folder, from its space or from the share through which the person reaches it.

import { Fragment, type ReactNode } from "react";
import { Link } from "wouter";
import type { Place } from "../api/s3";
import { t } from "../text/language";
import { dragTarget } from "./drag";
import { placeName } from "./names";
import { contains, folderUrl, parentOf } from "./paths";
import { useRoots } from "./roots";

const SEPARATOR = <span className="separator"> / </span>;

export function Breadcrumbs({ folder }: { folder: Place }): ReactNode {
  const shared = useRoots().filter(({ place, share }) => share && place.bucket === folder.bucket);
  const top = shared.find(({ place }) => contains(place, folder));
  // Above a share, the list has only what is shared, and the owner's folders mean nothing to the person.
  const below = !top && shared.find(({ place }) => contains(folder, place))?.share;
  const above: Place[] = [];
  for (let { key } = folder; !below && key !== (top?.place.key ?? "");) {
    key = parentOf(key);
    above.unshift({ ...folder, key });
  }
  return (
    <>
      {(top || below) && (
        <>
          <Link href="/sharing/received">{t("Shared with me")}</Link>
          {SEPARATOR}
        </>
      )}
      {above.map((place) => (
        <Fragment key={place.key}>
          <Link href={folderUrl(place)} {...dragTarget(place)}>
            {placeName(place)}
          </Link>
          {SEPARATOR}
        </Fragment>
      ))}
      {below ? below.maker : placeName(folder)}
    </>
  );
}

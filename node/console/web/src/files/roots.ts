// The places at which the person's files begin: spaces, and what others have shared.

import { useMemo } from "react";
import type { Share } from "../api/generated";
import { useOwn } from "../api/queries";
import type { Place } from "../api/s3";
import { placeOf } from "../sharing/actions";
import { placeName } from "./names";
import { contains } from "./paths";
import { useSpaces } from "./Spaces";

export interface Root {
  place: Place;
  name: string;
  share?: Share;
}

/** No root lies inside another one. */
export function useRoots(): Root[] {
  const [spaces, received] = [useSpaces().data, useOwn("ListOwnShares").data?.received];
  return useMemo(() => {
    const roots: Root[] = (spaces ?? [])
      .map(({ name }) => ({ bucket: name, key: "" }))
      .map((place) => ({ place, name: placeName(place) }));
    for (const share of received?.toSorted((a, b) => a.path.length - b.path.length) ?? []) {
      const place = placeOf(share);
      if (!roots.some((root) => contains(root.place, place)))
        roots.push({ place, name: `${placeName(place)} (${share.maker})`, share });
    }
    return roots;
  }, [spaces, received]);
}

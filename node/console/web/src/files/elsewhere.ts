// The entries that a list shows from other places: received shares in "My files", and the matches in other spaces.

import { useInfiniteQuery } from "@tanstack/react-query";
import { useEffect, useMemo } from "react";
import { listPage } from "../api/listing";
import type { Place } from "../api/s3";
import { session } from "../session";
import { visible } from "../text/format";
import type { Entry } from "./FileList";
import { entriesOf } from "./listing";
import { placeName } from "./names";
import { contains, isFolder, parentOf, pathOf } from "./paths";
import { type Root, useRoots } from "./roots";

/** A request examines up to 10,000 files, and the space of an experiment can have millions. */
const REQUESTS_PER_ROOT_MAX = 20;
const MATCHES_PER_ROOT_MAX = 1000;

interface Cursor {
  root: number;
  marker: string;
  requests: number;
  matches: number;
}

interface Found {
  entries: Entry[];
  /** The name of the root, if its search has ended early. */
  cut?: string;
  next: Cursor;
}

export interface Elsewhere {
  entries: Entry[];
  isSearching: boolean;
  /** The names of the places that were not searched to their end. */
  incomplete: string[];
}

function startOf(root: number): Cursor {
  return { root, marker: "", requests: 0, matches: 0 };
}

/** Its key only tells it from the other lines of the list. */
function entryAt(place: Place, name: string, entry?: Entry): Entry {
  return { ...entry, key: `\0${pathOf(place)}`, elsewhere: { place, name } };
}

async function searchPage({ place, name }: Root, at: Cursor, search: string, signal: AbortSignal): Promise<Found> {
  // The name of a shared file is matched within its folder.
  const within = { ...place, key: isFolder(place.key) ? place.key : parentOf(place.key) };
  const page = await listPage(within, "tree", { marker: at.marker, search, signal }).catch(() =>
    signal.throwIfAborted(),
  );
  if (!page) return { entries: [], cut: name, next: startOf(at.root + 1) };
  const entries = entriesOf(page).flatMap((entry) => {
    const [found, path] = [{ ...place, key: entry.key }, visible(entry.key.slice(place.key.length).replace(/\/$/, ""))];
    return contains(place, found) ? [entryAt(found, path ? `${name}/${path}` : name, entry)] : [];
  });
  const next = {
    root: at.root,
    marker: page.next ?? "",
    requests: at.requests + 1,
    matches: at.matches + entries.length,
  };
  if (page.next && next.requests < REQUESTS_PER_ROOT_MAX && next.matches < MATCHES_PER_ROOT_MAX)
    return { entries, next };
  return { entries, cut: page.next ? name : undefined, next: startOf(at.root + 1) };
}

export function useElsewhere(folder: Place, search: string): Elsewhere {
  const [all, { bucket, key }] = [useRoots(), folder];
  const roots = search && session.user !== null ? all.filter(({ place }) => !contains(folder, place)) : [];
  const { data, hasNextPage, isFetching, isLoading, fetchNextPage } = useInfiniteQuery({
    queryKey: ["search", roots.map(({ place }) => place), search],
    queryFn: ({ pageParam, signal }) => searchPage(roots[pageParam.root] as Root, pageParam, search, signal),
    initialPageParam: startOf(0),
    getNextPageParam: ({ next }) => (next.root < roots.length ? next : null),
    enabled: roots.length > 0,
    gcTime: 30_000,
    refetchOnWindowFocus: false,
  });
  const pages = data?.pages;
  useEffect(() => {
    if (pages && hasNextPage && !isFetching) void fetchNextPage();
  }, [pages, hasNextPage, isFetching, fetchNextPage]);
  const entries = useMemo(() => {
    const isOutside = ({ elsewhere }: Entry): boolean => !elsewhere || !contains({ bucket, key }, elsewhere.place);
    if (search) return pages?.flatMap((page) => page.entries.filter(isOutside)) ?? [];
    const received = bucket === session.home && key === "" ? all.filter(({ share }) => share) : [];
    return received.map(({ place }) => entryAt(place, placeName(place)));
  }, [pages, all, bucket, key, search]);
  return { entries, isSearching: isLoading || hasNextPage, incomplete: pages?.flatMap(({ cut }) => cut ?? []) ?? [] };
}

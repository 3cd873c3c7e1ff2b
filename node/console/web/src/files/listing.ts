// Follows the listing of a folder, a search or the conflicts of a tree, page by page.

import { type InfiniteData, type UseInfiniteQueryResult, useInfiniteQuery } from "@tanstack/react-query";
import { useEffect, useMemo } from "react";
import { ENTRIES_MAX, type FolderPage, type ListMode, listPage } from "../api/listing";
import { queries } from "../api/queries";
import type { Place } from "../api/s3";
import { uploads } from "../uploads/queue";
import { isOnTheWay } from "./Copies";
import type { Entry } from "./FileList";
import { isFolder } from "./paths";

/** A listing is read again so often for each of its pages. */
const REFRESH_MS = { onTheWay: 2000, settled: 15_000 };
const AFTER_UPLOAD_MS = 700;

export interface Listing {
  query: UseInfiniteQueryResult<InfiniteData<FolderPage>>;
  entries: Entry[];
  /** How many files the server has looked at. */
  searched: number;
  isLoadingMore: boolean;
  /** Whether there are more entries than the page keeps. */
  isCut: boolean;
}

export function entriesOf(page: FolderPage): Entry[] {
  const open = new Set(page.public);
  return [
    ...page.folders.map((key) => ({ key, facts: page.folder_facts[key], isPublic: open.has(key) })),
    ...page.files.map((file) => ({
      key: file.key,
      file: isFolder(file.key) ? undefined : file,
      isPublic: open.has(file.key),
    })),
  ];
}

export function useListing(folder: Place, mode: ListMode, search: string = ""): Listing {
  const query = useInfiniteQuery({
    queryKey: ["listing", folder, mode, search],
    queryFn: ({ pageParam, signal }) => listPage(folder, mode, { marker: pageParam, search, signal }),
    initialPageParam: "",
    getNextPageParam: ({ next }) => next,
    gcTime: 30_000,
    refetchOnWindowFocus: mode === "folder",
    refetchInterval: ({ state }) => {
      const pages = state.data?.pages ?? [];
      const isChanging = pages.some(({ files }) => files.some(({ copies }) => isOnTheWay(copies)));
      return mode === "folder" && Math.max(1, pages.length) * (isChanging ? REFRESH_MS.onTheWay : REFRESH_MS.settled);
    },
  });
  const { data, hasNextPage, isFetching, isError, fetchNextPage } = query;
  const entries = useMemo(
    () => data?.pages.flatMap(entriesOf).filter(({ key }) => key !== folder.key) ?? [],
    [data, folder.key],
  );
  const isCut = hasNextPage && entries.length >= ENTRIES_MAX;
  const isLoadingMore = hasNextPage && !isCut && !isError;
  const pages = data?.pages.length;
  useEffect(() => {
    if (pages && isLoadingMore && !isFetching) void fetchNextPage();
  }, [pages, isLoadingMore, isFetching, fetchNextPage]);
  const searched = data?.pages.reduce((sum, { totals }) => sum + totals.files, 0) ?? 0;
  return { query, entries, searched, isLoadingMore, isCut };
}

let isRefreshDue = false;
let isRefreshing = false;

/** Shows finished uploads, without reading a large folder again for each of them. */
async function refreshAfterUpload(): Promise<void> {
  isRefreshDue = true;
  if (isRefreshing) return;
  isRefreshing = true;
  while (isRefreshDue) {
    isRefreshDue = false;
    await queries.invalidateQueries({ predicate: ({ queryKey }) => queryKey[0] !== "totals" });
    await new Promise((resolve) => setTimeout(resolve, AFTER_UPLOAD_MS));
  }
  isRefreshing = false;
}

uploads.finished.subscribe(() => void refreshAfterUpload());

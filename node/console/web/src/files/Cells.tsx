// The cells of one line in the list of a folder.
// biome-ignore-all lint/a11y/useSemanticElements: the lines of a virtual list are positioned, which a table does not allow
// biome-ignore-all lint/a11y/useFocusableInteractive: the grid keeps the focus, and names the active line

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { describeError } from "../api/errors";
import type { Shares } from "../api/generated";
import { type KeptFolders, listPage, listPages, type Totals } from "../api/listing";
import { REFRESH_MS } from "../api/queries";
import type { Place } from "../api/s3";
import { Slots } from "../concurrency";
import { Mark } from "../sharing/Mark";
import { fullTime, shortTime, size, visible } from "../text/format";
import { t } from "../text/language";
import { Icon, Status } from "../ui/Icon";
import { FileCopies, FolderCopies } from "./Copies";
import type { Entry } from "./FileList";
import { iconOf } from "./kinds";
import { writerName } from "./names";
import { isFolder } from "./paths";

/** Leaves connections for what the person is waiting for. */
const counting = new Slots(2);

export function placeOfEntry(folder: Place, { key, elsewhere }: Entry): Place {
  return elsewhere?.place ?? { ...folder, key };
}

export function nameOfEntry(folder: Place, { key, elsewhere }: Entry): string {
  return elsewhere?.name ?? (visible(key.slice(folder.key.length).replace(/\/$/, "")) || "/");
}

interface Props {
  folder: Place;
  entry: Entry;
  url: string;
  isSelected: boolean;
  otherSites: string[];
  kept?: KeptFolders;
  shares?: Shares;
}

export function Cells({ folder, entry, url, isSelected, otherSites, kept, shares }: Props): ReactNode {
  const { file, facts, elsewhere } = entry;
  const [place, name] = [placeOfEntry(folder, entry), nameOfEntry(folder, entry)];
  const [bytes, changedMs] = [file?.size ?? facts?.bytes, file?.mtime_ms ?? facts?.modified_ms];
  const files =
    typeof facts?.files === "number"
      ? t("{count, plural, one {# file} other {# files}}", { count: facts.files })
      : undefined;
  return (
    <>
      <div role="gridcell" className="select">
        {!elsewhere && (
          <input
            type="checkbox"
            tabIndex={-1}
            aria-label={t("Select {name}", { name })}
            checked={isSelected}
            readOnly
          />
        )}
      </div>
      <div role="gridcell" className="name">
        {isFolder(place.key) ? <Icon name="folder" tone="accent" /> : <Icon name={iconOf(place.key)} tone="quiet" />}
        <a href={url} tabIndex={-1} title={name} draggable={false}>
          {name}
        </a>
      </div>
      <div role="gridcell" className="mark">
        <Mark place={place} shares={shares} isPublic={entry.isPublic} />
      </div>
      <div role="gridcell" className="number" title={files}>
        {typeof bytes === "number" ? size(bytes) : <CountedSize place={place} />}
      </div>
      <div role="gridcell" className="changed" title={changedMs ? fullTime(changedMs) : undefined}>
        {changedMs ? shortTime(changedMs) : null}
        {file?.writer && ` · ${writerName(file.writer)}`}
      </div>
      {otherSites.length > 0 && (
        <div role="gridcell" className="copies">
          {!elsewhere &&
            (file ? (
              <FileCopies copies={file.copies} otherSites={otherSites} />
            ) : (
              <CheckedCopies folder={place} kept={kept} />
            ))}
        </div>
      )}
      <div role="gridcell" className="more">
        <button
          type="button"
          className="bare square"
          tabIndex={-1}
          aria-haspopup="menu"
          aria-label={t("Menu of {name}", { name })}
        >
          <Icon name="more" />
        </button>
      </div>
    </>
  );
}

/** Without a folder record, one request adds up the first 10,000 files. */
function CountedSize({ place }: { place: Place }): ReactNode {
  const { data } = useQuery({
    queryKey: ["totals", "first page", place],
    queryFn: ({ signal }) => counting.run(() => listPage(place, isFolder(place.key) ? "totals" : "folder", { signal })),
    staleTime: 60_000,
    refetchOnWindowFocus: false,
  });
  if (!data) return null;
  if (isFolder(place.key)) return `${data.next ? "> " : ""}${size(data.totals.bytes)}`;
  return data.files[0]?.key === place.key && size(data.files[0].size);
}

export function totalsQuery(folder: Place): {
  queryKey: unknown[];
  queryFn: (context: { signal: AbortSignal }) => Promise<Totals>;
} {
  const queryFn = async ({ signal }: { signal: AbortSignal }): Promise<Totals> => {
    const sum: Totals = { files: 0, bytes: 0, on_the_way: 0, conflicts: 0 };
    for await (const { totals } of listPages(folder, "totals", signal)) {
      for (const name of Object.keys(sum) as Array<keyof Totals>) sum[name] += totals[name];
    }
    return sum;
  };
  return { queryKey: ["totals", folder], queryFn };
}

/** The state of a folder's copies takes a walk through its tree, so the person must ask for it, unless it has a mark. */
function CheckedCopies({ folder, kept }: { folder: Place; kept?: KeptFolders }): ReactNode {
  const hasMark = kept?.marks.some(([path, isKept]) => path === folder.key && isKept) ?? false;
  const { data, error, isFetching, refetch } = useQuery({
    ...totalsQuery(folder),
    enabled: ({ state }) => hasMark || state.data !== undefined,
    staleTime: hasMark ? REFRESH_MS : Infinity,
    refetchInterval: ({ state }) => Boolean(state.data?.on_the_way) && REFRESH_MS,
  });
  if (error) return <Status tone="bad">{describeError(error)}</Status>;
  if (data) return <FolderCopies totals={data} isMarked={hasMark} />;
  return (
    <button
      type="button"
      className="text status"
      tabIndex={-1}
      aria-keyshortcuts="c"
      title={t("Check the copies")}
      onClick={() => void refetch()}
    >
      <Icon name="sites" />
      <span>{isFetching ? t("Counting…") : t("Check the copies")}</span>
    </button>
  );
}

// The list of a folder. Only the visible lines exist in the page, so it stays fast with any number of files.
// biome-ignore-all lint/a11y/useSemanticElements: the lines of a virtual list are positioned, which a table does not allow
// biome-ignore-all lint/a11y/useFocusableInteractive: the grid keeps the focus, and names the active line
// biome-ignore-all lint/a11y/useKeyWithClickEvents: the grid handles the keys

import { useQuery } from "@tanstack/react-query";
import { useVirtualizer } from "@tanstack/react-virtual";
import { type KeyboardEvent, type MouseEvent, type ReactNode, useEffect, useMemo, useRef, useState } from "react";
import { describeError } from "../api/errors";
import { type FolderFacts, type ListedFile, listPages, type Totals } from "../api/listing";
import { queries, REFRESH_MS } from "../api/queries";
import type { Place } from "../api/s3";
import { fullTime, shortTime, size, visible } from "../text/format";
import { t } from "../text/language";
import { Icon, Status } from "../ui/Icon";
import { FileCopies, FolderCopies } from "./Copies";
import { iconOf } from "./kinds";

const LINE_PX = 34;

/** Whether the page has shown a list before. */
let hasNavigated = false;

/** A file, or a folder if it has no `file`. */
export interface Entry {
  key: string;
  file?: ListedFile;
  facts?: FolderFacts;
}

interface Props {
  folder: Place;
  entries: Entry[];
  otherSites: string[];
  selected: Set<string>;
  /** The key of the file whose details are open. */
  current: string;
  urlOf: (entry: Entry) => string;
  onSelect: (keys: Set<string>) => void;
  onOpen: (entry: Entry) => void;
  onCommand: (command: "delete" | "rename" | "up" | "close", entry?: Entry) => void;
}

type Order = { by: "key" | "size" | "mtime_ms"; sign: 1 | -1 };

/** Folders come first. The server has sorted the names already. */
function sorted(entries: Entry[], { by, sign }: Order): Entry[] {
  const [folders, files] = [entries.filter(({ file }) => !file), entries.filter(({ file }) => file)];
  if (by !== "key") return [...folders, ...files.sort((a, b) => sign * ((a.file?.[by] ?? 0) - (b.file?.[by] ?? 0)))];
  return sign > 0 ? [...folders, ...files] : [...folders.reverse(), ...files.reverse()];
}

export function FileList(props: Props): ReactNode {
  const { selected, onSelect } = props;
  const [order, setOrder] = useState<Order>({ by: "key", sign: 1 });
  const [cursor, setCursor] = useState({ index: 0, anchor: 0 });
  const entries = useMemo(() => sorted(props.entries, order), [props.entries, order]);
  const scroller = useRef<HTMLDivElement>(null);
  const lines = useVirtualizer({
    count: entries.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => LINE_PX,
    paddingStart: LINE_PX,
    scrollPaddingStart: LINE_PX,
    overscan: 8,
  });

  // The list of the last folder is gone, and the focus with it. The keyboard goes on in this one.
  useEffect(() => {
    if (hasNavigated && document.activeElement === document.body) scroller.current?.focus({ preventScroll: true });
    hasNavigated = true;
  }, []);

  const moveTo = (wanted: number, isExtending: boolean): void => {
    const index = Math.max(0, Math.min(entries.length - 1, wanted));
    const range = entries.slice(Math.min(index, cursor.anchor), Math.max(index, cursor.anchor) + 1);
    if (isExtending) onSelect(new Set(range.map(({ key }) => key)));
    setCursor({ index, anchor: isExtending ? cursor.anchor : index });
    lines.scrollToIndex(index);
  };
  const toggle = ({ key }: Entry): void =>
    onSelect(new Set(selected.has(key) ? [...selected].filter((other) => other !== key) : [...selected, key]));
  const selectAll = (): void => onSelect(new Set(entries.map(({ key }) => key)));
  const onKeyDown = (event: KeyboardEvent): void => {
    const [entry, page] = [entries[cursor.index], Math.floor((scroller.current?.clientHeight ?? 0) / LINE_PX) - 1];
    if (event.target !== event.currentTarget || !entry) return;
    const steps: Record<string, number> = {
      ArrowDown: 1,
      ArrowUp: -1,
      PageDown: page,
      PageUp: -page,
      End: Infinity,
      Home: -Infinity,
    };
    const commands: Record<string, (() => void) | false> = {
      " ": () => toggle(entry),
      Enter: () => props.onOpen(entry),
      Backspace: () => props.onCommand("up"),
      Delete: () => props.onCommand("delete", entry),
      F2: () => props.onCommand("rename", entry),
      Escape: () => props.onCommand("close"),
      a: (event.ctrlKey || event.metaKey) && selectAll,
      c:
        !event.ctrlKey &&
        !event.metaKey &&
        !entry.file &&
        (() => void queries.prefetchQuery(totalsQuery({ ...props.folder, key: entry.key }))),
    };
    const [step, command] = [steps[event.key], commands[event.key]];
    if (step) moveTo(cursor.index + step, event.shiftKey);
    else if (command) command();
    else return;
    event.preventDefault();
  };
  const onClick = (event: MouseEvent, entry: Entry, index: number): void => {
    const [target, isModified] = [event.target as Element, event.ctrlKey || event.metaKey];
    if (target.closest("button") || (target.closest("a") && isModified)) return;
    if (target.closest("a")) event.preventDefault();
    scroller.current?.focus({ preventScroll: true });
    moveTo(index, event.shiftKey);
    if (event.shiftKey) return;
    if (isModified || target.closest(".select")) toggle(entry);
    else props.onOpen(entry);
  };
  const heading = (by: Order["by"], title: string, className: string): ReactNode => (
    <div
      role="columnheader"
      className={className}
      aria-sort={order.by !== by ? "none" : order.sign > 0 ? "ascending" : "descending"}
    >
      <button
        type="button"
        className="bare"
        onClick={() => setOrder({ by, sign: order.by === by && order.sign > 0 ? -1 : 1 })}
      >
        {title} {order.by === by && <span aria-hidden="true">{order.sign > 0 ? "↑" : "↓"}</span>}
      </button>
    </div>
  );

  const items = lines.getVirtualItems();
  const isAllSelected = entries.every(({ key }) => selected.has(key));
  return (
    <div
      ref={scroller}
      className="files"
      role="grid"
      tabIndex={0}
      aria-label={t("Files")}
      aria-multiselectable
      aria-rowcount={entries.length + 1}
      aria-activedescendant={items.some(({ index }) => index === cursor.index) ? `entry-${cursor.index}` : undefined}
      onKeyDown={onKeyDown}
    >
      <div role="rowgroup" style={{ height: lines.getTotalSize() }}>
        <div role="row" className="line heading" aria-rowindex={1}>
          <div role="columnheader" className="select">
            <input
              type="checkbox"
              aria-label={t("Select all")}
              checked={isAllSelected}
              onChange={() => (isAllSelected ? onSelect(new Set()) : selectAll())}
            />
          </div>
          {heading("key", t("Name"), "name")}
          {heading("size", t("Size"), "number")}
          {heading("mtime_ms", t("Changed"), "number changed")}
          <div role="columnheader" className="copies">
            {t("Copies")}
          </div>
        </div>
        {items.map(({ index, start }) => {
          const entry = entries[index] as Entry;
          const classes = ["line", index === cursor.index && "cursor", entry.key === props.current && "current"];
          return (
            <div
              key={entry.key}
              id={`entry-${index}`}
              role="row"
              className={classes.filter(Boolean).join(" ")}
              style={{ transform: `translateY(${start}px)` }}
              aria-rowindex={index + 2}
              aria-selected={selected.has(entry.key)}
              onClick={(event) => onClick(event, entry, index)}
            >
              <Cells {...props} entry={entry} />
            </div>
          );
        })}
      </div>
    </div>
  );
}

function Cells({ entry, folder, selected, otherSites, urlOf }: Props & { entry: Entry }): ReactNode {
  const { key, file, facts } = entry;
  const name = visible(key.slice(folder.key.length).replace(/\/$/, "")) || "/";
  return (
    <>
      <div role="gridcell" className="select">
        <input
          type="checkbox"
          tabIndex={-1}
          aria-label={t("Select {name}", { name })}
          checked={selected.has(key)}
          readOnly
        />
      </div>
      <div role="gridcell" className="name">
        <Icon name={file ? iconOf(key) : "folder"} tone={file ? "quiet" : "accent"} />
        <a href={urlOf(entry)} tabIndex={-1} title={name}>
          {name}
        </a>
      </div>
      {file ? (
        <>
          <div role="gridcell" className="number">
            {size(file.size)}
          </div>
          <div role="gridcell" className="number changed" title={fullTime(file.mtime_ms)}>
            {shortTime(file.mtime_ms)}
          </div>
          <div role="gridcell" className="copies">
            <FileCopies copies={file.copies} otherSites={otherSites} />
          </div>
        </>
      ) : (
        <FolderCells folder={{ ...folder, key }} facts={facts} isReplicated={otherSites.length > 0} />
      )}
    </>
  );
}

function totalsQuery(folder: Place): {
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

/** Without a folder record, the size takes a walk through the tree. So does the state of its copies, in any case. */
function FolderCells(props: { folder: Place; facts?: FolderFacts; isReplicated: boolean }): ReactNode {
  const { folder, facts, isReplicated } = props;
  const { data, error, isFetching, refetch } = useQuery({
    ...totalsQuery(folder),
    enabled: ({ state }) => state.data !== undefined,
    staleTime: Infinity,
    refetchInterval: ({ state }) => Boolean(state.data?.on_the_way) && REFRESH_MS,
  });
  const [bytes, files] = [facts?.bytes ?? data?.bytes, facts?.files];
  const countButton = (label: string): ReactNode => (
    <button type="button" className="text" tabIndex={-1} aria-keyshortcuts="c" onClick={() => void refetch()}>
      {isFetching ? t("Counting…") : label}
    </button>
  );
  return (
    <>
      <div role="gridcell" className="number">
        {bytes === undefined ? countButton(t("Count")) : size(bytes)}
      </div>
      <div role="gridcell" className="number changed" title={facts && fullTime(facts.modified_ms)}>
        {facts && shortTime(facts.modified_ms)}
      </div>
      <div role="gridcell" className="copies">
        {error ? <Status tone="bad">{describeError(error)}</Status> : data && <FolderCopies totals={data} />}
        {!error && !data && typeof files === "number" && (
          <span className="quiet">
            {t("{count, plural, one {# file} other {# files}}", { count: files })}
            {isReplicated && <> · {countButton(t("Check the copies"))}</>}
          </span>
        )}
      </div>
    </>
  );
}

// The list of a folder. Only the visible lines exist in the page, so it stays fast with any number of files.
// biome-ignore-all lint/a11y/useSemanticElements: the lines of a virtual list are positioned, which a table does not allow
// biome-ignore-all lint/a11y/useFocusableInteractive: the grid keeps the focus, and names the active line
// biome-ignore-all lint/a11y/useKeyWithClickEvents: the grid handles the keys

import { useVirtualizer } from "@tanstack/react-virtual";
import { type KeyboardEvent, type MouseEvent, type ReactNode, useEffect, useMemo, useRef, useState } from "react";
import type { FolderFacts, KeptFolders, ListedFile } from "../api/listing";
import { queries } from "../api/queries";
import type { Place } from "../api/s3";
import { useKnownShares } from "../sharing/affected";
import { Store, useStore } from "../store";
import { nameOrder } from "../text/format";
import { t } from "../text/language";
import type { Selection } from "./actions";
import { Cells, nameOfEntry, placeOfEntry, totalsQuery } from "./Cells";
import { dragSource, dragTarget } from "./drag";
import { isFolder, pathOf } from "./paths";

const LINE_PX = 34;
const POSITIONS_MAX = 100;

/** Whether the page has shown a list before. */
let hasNavigated = false;

/** A file, or a folder if it has no `file`. */
export interface Entry {
  key: string;
  file?: ListedFile;
  facts?: FolderFacts;
  isPublic?: boolean;
  /** Is set if the entry lies outside the listed folder. It can then be opened, but not selected. */
  elsewhere?: { place: Place; name: string };
}

interface Props {
  folder: Place;
  entries: Entry[];
  otherSites: string[];
  kept?: KeptFolders;
  isSearch: boolean;
  selected: Set<string>;
  /** The key of the file whose details are open. */
  current: string;
  urlOf: (entry: Entry) => string;
  onSelect: (keys: Set<string>) => void;
  onOpen: (entry: Entry) => void;
  onMenu: (entry: Entry, x: number, y: number) => void;
  /** What dragging this entry moves. It is missing if the person cannot move anything. */
  dragged?: (entry: Entry) => Selection;
  onCommand: (command: "delete" | "rename" | "up" | "close", entry?: Entry) => void;
}

type Order = { by: "key" | "size" | "mtime_ms"; sign: 1 | -1 };

/** The order of all folders. */
const chosenOrder = new Store<Order>({ by: "key", sign: 1 });

/** How far a list is scrolled, and the line of its cursor. */
type Position = { offset: number; index: number };

/** The positions in the last folders that were shown, by their paths. The oldest comes first. */
const positions = new Map<string, Position>();

/** The list updates the result in place. */
function positionIn(folder: Place): Position {
  const path = pathOf(folder);
  const position = positions.get(path) ?? { offset: 0, index: 0 };
  positions.delete(path);
  positions.set(path, position);
  const [oldest = ""] = positions.keys();
  if (positions.size > POSITIONS_MAX) positions.delete(oldest);
  return position;
}

/** Folders come first. In a search, the matches in other places come last. */
function sorted(entries: Entry[], { by, sign }: Order, folder: Place, isSearch: boolean): Entry[] {
  const byName = nameOrder();
  const lines = entries.map((entry) => ({
    entry,
    group: (isSearch && entry.elsewhere ? 2 : 0) + Number(!isFolder(placeOfEntry(folder, entry).key)),
    name: nameOfEntry(folder, entry),
    value: by === "key" ? 0 : (entry.file?.[by] ?? entry.facts?.[by === "size" ? "bytes" : "modified_ms"] ?? 0),
  }));
  lines.sort((a, b) => a.group - b.group || sign * (a.value - b.value || byName(a.name, b.name)));
  return lines.map(({ entry }) => entry);
}

export function FileList(props: Props): ReactNode {
  const { folder, selected, onSelect, otherSites, isSearch, dragged } = props;
  const [{ bucket, key: prefix }, shares] = [folder, useKnownShares()];
  const order = useStore(chosenOrder);
  const position = isSearch ? { offset: 0, index: 0 } : positionIn(folder);
  const firstIndex = Math.min(position.index, props.entries.length - 1);
  const [cursor, setCursor] = useState({ index: firstIndex, anchor: firstIndex });
  const entries = useMemo(
    () => sorted(props.entries, order, { bucket, key: prefix }, isSearch),
    [props.entries, order, bucket, prefix, isSearch],
  );
  const scroller = useRef<HTMLDivElement>(null);
  const lines = useVirtualizer({
    count: entries.length,
    getScrollElement: () => scroller.current,
    estimateSize: () => LINE_PX,
    paddingStart: LINE_PX,
    scrollPaddingStart: LINE_PX,
    overscan: 8,
    initialOffset: position.offset,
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
    position.index = index;
    lines.scrollToIndex(index);
  };
  const toggle = ({ key }: Entry): void =>
    onSelect(new Set(selected.has(key) ? [...selected].filter((other) => other !== key) : [...selected, key]));
  const selectAll = (): void => onSelect(new Set(entries.map(({ key }) => key)));
  const openMenu = (entry: Entry, index: number, point?: MouseEvent): void => {
    const line = document.getElementById(`entry-${index}`)?.getBoundingClientRect();
    scroller.current?.focus({ preventScroll: true });
    setCursor({ index, anchor: index });
    props.onMenu(entry, point?.clientX ?? (line?.right ?? 0) - 12, point?.clientY ?? line?.bottom ?? 0);
  };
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
      ContextMenu: () => openMenu(entry, cursor.index),
      F10: event.shiftKey && (() => openMenu(entry, cursor.index)),
      Escape: () => props.onCommand("close"),
      a: (event.ctrlKey || event.metaKey) && selectAll,
      c:
        !event.ctrlKey &&
        !event.metaKey &&
        !entry.file &&
        !entry.elsewhere &&
        otherSites.length > 0 &&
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
    if (target.closest(".more")) openMenu(entry, index);
    if (target.closest("button, .more") || (target.closest("a") && isModified)) return;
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
        onClick={() => chosenOrder.set({ by, sign: order.by === by && order.sign > 0 ? -1 : 1 })}
      >
        {title} {order.by === by && <span aria-hidden="true">{order.sign > 0 ? "↑" : "↓"}</span>}
      </button>
    </div>
  );

  const items = lines.getVirtualItems();
  const isAllSelected = selected.size > 0 && entries.every(({ key, elsewhere }) => elsewhere || selected.has(key));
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
      onScroll={({ currentTarget }) => {
        position.offset = currentTarget.scrollTop;
      }}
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
          <div role="columnheader" className="mark">
            {t("Sharing")}
          </div>
          {heading("size", t("Size"), "number")}
          {heading("mtime_ms", t("Changed"), "changed")}
          {otherSites.length > 0 && (
            <div role="columnheader" className="copies">
              {t("Copies")}
            </div>
          )}
          <div role="columnheader" className="more">
            <span className="unseen">{t("Actions")}</span>
          </div>
        </div>
        {items.map(({ index, start }) => {
          const entry = entries[index] as Entry;
          const [place, isSelected] = [placeOfEntry(folder, entry), !entry.elsewhere && selected.has(entry.key)];
          const classes = ["line", index === cursor.index && "cursor", entry.key === props.current && "current"];
          return (
            <div
              key={entry.key}
              id={`entry-${index}`}
              role="row"
              className={classes.filter(Boolean).join(" ")}
              style={{ transform: `translateY(${start}px)` }}
              aria-rowindex={index + 2}
              aria-selected={isSelected}
              onClick={(event) => onClick(event, entry, index)}
              onContextMenu={(event) => {
                event.preventDefault();
                openMenu(entry, index, event);
              }}
              {...(dragged && !entry.elsewhere && dragSource(() => dragged(entry)))}
              {...(dragged && isFolder(place.key) && dragTarget(place))}
            >
              <Cells
                {...{ folder, entry, isSelected, otherSites, shares }}
                kept={props.kept}
                url={props.urlOf(entry)}
              />
            </div>
          );
        })}
      </div>
    </div>
  );
}

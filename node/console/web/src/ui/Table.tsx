// A table that shows a hundred items at a time, and lists of named values.

import { type ReactNode, useState } from "react";
import { t } from "../text/language";

const PAGE_ITEMS = 100;

export type Column<T> = [title: string, cell: (item: T) => ReactNode, kind?: "number" | "actions" | "wide"];

interface Props<T> {
  label: string;
  items: T[];
  id: (item: T, index: number) => string | number;
  columns: Array<Column<T> | false>;
  /** The sentence that stands in place of an empty table. */
  empty: string;
}

export function Table<T>({ label, items, id, empty, ...props }: Props<T>): ReactNode {
  const [shown, setShown] = useState(PAGE_ITEMS);
  const columns = props.columns.filter((column) => column !== false);
  if (items.length === 0) return <p className="none">{empty}</p>;
  return (
    // biome-ignore lint/a11y/noNoninteractiveTabindex: a keyboard must be able to scroll a wide table
    <div className="table" tabIndex={0}>
      <table aria-label={label}>
        <thead>
          <tr>
            {columns.map(([title, , kind]) => (
              <th key={title} className={kind} scope="col">
                <span className={kind === "actions" ? "unseen" : undefined}>{title}</span>
              </th>
            ))}
          </tr>
        </thead>
        <tbody>
          {items.slice(0, shown).map((item, index) => (
            <tr key={id(item, index)}>
              {columns.map(([title, cell, kind]) => (
                <td key={title} className={kind}>
                  {cell(item)}
                </td>
              ))}
            </tr>
          ))}
        </tbody>
      </table>
      {items.length > shown && (
        <button type="button" className="small" onClick={() => setShown(shown + PAGE_ITEMS)}>
          {t("Show more ({count, number} left)", { count: items.length - shown })}
        </button>
      )}
    </div>
  );
}

/** Names with their values. One without a value is left out. */
export function Facts({ facts }: { facts: Array<[name: string, value: ReactNode]> }): ReactNode {
  return (
    <dl>
      {facts
        .filter(([, value]) => value === 0 || Boolean(value))
        .map(([name, value]) => (
          <div key={name}>
            <dt>{name}</dt>
            <dd>{value}</dd>
          </div>
        ))}
    </dl>
  );
}

/** Sentences that the server has written, which are always in English. */
export function Sentences({ sentences }: { sentences: string[] }): ReactNode {
  return (
    <ul lang="en">
      {[...new Set(sentences)].map((sentence) => (
        <li key={sentence}>{sentence}</li>
      ))}
    </ul>
  );
}

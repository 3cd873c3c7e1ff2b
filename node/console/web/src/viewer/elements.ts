// Builds the elements of the viewers. Strings always become text.

import { t } from "../text/language";

export const RECORDS_SHOWN = 200;
const COLUMNS_SHOWN = 100;
const CELL_CHARS_MAX = 200;
const FILTER_FROM = 12;
const CHOICES_SHOWN = 2000;

export function element<K extends keyof HTMLElementTagNameMap>(
  tag: K,
  className: string = "",
  ...children: Array<Node | string>
): HTMLElementTagNameMap[K] {
  const made = Object.assign(document.createElement(tag), { className });
  made.append(...children);
  return made;
}

/** Buttons of which one is pressed at a time. A failure of `choose` is shown in `output`. */
export function choices<T>(
  options: T[],
  label: (option: T) => Array<Node | string>,
  output: HTMLElement,
  choose: (option: T) => Promise<void>,
): { bar: HTMLElement; press: (option: T) => Promise<void> } {
  const buttons = options.map((option) => element("button", "", ...label(option)));
  const press = async (option: T): Promise<void> => {
    for (const [index, button] of buttons.entries()) button.ariaPressed = String(options[index] === option);
    try {
      await choose(option);
    } catch (error) {
      output.replaceChildren(
        element("p", "message", `${t("This cannot be shown.")} ${error instanceof Error ? error.message : ""}`),
      );
    }
  };
  for (const [index, button] of buttons.entries()) button.onclick = (): void => void press(options[index] as T);
  return { bar: buttons.length < FILTER_FROM ? element("div", "choices", ...buttons) : withFilter(buttons), press };
}

function withFilter(buttons: HTMLElement[]): HTMLElement {
  const label = t("Filter by name");
  const input = Object.assign(element("input"), { type: "search", placeholder: label, ariaLabel: label });
  const [list, count] = [element("div", "choices"), element("small")];
  const apply = (): void => {
    const wanted = input.value.trim().toLowerCase();
    const shown = buttons
      .filter(({ textContent }) => textContent.toLowerCase().includes(wanted))
      .slice(0, CHOICES_SHOWN);
    list.replaceChildren(...shown);
    count.textContent = t("{done, number} of {total, number}", { done: shown.length, total: buttons.length });
  };
  input.oninput = apply;
  apply();
  return element("div", "filtered", input, count, list);
}

/** A table, after a note if it leaves out columns. */
export function table(names: string[], records: string[][]): HTMLElement[] {
  const short = (cell: string): string => (cell.length > CELL_CHARS_MAX ? `${cell.slice(0, CELL_CHARS_MAX)}…` : cell);
  const line = (tag: "th" | "td", cells: string[]): HTMLElement =>
    element("tr", "", ...cells.slice(0, COLUMNS_SHOWN).map((cell) => element(tag, "", short(cell))));
  const total = Math.max(names.length, ...records.map(({ length }) => length));
  const note = t("The first {count, number} of {total, number} columns", { count: COLUMNS_SHOWN, total });
  const body = element("tbody", "", ...records.map((record) => line("td", record)));
  return [
    ...(total > COLUMNS_SHOWN ? [element("p", "note", note)] : []),
    element("table", "", element("thead", "", line("th", names)), body),
  ];
}

// Builds the elements of the viewers. Strings always become text.

import { t } from "../text/language";

export const RECORDS_SHOWN = 200;
const COLUMNS_SHOWN = 100;
const CELL_CHARS_MAX = 200;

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
  return { bar: element("div", "choices", ...buttons), press };
}

export function table(names: string[], records: string[][]): HTMLElement {
  const line = (tag: "th" | "td", cells: string[]): HTMLElement =>
    element("tr", "", ...cells.slice(0, COLUMNS_SHOWN).map((cell) => element(tag, "", cell.slice(0, CELL_CHARS_MAX))));
  return element(
    "table",
    "",
    element("thead", "", line("th", names)),
    element("tbody", "", ...records.map((record) => line("td", record))),
  );
}

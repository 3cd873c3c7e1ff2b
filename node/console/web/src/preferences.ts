// The language and the theme. They are in cookies, so that the server's pages follow them too.

import { Store } from "./store";

const YEAR_S = 365 * 86_400;

/** Counts the changes of the language, after which everything is drawn again. */
export const languageChanges = new Store(0);

function remember(name: string, value: string): void {
  // biome-ignore lint/suspicious/noDocumentCookie: the Cookie Store API is missing over plain HTTP
  document.cookie = `mucura-${name}=${value}; Path=/; Max-Age=${value ? YEAR_S : 0}; SameSite=Lax`;
}

export function setLanguage(tag: string): void {
  remember("language", tag);
  document.documentElement.lang = tag;
  languageChanges.set(languageChanges.get() + 1);
}

/** `light`, `dark`, or nothing to follow the system. */
export function setTheme(theme: string): void {
  remember("theme", theme);
  document.documentElement.dataset.theme = theme;
}

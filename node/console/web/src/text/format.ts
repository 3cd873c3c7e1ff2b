// Writes sizes, counts and times in the language of the page, and reads sizes as people type them.

import { language, t } from "./language";

const UNITS = ["B", "kB", "MB", "GB", "TB", "PB"];
const FRENCH_UNITS = ["o", "ko", "Mo", "Go", "To", "Po"];
export const DAY_S = 86_400;

const formatters = new Map<string, Intl.NumberFormat | Intl.DateTimeFormat>();

/** Making a formatter costs far more than using one, and a list formats thousands of values. */
function cached<T extends Intl.NumberFormat | Intl.DateTimeFormat>(name: string, make: (locale: string) => T): T {
  const key = `${language()} ${name}`;
  if (!formatters.has(key)) formatters.set(key, make(language() === "en" ? "en-GB" : language()));
  return formatters.get(key) as T;
}

export function count(value: number, maximumFractionDigits: number = 0): string {
  const make = (locale: string): Intl.NumberFormat => new Intl.NumberFormat(locale, { maximumFractionDigits });
  return cached(`number ${maximumFractionDigits}`, make).format(value);
}

export function size(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.max(0, Math.floor(Math.log10(bytes / 0.9995) / 3)));
  const value = bytes / 1000 ** power;
  return `${count(value, power > 0 && value < 10 ? 1 : 0)}\u00a0${(language() === "fr" ? FRENCH_UNITS : UNITS)[power]}`;
}

/** Reads `500GB`, `1,5 To` or `2 TiB`. */
export function parseSize(text: string): number {
  const parts = /^(\d+(?:\.\d+|,\d{1,2})?)\s*([kmgtp]?)(i?)[bo]?$/i.exec(text.trim());
  const [, digits = "", prefix = "", binary = ""] = parts ?? [];
  const power = prefix ? "kmgtp".indexOf(prefix.toLowerCase()) + 1 : 0;
  const bytes = Math.round(Number(digits.replace(",", ".")) * (binary ? 1024 : 1000) ** power);
  if (!parts || !Number.isSafeInteger(bytes)) throw new Error(t("“{text}” is not a size such as 500 GB.", { text }));
  return bytes;
}

export function duration(seconds: number): string {
  if (seconds < 90) return t("{count, number} s", { count: Math.round(seconds) });
  if (seconds < 90 * 60) return t("{count, number} min", { count: Math.round(seconds / 60) });
  if (seconds < 2 * DAY_S) return t("{count, number} h", { count: Math.round(seconds / 3600) });
  return days(Math.round(seconds / DAY_S));
}

export function days(count: number): string {
  return t("{count, plural, one {# day} other {# days}}", { count });
}

/** The time for today, the day for this year, and else the date. */
export function shortTime(when: string | number): string {
  const [date, now] = [new Date(when), new Date()];
  if (date.toDateString() === now.toDateString()) return formatDate(date, { timeStyle: "short" });
  const year = date.getFullYear() === now.getFullYear() ? undefined : "numeric";
  return formatDate(date, { day: "numeric", month: "short", year });
}

export function fullTime(when: string | number): string {
  return formatDate(new Date(when), { dateStyle: "medium", timeStyle: "medium" });
}

function formatDate(date: Date, options: Intl.DateTimeFormatOptions): string {
  if (Number.isNaN(date.getTime())) return "";
  return cached(JSON.stringify(options), (locale) => new Intl.DateTimeFormat(locale, options)).format(date);
}

export function list(items: Array<string | number>): string {
  return items.join(language() === "zh" ? "、" : ", ");
}

/** Shows control characters, and those that reverse the direction of text, so that a name cannot pose as another. */
export function visible(name: string): string {
  return name.replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, "\ufffd");
}

/** Compares names as a file manager does: numbers by their value, and letters as the language of the page orders them. */
export function nameOrder(): (a: string, b: string) => number {
  return new Intl.Collator(language(), { numeric: true }).compare;
}

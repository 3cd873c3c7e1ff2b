// Translates the texts of the console. The English text is the key, so the type checker finds a missing translation.

import { IntlMessageFormat } from "intl-messageformat";
import { forComputers } from "./for-computers";
import { forFiles } from "./for-files";
import { forSharing } from "./for-sharing";
import { forUploads } from "./for-uploads";
import { forUsers } from "./for-users";

export const LANGUAGES = { en: "English", fr: "Français", zh: "中文" } as const;
export type Values = Record<string, string | number>;
export type Language = keyof typeof LANGUAGES;

export const MESSAGES = { ...forUsers, ...forFiles, ...forSharing, ...forComputers, ...forUploads };
const formats = new Map<string, IntlMessageFormat>();

/** The server has chosen it from a cookie or from the browser's languages. */
export function language(): Language {
  const tag = document.documentElement.lang;
  return tag === "fr" || tag === "zh" ? tag : "en";
}

/** Returns a message in the syntax of ICU with its values filled in. The result is text, never HTML. */
export function t(message: keyof typeof MESSAGES, values?: Values): string {
  return translate(message, MESSAGES[message], values);
}

export function translate(message: string, [fr, zh]: [string, string], values?: Values): string {
  const text = { en: message, fr, zh }[language()];
  if (!values) return text;
  const key = `${language()} ${text}`;
  const format = formats.get(key) ?? new IntlMessageFormat(text, language(), undefined, { ignoreTag: true });
  formats.set(key, format);
  return String(format.format(values));
}

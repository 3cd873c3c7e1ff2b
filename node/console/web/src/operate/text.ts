// Translates the texts of the operators' screens, which are loaded with those screens to keep the first page small.

import { forOperators } from "../text/for-operators";
import { MESSAGES, translate, type Values } from "../text/language";

const ALL = { ...MESSAGES, ...forOperators };

export function t(message: keyof typeof ALL, values?: Values): string {
  return translate(message, ALL[message], values);
}

// Shows the beginning or the end of a text. A log opens at its end.

import { size } from "../text/format";
import { language, t } from "../text/language";
import { choices, element } from "./elements";
import type { Source } from "./protocol";

export const TEXT_BYTES = 128_000;

/**
 * Reads UTF-8, UTF-16 with a byte order mark, GBK or Windows-1252. The piece may end inside a character. `head` is the
 * beginning of the file, if the piece is a later one.
 */
export function decode(buffer: ArrayBuffer, head: ArrayBuffer = buffer): string {
  const [first, second] = new Uint8Array(head);
  const wide = first === 255 && second === 254 ? "utf-16le" : first === 254 && second === 255 && "utf-16be";
  if (wide) return new TextDecoder(wide).decode(buffer);
  const text = new TextDecoder().decode(buffer, { stream: true });
  // The first character may be the rest of one that began before this piece.
  const wrong = text.replace(/^\ufffd{1,3}/, "").match(/\ufffd/g)?.length ?? 0;
  if (wrong <= (text.match(/[\u0080-\ufffc]/g)?.length ?? 0)) return text;
  return new TextDecoder(isGbk(new Uint8Array(buffer)) ? "gb18030" : "windows-1252").decode(buffer, { stream: true });
}

/** Both bytes of a common Chinese character are above 160, whereas an accented Latin letter usually stands alone. */
function isGbk(bytes: Uint8Array): boolean {
  let [pairs, others] = [0, 0];
  for (let index = 0; index < bytes.length; index++) {
    if ((bytes[index] ?? 0) < 128) continue;
    if ((bytes[++index] ?? 0) > 160) pairs++;
    else others++;
  }
  return pairs > others + (language() === "zh" ? 0 : 1);
}

export async function showText(source: Source, view: HTMLElement): Promise<void> {
  const output = element("div");
  const showPart = async (isEnd: boolean): Promise<void> => {
    const start = isEnd ? Math.max(0, source.size - TEXT_BYTES) : 0;
    const [piece, head] = await Promise.all([source.read(start, start + TEXT_BYTES), source.read(0, 2)]);
    const text = decode(piece, head);
    if (text.includes("\0")) {
      view.replaceChildren(element("p", "message", t("There is no preview of this file.")));
      return;
    }
    // biome-ignore lint/suspicious/noControlCharactersInRegex: these are the colour codes of terminals
    const plain = text.replace(/\x1b\[[\d;]*[A-Za-z]/g, "");
    output.replaceChildren(element("pre", "", start > 0 ? plain.replace(/^.{0,1000}\r?\n/, "") : plain));
    view.scrollTop = isEnd ? view.scrollHeight : 0;
  };
  const label = (isEnd: boolean): string[] => [t(isEnd ? "Last {size}" : "First {size}", { size: size(TEXT_BYTES) })];
  const { bar, press } = choices([false, true], label, output, showPart);
  view.append(...(source.size > TEXT_BYTES ? [bar] : []), output);
  await press(source.kind === "log");
}

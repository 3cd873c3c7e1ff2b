// Tells from the name of a file how it is shown.

import type { IconName } from "../ui/Icon";

const KINDS = {
  image: ["image", /\.(avif|bmp|gif|jpe?g|png|webp)$/i],
  svg: ["image", /\.svg$/i],
  video: ["image", /\.(mp4|webm)$/i],
  pdf: ["file", /\.pdf$/i],
  root: ["chart", /\.root(\.\d+)?$/i],
  parquet: ["table", /\.(parquet|pq)$/i],
  csv: ["table", /\.[ct]sv$/i],
  notebook: ["code", /\.ipynb$/i],
  markdown: ["lines", /\.(md|markdown)$/i],
  log: ["lines", /(\.(log|out|err)|(^|\/)std(out|err))(\.\d+)?$/i],
  code: ["code", /\.(c|cc|cpp|cxx|h|hpp|html?|jl|js|json|py|rs|sh|xml)$/i],
} satisfies Record<string, [IconName, RegExp]>;

/** Any other file is shown as text if it turns out to be text. */
export type Kind = keyof typeof KINDS | "other";

export function kindOf(key: string): Kind {
  return (Object.keys(KINDS) as Array<keyof typeof KINDS>).find((kind) => KINDS[kind][1].test(key)) ?? "other";
}

export function iconOf(key: string): IconName {
  const kind = kindOf(key);
  return kind === "other" ? "file" : KINDS[kind][0];
}

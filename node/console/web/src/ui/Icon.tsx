// The icons of the console, drawn on a grid of 16 by 16. An icon always stands beside words or has a label.

import type { ReactNode } from "react";

const CIRCLE = "M8 13.5a5.5 5.5 0 1 0 0-11 5.5 5.5 0 0 0 0 11z";
const PATHS = {
  bolt: "M9 2L3.5 9H8l-1 5 5.5-7H8z",
  chart: "M2.5 13.5v-4h3.5v-6h3.5v7h4v3z",
  check: "M3.5 8.5l3 3 6-7",
  clock: `${CIRCLE}M8 5v3l2 1.5`,
  close: "M4 4l8 8M12 4l-8 8",
  code: "M5.5 5l-3 3 3 3M10.5 5l3 3-3 3",
  computer: "M2.5 3.5h11v7h-11zM6 13.5h4M8 10.5v3",
  download: "M8 2.5v8M5 7.5l3 3 3-3M3 13.5h10",
  file: "M4 2.5h5l3 3v8H4zM9 2.5v3h3",
  folder:
    "M2 4.5A1.5 1.5 0 0 1 3.5 3h2.7l1.5 1.7h4.8A1.5 1.5 0 0 1 14 6.2v5.3a1.5 1.5 0 0 1-1.5 1.5h-9A1.5 1.5 0 0 1 2 11.5z",
  globe: `${CIRCLE}M2.5 8h11M8 2.5c-3 3-3 8 0 11 3-3 3-8 0-11`,
  image: "M2.5 3h11v10h-11zM2.5 11l3.5-3.5 5.5 5.5M10.5 6v.1",
  key: "M5.5 13a2.5 2.5 0 1 0 0-5 2.5 2.5 0 0 0 0 5zM7.3 8.7L13 3M11 5l1.7 1.7",
  lines: "M3 4h10M3 6.7h7M3 9.3h10M3 12h5",
  link: "M6.5 9.5l3-3M7 4.5l1-1a3 3 0 0 1 4.5 4.5l-1 1M9 11.5l-1 1A3 3 0 0 1 3.5 8l1-1",
  lock: "M3.5 7.5h9v6h-9zM5.5 7.5V5a2.5 2.5 0 0 1 5 0v2.5",
  menu: "M2.5 4h11M2.5 8h11M2.5 12h11",
  more: "M3 8h.6M7.7 8h.6M12.4 8h.6",
  nodes: "M2.5 3h11v4h-11zM2.5 9h11v4h-11zM5 5v.1M5 11v.1",
  offline: `${CIRCLE}M4.1 4.1l7.8 7.8`,
  people:
    "M6 7.5A2.25 2.25 0 1 0 6 3a2.25 2.25 0 0 0 0 4.5zM2 13c0-2 1.7-3.3 4-3.3s4 1.3 4 3.3M10.5 3.2a2.2 2.2 0 0 1 0 4.1M12 10c1.2.5 2 1.5 2 3",
  person: "M8 7.5A2.25 2.25 0 1 0 8 3a2.25 2.25 0 0 0 0 4.5zM4 13c0-2 1.7-3.3 4-3.3s4 1.3 4 3.3",
  pulse: "M1.5 8h3L6 3.5l3.5 9L11 8h3.5",
  search: "M7 11.5a4.5 4.5 0 1 0 0-9 4.5 4.5 0 0 0 0 9zM10.3 10.3l3.2 3.2",
  settings: "M2.5 5h11M2.5 11h11M10 3.3v3.4M6 9.3v3.4",
  shield: "M8 2.3l5 1.7v4c0 3-2.2 4.8-5 5.8C5.2 12.8 3 11 3 8V4z",
  sites: "M3 5.5h10l-2.5-2.5M13 10.5H3l2.5 2.5",
  table: "M2.5 3h11v10h-11zM2.5 6.5h11M6.5 3v10",
  trash: "M3 4.5h10M6 4.5v-2h4v2M4.5 4.5l.5 9h6l.5-9",
  upload: "M8 10.5v-8M5 5.5l3-3 3 3M3 13.5h10",
  warning: "M8 2.5L14 13H2zM8 6.7v2.8M8 11.2v.1",
};

export type IconName = keyof typeof PATHS;
export type Tone = "good" | "busy" | "warn" | "bad" | "quiet";

const ICON_OF_TONE = { good: "check", busy: "clock", warn: "warning", bad: "warning", quiet: "offline" } as const;

export function Icon({ name, tone }: { name: IconName; tone?: Tone | "accent" }): ReactNode {
  return (
    <svg className={`icon ${tone ?? ""}`} viewBox="0 0 16 16" aria-hidden="true">
      <path d={PATHS[name]} />
    </svg>
  );
}

/** A state as an icon and words, so that it does not depend on colour. */
export function Status({ tone, children }: { tone: Tone; children: ReactNode }): ReactNode {
  return (
    <span className={`status ${tone === "good" ? "quiet" : tone}`}>
      <Icon name={ICON_OF_TONE[tone]} tone={tone} />
      <span>{children}</span>
    </span>
  );
}

export function Logo(): ReactNode {
  return (
    <svg className="logo" viewBox="0 0 20 22" aria-hidden="true">
      <path d="M6 1h8v1.8l-1.3 1v1.9c3.6 1.1 5.8 3.9 5.8 7.3 0 4.7-3.8 8-8.5 8s-8.5-3.3-8.5-8c0-3.4 2.2-6.2 5.8-7.3V3.8L6 2.8z" />
      <path d="M2 12l2.7 2 2.6-2 2.7 2 2.7-2 2.6 2 2.7-2" />
    </svg>
  );
}

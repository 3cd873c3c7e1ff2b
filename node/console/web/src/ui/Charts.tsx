// Progress bars and small line charts.

import type { ReactNode } from "react";
import type { Tone } from "./Icon";

const [WIDTH, HEIGHT] = [240, 34];

export function Bar(props: { label: string; value: number; max: number; tone?: Tone }): ReactNode {
  return <progress className={props.tone} aria-label={props.label} value={props.value} max={props.max || 1} />;
}

/** Draws values from left to right, from 0 to their maximum. `label` says in words what it shows. */
export function Sparkline({ label, values }: { label: string; values: number[] }): ReactNode {
  const [top, points] = [
    Math.max(...values, Number.MIN_VALUE),
    values.length > 1 ? values : [values[0] ?? 0, values[0] ?? 0],
  ];
  const point = (value: number, index: number): string =>
    `${((index * WIDTH) / (points.length - 1)).toFixed(1)},${(HEIGHT - 2 - (value / top) * (HEIGHT - 4)).toFixed(1)}`;
  return (
    <svg
      className="sparkline"
      viewBox={`0 0 ${WIDTH} ${HEIGHT}`}
      preserveAspectRatio="none"
      role="img"
      aria-label={label}
    >
      <polyline points={points.map(point).join(" ")} />
    </svg>
  );
}

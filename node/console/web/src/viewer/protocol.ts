// The messages between the console and the frame of the viewers.

import type { Kind } from "../files/kinds";

/** The console sends this once, with the port for the other two messages. */
export interface Opening {
  kind: Kind;
  name: string;
  size: number;
}

/** The frame asks for the bytes from `start` to before `end`. */
export interface RangeRequest {
  id: number;
  start: number;
  end: number;
}

export type RangeResponse = { id: number; bytes: ArrayBuffer } | { id: number; error: string };

/** The file, as a viewer sees it. */
export interface Source extends Opening {
  read: (start: number, end: number) => Promise<ArrayBuffer>;
}

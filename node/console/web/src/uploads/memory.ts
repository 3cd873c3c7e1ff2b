// Remembers unfinished uploads in the browser, and hands them to another tab once their own tab has gone.

import type { Place } from "../api/s3";
import type { Replaceable } from "./condition";

/** An upload in parts, which can continue. */
export interface Resumable {
  place: Place;
  size: number;
  uploadId?: string;
  /** The name of the file on the computer. Earlier releases did not remember it. */
  name?: string;
  replaceable?: Replaceable;
}

/** Files that a closed page has not sent. There can be too many to remember each one. */
export interface Unsent {
  /** The innermost folder that contains them all. */
  folder: Place;
  count: number;
  /** The key of one of them. */
  example: string;
}

interface Records {
  upload: Resumable;
  unsent: Unsent;
}

function lockOf(tab: string): string {
  return `mucura-tab ${tab}`;
}

/** Each tab holds a lock for as long as it is open. Browsers offer no locks over plain HTTP, except on loopback. */
const locks: LockManager | undefined = navigator.locks;

export class Memory {
  readonly #tab = crypto.getRandomValues(new Uint32Array(2)).join("-");
  #hasLock = false;

  constructor(private readonly person: string) {}

  /** A new name for a record, which no other tab uses. */
  ownId(name: string): string {
    return `${this.#tab} ${name}`;
  }

  /** Stores a record, or removes it if there is none. */
  set<K extends keyof Records>(kind: K, id: string, record?: Records[K]): void {
    const name = this.#prefix(kind) + id;
    if (!record) {
      localStorage.removeItem(name);
      return;
    }
    if (!this.#hasLock) void locks?.request(lockOf(this.#tab), () => new Promise(() => undefined));
    this.#hasLock = true;
    localStorage.setItem(name, JSON.stringify({ ...record, tab: this.#tab }));
  }

  /** Takes over each stored record as soon as the tab that has written it is gone. */
  adopt<K extends keyof Records>(kind: K, onRecord: (record: Records[K], id: string) => void): void {
    const prefix = this.#prefix(kind);
    for (const name of Object.keys(localStorage).filter((key) => key.startsWith(prefix))) {
      const read = (): (Records[K] & { tab?: string }) | null => JSON.parse(localStorage.getItem(name) ?? "null");
      const tab = read()?.tab ?? "";
      const take = (): void => {
        const [record, id] = [read(), name.slice(prefix.length)];
        if (!record || (record.tab ?? "") !== tab) return;
        this.set(kind, id, record);
        onRecord(record, id);
      };
      if (locks) void locks.request(lockOf(tab), take);
      else take();
    }
  }

  #prefix(kind: keyof Records): string {
    return `mucura-${kind} ${this.person} `;
  }
}

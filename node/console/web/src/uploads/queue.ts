// The uploads of this page. Those that go in parts are remembered in the browser, so they can continue after a reload.

import { RequestError, statusOf } from "../api/errors";
import { type Place, s3 } from "../api/s3";
import { Store } from "../store";
import { send, storedParts } from "./send";

const FILES_AT_ONCE = 4;
const REDRAW_MS = 200;
const SPEED_WINDOW_MS = 2000;

export type UploadState = "queued" | "running" | "waiting" | "paused" | "interrupted" | "failed" | "done";

export interface Upload {
  readonly place: Place;
  size: number;
  state: UploadState;
  stored: number;
  /** It is missing after a reload, until the person chooses the file again. */
  file?: File;
  uploadId?: string;
  error?: unknown;
  bytesPerS?: number;
  /** It is set for as long as requests of the upload run. */
  controller?: AbortController;
}

type Remembered = Pick<Upload, "place" | "size" | "uploadId">;

export function idOf({ bucket, key }: Place): string {
  return `${bucket}/${key}`;
}

export function isActive({ state }: Upload): boolean {
  return state === "queued" || state === "running" || state === "waiting";
}

class Queue {
  /** A copy of the list, renewed a few times a second. */
  readonly shown = new Store<Upload[]>([]);
  /** The number of uploads that have finished. */
  readonly finished = new Store(0);
  readonly #all = new Map<string, Upload>();
  readonly #queued = new Set<Upload>();
  #running = 0;
  #storagePrefix: string | undefined;
  #redraw: ReturnType<typeof setTimeout> | undefined;

  constructor() {
    addEventListener("beforeunload", (event) => {
      if (this.#running > 0) event.preventDefault();
    });
    addEventListener("online", () => {
      for (const upload of this.#all.values()) {
        if (upload.state === "failed" && statusOf(upload.error) === 0) this.resume(upload);
      }
    });
  }

  /** Lists the uploads of this person that a reload has interrupted, and remembers new ones from now on. */
  restore(person: string): void {
    const prefix = `mucura-upload ${person} `;
    this.#storagePrefix = prefix;
    for (const name of Object.keys(localStorage).filter((key) => key.startsWith(prefix))) {
      const upload: Upload = {
        ...(JSON.parse(localStorage.getItem(name) ?? "") as Remembered),
        state: "interrupted",
        stored: 0,
      };
      this.#all.set(idOf(upload.place), upload);
      void this.#measure(upload);
    }
    this.#changed();
  }

  /** A file for a key that has an unfinished upload continues it. The parts are compared, so it may be another file. */
  add(place: Place, file: File): void {
    const upload = this.#all.get(idOf(place)) ?? { place, size: 0, state: "queued", stored: 0 };
    this.#all.set(idOf(place), Object.assign(upload, { file, size: file.size }));
    this.resume(upload);
  }

  resume(upload: Upload): void {
    upload.controller?.abort();
    Object.assign(upload, { state: "queued", error: undefined });
    this.#queued.add(upload);
    this.#startNext();
  }

  pause(upload: Upload): void {
    upload.state = "paused";
    upload.controller?.abort();
    this.#queued.delete(upload);
    this.#changed();
  }

  /** Ends an upload, and removes its parts from the site. */
  async cancel(upload: Upload): Promise<void> {
    this.pause(upload);
    try {
      if (upload.uploadId) await s3("DELETE", upload.place, { query: { uploadId: upload.uploadId } });
    } catch (error) {
      // Otherwise the parts are gone already, or are out of this person's reach for good.
      if (error instanceof RequestError && (error.isTemporary || error.status === 401)) {
        Object.assign(upload, { state: "failed", error });
        return this.#changed();
      }
    }
    this.#remove(upload);
  }

  clearFinished(): void {
    for (const upload of this.#all.values()) {
      if (upload.state === "done") this.#remove(upload);
    }
  }

  async #measure(upload: Upload): Promise<void> {
    try {
      const parts = await storedParts(upload.place, upload.uploadId ?? "");
      if (upload.state !== "interrupted") return;
      if (!parts) return this.#remove(upload);
      upload.stored = [...parts.values()].reduce((sum, part) => sum + part.size, 0);
    } catch (error) {
      upload.error = error;
    }
    this.#changed();
  }

  #startNext(): void {
    for (const upload of this.#queued) {
      if (this.#running === FILES_AT_ONCE) break;
      if (upload.controller || !upload.file) continue;
      this.#queued.delete(upload);
      void this.#run(upload, upload.file);
    }
    this.#changed();
  }

  async #run(upload: Upload, file: File): Promise<void> {
    const controller = new AbortController();
    const { signal } = controller;
    const update = (changes: Partial<Upload>): void => {
      if (!signal.aborted) Object.assign(upload, changes);
      this.#changed();
    };
    let window = { began: performance.now(), bytes: 0 };
    const onProgress = (stored: number, sent: number): void => {
      window.bytes += sent;
      const ms = performance.now() - window.began;
      if (ms >= SPEED_WINDOW_MS) {
        upload.bytesPerS = (window.bytes * 1000) / ms;
        window = { began: performance.now(), bytes: 0 };
      }
      update({ stored, state: "running" });
    };
    const onBegin = (uploadId: string): void => {
      upload.uploadId = uploadId;
      this.#remember(upload);
    };
    this.#running++;
    update({ controller, state: "running", stored: 0, bytesPerS: undefined });
    try {
      const { place, uploadId } = upload;
      await send({ place, file, signal, uploadId, onBegin, onProgress, onWait: () => update({ state: "waiting" }) });
      upload.uploadId = undefined;
      this.#remember(upload);
      // A pause that came after the last request has no effect.
      if (upload.file === file) {
        this.#queued.delete(upload);
        Object.assign(upload, { state: "done", stored: upload.size, file: undefined });
      }
      this.finished.set(this.finished.get() + 1);
    } catch (error) {
      update({ state: "failed", error });
    }
    upload.controller = undefined;
    this.#running--;
    this.#startNext();
  }

  #remember({ place, size, uploadId }: Remembered): void {
    if (this.#storagePrefix === undefined) return;
    const name = this.#storagePrefix + idOf(place);
    if (uploadId) localStorage.setItem(name, JSON.stringify({ place, size, uploadId }));
    else localStorage.removeItem(name);
  }

  #remove(upload: Upload): void {
    this.#all.delete(idOf(upload.place));
    this.#remember({ ...upload, uploadId: undefined });
    this.#changed();
  }

  #changed(): void {
    this.#redraw ??= setTimeout(() => {
      this.#redraw = undefined;
      this.shown.set([...this.#all.values()]);
    }, REDRAW_MS);
  }
}

export const uploads = new Queue();

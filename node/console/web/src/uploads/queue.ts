// The uploads of this page. After a reload, those that go in parts can continue, and the others are reported as unsent.

import { RequestError, statusOf } from "../api/errors";
import { type Place, s3 } from "../api/s3";
import { freePlace } from "../files/occupant";
import { baseName, isFolder, parentOf } from "../files/paths";
import { Store } from "../store";
import { size, visible } from "../text/format";
import { t } from "../text/language";
import type { Conflict, Replaceable } from "./condition";
import { Memory, type Resumable, type Unsent } from "./memory";
import { send, storedParts } from "./send";

const FILES_AT_ONCE = 4;
const REDRAW_MS = 200;
const SPEED_WINDOW_MS = 2000;

export type UploadState = "queued" | "running" | "waiting" | "paused" | "interrupted" | "failed" | "done";

export interface Upload extends Resumable {
  state: UploadState;
  stored: number;
  /** It is missing after a reload, until the person chooses the file again. */
  file?: File;
  error?: unknown;
  bytesPerS?: number;
  /** It is set for as long as requests of the upload run. */
  controller?: AbortController;
}

export function idOf({ bucket, key }: Place): string {
  return `${bucket}/${key}`;
}

export function isActive({ state }: Upload): boolean {
  return state === "queued" || state === "running" || state === "waiting";
}

/** The files that would be forgotten if the page were closed now, summed up for each bucket. */
function unsentOf(all: Iterable<Upload>): Map<string, Unsent> {
  const byBucket = new Map<string, Unsent>();
  for (const { place, state, uploadId } of all) {
    if (state === "done" || uploadId || isFolder(place.key)) continue;
    const unsent = byBucket.get(place.bucket) ?? {
      folder: { ...place, key: parentOf(place.key) },
      count: 0,
      example: place.key,
    };
    while (!place.key.startsWith(unsent.folder.key)) unsent.folder.key = parentOf(unsent.folder.key);
    unsent.count++;
    byBucket.set(place.bucket, unsent);
  }
  return byBucket;
}

class Queue {
  /** A copy of the list, renewed a few times a second. */
  readonly shown = new Store<Upload[]>([]);
  /** The number of uploads that have finished. */
  readonly finished = new Store(0);
  /** What closed pages have not sent, by the id of its record. */
  readonly unsent = new Store(new Map<string, Unsent>());
  readonly #all = new Map<string, Upload>();
  readonly #queued = new Set<Upload>();
  #running = 0;
  #memory: Memory | undefined;
  /** The buckets for which this page has a record of unsent files. */
  #bucketsWithUnsent: string[] = [];
  #redraw: ReturnType<typeof setTimeout> | undefined;

  constructor() {
    addEventListener("beforeunload", (event) => {
      if ([...this.#all.values()].some(({ file }) => file)) event.preventDefault();
    });
    addEventListener("pagehide", () => this.#rememberUnsent());
    addEventListener("online", () => {
      for (const upload of this.#all.values()) {
        if (upload.state === "failed" && statusOf(upload.error) === 0) this.resume(upload);
      }
    });
  }

  /** Lists the uploads of this person that a reload has interrupted, and remembers new ones from now on. */
  restore(person: string): void {
    this.#memory = new Memory(person);
    this.#memory.adopt("upload", (remembered, id) => {
      if (this.#all.has(id)) return;
      const upload: Upload = { replaceable: null, ...remembered, state: "interrupted", stored: 0 };
      this.#all.set(id, upload);
      void this.#measure(upload);
      this.#changed();
    });
    this.#memory.adopt("unsent", (unsent, id) => this.unsent.set(new Map(this.unsent.get()).set(id, unsent)));
  }

  /** A file for a key that has an unfinished upload continues it. The parts are compared, so it may be another file. */
  add(place: Place, file: File, replaceable?: Replaceable): void {
    const upload: Upload = this.#all.get(idOf(place)) ?? { place, size: 0, state: "queued", stored: 0 };
    this.#all.set(idOf(place), Object.assign(upload, { file, size: file.size, name: file.name, replaceable }));
    this.resume(upload);
  }

  /** Continues an interrupted upload, if this file has the name and the size that it began with. */
  continueWith(upload: Upload, file: File): void {
    const { place, name = baseName(place.key) } = upload;
    if (file.name === name && file.size === upload.size) {
      this.add(place, file, upload.replaceable);
      return;
    }
    const wanted = { name: visible(name), size: size(upload.size) };
    upload.error = new Error(t("This is another file. Choose “{name}” of {size}, or cancel the upload.", wanted));
    this.#changed();
  }

  replace(upload: Upload, { etag }: Conflict): void {
    upload.replaceable = etag;
    this.resume(upload);
  }

  /** Uploads the file under a free name instead. */
  async keepBoth(upload: Upload): Promise<void> {
    const { place, file } = upload;
    if (!file) return;
    this.pause(upload);
    try {
      const ofBucket = [...this.#all.values()].filter((other) => other.place.bucket === place.bucket);
      this.add(await freePlace(place, new Set(ofBucket.map((other) => other.place.key))), file, null);
      await this.cancel(upload);
    } catch (error) {
      Object.assign(upload, { state: "failed", error });
      this.#changed();
    }
  }

  dismissUnsent(id: string): void {
    this.#memory?.set("unsent", id);
    this.unsent.set(new Map([...this.unsent.get()].filter(([other]) => other !== id)));
  }

  /** Dismisses the reports of unsent files that have been chosen again, among these keys. */
  forgetUnsent(bucket: string, keys: Set<string>): void {
    for (const [id, { folder, count, example }] of this.unsent.get()) {
      const inside = [...keys].filter((key) => key.startsWith(folder.key));
      if (folder.bucket === bucket && keys.has(example) && inside.length >= count) this.dismissUnsent(id);
    }
  }

  resume(upload: Upload): void {
    upload.controller?.abort();
    Object.assign(upload, { state: "queued", error: undefined });
    this.#queued.add(upload);
    this.#startNext();
  }

  pause(upload: Upload): void {
    Object.assign(upload, { state: "paused", error: undefined });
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
      const { place, uploadId, replaceable } = upload;
      const onWait = (): void => update({ state: "waiting" });
      await send({ place, file, signal, uploadId, replaceable, onBegin, onProgress, onWait });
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

  #remember({ place, size, uploadId, name, replaceable }: Resumable): void {
    this.#memory?.set("upload", idOf(place), uploadId ? { place, size, uploadId, name, replaceable } : undefined);
  }

  #rememberUnsent(): void {
    const unsent = unsentOf(this.#all.values());
    for (const bucket of new Set([...this.#bucketsWithUnsent, ...unsent.keys()]))
      this.#memory?.set("unsent", this.#memory.ownId(bucket), unsent.get(bucket));
    this.#bucketsWithUnsent = [...unsent.keys()];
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
      this.#rememberUnsent();
    }, REDRAW_MS);
  }
}

export const uploads = new Queue();

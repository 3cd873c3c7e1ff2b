// Asks a worker for the MD5 of a piece of a file.

import { unreachable } from "../api/errors";
import { t } from "../text/language";

/** `tools/bundle.ts` defines it. */
declare const MD5_WORKER_PATH: string;

/** A file on a network drive can hang, and so can the download of the worker. */
const TIMEOUT_MS = 120_000;

export interface Digest {
  hex: string;
  base64: string;
}

let worker: Worker | undefined;

export function md5(blob: Blob): Promise<Digest> {
  worker ??= new Worker(MD5_WORKER_PATH, { type: "module" });
  const current = worker;
  const { port1, port2 } = new MessageChannel();
  return new Promise((resolve, reject) => {
    const end = (): void => {
      clearTimeout(timer);
      current.removeEventListener("error", fail);
      port1.close();
    };
    // The worker could not be loaded, or hangs. The next attempt starts a new one.
    const fail = (): void => {
      end();
      current.terminate();
      if (worker === current) worker = undefined;
      reject(unreachable());
    };
    const timer = setTimeout(fail, TIMEOUT_MS);
    current.addEventListener("error", fail, { once: true });
    port1.onmessage = ({ data }: MessageEvent<Uint8Array | null>): void => {
      end();
      if (!data) {
        reject(new Error(t("The file cannot be read. It may have been changed or moved.")));
        return;
      }
      const hex = [...data].map((byte) => byte.toString(16).padStart(2, "0")).join("");
      resolve({ hex, base64: btoa(String.fromCharCode(...data)) });
    };
    current.postMessage(blob, [port2]);
  });
}

// Computes the MD5 of a piece of a file, away from the thread of the page.

import { createMD5 } from "hash-wasm";

const PIECE_BYTES = 4 << 20;

addEventListener("message", async ({ data: blob, ports: [port] }: MessageEvent<Blob>): Promise<void> => {
  try {
    const hasher = await createMD5();
    for (let start = 0; start < blob.size; start += PIECE_BYTES) {
      hasher.update(new Uint8Array(await blob.slice(start, start + PIECE_BYTES).arrayBuffer()));
    }
    port?.postMessage(hasher.digest("binary"));
  } catch {
    port?.postMessage(null);
  }
});

// Shows a file. Everything but raster images and videos is interpreted in a sandboxed frame, or not at all.

import { type ReactNode, type SyntheticEvent, useEffect, useRef, useState } from "react";
import { Link } from "wouter";
import { describeError, statusOf } from "../api/errors";
import type { ListedFile } from "../api/listing";
import { type Place, s3, s3Url } from "../api/s3";
import { Slots } from "../concurrency";
import { size, visible } from "../text/format";
import { t } from "../text/language";
import { useParameter, withParameters } from "../ui/Page";
import { Empty } from "../ui/States";
import type { Opening, RangeRequest, RangeResponse } from "../viewer/protocol";
import { kindOf } from "./kinds";
import { baseName } from "./paths";

const IMAGE_BYTES_MAX = 50_000_000;
/** What one preview may read in total. A file must not be able to keep the browser downloading. */
const READ_BYTES_MAX = 256_000_000;
const READS_MAX = 5000;

interface Props {
  place: Place;
  file: ListedFile;
}

export function Preview({ place, file }: Props): ReactNode {
  const [kind, name] = [kindOf(place.key), visible(baseName(place.key))];
  const [read, setRead] = useState(0);
  const [isBroken, setBroken] = useState(false);
  const inline = s3Url(place, { "x-mucura-inline": file.etag });
  if (file.size === 0) return <Empty icon="file" title={t("This file is empty")} />;
  if (isBroken || (kind === "image" && file.size > IMAGE_BYTES_MAX))
    return <Empty icon="file" title={t("There is no preview of this file.")} />;
  if (kind === "image") {
    return (
      <>
        <img className="preview" src={inline} alt={name} onError={() => setBroken(true)} />
        <Caption />
      </>
    );
  }
  if (kind === "video") {
    // biome-ignore lint/a11y/useMediaCaption: the video is a user's file, and has no captions that the console knows of
    return <video className="preview" src={inline} controls preload="metadata" onError={() => setBroken(true)} />;
  }
  return (
    <>
      <Viewer place={place} file={file} onRead={setRead} />
      <Caption>
        {kind === "pdf" ? (
          <a className="accent" href={inline} target="_blank" rel="noopener noreferrer">
            {t("Open in a new tab")}
          </a>
        ) : (
          read < file.size && t("Read {read} of {total}", { read: size(read), total: size(file.size) })
        )}
      </Caption>
    </>
  );
}

function Caption({ children }: { children?: ReactNode }): ReactNode {
  const isFull = useParameter("size") === "full";
  return (
    <div className="row caption">
      <small className="grow">{children}</small>
      <Link className="accent" href={withParameters({ size: isFull ? "" : "full" })}>
        {isFull ? t("Back to the list") : t("Open full size")}
      </Link>
    </div>
  );
}

export function Viewer({ place, file, onRead }: Props & { onRead?: (total: number) => void }): ReactNode {
  const channel = useRef<MessageChannel>(null);
  useEffect(() => () => channel.current?.port1.close(), []);
  const connect = (event: SyntheticEvent<HTMLIFrameElement>): void => {
    // A second load means that the frame has navigated. It gets nothing more.
    if (channel.current) {
      channel.current.port1.close();
      return;
    }
    channel.current = new MessageChannel();
    serveRanges(channel.current.port1, place, file, onRead);
    const opening: Opening = { kind: kindOf(place.key), name: baseName(place.key), size: file.size };
    event.currentTarget.contentWindow?.postMessage(opening, "*", [channel.current.port2]);
  };
  return <iframe className="preview" title={t("Preview")} sandbox="allow-scripts" src="/viewer" onLoad={connect} />;
}

/** Gives the frame byte ranges of this one version of this one object, and trusts nothing else that it sends. */
function serveRanges(port: MessagePort, place: Place, file: ListedFile, onRead?: (total: number) => void): void {
  const slots = new Slots(3);
  let [total, reads] = [0, 0];
  const fetchRange = async (start: number, end: number): Promise<ArrayBuffer> => {
    if (![start, end].every(Number.isSafeInteger) || start < 0 || end < start || end > file.size)
      throw new Error(t("The file is damaged."));
    if (total + end - start > READ_BYTES_MAX || ++reads > READS_MAX) {
      throw new Error(
        t("A preview reads at most {limit}. Download the file instead.", { limit: size(READ_BYTES_MAX) }),
      );
    }
    total += end - start;
    if (start === end) return new ArrayBuffer(0);
    const headers = { range: `bytes=${start}-${end - 1}`, "if-match": `"${file.etag}"` };
    return (await slots.run(() => s3("GET", place, { headers, timeoutMs: 300_000 }))).arrayBuffer();
  };
  port.onmessage = async ({ data }: MessageEvent<Partial<RangeRequest> | null>): Promise<void> => {
    const id = Number(data?.id);
    try {
      const bytes = await fetchRange(Number(data?.start), Number(data?.end));
      port.postMessage({ id, bytes } satisfies RangeResponse, [bytes]);
      onRead?.(total);
    } catch (failure) {
      const error = statusOf(failure) === 412 ? t("The file has changed. Open it again.") : describeError(failure);
      port.postMessage({ id, error } satisfies RangeResponse);
    }
  };
}

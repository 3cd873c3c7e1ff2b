// Shows the uploads, and lets the person pause, continue and cancel them.

import type { ReactNode } from "react";
import { describeError } from "../api/errors";
import { placePath } from "../files/names";
import { baseName } from "../files/paths";
import { useStore } from "../store";
import { duration, size, visible } from "../text/format";
import { t } from "../text/language";
import { Bar } from "../ui/Charts";
import { Icon, Status } from "../ui/Icon";
import { chooseFiles } from "./choose";
import { Conflict } from "./condition";
import { idOf, isActive, type Upload, uploads } from "./queue";

const SHOWN_MAX = 20;
const NOTICES_MAX = 3;

type Explain = (error: unknown) => string;

/** Reports the files that a closed page has not sent. */
export function UnsentNotices(): ReactNode {
  return [...useStore(uploads.unsent)].slice(0, NOTICES_MAX).map(([id, { folder, count, example }]) => (
    <div key={id} className="row news" role="status">
      <Icon name="upload" tone="accent" />
      <span className="grow">
        {t(
          "The upload to “{folder}” is incomplete. {count, plural, one {# file was not sent:} other {# files were not sent, such as}} “{name}”. Drop the files or the folder again.",
          { folder: placePath(folder), count, name: visible(example.slice(folder.key.length)) },
        )}
      </span>
      <button type="button" className="bare square" aria-label={t("Dismiss")} onClick={() => uploads.dismissUnsent(id)}>
        <Icon name="close" />
      </button>
    </div>
  ));
}

export function Tray({ explain = describeError }: { explain?: Explain }): ReactNode {
  const all = useStore(uploads.shown);
  if (all.length === 0) return null;
  const open = all.filter(({ state }) => state !== "done");
  const [active, stopped] = [open.filter(isActive), open.filter((upload) => !isActive(upload))];
  const [failed, resumable] = [open.filter(({ state }) => state === "failed"), stopped.filter(({ file }) => file)];
  const done = all.length - open.length;
  // The others keep their order, so that a button does not move away under the pointer.
  const shown = [...failed, ...open.filter(({ state }) => state !== "failed")].slice(0, SHOWN_MAX);
  const forAll = (label: string, some: Upload[], act: (upload: Upload) => void): ReactNode =>
    some.length > 1 && (
      <button type="button" className="small" onClick={() => some.forEach(act)}>
        {label}
      </button>
    );
  return (
    <section className="tray" aria-label={t("Uploads")}>
      <div className="row">
        <b>{t("Uploads")}</b>
        <span className="quiet grow" role="status">
          {open.length === 0 ? (
            <Status tone="good">
              {t("{count, plural, one {# file has arrived} other {# files have arrived}}", { count: done })}
            </Status>
          ) : (
            t("{done, number} of {total, plural, one {# file} other {# files}}", { done, total: all.length })
          )}{" "}
          {failed.length > 0 && <Status tone="bad">{t("{count, number} failed", { count: failed.length })}</Status>}
        </span>
        {forAll(t("Pause all"), active, (upload) => uploads.pause(upload))}
        {forAll(failed.length === stopped.length ? t("Retry all") : t("Resume all"), resumable, (upload) =>
          uploads.resume(upload),
        )}
        {active.length === 0 && forAll(t("Cancel all"), stopped, (upload) => void uploads.cancel(upload))}
        {done > 0 && active.length === 0 && (
          <button type="button" className="small" onClick={() => uploads.clearFinished()}>
            {t("Clear")}
          </button>
        )}
      </div>
      <ul>
        {shown.map((upload) => (
          <Entry key={idOf(upload.place)} upload={upload} explain={explain} />
        ))}
      </ul>
    </section>
  );
}

function Entry({ upload, explain }: { upload: Upload; explain: Explain }): ReactNode {
  const name = visible(baseName(upload.place.key));
  const chooseAgain = (): void =>
    chooseFiles("file", ([chosen]) => chosen && uploads.continueWith(upload, chosen.file));
  const { error } = upload;
  const [label, act] = isActive(upload)
    ? [t("Pause"), () => uploads.pause(upload)]
    : upload.file
      ? [upload.state === "failed" ? t("Retry") : t("Resume"), () => uploads.resume(upload)]
      : [t("Choose the file to continue"), chooseAgain];
  return (
    <li aria-label={name}>
      <span className="name" title={visible(idOf(upload.place))}>
        {name}
      </span>
      <Bar
        label={name}
        value={upload.stored}
        max={upload.size}
        tone={upload.state === "running" ? "busy" : undefined}
      />
      <span className="quiet">{describe(upload, explain)}</span>
      {error instanceof Conflict ? (
        <span className="row">
          <button type="button" className="small" onClick={() => void uploads.keepBoth(upload)}>
            {t("Keep both")}
          </button>
          <button type="button" className="small" onClick={() => uploads.replace(upload, error)}>
            {t("Replace it")}
          </button>
        </span>
      ) : (
        <button type="button" className="small" onClick={act}>
          {label}
        </button>
      )}
      <button
        type="button"
        className="small square"
        aria-label={t("Cancel the upload of {name}", { name })}
        onClick={() => void uploads.cancel(upload)}
      >
        <Icon name="close" />
      </button>
    </li>
  );
}

function describe({ state, stored, bytesPerS, error, ...upload }: Upload, explain: Explain): ReactNode {
  const sizes = { stored: size(stored), total: size(upload.size) };
  if (error !== undefined) return <Status tone="bad">{explain(error)}</Status>;
  if (state === "queued") return t("Queued");
  if (state === "waiting") return <Status tone="warn">{t("The connection is lost. Trying again.")}</Status>;
  if (state !== "running") return t("{stored} of {total} are stored already", sizes);
  if (!bytesPerS) return t("{stored} of {total}", sizes);
  return t("{stored} of {total} · {speed}/s · {time} left", {
    ...sizes,
    speed: size(bytesPerS),
    time: duration((upload.size - stored) / bytesPerS),
  });
}

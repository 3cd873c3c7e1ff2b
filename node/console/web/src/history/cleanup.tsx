// The ways to free space in a bucket: deleting old versions now or by a rule, and discarding unfinished uploads.

import { ENTRIES_MAX, keyIn, listVersions, type Version } from "../api/listing";
import { children, field, s3, s3Xml } from "../api/s3";
import { getSetting, putSetting } from "../files/settings";
import { DAY_S, days, size } from "../text/format";
import { t } from "../text/language";
import type { Action } from "../ui/actions";
import { forEachFile } from "./batch";

const RULE_ID = "thin-old-versions";
const DAY_MS = DAY_S * 1000;

/** Old versions are deleted `days` after they were replaced, except for the newest `kept` of each file. */
export interface Thinning {
  days: number;
  kept: number;
}

function dayOptions(...counts: number[]): Array<[string, string]> {
  return [...new Set(counts)].map((count) => [String(count), days(count)]);
}

/** The first versions that were replaced or deleted before this time. */
async function oldVersions(bucket: string, beforeMs: number, signal: AbortSignal): Promise<Version[]> {
  const found: Version[] = [];
  let newer: Version | undefined;
  for (let isComplete = false; !isComplete && found.length < ENTRIES_MAX;) {
    const page = await listVersions({ bucket, key: "" }, newer, signal);
    for (const version of page.versions) {
      if (!version.isLatest && !version.isDeleteMarker && newer && Date.parse(newer.modified) < beforeMs)
        found.push(version);
      newer = version;
    }
    isComplete = page.isComplete || page.versions.length === 0;
  }
  return found;
}

export function deleteOldVersions(bucket: string): Action {
  const nameOf = ({ key, id, modified }: Version): string => `${id} ${modified} ${key}`;
  let [planned, beforeMs] = [new Set<string>(), 0];
  return {
    label: t("Delete old versions"),
    isDangerous: true,
    fields: [
      {
        name: "days",
        label: t("Keep those of the last"),
        options: [["", t("Keep none")], ...dayOptions(1, 7, 30, 90)],
      },
    ],
    plan: async (values, signal) => {
      beforeMs = values("days") ? Date.now() - Number(values("days")) * DAY_MS : Infinity;
      const versions = await oldVersions(bucket, beforeMs, signal);
      planned = new Set(versions.map(nameOf));
      const amount = { count: versions.length, size: size(versions.reduce((sum, version) => sum + version.size, 0)) };
      return (
        <>
          <p>
            {t(
              "This moves {count, plural, one {# old version} other {# old versions}} to the trash, and frees {size}.",
              amount,
            )}
          </p>
          <p>{t("That includes deleted files. Current files stay.")}</p>
          {versions.length >= ENTRIES_MAX && <p>{t("There are more. Repeat this afterwards.")}</p>}
        </>
      );
    },
    run: async (_, progress) => {
      // A file that was restored since the plan has one of these as its current version.
      const versions = (await oldVersions(bucket, beforeMs, progress.signal)).filter((old) => planned.has(nameOf(old)));
      return forEachFile(versions, progress, async ({ key, id }) => {
        await s3("DELETE", { bucket, key }, { query: { versionId: id } });
      });
    },
  };
}

async function lifecycleRules(bucket: string): Promise<Element[]> {
  const text = (await getSetting(bucket, "lifecycle")) || "<none/>";
  return children(new DOMParser().parseFromString(text, "application/xml").documentElement, "Rule");
}

export async function readThinning(bucket: string): Promise<Thinning | null> {
  const rule = (await lifecycleRules(bucket)).find(
    (it) => field(it, "ID") === RULE_ID && field(it, "Status") === "Enabled",
  );
  const [expiry] = rule ? children(rule, "NoncurrentVersionExpiration") : [];
  return expiry
    ? { days: Number(field(expiry, "NoncurrentDays")), kept: Number(field(expiry, "NewerNoncurrentVersions")) }
    : null;
}

/** Replaces the console's own lifecycle rule, and keeps all others. */
async function writeThinning(bucket: string, thinning: Thinning | null): Promise<void> {
  const others = (await lifecycleRules(bucket)).filter((rule) => field(rule, "ID") !== RULE_ID);
  const rules = others.map((rule) => rule.outerHTML);
  if (thinning) {
    const kept = thinning.kept > 0 ? `<NewerNoncurrentVersions>${thinning.kept}</NewerNoncurrentVersions>` : "";
    rules.push(
      `<Rule><ID>${RULE_ID}</ID><Filter><Prefix></Prefix></Filter><Status>Enabled</Status>` +
        "<Expiration><ExpiredObjectDeleteMarker>true</ExpiredObjectDeleteMarker></Expiration>" +
        `<NoncurrentVersionExpiration><NoncurrentDays>${thinning.days}</NoncurrentDays>${kept}` +
        "</NoncurrentVersionExpiration></Rule>",
    );
  }
  if (rules.length > 0)
    await putSetting(bucket, "lifecycle", `<LifecycleConfiguration>${rules.join("")}</LifecycleConfiguration>`);
  else await s3("DELETE", { bucket, key: "" }, { query: { lifecycle: "" } });
}

export function describeThinning(thinning: Thinning | null): string {
  if (!thinning) return t("Automatic clean-up is off.");
  const values = { time: days(thinning.days), count: thinning.kept };
  return thinning.kept > 0
    ? t("Old versions are deleted after {time}, except for the newest {count, number} of each file.", values)
    : t("Old versions are deleted after {time}.", values);
}

export function setThinning(bucket: string, present: Thinning | null): Action {
  const initial = present ?? { days: 30, kept: 0 };
  let chosen: Thinning | null = null;
  return {
    label: t("Clean up automatically"),
    fields: [
      {
        name: "days",
        label: t("Delete old versions after"),
        initial: String(initial.days),
        options: [...dayOptions(1, 7, 30, 90, 365, initial.days), ["", t("Never")]],
      },
      {
        name: "kept",
        label: t("Old versions of each file to keep anyway"),
        initial: String(initial.kept),
        options: [...new Set([0, 1, 3, 10, initial.kept])].map((count) => [String(count), String(count)]),
        when: (values) => values("days") !== "",
      },
    ],
    plan: async (values) => {
      chosen = values("days") ? { days: Number(values("days")), kept: Number(values("kept")) } : null;
      return (
        <>
          <p>{describeThinning(chosen)}</p>
          {chosen && <p>{t("This also applies to the old versions and deleted files that exist now.")}</p>}
        </>
      );
    },
    run: () => writeThinning(bucket, chosen),
  };
}

export function discardUploads(bucket: string): Action {
  let uploads: Array<{ key: string; uploadId: string }> = [];
  return {
    label: t("Discard"),
    title: t("Unfinished uploads"),
    isDangerous: true,
    fields: [
      { name: "days", label: t("Keep those begun in the last"), options: [...dayOptions(1, 7), ["", t("Keep none")]] },
    ],
    plan: async (values, signal) => {
      const beforeMs = values("days") ? Date.now() - Number(values("days")) * DAY_MS : Infinity;
      const page = await s3Xml("GET", { bucket, key: "" }, { query: { uploads: "", "encoding-type": "url" }, signal });
      const old = children(page, "Upload").filter((upload) => Date.parse(field(upload, "Initiated")) < beforeMs);
      uploads = old.map((upload) => ({ key: keyIn(upload), uploadId: field(upload, "UploadId") }));
      return (
        <>
          <p>
            {t("This discards {count, plural, one {# upload} other {# uploads}}. One that is still running fails.", {
              count: uploads.length,
            })}
          </p>
          {field(page, "IsTruncated") === "true" && <p>{t("There are more. Repeat this afterwards.")}</p>}
        </>
      );
    },
    run: (_, progress) =>
      forEachFile(uploads, progress, async ({ key, uploadId }) => {
        await s3("DELETE", { bucket, key }, { query: { uploadId } });
      }),
  };
}

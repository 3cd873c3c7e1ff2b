// Says in words which sites have a file or a folder.

import type { ReactNode } from "react";
import type { Copies, Totals } from "../api/listing";
import { session } from "../session";
import { fullTime, list } from "../text/format";
import { t } from "../text/language";
import { Status } from "../ui/Icon";
import { Facts } from "../ui/Table";

export function isOnTheWay(copies: Copies | null): boolean {
  return copies !== null && (copies.is_arriving || copies.pending.length > 0 || Boolean(copies.damaged_at?.length));
}

export function FileCopies({ copies, otherSites }: { copies: Copies | null; otherSites: string[] }): ReactNode {
  if (!copies) return <Status tone="good">{session.site}</Status>;
  if (copies.damaged_at?.length)
    return <Status tone="warn">{t("Damaged at {site}", { site: list(copies.damaged_at) })}</Status>;
  if (copies.has_conflict) return <Status tone="warn">{t("Changed at two sites")}</Status>;
  if (copies.quota_full_at?.length)
    return <Status tone="warn">{t("Your quota at {site} is full", { site: list(copies.quota_full_at) })}</Status>;
  if (copies.is_arriving)
    return <Status tone="busy">{t("Arriving from {site}", { site: copies.written_at ?? "" })}</Status>;
  if (copies.paused_at?.length)
    return (
      <Status tone="warn">
        {t("{site} has paused after many deletions: ask its operator", { site: list(copies.paused_at) })}
      </Status>
    );
  if (copies.pending.length > 0)
    return <Status tone="busy">{t("On the way to {site}", { site: list(copies.pending) })}</Status>;
  const sites = copies.stored_at ?? [session.site, ...(copies.written_at ? [copies.written_at] : otherSites)];
  if (copies.is_marked === false && sites.length === 1)
    return <Status tone="quiet">{t("Only at {site}", { site: list(sites) })}</Status>;
  return <Status tone="good">{list(sites)}</Status>;
}

/** `isMarked` is set if somebody has chosen to keep the folder at all sites. */
export function FolderCopies({ totals, isMarked }: { totals: Totals; isMarked: boolean }): ReactNode {
  const { conflicts, on_the_way, files } = totals;
  if (conflicts > 0)
    return (
      <Status tone="warn">{t("{count, plural, one {# conflict} other {# conflicts}}", { count: conflicts })}</Status>
    );
  if (isMarked)
    return on_the_way > 0 ? (
      <Status tone="busy">
        {t("{safe, number} of {count, number} files safe", { safe: files - on_the_way, count: files })}
      </Status>
    ) : (
      <Status tone="good">{t("Kept at all centres")}</Status>
    );
  if (on_the_way > 0)
    return (
      <Status tone="busy">
        {t("{count, plural, one {# file on the way} other {# files on the way}}", { count: on_the_way })}
      </Status>
    );
  return <Status tone="good">{t("{count, plural, one {# file} other {# files}}", { count: files })}</Status>;
}

/** One line for each site. */
export function CopiesBySite({ copies, otherSites }: { copies: Copies | null; otherSites: string[] }): ReactNode {
  const stateAt = (site: string): ReactNode => {
    const isHere = site === session.site;
    if (copies?.damaged_at?.includes(site)) return <Status tone="warn">{t("Damaged, and being restored")}</Status>;
    if (copies?.pending.includes(site) || (isHere && copies?.is_arriving))
      return <Status tone="busy">{t("On the way")}</Status>;
    if (copies?.is_marked === false && !copies.stored_at?.includes(site))
      return <Status tone="quiet">{t("Not kept")}</Status>;
    if (site === (copies?.written_at ?? session.site)) return <Status tone="good">{t("Original upload")}</Status>;
    if (copies?.written_at && !copies.stored_at && !isHere) return <Status tone="quiet">{t("Not known here")}</Status>;
    return <Status tone="good">{t("Arrived in full")}</Status>;
  };
  return (
    <>
      <Facts facts={[session.site, ...otherSites].map((site) => [site, stateAt(site)])} />
      {copies?.in_sync_ms && (
        <p>{t("The sites were last in sync on {time}.", { time: fullTime(copies.in_sync_ms) })}</p>
      )}
    </>
  );
}

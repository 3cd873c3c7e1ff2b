// Tells the person of shares that this browser has not shown yet.

import type { ReactNode } from "react";
import { Link } from "wouter";
import type { Share } from "../api/generated";
import { useOwn } from "../api/queries";
import { placeName } from "../files/names";
import { viewUrl } from "../files/paths";
import { session } from "../session";
import { Store, useStore } from "../store";
import { DAY_S } from "../text/format";
import { t } from "../text/language";
import { Icon } from "../ui/Icon";
import { placeOf } from "./actions";

const SHOWN_MAX = 3;
const REMEMBERED_MAX = 2000;
/** A new browser does not announce shares that are older than this. */
const AGE_MAX_MS = 30 * DAY_S * 1000;

const changes = new Store(0);

function storageKey(): string {
  return `mucura-seen-shares ${session.user}`;
}

function seen(): string[] {
  return localStorage.getItem(storageKey())?.split(" ") ?? [];
}

export function markAsSeen(shares: Share[]): void {
  const all = new Set([...shares.map(({ id }) => id), ...seen()]);
  localStorage.setItem(storageKey(), [...all].slice(0, REMEMBERED_MAX).join(" "));
  changes.set(changes.get() + 1);
}

export function NewShares(): ReactNode {
  useStore(changes);
  const [received, known] = [useOwn("ListOwnShares").data?.received ?? [], new Set(seen())];
  const isNew = ({ id, maker, created }: Share): boolean =>
    !known.has(id) && maker !== session.user && Date.now() - Date.parse(created) < AGE_MAX_MS;
  return received
    .filter(isNew)
    .slice(-SHOWN_MAX)
    .reverse()
    .map((share) => (
      <div key={share.id} className="row news" role="status">
        <Icon name="people" tone="accent" />
        <span className="grow">
          {t("{person} has shared “{name}” with you.", { person: share.maker, name: placeName(placeOf(share)) })}
        </span>
        <Link
          className="button small"
          href={share.site ? "/sharing/received" : viewUrl(placeOf(share))}
          onClick={() => markAsSeen([share])}
        >
          {t("Open")}
        </Link>
        <button type="button" className="bare square" aria-label={t("Dismiss")} onClick={() => markAsSeen([share])}>
          <Icon name="close" />
        </button>
      </div>
    ));
}

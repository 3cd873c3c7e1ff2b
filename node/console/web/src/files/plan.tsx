// Asks the site who gains or loses access by a copy or a move, and shows that.

import type { ReactNode } from "react";
import { statusOf } from "../api/errors";
import type { Share } from "../api/generated";
import { LONG_TIMEOUT_MS, s3 } from "../api/s3";
import { ownShares, ShareList } from "../sharing/affected";
import { t } from "../text/language";
import type { Move } from "./moves";

/** The JSON of `Readers` in node/files. */
interface Readers {
  user?: string | null;
  group?: string | null;
  shares?: string[];
  by_link?: boolean;
  by_policy?: boolean;
  others?: boolean;
}

interface Plan {
  gains: Readers;
  losses: Readers;
  ending: string[];
}

async function fetchPlan(bucket: string, moves: Move[], isMove: boolean, signal: AbortSignal): Promise<Plan> {
  const entries = moves.map(({ entry, to }) => [entry.key, to.key]);
  const body = JSON.stringify({ to_bucket: moves[0]?.to.bucket, is_move: isMove, entries });
  const options = { query: { "x-mucura-plan": "1" }, body, signal, timeoutMs: LONG_TIMEOUT_MS };
  try {
    return await (await s3("POST", { bucket, key: "" }, options)).json();
  } catch (error) {
    // A node of an earlier release makes no plans.
    if (statusOf(error) === 405) return { gains: { others: true }, losses: {}, ending: [] };
    throw error;
  }
}

function readerList(intro: string, readers: Readers, known: Share[]): ReactNode {
  const { user, group, shares: ids = [], by_link, by_policy, others } = readers;
  const shares = known.filter(({ id }) => ids.includes(id));
  const people = [
    user,
    group && t("Group {name}", { name: group }),
    by_link && t("Anyone with the link"),
    by_policy && t("People named in the access rules, which may be everybody"),
    (others || shares.length < ids.length) && t("Other people"),
  ].filter((text) => typeof text === "string");
  return people.length + shares.length > 0 && <ShareList key={intro} intro={intro} shares={shares} people={people} />;
}

/** Resolves to no parts if nobody's access changes, and fails if the copies would exceed a quota. */
export async function planOf(
  bucket: string,
  moves: Move[],
  isMove: boolean,
  signal: AbortSignal,
): Promise<ReactNode[]> {
  const [{ gains, losses, ending }, known] = await Promise.all([fetchPlan(bucket, moves, isMove, signal), ownShares()]);
  return [
    readerList(t("The destination is shared. These people will get access:"), gains, known),
    readerList(t("These people will lose access:"), losses, known),
    readerList(t("These shares and links will end:"), { shares: ending }, known),
  ].filter(Boolean);
}

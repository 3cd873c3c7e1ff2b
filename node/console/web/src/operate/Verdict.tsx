// Says in one sentence whether the data is safe.

import type { ReactNode } from "react";
import type { SiteStatus } from "../api/generated";
import { size } from "../text/format";
import { Icon } from "../ui/Icon";
import { t } from "./text";

function judge(status: SiteStatus): ["good" | "warn" | "bad", string] {
  const health = status.summary?.health;
  if (status.leader == null) return ["bad", t("The site has no leader, and serves no requests.")];
  if (status.unreadable_stripes > 0) return ["bad", t("Some data cannot be read.")];
  if (health === "unavailable") return ["bad", t("The site cannot serve all requests.")];
  if (status.counting) return ["warn", t("The site is still counting how much data is affected.")];
  if (status.stripes_at_risk > 0)
    return ["warn", t("All data can be read, but some of it is less protected than usual.")];
  if (status.may_fail.drives === 0) return ["warn", t("All data can be read, but losing one drive would lose data.")];
  if (health !== "healthy") return ["warn", t("All data can be read, and something needs your attention.")];
  return ["good", t("All data can be read, and is fully protected.")];
}

function tolerance({ may_fail: { nodes, drives }, leader, unreadable_stripes }: SiteStatus): string {
  if (leader == null) return t("Start the nodes that are down, until a majority of the voters runs.");
  if (unreadable_stripes > 0) return t("Bring the failed nodes or drives back. Do not remove or replace them yet.");
  if (nodes == null || drives == null) return t("The drives hold no data yet.");
  if (drives === 0) return t("No further drive may fail.");
  if (nodes === 0)
    return t("{drives, plural, one {# drive} other {# drives}} may fail without loss, but not a whole node.", {
      drives,
    });
  return t(
    "{nodes, plural, one {# node} other {# nodes}} or {drives, plural, one {# drive} other {# drives}} may fail without loss.",
    { nodes, drives },
  );
}

export function Verdict({ status }: { status: SiteStatus }): ReactNode {
  const [tone, sentence] = judge(status);
  return (
    <section className={`card verdict is-${tone}`} aria-label={t("Health")} aria-live="polite">
      <Icon name={tone === "good" ? "check" : "warning"} tone={tone} />
      <div className="grow">
        <h2>{sentence}</h2>
        <span className="quiet">
          {tolerance(status)}{" "}
          {status.bytes_waiting > 0 &&
            t("{size} are still to be rebuilt or moved.", { size: size(status.bytes_waiting) })}
        </span>
      </div>
    </section>
  );
}

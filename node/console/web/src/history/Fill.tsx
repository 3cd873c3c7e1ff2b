// Shows how much of a quota is used.

import type { ReactNode } from "react";
import type { QuotaStatus } from "../api/generated";
import { size } from "../text/format";
import { t } from "../text/language";
import { Bar } from "../ui/Charts";

export function Fill({ quota: { usage, limits, nearly_full } }: { quota: QuotaStatus }): ReactNode {
  const { bytes, objects } = usage.total;
  return (
    <>
      <div>
        {limits.bytes
          ? t("{used} of {limit} used", { used: size(bytes), limit: size(limits.bytes) })
          : t("{used} used", { used: size(bytes) })}
      </div>
      {limits.bytes ? (
        <Bar label={t("Used space")} value={bytes} max={limits.bytes} tone={nearly_full ? "warn" : undefined} />
      ) : null}
      {limits.objects ? (
        <small>
          {t("{done, number} of {total, plural, one {# file} other {# files}}", {
            done: objects,
            total: limits.objects,
          })}
        </small>
      ) : null}
    </>
  );
}

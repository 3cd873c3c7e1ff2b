// Changes the limits of a user, a group, a bucket, or a default.

import { admin } from "../api/calls";
import type { ConsumerKind, LimitName, Limits, SetQuota } from "../api/generated";
import { count, parseSize, size } from "../text/format";
import { ctl } from "../text/shell";
import type { Action, Values } from "../ui/actions";
import { t } from "./text";

const OPTIONS: Record<LimitName, string> = {
  bytes: "--bytes",
  objects: "--objects",
  buckets: "--buckets",
  requests_per_s: "--requests",
  bytes_per_s: "--bandwidth",
};

export function limitLabels(): Record<LimitName, string> {
  return {
    bytes: t("Quota"),
    objects: t("Objects"),
    buckets: t("Buckets"),
    requests_per_s: t("Requests per second"),
    bytes_per_s: t("Bytes per second"),
  };
}

export function describeLimit(limits: Limits, name: LimitName): string {
  const value = limits[name];
  return value == null ? t("None") : name.startsWith("bytes") ? size(value) : count(value);
}

/** What was typed, in a form that `mucuractl` reads too. It knows neither decimal commas nor French units. */
function forCommand(name: LimitName, text: string): string {
  return name.startsWith("bytes") ? text.replace(/,(\d\d?)(?!\d)/, ".$1").replace(/o$/i, "B") : text.replace(/\s/g, "");
}

function parseLimit(name: LimitName, text: string): number {
  if (name.startsWith("bytes")) return parseSize(text);
  if (!/^\d[\d\s]*$/.test(text)) throw new Error(t("“{text}” is not a whole number.", { text }));
  return Number(text.replace(/\s/g, ""));
}

/** Without a name, the action changes the default for that kind. */
export function quotaAction(kind: ConsumerKind, name: string | null, limits: Limits, title: string): Action {
  const names = (Object.keys(OPTIONS) as LimitName[]).filter((limit) => kind !== "bucket" || limit !== "buckets");
  const request = (values: Values): SetQuota => {
    const having = (word: string): LimitName[] => names.filter((limit) => values(limit).toLowerCase() === word);
    const [unlimited, reset] = [having("none"), having("default")];
    const changed = names.filter((limit) => values(limit) && ![...unlimited, ...reset].includes(limit));
    return {
      kind,
      name,
      unlimited,
      reset,
      set: Object.fromEntries(changed.map((limit) => [limit, parseLimit(limit, values(limit))])),
    };
  };
  return {
    label: t("Set limits"),
    title,
    call: "SetQuota",
    description: t("Type a value such as 500 GB, or the word none or default. An empty field stays as it is."),
    fields: names.map((limit) => ({
      name: limit,
      label: limitLabels()[limit],
      isOptional: true,
      hint: t("Now: {value}", { value: describeLimit(limits, limit) }),
    })),
    command: (values) =>
      ctl(
        "quota set",
        name === null ? ["--default", kind] : [`--${kind === "guest" ? "user" : kind}`, name],
        ...names.map((limit): [string, string] => [OPTIONS[limit], forCommand(limit, values(limit))]),
      ),
    run: async (values) => admin("SetQuota", request(values)),
  };
}

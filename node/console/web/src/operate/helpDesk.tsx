// What a help desk sees of a user, and what it can do for them.

import type { ReactNode } from "react";
import { admin, adminAt, allPages } from "../api/calls";
import { useAdmin } from "../api/queries";
import { may } from "../session";
import { DAY_S, days, duration, fullTime, size, visible } from "../text/format";
import { ctl } from "../text/shell";
import type { Action, Values } from "../ui/actions";
import { Bar } from "../ui/Charts";
import { Card } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Table } from "../ui/Table";
import { MissingNodes, useEveryNode } from "./everyNode";
import { describeLimit } from "./quotaAction";
import { t } from "./text";

const RESTORED_PAGES_MAX = 10_000;

function Quotas({ user }: { user: string }): ReactNode {
  return (
    <Card title={t("Quota")}>
      <Loaded query={useAdmin("GetQuota", { kind: "user", name: user })}>
        {({ quotas }) => (
          <Table
            label={t("Quota")}
            items={quotas}
            id={({ kind, name }) => `${kind} ${name}`}
            empty=""
            columns={[
              [t("Name"), ({ name }) => name],
              [t("Size"), ({ usage }) => size(usage.total.bytes), "number"],
              [t("Quota"), ({ limits }) => describeLimit(limits, "bytes"), "number"],
              [
                t("Used"),
                ({ name, percent, nearly_full }) =>
                  typeof percent === "number" && (
                    <Bar label={name} value={percent} max={100} tone={nearly_full ? "bad" : undefined} />
                  ),
                "wide",
              ],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

function Computers({ user }: { user: string }): ReactNode {
  return (
    <Card title={t("Computers")}>
      <Loaded query={useAdmin("ListUserComputers", { user })}>
        {({ computers }) => (
          <Table
            label={t("Computers")}
            items={computers}
            id={({ access_key }) => access_key}
            empty={t("There is nothing here yet.")}
            columns={[
              [
                t("Name"),
                ({ name, access_key, last_contact }) => (
                  <>
                    <div>{visible(name) || access_key}</div>
                    <small>
                      {t("Last contact")} · {last_contact ? fullTime(last_contact) : t("Never")}
                    </small>
                  </>
                ),
                "wide",
              ],
              [
                t("Last refusal"),
                ({ refusal }) => refusal && `${fullTime(refusal.at)} · /${visible(refusal.path)} · ${refusal.message}`,
                "wide",
              ],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

/** A path is cut after 256 characters, perhaps within an escape. */
function decoded(path: string): string {
  try {
    return decodeURI(path);
  } catch {
    return path;
  }
}

function Refusals({ user }: { user: string }): ReactNode {
  const query = useEveryNode(["refusals", user], (node) => adminAt(node, "ListUserRefusals", { user }));
  return (
    <Card title={t("Failed requests")}>
      <Loaded query={query}>
        {({ responses, missing }) => (
          <>
            <MissingNodes missing={missing} />
            <Table
              label={t("Failed requests")}
              items={responses
                .flatMap(({ response }) => response.requests)
                .sort((a, b) => b.time.localeCompare(a.time))}
              id={({ request_id }) => request_id}
              empty={t("There is nothing here yet.")}
              columns={[
                [t("When"), ({ time }) => fullTime(time)],
                [t("Reason"), ({ error, status }) => error ?? status],
                [t("Details"), ({ operation, path }) => `${operation} ${visible(decoded(path))}`, "wide"],
              ]}
            />
          </>
        )}
      </Loaded>
    </Card>
  );
}

export function Diagnosis({ user }: { user: string }): ReactNode {
  return (
    <>
      <Quotas user={user} />
      {may("ListUserComputers") && <Computers user={user} />}
      {may("ListUserRefusals") && <Refusals user={user} />}
    </>
  );
}

export function mailingReset(user: string): Action {
  return {
    label: t("Mail a link for a new password"),
    title: user,
    call: "SendPasswordReset",
    description: t("The link goes to the confirmed address of the account. You do not see it."),
    command: () => ctl("user send-reset", user),
    run: async () => (
      <p>{t("A link was sent to {name}.", { name: (await admin("SendPasswordReset", { user })).email })}</p>
    ),
  };
}

export function restoringFor(user: string): Action {
  const restore = async (values: Values, isDryRun: boolean, signal: AbortSignal): Promise<string> => {
    const request = { user, bucket: values("bucket"), prefix: values("prefix"), minutes: Number(values("minutes")) };
    const { pages } = await allPages((place) => {
      signal.throwIfAborted();
      return admin("RestoreForUser", { ...request, dry_run: isDryRun, place });
    }, RESTORED_PAGES_MAX);
    const sum = (name: "restored" | "withheld" | "denied" | "unreadable"): number =>
      pages.reduce((total, page) => total + (page[name] ?? 0), 0);
    const [count, withheld, others] = [sum("restored"), sum("withheld"), sum("denied") + sum("unreadable")];
    const parts = [
      isDryRun ? t("Files to restore: {count, number}.", { count }) : t("Restored files: {count, number}.", { count }),
      withheld > 0 && t("Skipped, because other people would get access: {count, number}.", { count: withheld }),
      others > 0 && t("Skipped, because they are denied or unreadable: {count, number}.", { count: others }),
    ];
    return parts.filter(Boolean).join(" ");
  };
  return {
    label: t("Restore deleted files"),
    title: user,
    call: "RestoreForUser",
    fields: [
      { name: "bucket", label: t("Bucket"), initial: `user-${user}` },
      { name: "prefix", label: t("Path begins with"), isOptional: true },
      {
        name: "minutes",
        label: t("Deleted within the last"),
        options: [
          ["60", duration(3600)],
          ...[1, 7, 90].map((count): [string, string] => [String((count * DAY_S) / 60), days(count)]),
        ],
      },
    ],
    plan: (values, signal) => restore(values, true, signal),
    command: (values) =>
      ctl("user restore", user, `${values("bucket")}/${values("prefix")}`, ["--within", `${values("minutes")}m`]),
    run: async (values, { signal }) => <p>{await restore(values, false, signal)}</p>,
  };
}

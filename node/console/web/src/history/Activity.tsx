// Who has changed, moved, deleted or shared what in a space, and when.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link, Redirect } from "wouter";
import { navigate } from "wouter/use-browser-location";
import { own } from "../api/calls";
import type { FileEvent, FilePlace, Operation } from "../api/generated";
import { placePath, writerName } from "../files/names";
import { folderUrl, isFolder, parentOf, viewUrl } from "../files/paths";
import { resuming, showingSkipped, stopping, stopReason, undoing } from "../files/planned";
import { NoSpaces, SpaceChoice, useSpaces } from "../files/Spaces";
import { tActivity } from "../text/for-activity";
import { fullTime, visible } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { Icon, type IconName } from "../ui/Icon";
import { Card, Page, Search, useFilter } from "../ui/Page";
import { Loaded } from "../ui/States";

/** One line of the list. */
interface Change {
  time: string;
  user?: string | null;
  icon: IconName;
  what: string;
  where: string;
  href?: string;
  notes: Array<string | false>;
  actions: Array<Action | false>;
}

export function Activity({ bucket }: { bucket: string }): ReactNode {
  const spaces = useSpaces();
  const first = spaces.data?.[0]?.name;
  if (!bucket && first) return <Redirect replace to={`/activity/${first}`} />;
  const tools = bucket && (
    <>
      <SpaceChoice bucket={bucket} onChange={(name) => navigate(`/activity/${name}`)} />
      <Search label={t("Search")} />
    </>
  );
  return (
    <Page title={t("Activity")} tools={tools}>
      {bucket ? <Changes bucket={bucket} /> : <Loaded query={spaces}>{() => <NoSpaces icon="clock" />}</Loaded>}
    </Page>
  );
}

function pathIn(bucket: string, place?: FilePlace | null): string {
  if (!place) return tActivity("another space");
  return place.bucket === bucket && place.key ? visible(place.key) : placePath(place);
}

function trashUrl({ bucket, key }: FilePlace): string {
  return folderUrl({ bucket, key: isFolder(key) ? key : parentOf(key) }).replace("/files", "/trash");
}

function ofOperation(bucket: string, operation: Operation): Change {
  const { action, from, to, paths, files: count, state, stop_reason, undoes, undone_by } = operation;
  const isTransfer = action === "move" || action === "copy";
  // A move by a network drive may not have counted its files.
  const moved =
    count > 0 || state !== "done"
      ? tActivity("Moved {count, plural, one {# file} other {# files}}", { count })
      : tActivity("Moved");
  const what = {
    move: moved,
    copy: tActivity("Copied {count, plural, one {# file} other {# files}}", { count }),
    delete: tActivity("Deleted {count, plural, one {# file} other {# files}}", { count }),
  }[action as string];
  const shown = isTransfer ? to : from;
  return {
    time: operation.started,
    user: operation.author,
    icon: action === "delete" ? "trash" : "folder",
    what: what ?? tActivity("Restored {count, plural, one {# file} other {# files}}", { count }),
    where: isTransfer ? `${pathIn(bucket, from)} → ${pathIn(bucket, to)}` : pathIn(bucket, from),
    href: shown && !undone_by ? (action === "delete" ? trashUrl : viewUrl)(shown) : undefined,
    notes: [
      paths > 1 && tActivity("with {count, plural, one {# other item} other {# other items}}", { count: paths - 1 }),
      Boolean(undoes) && tActivity("as an undo"),
      state === "running" && tActivity("still running"),
      undone_by ? tActivity("undone") : stop_reason ? stopReason(stop_reason) : false,
    ],
    actions: [stopping, showingSkipped, resuming, undoing].map((make) => make(operation)),
  };
}

function ofEvent(bucket: string, { time, user, kind, path: key, files: count, recipient }: FileEvent): Change {
  const kinds: Record<FileEvent["kind"], [IconName, string]> = {
    written: ["upload", tActivity("Uploaded {count, plural, one {# file} other {# files}}", { count })],
    renamed: ["file", tActivity("Renamed {count, plural, one {# file} other {# files}}", { count })],
    deleted: ["trash", tActivity("Deleted {count, plural, one {# file} other {# files}}", { count })],
    shared: ["people", tActivity("Shared with {name}", { name: recipient ?? "" })],
    linked: ["link", tActivity("Made a link")],
  };
  const [[icon, what], place] = [kinds[kind], { bucket, key }];
  const href = (kind === "deleted" ? trashUrl : viewUrl)(place);
  return { time, user, icon, what, where: pathIn(bucket, place), href, notes: [], actions: [] };
}

function Line({ change: { time, user, icon, what, where, href, notes, actions } }: { change: Change }): ReactNode {
  return (
    <li className="row">
      <Icon name={icon} tone="quiet" />
      <span className="grow">
        <b>{what}</b> ·{" "}
        {href ? (
          <Link className="text" href={href}>
            {where}
          </Link>
        ) : (
          where
        )}
        <small className="below">
          {[user && writerName(user), fullTime(time), ...notes].filter(Boolean).join(" · ")}
        </small>
      </span>
      {actions.map((action) => action && <ActionButton key={action.label} action={action} />)}
    </li>
  );
}

function Changes({ bucket }: { bucket: string }): ReactNode {
  const filter = useFilter();
  const query = useQuery({
    queryKey: ["activity", bucket],
    queryFn: () => own("ListBucketActivity", { bucket }),
    refetchOnWindowFocus: false,
  });
  return (
    <Card title={placePath({ bucket, key: "" })}>
      <Loaded query={query}>
        {({ operations, events, truncated }) => {
          const all = [...operations.map((it) => ofOperation(bucket, it)), ...events.map((it) => ofEvent(bucket, it))];
          const changes = filter(all, ({ user, what, where }) => `${user ?? ""} ${what} ${where}`);
          return (
            <>
              <ul className="activity" aria-label={t("Activity")}>
                {changes
                  .sort((a, b) => b.time.localeCompare(a.time))
                  .map((change) => (
                    <Line key={`${change.time} ${change.user} ${change.what} ${change.where}`} change={change} />
                  ))}
              </ul>
              <p className="none">
                {changes.length === 0 && tActivity("No changes were found.")}{" "}
                {truncated && tActivity("There were more changes than are shown here.")}{" "}
                {tActivity("Deletions by other programs are listed for as long as their files are in the trash.")}
              </p>
            </>
          );
        }}
      </Loaded>
    </Card>
  );
}

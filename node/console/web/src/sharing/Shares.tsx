// The lists of what the person has shared and received.

import { type ReactNode, useEffect } from "react";
import { Link, Redirect } from "wouter";
import type { Share } from "../api/generated";
import { useOwn } from "../api/queries";
import type { Place } from "../api/s3";
import { placeName, placePath } from "../files/names";
import { isFolder, viewUrl } from "../files/paths";
import { useSpaces } from "../files/Spaces";
import { session } from "../session";
import { shortTime } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton, ActionMenu } from "../ui/actions";
import { Icon, Status } from "../ui/Icon";
import { Card, Page, useParameter } from "../ui/Page";
import { Loaded, Notice } from "../ui/States";
import { type Column, Table } from "../ui/Table";
import { accessOf, audienceOf, linkChange, linkCopy, newDropBox, placeOf, revocation } from "./actions";
import { markAsSeen } from "./NewShares";
import { SuspendedShares } from "./Suspended";

function columns(
  name: (place: Place) => string,
  other: Column<Share>,
  actions: (share: Share) => ReactNode,
): Array<Column<Share>> {
  const target = (share: Share): ReactNode => {
    const label = (
      <>
        <Icon name={isFolder(share.path) ? "folder" : "file"} tone="accent" />
        {name(placeOf(share))}
      </>
    );
    return share.site_url?.match(/^https?:/) ? (
      <a className="with-icon" href={`${share.site_url}/sharing/received?open=${encodeURIComponent(share.id)}`}>
        {label}
      </a>
    ) : (
      <Link className="with-icon" href={viewUrl(placeOf(share))}>
        {label}
      </Link>
    );
  };
  return [
    [t("Name"), target, "wide"],
    other,
    [t("Access"), access],
    [t("Ends"), ({ expires }) => (expires ? shortTime(expires) : t("Never"))],
    [t("Actions"), actions, "actions"],
  ];
}

function access(share: Share): ReactNode {
  if (share.site) return `${accessOf(share)} · ${t("At {site}", { site: share.site })}`;
  const warning = share.stopped ? t("Stopped") : share.waiting && t("Waiting for another site");
  return warning ? <Status tone="warn">{warning}</Status> : accessOf(share);
}

function declining(share: Share, managed: string[]): Action | false {
  if (share.site) return false;
  const isOwn = share.recipient === session.user;
  const description = isOwn
    ? t("You lose your access. The files stay with their owner.")
    : t("All members of the group lose their access. The files stay with their owner.");
  return (
    (isOwn || managed.includes(share.recipient ?? "")) && { ...revocation(share), label: t("Decline"), description }
  );
}

export function ReceivedShares(): ReactNode {
  // The mail about a share names it in this parameter, so its link survives a rename.
  const [query, wanted] = [useOwn("ListOwnShares"), useParameter("open")];
  const groups = useOwn("GetAccount").data?.user.groups ?? [];
  const managed = groups.filter(({ role }) => role === "manager").map(({ group }) => group);
  const all = query.data?.received;
  const opened = all?.find(({ id }) => id === wanted);
  useEffect(() => markAsSeen(opened ? [opened] : (all ?? [])), [all, opened]);
  if (opened && !opened.site) return <Redirect replace to={viewUrl(placeOf(opened))} />;
  return (
    <Page title={t("Shared with me")}>
      {wanted && all && !opened && (
        <Notice>
          {t("That share has ended or was changed. If it is not in this list, ask the person who shared it.")}
        </Notice>
      )}
      <Card title={t("Files and folders")}>
        <Loaded query={query}>
          {({ received }) => (
            <Table
              label={t("Shared with me")}
              items={received}
              id={({ id }) => id}
              empty={t("Nobody has shared anything with you yet.")}
              columns={columns(placeName, [t("Shared by"), ({ maker }) => maker], (share) => (
                <ActionButton action={declining(share, managed)} />
              ))}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

export function GivenShares(): ReactNode {
  const withQuota = useSpaces().data?.filter(({ isOwn, limits }) => isOwn && limits.bytes) ?? [];
  const audience = (share: Share): string =>
    audienceOf(share) +
    (share.openings_max
      ? ` · ${t("opened {done, number} of {total, number} times", { done: share.openings ?? 0, total: share.openings_max })}`
      : "");
  const actions = (share: Share): ReactNode => (
    <ActionMenu name={placeName(placeOf(share))} actions={[linkCopy(share), linkChange(share), revocation(share)]} />
  );
  return (
    <Page title={t("Shared by me")}>
      <SuspendedShares />
      <Card
        title={t("Shares and links")}
        tools={<ActionButton action={newDropBox(withQuota.map(({ name }) => name))} />}
      >
        <Loaded query={useOwn("ListOwnShares")}>
          {({ given }) => (
            <Table
              label={t("Shared by me")}
              items={given}
              id={({ id }) => id}
              empty={t("You have not shared anything. Select a file or folder, and choose “Share”.")}
              columns={columns(placePath, [t("Shared with"), audience, "wide"], actions)}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

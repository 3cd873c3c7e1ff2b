// The lists of what the person has shared and received.

import type { ReactNode } from "react";
import { Link } from "wouter";
import { own } from "../api/calls";
import type { Share } from "../api/generated";
import { useOwn } from "../api/queries";
import { isFolder, pathOf, viewUrl } from "../files/paths";
import { useSpaces } from "../files/Spaces";
import { session } from "../session";
import { shortTime, visible } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { Icon, Status } from "../ui/Icon";
import { Card, Page } from "../ui/Page";
import { Loaded } from "../ui/States";
import { type Column, Table } from "../ui/Table";
import { accessOf, audienceOf, newDropBox } from "./actions";

function columns(other: Column<Share>, action: (share: Share) => Action | false): Array<Column<Share>> {
  const target = ({ bucket, path }: Share): ReactNode => (
    <Link className="with-icon" href={viewUrl({ bucket, key: path })}>
      <Icon name={isFolder(path) ? "folder" : "file"} tone="accent" />
      {visible(pathOf({ bucket, key: path }))}
    </Link>
  );
  return [
    [t("Name"), target, "wide"],
    other,
    [t("Access"), (share) => (share.stopped ? <Status tone="warn">{t("Stopped")}</Status> : accessOf(share))],
    [t("Ends"), ({ expires }) => (expires ? shortTime(expires) : t("Never"))],
    [t("Actions"), (share) => <ActionButton action={action(share)} />, "actions"],
  ];
}

function ending({ id, bucket, path }: Share, label: string, description: string): Action {
  return {
    label,
    title: visible(pathOf({ bucket, key: path })),
    description,
    isDangerous: true,
    run: () => own("RevokeOwnShare", { id }),
  };
}

export function ReceivedShares(): ReactNode {
  const decline = (share: Share): Action | false =>
    share.recipient === session.user &&
    ending(share, t("Decline"), t("You lose your access. The files stay with their owner."));
  return (
    <Page title={t("Shared with me")}>
      <Card title={t("Folders")}>
        <Loaded query={useOwn("ListOwnShares")}>
          {({ received }) => (
            <Table
              label={t("Shared with me")}
              items={received}
              id={({ id }) => id}
              empty={t("Nobody has shared a folder with you yet.")}
              columns={columns([t("Shared by"), ({ maker }) => maker], decline)}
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
  const revoke = (share: Share): Action =>
    ending(share, t("Stop sharing"), t("This ends the access of: {name}", { name: audienceOf(share) }));
  return (
    <Page title={t("Shared by me")}>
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
              empty={t("You have not shared anything. Open a folder, and choose “Share folder”.")}
              columns={columns([t("Shared with"), audience], revoke)}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

// Tells an owner why shares are suspended, shows what they would open, and resumes them.

import type { ReactNode } from "react";
import { Link } from "wouter";
import { own } from "../api/calls";
import type { Share, SharePreview, SuspensionReason } from "../api/generated";
import { useOwn } from "../api/queries";
import { placeName, placePath } from "../files/names";
import { size } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton, ActionMenu } from "../ui/actions";
import { Icon } from "../ui/Icon";
import { Card } from "../ui/Page";
import { Table } from "../ui/Table";
import { audienceOf, placeOf, revocation } from "./actions";

const LISTED_MAX = 10;

function explanation(reason: SuspensionReason): string {
  return {
    departed: t("Its folder or file was renamed or deleted."),
    "foreign-file": t("A file has appeared there that may be private."),
    conflict: t("Two sites have changed it at the same time."),
    "lost-changes": t("Deleted files may be back after a failure."),
    recovered: t("Files were recovered there after a failure."),
    "deny-lifted": t("After a rename, an access rule no longer protects its files."),
  }[reason];
}

function Opened({ share, files, bytes, truncated, keys }: SharePreview): ReactNode {
  const facts = { person: audienceOf(share), name: placePath(placeOf(share)), count: files, size: size(bytes) };
  return (
    <>
      <p>{t("{person} gets access to {name}: {count, plural, one {# file} other {# files}}, {size}.", facts)}</p>
      {truncated && <p>{t("It has more files than were counted.")}</p>}
      <ul>
        {keys.slice(0, LISTED_MAX).map((key) => (
          <li key={key}>{key.slice(share.path.lastIndexOf("/") + 1)}</li>
        ))}
        {files > LISTED_MAX && <li>…</li>}
      </ul>
    </>
  );
}

function resumption(shares: Share[], label: string): Action {
  const [single] = shares.length === 1 ? shares : [];
  let previews: SharePreview[] = [];
  return {
    label,
    title: single ? placeName(placeOf(single)) : label,
    description: t("Check that these files are meant to be shared. Links keep their addresses."),
    fields: single ? [{ name: "path", label: t("Its present path"), initial: single.path }] : [],
    plan: async (values, signal) => {
      previews = [];
      for (const { id, path } of shares) {
        signal.throwIfAborted();
        previews.push(await own("PreviewOwnShare", { id, path: values("path") || path }));
      }
      return previews.map((preview) => <Opened key={preview.share.id} {...preview} />);
    },
    run: async (_, { signal, report }) => {
      for (const [done, { share }] of previews.entries()) {
        signal.throwIfAborted();
        report(done, previews.length);
        await own("ReinstateOwnShare", { id: share.id, path: share.path });
      }
    },
  };
}

export function SuspendedShares(): ReactNode {
  const shares = useOwn("ListOwnShares").data?.suspended ?? [];
  if (shares.length === 0) return null;
  const actions = (share: Share): ReactNode => (
    <div className="row">
      <ActionButton action={resumption([share], t("Share again"))} />
      <ActionMenu name={placeName(placeOf(share))} actions={[revocation(share)]} />
    </div>
  );
  return (
    <Card
      title={t("Suspended shares")}
      tools={<ActionButton action={shares.length > 1 && resumption(shares, t("Share all again"))} />}
    >
      <Table
        label={t("Suspended shares")}
        items={shares}
        id={({ id }) => id}
        empty=""
        columns={[
          [t("Name"), (share) => placePath(placeOf(share))],
          [t("Shared with"), audienceOf],
          [t("What happened"), ({ suspended }) => suspended && explanation(suspended), "wide"],
          [t("Actions"), actions, "actions"],
        ]}
      />
    </Card>
  );
}

export function SuspensionNotice(): ReactNode {
  const count = useOwn("ListOwnShares").data?.suspended?.length ?? 0;
  if (count === 0) return null;
  return (
    <div className="row news" role="status">
      <Icon name="people" tone="warn" />
      <span className="grow">
        {t("{count, plural, one {# share is} other {# shares are}} suspended until you confirm.", { count })}
      </span>
      <Link className="button small" href="/sharing/given">
        {t("Open")}
      </Link>
    </div>
  );
}

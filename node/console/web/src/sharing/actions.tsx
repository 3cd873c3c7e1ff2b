// Shares a folder with a person or group, and makes links and drop boxes.

import type { ReactNode } from "react";
import { own } from "../api/calls";
import type { LinkCreated, LinkOptions, Share } from "../api/generated";
import { useOwn } from "../api/queries";
import type { Place } from "../api/s3";
import { baseName, isFolder } from "../files/paths";
import { session, signIn } from "../session";
import { parseSize, shortTime, visible } from "../text/format";
import { t } from "../text/language";
import type { Action, Field, Values } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { lifetimeField, lifetimeS } from "../ui/fields";
import { Icon } from "../ui/Icon";
import { Incomplete } from "../ui/States";

export function audienceOf(share: Share): string {
  return share.recipient ?? (share.password ? t("Anyone with the link and its password") : t("Anyone with the link"));
}

export function accessOf({ access }: Share): string {
  return { read: t("Can read"), write: t("Can edit"), upload: t("Can send files") }[access];
}

/** The shares and links that reach a file or folder. */
export function Access({ place }: { place: Place }): ReactNode {
  const reaches = ({ bucket, path, access }: Share): boolean =>
    bucket === place.bucket &&
    access !== "upload" &&
    (isFolder(path) ? place.key.startsWith(path) : place.key === path);
  const query = useOwn("ListOwnShares");
  const shares = query.data?.given.filter(reaches) ?? [];
  if (shares.length === 0) return <Incomplete queries={[query]} />;
  return (
    <>
      <h3>{t("Shared with")}</h3>
      <ul className="access">
        {shares.map((share) => (
          <li key={share.id} className="row">
            <Icon name={share.recipient ? "people" : "link"} tone="quiet" />
            <span className="grow">{audienceOf(share)}</span>
            <span className="quiet">
              {accessOf(share)}
              {share.expires && ` · ${t("until {date}", { date: shortTime(share.expires) })}`}
            </span>
          </li>
        ))}
      </ul>
    </>
  );
}

function linkFields(when?: Field["when"]): Field[] {
  return [
    { ...lifetimeField("30", false), name: "link-days", when },
    {
      name: "password",
      label: t("Password"),
      type: "password",
      isOptional: true,
      hint: t("At least 12 characters"),
      when,
    },
    { name: "openings", label: t("How often it can be opened"), type: "number", isOptional: true, when },
  ];
}

function linkOptions(values: Values): LinkOptions {
  return {
    lifetime_s: lifetimeS(() => values("link-days")),
    password: values("password") || null,
    openings_max: values("openings") ? Number(values("openings")) : null,
  };
}

function NewLink({ created }: { created: LinkCreated }): ReactNode {
  return (
    <>
      <p>{t("Copy the link now. It is not shown again.")}</p>
      <Copy label={t("Link")} text={created.url} />
    </>
  );
}

export function sharing(place: Place, first: "person" | "link", label: string): Action {
  const title = t("Share {name}", { name: visible(baseName(place.key)) || place.bucket });
  if (session.user === null) {
    const description = t("Root cannot share. Invite a user under Operate, Accounts, and open the invitation.");
    return { label, title, description, run: async () => signIn() };
  }
  const isPerson = (values: Values): boolean => values("with") === "person";
  const withPerson: Array<[string, string]> = isFolder(place.key) ? [["person", t("A person or group")]] : [];
  return {
    label,
    title,
    description: <Access place={place} />,
    fields: [
      {
        name: "with",
        label: t("Share with"),
        initial: first,
        options: [...withPerson, ["link", t("Anyone with the link")]],
        hint: isFolder(place.key) ? undefined : t("To share with a person or group, share the folder."),
      },
      { name: "recipient", label: t("User name, group name or mail address"), when: isPerson },
      {
        name: "access",
        label: t("Access"),
        options: [
          ["read", t("Can read")],
          ["write", t("Can edit")],
        ],
        when: isPerson,
      },
      { ...lifetimeField(""), when: isPerson },
      ...linkFields((values) => !isPerson(values)),
    ],
    run: async (values) => {
      const { bucket, key } = place;
      if (!isPerson(values))
        return <NewLink created={await own("CreateLink", { bucket, path: key, options: linkOptions(values) })} />;
      const [recipient, write] = [values("recipient"), values("access") === "write"];
      await own("CreateShare", { bucket, folder: key, recipient, write, lifetime_s: lifetimeS(values) });
      return <Access place={place} />;
    },
  };
}

/** `withQuota` are the spaces that can take uploads through a link. */
export function newDropBox(withQuota: string[]): Action {
  const isNew = (values: Values): boolean => values("existing") === "";
  return {
    label: t("New drop box"),
    description: t("Anyone with the link can send you files, and cannot see any."),
    fields: [
      {
        name: "existing",
        label: t("Space"),
        options: [["", t("New space")], ...withQuota.map((name): [string, string] => [name, name])],
      },
      { name: "bucket", label: t("Name"), initial: `${session.user}-inbox`, when: isNew },
      { name: "bytes", label: t("Quota"), initial: "10 GB", when: isNew },
      ...linkFields(),
    ],
    run: async (values) => {
      const [bucket, bytes] = isNew(values)
        ? [values("bucket"), parseSize(values("bytes"))]
        : [values("existing"), null];
      return <NewLink created={await own("CreateDropBox", { bucket, bytes, options: linkOptions(values) })} />;
    },
  };
}

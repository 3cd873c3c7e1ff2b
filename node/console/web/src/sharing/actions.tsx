// Shares a file or folder with a person or group, and makes and changes links and drop boxes.

import type { ReactNode } from "react";
import { own } from "../api/calls";
import type { LinkCreated, LinkOptions, Share } from "../api/generated";
import { useOwn } from "../api/queries";
import type { Place } from "../api/s3";
import { placeName, spaceName } from "../files/names";
import { isFolder } from "../files/paths";
import { session, signIn } from "../session";
import { list, parseSize, shortTime } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionMenu, type Field, type Values } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { lifetimeField, lifetimeS } from "../ui/fields";
import { Icon } from "../ui/Icon";
import { Incomplete } from "../ui/States";
import { Suggestions } from "./Suggestions";

export function placeOf({ bucket, path }: Share): Place {
  return { bucket, key: path };
}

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
            <ActionMenu name={audienceOf(share)} actions={[linkCopy(share), linkChange(share), revocation(share)]} />
          </li>
        ))}
      </ul>
    </>
  );
}

export function revocation(share: Share): Action {
  return {
    label: t("Stop sharing"),
    title: placeName(placeOf(share)),
    description: t("This ends the access of: {name}", { name: audienceOf(share) }),
    isDangerous: true,
    run: () => own("RevokeOwnShare", { id: share.id }),
  };
}

export function linkChange({ id, recipient, password, expires }: Share): Action | false {
  if (recipient) return false;
  const [lifetime, unchanged] = [lifetimeField("", false), t("Unchanged")];
  const end = expires ? `${unchanged} (${t("until {date}", { date: shortTime(expires) })})` : unchanged;
  const removal: Array<[string, string]> = password ? [["remove", t("Remove the password")]] : [];
  return {
    label: t("Change link"),
    description: t(
      "The address stays the same. People who have it open keep their access for up to twelve hours after a change of the password.",
    ),
    fields: [
      { ...lifetime, options: [["", end], ...(lifetime.options ?? [])] },
      {
        name: "protection",
        label: t("Protection"),
        options: [["", unchanged], ["set", t("Set a password")], ...removal],
      },
      {
        name: "password",
        label: t("New password"),
        type: "password",
        hint: t("At least 12 characters"),
        when: (values) => values("protection") === "set",
      },
    ],
    run: (values) =>
      own("ChangeOwnLink", {
        id,
        lifetime_s: lifetimeS(values),
        password: values("protection") ? values("password") : null,
      }),
  };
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
  return <Copy label={t("Link")} text={created.url} />;
}

/** The site gives the URL only to the person who made the link. */
export function linkCopy({ id, recipient, maker }: Share): Action | false {
  const run = async (): Promise<ReactNode> => <NewLink created={await own("GetOwnLink", { id })} />;
  return !recipient && maker === session.user && { label: t("Copy link"), isImmediate: true, run };
}

/** Takes the place of `sharing` for the readers and writers of a group. */
export function askingManagers(group: string, label: string = t("Share")): Action {
  const run = async (): Promise<ReactNode> => {
    const { managers } = await own("ListGroupManagers", { group });
    return (
      <p>
        {t("Only the managers of {name} can share its files.", { name: group })}{" "}
        {managers.length > 0 ? t("Ask {name}.", { name: list(managers) }) : t("Ask an operator who they are.")}
      </p>
    );
  };
  return { label, isImmediate: true, run };
}

export function sharing(place: Place, label: string = t("Share")): Action {
  const title = t("Share {name}", { name: placeName(place) });
  if (session.user === null) {
    const description = t("Root cannot share. Invite a user under Operate, Accounts, and open the invitation.");
    return { label, title, description, run: async () => signIn() };
  }
  const isPerson = (values: Values): boolean => values("with") === "person";
  return {
    label,
    title,
    description: <Access place={place} />,
    fields: [
      {
        name: "with",
        label: t("Share with"),
        options: [
          ["person", t("A person or group")],
          ["link", t("Anyone with the link")],
        ],
      },
      {
        name: "recipient",
        label: t("User name, group name or mail address"),
        when: isPerson,
        render: (typed, onChange) => <Suggestions typed={typed} onChoose={onChange} />,
      },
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
      const share = await own("CreateShare", { bucket, folder: key, recipient, write, lifetime_s: lifetimeS(values) });
      return (
        <p>
          {t("{person} now finds “{name}” in their own files.", { person: audienceOf(share), name: placeName(place) })}
        </p>
      );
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
        options: [["", t("New space")], ...withQuota.map((name): [string, string] => [name, spaceName(name)])],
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

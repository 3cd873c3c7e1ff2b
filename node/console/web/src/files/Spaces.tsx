// The buckets of the person and of their groups. Root sees all buckets of the site.

import { type UseQueryResult, useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { navigate } from "wouter/use-browser-location";
import { admin, own } from "../api/calls";
import type { QuotaStatus } from "../api/generated";
import { useOwn } from "../api/queries";
import { type Place, s3 } from "../api/s3";
import { isRoot, session } from "../session";
import { covers } from "../sharing/affected";
import { count, size } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { Icon } from "../ui/Icon";
import { Card, Page, Search, useFilter } from "../ui/Page";
import { Empty, Loaded } from "../ui/States";
import { Table } from "../ui/Table";
import { spaceName } from "./names";
import { folderUrl } from "./paths";
import { putSetting } from "./settings";

const ABORT_UPLOADS =
  "<LifecycleConfiguration><Rule><ID>abort-unfinished-uploads</ID><Filter><Prefix></Prefix></Filter>" +
  "<Status>Enabled</Status><AbortIncompleteMultipartUpload><DaysAfterInitiation>14</DaysAfterInitiation>" +
  "</AbortIncompleteMultipartUpload></Rule></LifecycleConfiguration>";
const TRASH_DAYS = 7;

export type Space = QuotaStatus & { isOwn: boolean };

export function useSpaces(): UseQueryResult<Space[]> {
  const read = async (): Promise<Space[]> => {
    const { quotas } = await (isRoot() ? admin("ListBucketUsage") : own("GetOwnUsage"));
    const buckets = quotas.filter(({ kind }) => kind === "bucket");
    const rank = ({ name, isOwn }: Space): number => Number(!isOwn) + Number(name !== session.home);
    return buckets
      .map((space) => ({ ...space, isOwn: space.owner === (session.user ?? "root") }))
      .sort((a, b) => rank(a) - rank(b));
  };
  return useQuery({ queryKey: ["spaces"], queryFn: read, enabled: session.user !== null || isRoot() });
}

export interface Permissions {
  mayWrite: boolean;
  mayManage: boolean;
  /** The group that owns the space, if the person is a member of it. */
  group?: string;
}

/** What to tell a person who has no space at this site. A visitor may have some at their home site. */
function useNoSpacesText(): string {
  const home = useOwn("GetAccount").data?.user.home;
  return home && home !== session.site
    ? t("You have no spaces here. Those that are not replicated are at your home site, {site}.", { site: home })
    : t("There are no spaces here. Create one to store files.");
}

export function NoSpaces({ icon }: { icon: "trash" | "chart" | "clock" }): ReactNode {
  return <Empty icon={icon} title={useNoSpacesText()} />;
}

/** What to offer in a folder. A policy can allow more or less than this, and the server decides. */
export function usePermissions({ bucket, key }: Place): Permissions {
  const space = useSpaces().data?.find(({ name }) => name === bucket);
  const role = useOwn("GetAccount").data?.user.groups.find(({ group }) => group === space?.owner)?.role;
  const shares = useOwn("ListOwnShares").data?.received.filter((share) => share.bucket === bucket) ?? [];
  const mayManage = isRoot() || space?.isOwn === true || role === "manager";
  const isWritableShare = shares.some((share) => share.access === "write" && covers(share, { bucket, key }));
  return {
    group: role && (space?.owner ?? undefined),
    mayManage,
    mayWrite: mayManage || role === "writer" || isWritableShare || (!space && shares.length === 0),
  };
}

export function SpaceChoice({ bucket, onChange }: { bucket: string; onChange: (bucket: string) => void }): ReactNode {
  const names = new Set([...(useSpaces().data ?? []).map(({ name }) => name), bucket]);
  return (
    <select aria-label={t("Space")} value={bucket} onChange={(event) => onChange(event.target.value)}>
      {[...names].map((name) => (
        <option key={name} value={name}>
          {spaceName(name)}
        </option>
      ))}
    </select>
  );
}

function newSpace(): Action {
  return {
    label: t("New space"),
    description: t("A space is a top folder with its own settings. Its name must be unique at this site."),
    fields: [{ name: "name", label: t("Name"), hint: t("3 to 63 lower-case letters, digits and hyphens") }],
    run: async (values) => {
      const place = { bucket: values("name"), key: "" };
      const { quotas } = await (isRoot() ? admin("ListBucketUsage") : own("GetOwnUsage"));
      // S3 lets an owner create a bucket again, and its settings must not be replaced then.
      if (quotas.some(({ kind, name }) => kind === "bucket" && name === place.bucket)) {
        throw new Error(t("“{name}” exists already.", { name: place.bucket }));
      }
      await s3("PUT", place);
      await putSetting(place.bucket, "lifecycle", ABORT_UPLOADS);
      await (isRoot()
        ? admin("SetQuota", { kind: "bucket", name: place.bucket, set: {}, trash_days: TRASH_DAYS })
        : own("SetOwnTrashPeriod", { bucket: place.bucket, days: TRASH_DAYS }));
      navigate(folderUrl(place));
    },
  };
}

export function Spaces(): ReactNode {
  const [query, filter, noSpaces] = [useSpaces(), useFilter(), useNoSpacesText()];
  return (
    <Page title={t("All spaces")} tools={<Search label={t("Find a space")} />}>
      <Card title={t("Spaces")} tools={<ActionButton action={newSpace()} className="primary small" />}>
        <Loaded query={query}>
          {(spaces) => (
            <Table
              label={t("Spaces")}
              items={filter(spaces, ({ name }) => name)}
              id={({ name }) => name}
              empty={noSpaces}
              columns={[
                [
                  t("Name"),
                  ({ name, isOwn }) => (
                    <Link className="with-icon" href={folderUrl({ bucket: name, key: "" })}>
                      <Icon name={isOwn ? "folder" : "people"} tone="accent" />
                      {spaceName(name)}
                    </Link>
                  ),
                ],
                [t("Owner"), ({ owner }) => owner],
                [t("Files"), ({ usage }) => count(usage.current.objects), "number"],
                [t("Size"), ({ usage }) => size(usage.total.bytes), "number"],
              ]}
            />
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

// Shows what uses the person's quotas, and offers the ways to free space.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { navigate } from "wouter/use-browser-location";
import type { QuotaStatus } from "../api/generated";
import { useOwn } from "../api/queries";
import type { Entry } from "../files/FileList";
import { iconOf } from "../files/kinds";
import { useListing } from "../files/listing";
import { placeName, spaceName } from "../files/names";
import { viewUrl } from "../files/paths";
import { NoSpaces, type Space, SpaceChoice, usePermissions, useSpaces } from "../files/Spaces";
import { session } from "../session";
import { size } from "../text/format";
import { t } from "../text/language";
import { ActionButton } from "../ui/actions";
import { Icon } from "../ui/Icon";
import { Card, Page, useParameter, withParameters } from "../ui/Page";
import { Incomplete, Loaded } from "../ui/States";
import { Table } from "../ui/Table";
import { deleteOldVersions, describeThinning, discardUploads, readThinning, setThinning } from "./cleanup";
import { Fill } from "./Fill";

const LARGEST_SHOWN = 10;

export function Storage(): ReactNode {
  const [query, wanted, usage] = [useSpaces(), useParameter("space"), useOwn("GetOwnUsage")];
  const space = query.data?.find(({ name }) => name === wanted) ?? query.data?.[0];
  const owner = usage.data?.quotas.find(({ kind, name }) => kind !== "bucket" && name === space?.owner);
  const choice = space && (
    <SpaceChoice bucket={space.name} onChange={(name) => navigate(withParameters({ space: name }))} />
  );
  return (
    <Page title={t("Storage")} tools={choice}>
      <Loaded query={query}>
        {(spaces) =>
          space ? (
            <>
              <Incomplete queries={[usage]} />
              {owner && <OwnersQuota quota={owner} spaces={spaces.filter((other) => other.owner === owner.name)} />}
              <Parts space={space} />
              <Largest bucket={space.name} />
            </>
          ) : (
            <NoSpaces icon="chart" />
          )
        }
      </Loaded>
    </Page>
  );
}

function OwnersQuota({ quota, spaces }: { quota: QuotaStatus; spaces: Space[] }): ReactNode {
  return (
    <Card title={quota.name === session.user ? t("Your quota") : t("Group {name}", { name: quota.name })}>
      <Fill quota={quota} />
      {spaces.length > 1 && (
        <Table
          label={t("Spaces")}
          items={spaces.toSorted((a, b) => b.usage.total.bytes - a.usage.total.bytes)}
          id={({ name }) => name}
          empty=""
          columns={[
            [t("Space"), ({ name }) => <Link href={withParameters({ space: name })}>{spaceName(name)}</Link>, "wide"],
            [t("Used"), ({ usage }) => size(usage.total.bytes), "number"],
          ]}
        />
      )}
    </Card>
  );
}

function Parts({ space }: { space: Space }): ReactNode {
  const { name: bucket, usage, limits } = space;
  const { mayManage } = usePermissions({ bucket, key: "" });
  const thinning = useQuery({
    queryKey: ["thinning", bucket],
    queryFn: () => readThinning(bucket),
    enabled: mayManage,
  });
  const part = (title: string, bytes: number, more?: ReactNode): ReactNode => (
    <li aria-label={title}>
      <div className="row">
        <span className="grow">{title}</span>
        <b>{size(bytes)}</b>
      </div>
      <div className="row">{more}</div>
    </li>
  );
  return (
    <Card title={spaceName(bucket)} span={6}>
      {Boolean(limits.bytes ?? limits.objects) && <Fill quota={space} />}
      <Incomplete queries={[thinning]} />
      <ul className="parts">
        {part(t("Files"), usage.current.bytes)}
        {part(
          t("Old versions"),
          usage.old.bytes,
          mayManage && (
            <>
              {thinning.isSuccess && <small>{describeThinning(thinning.data)}</small>}
              <ActionButton action={usage.old.objects > 0 && deleteOldVersions(bucket)} />
              <ActionButton action={thinning.isSuccess && setThinning(bucket, thinning.data)} />
            </>
          ),
        )}
        {part(
          t("Unfinished uploads"),
          usage.uploads.bytes,
          <ActionButton
            action={mayManage && usage.uploads.bytes + usage.uploads.objects > 0 && discardUploads(bucket)}
          />,
        )}
        {part(t("Trash"), usage.trash.bytes, <small>{t("The trash does not count towards the quota.")}</small>)}
      </ul>
    </Card>
  );
}

function Largest({ bucket }: { bucket: string }): ReactNode {
  const { query, entries } = useListing({ bucket, key: "" }, "folder");
  const bytesOf = ({ file, facts }: Entry): number => file?.size ?? facts?.bytes ?? Number.MAX_VALUE;
  const title = t("Largest files and folders");
  const name = ({ key, file }: Entry): ReactNode => (
    <Link className="with-icon" href={viewUrl({ bucket, key })}>
      <Icon name={file ? iconOf(key) : "folder"} tone={file ? "quiet" : "accent"} />
      {placeName({ bucket, key })}
    </Link>
  );
  return (
    <Card title={title} span={6}>
      <Loaded query={query}>
        {() => (
          <Table
            label={title}
            items={entries.toSorted((a, b) => bytesOf(b) - bytesOf(a)).slice(0, LARGEST_SHOWN)}
            id={({ key }) => key}
            empty={t("There is nothing here yet.")}
            columns={[
              [t("Name"), name, "wide"],
              [
                t("Size"),
                (entry) => (bytesOf(entry) < Number.MAX_VALUE ? size(bytesOf(entry)) : t("Counting…")),
                "number",
              ],
            ]}
          />
        )}
      </Loaded>
    </Card>
  );
}

// Deleted files in their folders, and the files that two sites have changed at the same time.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link, Redirect } from "wouter";
import { navigate } from "wouter/use-browser-location";
import type { DeletedFile } from "../api/generated";
import type { Place } from "../api/s3";
import { iconOf } from "../files/kinds";
import { useListing } from "../files/listing";
import { placePath, writerName } from "../files/names";
import { folderUrl, isFolder, parentOf, viewUrl } from "../files/paths";
import { NoSpaces, SpaceChoice, useSpaces } from "../files/Spaces";
import { days, shortTime, size, visible } from "../text/format";
import { t } from "../text/language";
import { ActionButton } from "../ui/actions";
import { Icon } from "../ui/Icon";
import { Card, Page, Search, useFilter, useParameter } from "../ui/Page";
import { Incomplete, Loaded, Notice } from "../ui/States";
import { Table } from "../ui/Table";
import { listDeleted, restoration, restoreMany } from "./restore";

/** A deleted file, or a folder with the sums of what was deleted in it. */
type Item = Pick<DeletedFile, "key" | "size" | "removed" | "removed_by"> & { files: number };

function trashUrl(folder: Place): string {
  return folderUrl(folder).replace("/files", "/trash");
}

export function Trash({ folder }: { folder: Place }): ReactNode {
  const spaces = useSpaces();
  const first = spaces.data?.[0]?.name;
  if (!folder.bucket && first) return <Redirect replace to={`/trash/${first}`} />;
  const tools = folder.bucket && (
    <>
      <SpaceChoice bucket={folder.bucket} onChange={(bucket) => navigate(`/trash/${bucket}`)} />
      <Search label={t("Search")} />
    </>
  );
  return (
    <Page title={t("Deleted files")} tools={tools}>
      {folder.bucket ? (
        <>
          <Deleted folder={folder} />
          <Conflicts folder={folder} />
        </>
      ) : (
        <Loaded query={spaces}>{() => <NoSpaces icon="trash" />}</Loaded>
      )}
    </Page>
  );
}

/** The last deleted comes first. A search shows each file by itself. */
function itemsOf(files: DeletedFile[], prefix: string, isSearch: boolean): Item[] {
  const items = new Map<string, Item>();
  for (const file of files.filter(({ key }) => key !== prefix)) {
    const slash = isSearch ? -1 : file.key.indexOf("/", prefix.length);
    const key = slash < 0 ? file.key : file.key.slice(0, slash + 1);
    const item = items.get(key) ?? { key, size: 0, files: 0, removed: "", removed_by: null };
    item.size += file.size;
    item.files += Number(!isFolder(file.key));
    if (file.removed > item.removed) Object.assign(item, { removed: file.removed, removed_by: file.removed_by });
    items.set(key, item);
  }
  return [...items.values()].sort((a, b) => b.removed.localeCompare(a.removed));
}

function ItemName({ folder, item: { key, files } }: { folder: Place; item: Item }): ReactNode {
  const name = visible(key.slice(folder.key.length).replace(/\/$/, "")) || "/";
  if (!isFolder(key))
    return (
      <span className="with-icon">
        <Icon name={iconOf(key)} tone="quiet" />
        {name}
      </span>
    );
  return (
    <>
      <Link className="with-icon" href={trashUrl({ ...folder, key })}>
        <Icon name="folder" tone="accent" />
        {name}
      </Link>
      {files > 0 && (
        <span className="quiet"> · {t("{count, plural, one {# file} other {# files}}", { count: files })}</span>
      )}
    </>
  );
}

function Deleted({ folder }: { folder: Place }): ReactNode {
  const trashDays = useSpaces().data?.find(({ name }) => name === folder.bucket)?.trash_days;
  const [filter, text] = [useFilter(), useParameter("q").trim()];
  const query = useQuery({
    queryKey: ["trash", folder],
    queryFn: ({ signal }) => listDeleted(folder, signal),
    refetchOnWindowFocus: false,
  });
  const tools = (
    <>
      {folder.key && (
        <Link className="button small" href={trashUrl({ ...folder, key: parentOf(folder.key) })}>
          {t("Up one folder")}
        </Link>
      )}
      <ActionButton action={restoreMany(folder)} />
    </>
  );
  return (
    <Card title={placePath(folder)} tools={tools}>
      <Loaded query={query}>
        {({ files, isComplete }) => (
          <>
            {!isComplete && (
              <Notice>{t("There is more than is shown here. “Restore many files” reaches all of it.")}</Notice>
            )}
            <Table
              label={t("Trash")}
              items={itemsOf(
                filter(files, ({ key }) => key),
                folder.key,
                text !== "",
              )}
              id={({ key }) => key}
              empty={text ? t("No name matches “{text}”.", { text }) : t("The trash is empty.")}
              columns={[
                [
                  t("Name"),
                  (item) => (
                    <>
                      <ItemName folder={folder} item={item} />
                      {item.removed_by && (
                        <small className="below">{t("deleted by {name}", { name: writerName(item.removed_by) })}</small>
                      )}
                    </>
                  ),
                  "wide",
                ],
                [t("Deleted"), ({ removed }) => shortTime(removed), "number"],
                [t("Size"), (item) => size(item.size), "number"],
                [
                  t("Actions"),
                  ({ key }) => <ActionButton action={restoration({ ...folder, key }, files)} />,
                  "actions",
                ],
              ]}
            />
            <p className="none">
              {files.some(({ id }) => !id) ? (
                <Link className="text" href={`/account/storage?space=${folder.bucket}`}>
                  {t("Some of these are kept as old versions, and count towards the quota.")}
                </Link>
              ) : (
                Boolean(trashDays) && t("Deleted files are kept for {time}.", { time: days(trashDays ?? 0) })
              )}{" "}
              {t("To undo an overwrite, open the file and choose “Versions”.")}
            </p>
          </>
        )}
      </Loaded>
    </Card>
  );
}

function Conflicts({ folder }: { folder: Place }): ReactNode {
  const { query, entries, searched, isLoadingMore } = useListing(folder, "conflicts");
  if (!query.data?.pages[0]?.other_sites.length) return <Incomplete queries={[query]} />;
  return (
    <Card
      title={t("Changed at two sites")}
      tools={isLoadingMore && <small>{t("{count, number} searched so far", { count: searched })}</small>}
    >
      <Incomplete queries={[query]} />
      <Table
        label={t("Changed at two sites")}
        items={entries}
        id={({ key }) => key}
        empty={t("There are no conflicts.")}
        columns={[
          [t("File"), ({ key }) => visible(key), "wide"],
          [
            t("Actions"),
            ({ key }) => (
              <Link className="button small" href={viewUrl({ ...folder, key }, "versions")}>
                {t("Choose a version")}
              </Link>
            ),
            "actions",
          ],
        ]}
      />
    </Card>
  );
}

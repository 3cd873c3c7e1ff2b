// The view of a folder: its tools, its list, and the details of one file.

import { Fragment, type ReactNode, useState } from "react";
import { Button, Menu, MenuItem, MenuTrigger, Popover } from "react-aria-components";
import { Link } from "wouter";
import { navigate } from "wouter/use-browser-location";
import { ENTRIES_MAX } from "../api/listing";
import type { Place } from "../api/s3";
import { sharing } from "../sharing/actions";
import { visible } from "../text/format";
import { t } from "../text/language";
import { ActionButton, ActionMenu, openAction } from "../ui/actions";
import { Icon } from "../ui/Icon";
import { Header, Search, useParameter, withParameters } from "../ui/Page";
import { Empty, Loaded, Loading, Notice } from "../ui/States";
import { type Chosen, chooseFiles, DropTarget } from "../uploads/choose";
import { deletion, newFolder, type Selection, upload } from "./actions";
import { Details } from "./Details";
import { type Entry, FileList } from "./FileList";
import { type Listing, useListing } from "./listing";
import { moving, renaming } from "./moves";
import { baseName, folderUrl, parentOf, pathOf, zipUrl } from "./paths";
import { type Permissions, usePermissions, useSpaces } from "./Spaces";
import { bucketActions } from "./settings";

/** Proxies accept longer URLs only if they are told to. */
const URL_CHARS_MAX = 7000;

export function Folder({ folder }: { folder: Place }): ReactNode {
  const [search, fileName, isFull] = [useParameter("q").trim(), useParameter("file"), useParameter("size") === "full"];
  const listing = useListing(folder, search ? "tree" : "folder", search);
  const [selected, setSelected] = useState(new Set<string>());
  const [permissions, spaces] = [usePermissions(folder), useSpaces().data];
  const first = listing.query.data?.pages[0];
  const trashDays = spaces?.find(({ name }) => name === folder.bucket)?.trash_days;
  const select = (entries: Entry[]): Selection => ({ bucket: folder.bucket, entries, isHome: first?.is_home ?? false });
  const selection = select(selected.size > 0 ? listing.entries.filter(({ key }) => selected.has(key)) : []);
  const current = fileName && folder.key + fileName;

  const urlOf = ({ key, file }: Entry): string =>
    file ? withParameters({ file: key.slice(folder.key.length) }) : folderUrl({ ...folder, key });
  const onCommand = (command: "delete" | "rename" | "up" | "close", entry?: Entry): void => {
    if (command === "up") navigate(folder.key ? folderUrl({ ...folder, key: parentOf(folder.key) }) : "/files");
    else if (command === "close") navigate(withParameters({ file: "" }));
    else if (!entry || !permissions.mayWrite) return;
    else if (command === "rename") openAction.set(renaming(select([entry])));
    else openAction.set(deletion(selection.entries.length > 0 ? selection : select([entry]), trashDays));
  };
  const send = (chosen: Chosen[]): void => void upload(folder, chosen);
  const entry = current ? listing.entries.find(({ key }) => key === current) : undefined;
  const ofFile = entry && permissions.mayWrite && select([entry]);
  return (
    <>
      <Header title={visible(baseName(folder.key)) || folder.bucket} heading={<Breadcrumbs folder={folder} />}>
        <Search label={t("Search here and below")} />
      </Header>
      <div className={`split ${current && "with-details"} ${current && isFull ? "full" : ""}`}>
        <div className="list">
          <Tools {...{ folder, listing, selection, permissions, send }} />
          <Loaded query={listing.query}>
            {() =>
              listing.entries.length === 0 ? (
                <NoEntries search={search} isLoading={listing.isLoadingMore} mayWrite={permissions.mayWrite} />
              ) : (
                <FileList
                  {...{ folder, selected, current, urlOf, onCommand }}
                  entries={listing.entries}
                  otherSites={first?.other_sites ?? []}
                  onSelect={setSelected}
                  onOpen={(opened) => navigate(urlOf(opened))}
                />
              )
            }
          </Loaded>
          {listing.isCut && (
            <Notice>
              {t("Only the first {count, number} items are shown. Search to find the others.", { count: ENTRIES_MAX })}
            </Notice>
          )}
        </div>
        {current && (
          <Details
            key={current}
            place={{ ...folder, key: current }}
            actions={
              ofFile
                ? [
                    renaming(ofFile),
                    moving(ofFile, folder, spaces?.map(({ name }) => name) ?? []),
                    deletion(ofFile, trashDays),
                  ]
                : []
            }
          />
        )}
      </div>
      {permissions.mayWrite && (
        <DropTarget label={() => t("Upload to {name}", { name: visible(pathOf(folder)) })} onChosen={send} />
      )}
    </>
  );
}

function Breadcrumbs({ folder }: { folder: Place }): ReactNode {
  const above: string[] = [];
  for (let key = folder.key; key !== ""; ) {
    key = parentOf(key);
    above.unshift(key);
  }
  const name = (key: string): string => (key ? visible(baseName(key)) || "/" : folder.bucket);
  return (
    <>
      {above.map((key) => (
        <Fragment key={key}>
          <Link href={folderUrl({ ...folder, key })}>{name(key)}</Link>
          <span className="separator"> / </span>
        </Fragment>
      ))}
      {name(folder.key)}
    </>
  );
}

function NoEntries({
  search,
  isLoading,
  mayWrite,
}: {
  search: string;
  isLoading: boolean;
  mayWrite: boolean;
}): ReactNode {
  if (isLoading) return <Loading />;
  if (search) return <Empty icon="search" title={t("No name here or below contains “{text}”.", { text: search })} />;
  return (
    <Empty icon="folder" title={t("This folder is empty")}>
      {mayWrite && <p>{t("Drop files or folders here")}</p>}
    </Empty>
  );
}

interface ToolsProps {
  folder: Place;
  listing: Listing;
  selection: Selection;
  permissions: Permissions;
  send: (chosen: Chosen[]) => void;
}

function Tools({ folder, listing, selection, permissions, send }: ToolsProps): ReactNode {
  const [spaces, search] = [useSpaces().data ?? [], useParameter("q").trim()];
  const trashDays = spaces.find(({ name }) => name === folder.bucket)?.trash_days;
  const [chosen, total] = [selection.entries, listing.entries.length];
  const isWhole = chosen.length === 0 || (chosen.length === total && !search && !listing.query.hasNextPage);
  const zip = zipUrl(folder, isWhole ? [] : chosen.map(({ key }) => key));
  const { mayWrite, mayManage } = listing.query.data ? permissions : { mayWrite: false, mayManage: false };
  return (
    <div className="row tools">
      {chosen.length === 0 && mayWrite && (
        <>
          <MenuTrigger>
            <Button className="primary">
              <Icon name="upload" />
              {t("Upload")}
            </Button>
            <Popover className="popover" placement="bottom start">
              <Menu>
                <MenuItem onAction={() => chooseFiles("files", send)}>{t("Choose files")}</MenuItem>
                <MenuItem onAction={() => chooseFiles("folder", send)}>{t("Choose a folder")}</MenuItem>
              </Menu>
            </Popover>
          </MenuTrigger>
          <ActionButton className="" action={newFolder(folder)} />
        </>
      )}
      {chosen.length === 0 && mayManage && (
        <ActionButton className="" icon="people" action={sharing(folder, t("Share folder"))} />
      )}
      {total > 0 &&
        (zip.length <= URL_CHARS_MAX ? (
          <a className="button" href={zip} download>
            <Icon name="download" />
            {t("Download as zip")}
          </a>
        ) : (
          <small>{t("Select fewer items for a zip, or download the whole folder.")}</small>
        ))}
      {chosen.length > 0 && mayWrite && (
        <>
          <ActionButton
            className=""
            action={moving(
              selection,
              folder,
              spaces.map(({ name }) => name),
            )}
          />
          <ActionButton className="" action={chosen.length === 1 && renaming(selection)} />
          <ActionButton className="" icon="trash" action={deletion(selection, trashDays)} />
        </>
      )}
      {chosen.length === 0 && folder.key === "" && mayManage && (
        <ActionMenu name={folder.bucket} actions={bucketActions(folder.bucket, trashDays ?? 0)} />
      )}
      <span className="quiet end" role="status">
        {[
          listing.query.data && t("{count, plural, one {# item} other {# items}}", { count: total }),
          chosen.length > 0 && t("{count, number} selected", { count: chosen.length }),
          listing.isLoadingMore &&
            (search ? t("{count, number} searched so far", { count: listing.searched }) : t("Loading")),
        ]
          .filter(Boolean)
          .join(" · ")}
      </span>
    </div>
  );
}

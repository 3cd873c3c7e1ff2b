// The view of a folder: its tools, its list, and the details of one file.

import { type ReactNode, useMemo, useState } from "react";
import { Button, Menu, MenuItem, MenuTrigger, Popover } from "react-aria-components";
import { Link } from "wouter";
import { navigate } from "wouter/use-browser-location";
import { ENTRIES_MAX } from "../api/listing";
import type { Place } from "../api/s3";
import { session } from "../session";
import { askingManagers, sharing } from "../sharing/actions";
import { list } from "../text/format";
import { t } from "../text/language";
import { ActionButton, ActionMenu, openAction } from "../ui/actions";
import { ContextMenu, type OpenMenu } from "../ui/ContextMenu";
import { Icon } from "../ui/Icon";
import { Header, Search, useParameter, withParameters } from "../ui/Page";
import { Empty, Loaded, Loading, Notice } from "../ui/States";
import { type Chosen, chooseFiles, DropTarget } from "../uploads/choose";
import { upload } from "../uploads/start";
import { deletion, newFolder, type Selection } from "./actions";
import { Breadcrumbs } from "./Breadcrumbs";
import { placeOfEntry } from "./Cells";
import { Details } from "./Details";
import { type Elsewhere, useElsewhere } from "./elsewhere";
import { type Entry, FileList } from "./FileList";
import { keeping } from "./keeping";
import { type Listing, useListing } from "./listing";
import { actionsOn, downloading } from "./menu";
import { renaming } from "./moves";
import { placeName } from "./names";
import { folderUrl, isFolder, parentOf, placeAt, viewUrl, zipUrl } from "./paths";
import { type Permissions, type Space, usePermissions, useSpaces } from "./Spaces";
import { bucketActions } from "./settings";

/** Proxies accept longer URLs only if they are told to. */
const URL_CHARS_MAX = 7000;

export function Folder({ folder }: { folder: Place }): ReactNode {
  const [search, fileName, isFull] = [useParameter("q").trim(), useParameter("file"), useParameter("size") === "full"];
  const listing = useListing(folder, search ? "tree" : "folder", search);
  const [selected, setSelected] = useState(new Set<string>());
  const [menu, setMenu] = useState<OpenMenu>();
  const [permissions, elsewhere] = [usePermissions(folder), useElsewhere(folder, search)];
  const entries = useMemo(() => [...listing.entries, ...elsewhere.entries], [listing.entries, elsewhere.entries]);
  const first = listing.query.data?.pages[0];
  const space = useSpaces().data?.find(({ name }) => name === folder.bucket);
  const select = (entries: Entry[]): Selection => ({ bucket: folder.bucket, entries });
  const selection = select(selected.size > 0 ? listing.entries.filter(({ key }) => selected.has(key)) : []);
  const current = fileName && folder.key + fileName;

  const urlOf = (entry: Entry): string =>
    entry.file && !entry.elsewhere
      ? withParameters({ file: entry.key.slice(folder.key.length) })
      : viewUrl(placeOfEntry(folder, entry));
  /** A gesture on a selected entry applies to the whole selection. */
  const withEntry = (entry: Entry): Selection => (selected.has(entry.key) ? selection : select([entry]));
  const onMenu = (entry: Entry, x: number, y: number): void => {
    const [place, chosen] = [placeOfEntry(folder, entry), entry.elsewhere ? select([]) : withEntry(entry)];
    const ofOne = [
      { label: t("Open"), onPress: () => navigate(urlOf(entry)) },
      downloading(place),
      isFolder(place.key) && !entry.elsewhere && !search && permissions.mayManage && keeping(place, first),
      !isFolder(place.key) && { label: t("Versions"), onPress: () => navigate(viewUrl(place, "versions")) },
    ];
    const actions = [...(chosen.entries.length > 1 ? [] : ofOne), ...actionsOn(chosen, folder, permissions, space)];
    setMenu({ name: placeName(place), actions, x, y });
  };
  const onCommand = (command: "delete" | "rename" | "up" | "close", entry?: Entry): void => {
    if (command === "up") navigate(folder.key ? folderUrl({ ...folder, key: parentOf(folder.key) }) : "/files");
    else if (command === "close") navigate(withParameters({ file: "" }));
    else if (!entry || entry.elsewhere || !permissions.mayWrite) return;
    else if (command === "rename") openAction.set(renaming(select([entry])));
    else openAction.set(deletion(selection.entries.length > 0 ? selection : select([entry]), space));
  };
  const targetAt = (path?: string): Place => (path ? placeAt(path) : folder);
  const send = (chosen: Chosen[], path?: string): void => void upload(targetAt(path), chosen);
  const opened = select(current ? listing.entries.filter(({ key }) => key === current) : []);
  return (
    <>
      <Header title={placeName(folder)} heading={<Breadcrumbs folder={folder} />}>
        <Search label={session.user === null ? t("Search") : t("Search all files")} />
      </Header>
      <div className={`split ${current && "with-details"} ${current && isFull ? "full" : ""}`}>
        <div className="list">
          <Tools {...{ folder, space, listing, elsewhere, selection, permissions, send }} />
          <Loaded query={listing.query}>
            {() =>
              entries.length === 0 ? (
                <NoEntries
                  search={search}
                  isLoading={listing.isLoadingMore || elsewhere.isSearching}
                  mayWrite={permissions.mayWrite}
                />
              ) : (
                <FileList
                  {...{ folder, selected, current, entries, urlOf, onCommand, onMenu }}
                  isSearch={search !== ""}
                  dragged={permissions.mayWrite ? withEntry : undefined}
                  otherSites={first?.other_sites ?? []}
                  kept={first?.kept}
                  onSelect={setSelected}
                  onOpen={(entry) => navigate(urlOf(entry))}
                />
              )
            }
          </Loaded>
          {elsewhere.incomplete.length > 0 && (
            <Notice>
              {t("Not all of {name} was searched. Open it, and search there.", { name: list(elsewhere.incomplete) })}
            </Notice>
          )}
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
            actions={actionsOn(opened, folder, { mayWrite: permissions.mayWrite, mayManage: false }, space)}
          />
        )}
      </div>
      {menu && <ContextMenu menu={menu} onClose={() => setMenu(undefined)} />}
      {permissions.mayWrite && (
        <DropTarget label={(path) => t("Upload to {name}", { name: placeName(targetAt(path)) })} onChosen={send} />
      )}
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
  if (search) return <Empty icon="search" title={t("No name matches “{text}”.", { text: search })} />;
  return (
    <Empty icon="folder" title={t("This folder is empty")}>
      {mayWrite && <p>{t("Drop files or folders here")}</p>}
    </Empty>
  );
}

interface ToolsProps {
  folder: Place;
  space?: Space;
  listing: Listing;
  elsewhere: Elsewhere;
  selection: Selection;
  permissions: Permissions;
  send: (chosen: Chosen[]) => void;
}

function Tools({ folder, space, listing, elsewhere, selection, permissions, send }: ToolsProps): ReactNode {
  const search = useParameter("q").trim();
  const [chosen, total] = [selection.entries, listing.entries.length];
  const isWhole = chosen.length === 0 || (chosen.length === total && !search && !listing.query.hasNextPage);
  const zip = zipUrl(folder, isWhole ? [] : chosen.map(({ key }) => key));
  const { mayWrite, mayManage, group }: Permissions = listing.query.data
    ? permissions
    : { mayWrite: false, mayManage: false };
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
      {chosen.length === 0 && !mayManage && group && (
        <ActionButton className="" icon="people" action={askingManagers(group, t("Share folder"))} />
      )}
      {chosen.length === 0 && folder.key === "" && mayManage && group && (
        <Link className="button" href="/account">
          {t("Members")}
        </Link>
      )}
      {(search ? chosen.length : total) > 0 &&
        (zip.length <= URL_CHARS_MAX ? (
          <a className="button" href={zip} download>
            <Icon name="download" />
            {t("Download as zip")}
          </a>
        ) : (
          <small>{t("Select fewer items for a zip, or download the whole folder.")}</small>
        ))}
      {actionsOn(selection, folder, permissions, space).map((action) => (
        <ActionButton key={action.label} className="" action={action} />
      ))}
      {chosen.length === 0 && folder.key === "" && mayManage && (
        <ActionMenu
          name={placeName(folder)}
          actions={[
            keeping(folder, listing.query.data?.pages[0]),
            ...bucketActions(folder.bucket, space?.trash_days ?? 0),
          ]}
        />
      )}
      <span className="quiet end" role="status">
        {[
          listing.query.data &&
            t("{count, plural, one {# item} other {# items}}", { count: total + elsewhere.entries.length }),
          chosen.length > 0 && t("{count, number} selected", { count: chosen.length }),
          elsewhere.isSearching && t("Searching other spaces…"),
          listing.isLoadingMore &&
            (search ? t("{count, number} searched so far", { count: listing.searched }) : t("Loading")),
        ]
          .filter(Boolean)
          .join(" · ")}
      </span>
    </div>
  );
}

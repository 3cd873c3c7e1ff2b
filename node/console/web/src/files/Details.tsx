// The panel of one file: its preview, copies, access, versions, and how to open it in code.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { Link } from "wouter";
import { RequestError } from "../api/errors";
import { type FolderPage, type ListedFile, listPage } from "../api/listing";
import { type Place, s3Url } from "../api/s3";
import { Versions } from "../history/Versions";
import { session } from "../session";
import { Access, sharing } from "../sharing/actions";
import { count, fullTime, size, visible } from "../text/format";
import { t } from "../text/language";
import { command } from "../text/shell";
import { ActionButton, ActionMenu, type MenuEntry } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { Icon } from "../ui/Icon";
import { useTab, withParameters } from "../ui/Page";
import { Loaded, Notice } from "../ui/States";
import { Facts } from "../ui/Table";
import { chooseFiles } from "../uploads/choose";
import { uploads } from "../uploads/queue";
import { CopiesBySite, isOnTheWay } from "./Copies";
import { kindOf } from "./kinds";
import { placePath, writerName } from "./names";
import { Preview } from "./Preview";
import { baseName, pathOf } from "./paths";
import { usePermissions } from "./Spaces";

const ON_THE_WAY_REFRESH_MS = 2000;

async function describe(place: Place): Promise<FolderPage & { file: ListedFile }> {
  const page = await listPage(place, "folder", {});
  const file = page.files.find(({ key }) => key === place.key);
  if (!file) throw new RequestError(404, "NoSuchKey", "");
  return { ...page, file, files: [] };
}

function replacing(place: Place, { etag }: ListedFile): MenuEntry {
  const onPress = (): void => chooseFiles("file", ([chosen]) => chosen && uploads.add(place, chosen.file, etag));
  return { label: t("Upload a new version"), onPress };
}

export function Details({ place, actions }: { place: Place; actions: MenuEntry[] }): ReactNode {
  const [name, permissions] = [visible(baseName(place.key)), usePermissions(place)];
  const [tab, tabs] = useTab("tab", { preview: t("Preview"), details: t("Details"), versions: t("Versions") });
  const query = useQuery({
    queryKey: ["file", place],
    queryFn: () => describe(place),
    refetchInterval: ({ state }) => isOnTheWay(state.data?.file.copies ?? null) && ON_THE_WAY_REFRESH_MS,
  });
  return (
    <aside aria-label={name}>
      <div className="row">
        <h2>{name}</h2>
        <Link
          className="button bare square end"
          href={withParameters({ file: "", size: "", tab: "" })}
          aria-label={t("Close")}
        >
          <Icon name="close" />
        </Link>
      </div>
      <Loaded query={query}>
        {({ file, other_sites }) => (
          <>
            <small>
              {size(file.size)} · {fullTime(file.mtime_ms)}
              {file.writer && ` · ${t("Changed by {name}", { name: writerName(file.writer) })}`}
            </small>
            <div className="row buttons-of-file">
              <ActionButton className="" icon="people" action={permissions.mayManage && sharing(place)} />
              <a className="button" href={s3Url(place)} download>
                <Icon name="download" />
                {t("Download")}
              </a>
              <ActionMenu name={name} actions={[permissions.mayWrite && replacing(place, file), ...actions]} />
            </div>
            {file.copies?.has_conflict && (
              <Notice>
                {t("Two sites changed this file at the same time. Choose the version to keep under “Versions”.")}
              </Notice>
            )}
            {tabs}
            {tab === "preview" && <Preview key={file.etag} place={place} file={file} />}
            {tab === "details" && (
              <>
                <Properties place={place} file={file} />
                {other_sites.length > 0 && (
                  <>
                    <h3>{t("Copies")}</h3>
                    <CopiesBySite copies={file.copies} otherSites={other_sites} />
                  </>
                )}
                {permissions.mayManage && <Access place={place} />}
                <Snippets place={place} />
              </>
            )}
            {tab === "versions" && (
              <Versions
                place={place}
                mayWrite={permissions.mayWrite}
                hasConflict={file.copies?.has_conflict ?? false}
              />
            )}
          </>
        )}
      </Loaded>
    </aside>
  );
}

function Properties({ place, file }: { place: Place; file: ListedFile }): ReactNode {
  return (
    <Facts
      facts={[
        [t("Path"), placePath(place)],
        [t("Size in bytes"), count(file.size)],
        [t("Changed"), fullTime(file.mtime_ms)],
        [t("Uploaded"), fullTime(file.modified_ms)],
      ]}
    />
  );
}

function Snippets({ place }: { place: Place }): ReactNode {
  const path = pathOf(place);
  const davs =
    session.grid_url &&
    `${session.grid_url.replace(/^https/, "davs")}/${path.split("/").map(encodeURIComponent).join("/")}`;
  const isRootFile = kindOf(place.key) === "root";
  const snippets: Record<string, string> = {
    ...(isRootFile && { uproot: `uproot.open(${JSON.stringify(`s3://${path}`)})` }),
    ...(isRootFile && davs && { ROOT: `TFile::Open(${JSON.stringify(davs)})` }),
    rclone: command("rclone", "copy", `mucura:${path}`, "."),
    "aws-cli": command("aws", "s3", "cp", `s3://${path}`, "."),
    ...(davs && { gfal: command("gfal-copy", davs, ".") }),
  };
  const [tool, tools] = useTab("tool", Object.fromEntries(Object.keys(snippets).map((name) => [name, name])));
  return (
    <>
      <h3>{t("Use it in code")}</h3>
      <div className="chips">{tools}</div>
      <Copy text={snippets[tool] ?? ""} />
    </>
  );
}

// The folder or the file that a link leads to.

import { type ReactNode, useEffect, useState } from "react";
import { ENTRIES_MAX, type ListedFile, listPage } from "../api/listing";
import { iconOf } from "../files/kinds";
import { Viewer } from "../files/Preview";
import { baseName, isFolder, parentOf } from "../files/paths";
import { nameOrder, shortTime, size, visible } from "../text/format";
import { t } from "../text/language";
import { Icon } from "../ui/Icon";
import { Empty, Loading } from "../ui/States";
import { Table } from "../ui/Table";
import { type FileView, type FolderView, urlOf, type Visit } from "./visit";

function Heading({ visit, facts = [], children }: { visit: Visit; facts?: string[]; children: ReactNode }): ReactNode {
  return (
    <div className="row">
      <div className="title">
        <h1>{visible(visit.title)}</h1>
        <p className="quiet">{[t("Shared by {name}", { name: visit.sender }), ...facts].join(" · ")}</p>
      </div>
      {isFolder(visit.prefix) && visit.rest && (
        <a className="button" href={urlOf(visit, parentOf(visit.rest))}>
          {t("Up one folder")}
        </a>
      )}
      {children}
    </div>
  );
}

export function LinkedFile({ visit, view: { file, download } }: { visit: Visit; view: FileView }): ReactNode {
  return (
    <>
      <Heading visit={visit} facts={[size(file.size), shortTime(file.mtime_ms)]}>
        <a className="button primary" href={download}>
          <Icon name="download" />
          {t("Download")}
        </a>
      </Heading>
      {file.size > 0 ? (
        <Viewer place={{ bucket: visit.bucket, key: file.key }} file={file} />
      ) : (
        <Empty icon="file" title={t("This file is empty")} />
      )}
    </>
  );
}

/** Adds the further pages of a folder, because only the whole list can be sorted. `next` is set if some are left. */
async function withFurtherPages({ bucket, prefix, rest }: Visit, first: FolderView): Promise<FolderView> {
  const [key, view] = [prefix + rest, structuredClone(first)];
  while (view.next !== null && view.folders.length + view.files.length < ENTRIES_MAX) {
    const page = await listPage({ bucket, key }, "folder", { marker: key + view.next }).catch(() => undefined);
    if (!page) break;
    view.folders.push(...page.folders);
    view.files.push(...page.files);
    view.next = page.next?.slice(key.length) ?? null;
  }
  return view;
}

export function LinkedFolder({ visit, view }: { visit: Visit; view: FolderView }): ReactNode {
  const [whole, setWhole] = useState(view.next === null ? view : undefined);
  useEffect(() => void withFurtherPages(visit, view).then(setWhole), [visit, view]);
  return whole ? <FolderTable visit={visit} view={whole} /> : <Loading />;
}

function FolderTable({ visit, view }: { visit: Visit; view: FolderView }): ReactNode {
  const [order, here] = [nameOrder(), urlOf(visit, visit.rest)];
  const entries: Array<{ key: string; file?: ListedFile }> = [
    ...view.folders.toSorted(order).map((key) => ({ key })),
    ...view.files.toSorted((a, b) => order(a.key, b.key)).map((file) => ({ key: file.key, file })),
  ];
  const url = (key: string): string => urlOf(visit, key.slice(visit.prefix.length));
  const name = (key: string): ReactNode => (
    <a className="with-icon" href={url(key)}>
      {isFolder(key) ? <Icon name="folder" tone="accent" /> : <Icon name={iconOf(key)} tone="quiet" />}
      {visible(baseName(key)) || "/"}
    </a>
  );
  const download = (key: string): ReactNode => (
    <a
      className="button small square"
      href={`${url(key)}?download`}
      aria-label={t("Download {name}", { name: visible(baseName(key)) })}
    >
      <Icon name="download" />
    </a>
  );
  return (
    <>
      <Heading visit={visit}>
        {entries.length > 0 && (
          <a className="button primary" href={`${here}?zip`}>
            <Icon name="download" />
            {t("Download as zip")}
          </a>
        )}
      </Heading>
      <Table
        label={t("Files")}
        items={entries}
        id={({ key }) => key}
        empty={t("There are no files here. If you expected some, ask {name}.", { name: visit.sender })}
        columns={[
          [t("Name"), ({ key }) => name(key), "wide"],
          [t("Size"), ({ file }) => file && size(file.size), "number"],
          [t("Changed"), ({ file }) => file && shortTime(file.mtime_ms), "number"],
          [t("Actions"), ({ file }) => file && download(file.key), "actions"],
        ]}
      />
      {view.next && (
        <a className="button" href={`${here}?after=${encodeURIComponent(view.next)}`}>
          {t("Next page")}
        </a>
      )}
    </>
  );
}

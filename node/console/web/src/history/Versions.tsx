// The history of one file: its versions, also under earlier names, and its earlier contents in the trash.

import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { own } from "../api/calls";
import { statusOf } from "../api/errors";
import { listEarlierVersions, listVersions, listWriters, type Version } from "../api/listing";
import { type Place, s3, s3Url } from "../api/s3";
import { writerName } from "../files/names";
import { newReaders } from "../files/plan";
import { session } from "../session";
import { fullTime, size, visible } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { Icon } from "../ui/Icon";
import { Loaded } from "../ui/States";
import { copyVersion } from "./copy";

type Content = Version & { isInTrash?: boolean; new_readers?: boolean; removed_by?: string | null };

interface Props {
  place: Place;
  mayWrite: boolean;
  hasConflict: boolean;
}

/** The recipient of a share sees no trash, and that of a single file no versions. */
function unlessDenied(error: unknown): undefined {
  if (statusOf(error) !== 403) throw error;
}

async function readHistory(place: Place): Promise<{ contents: Content[]; isPartial: boolean; isCut: boolean }> {
  const [listed, earlier = [], writers = {}, trash] = await Promise.all([
    listVersions(place).catch(unlessDenied),
    listEarlierVersions(place).catch(unlessDenied),
    listWriters(place).catch(unlessDenied),
    own("ListOwnTrash", { bucket: place.bucket, history_of: place.key }).catch(unlessDenied),
  ]);
  const isOfFile = (version?: { key: string }): boolean => version?.key === place.key;
  const trashed = (trash?.versions ?? []).map((version) => ({
    ...version,
    writer: version.written_by,
    isInTrash: true,
    isLatest: false,
    isDeleteMarker: false,
  }));
  const names = new Map(Object.entries<string>(writers));
  const stored = (listed?.versions ?? [])
    .filter(isOfFile)
    .map((version) => ({ ...version, writer: names.get(version.id) }));
  const contents = [...stored, ...earlier, ...trashed];
  return {
    contents: contents.sort((a, b) => Number(b.isLatest) - Number(a.isLatest) || b.modified.localeCompare(a.modified)),
    isPartial: !listed || !trash,
    isCut: (!listed?.isComplete && isOfFile(listed?.versions.at(-1))) || Boolean(trash?.place),
  };
}

function restoring(
  place: Place,
  { key, id, modified, isInTrash, new_readers = false }: Content,
  label: string,
): Action {
  return {
    label,
    description: t("The version of {time} becomes the current file. The present one stays in this list.", {
      time: fullTime(modified),
    }),
    question: async () => new_readers && newReaders(1),
    run: () =>
      isInTrash
        ? own("RestoreOwnVersion", {
            ...place,
            key,
            id,
            to: key === place.key ? undefined : place.key,
            allow_new_readers: new_readers,
          })
        : copyVersion({ ...place, key }, id, place),
  };
}

function deleting({ bucket }: Place, version: Version): Action {
  return {
    label: t("Delete"),
    isDangerous: true,
    description: t("The version of {time} goes to the trash, which frees {size} of the quota.", {
      time: fullTime(version.modified),
      size: size(version.size),
    }),
    run: () => s3("DELETE", { bucket, key: version.key }, { query: { versionId: version.id } }),
  };
}

function Line({ place, mayWrite, hasConflict, content }: Props & { content: Content }): ReactNode {
  const { key, id, isLatest, isInTrash, isDeleteMarker, writer, removed_by } = content;
  // In a space of their own, people need not be told that they have written their files.
  const isOther = (name?: string | null): name is string =>
    Boolean(name) && (place.bucket !== session.home || name !== session.user);
  const facts = [
    isDeleteMarker ? t("Deleted") : size(content.size),
    isLatest && t("Current"),
    isInTrash && t("In the trash"),
    isOther(writer) && t("by {name}", { name: writerName(writer) }),
    isOther(removed_by) && t("replaced or deleted by {name}", { name: writerName(removed_by) }),
    key !== place.key && t("as {name}", { name: visible(key) }),
  ];
  return (
    <li className="row">
      <span className="grow">
        {fullTime(content.modified)}
        <small>{facts.filter(Boolean).join(" · ")}</small>
      </span>
      {mayWrite && !isDeleteMarker && (
        <>
          <ActionButton
            action={
              (hasConflict || !isLatest) && restoring(place, content, hasConflict ? t("Keep this one") : t("Restore"))
            }
          />
          <ActionButton action={!isLatest && !isInTrash && deleting(place, content)} />
        </>
      )}
      {!isDeleteMarker && !isInTrash && (
        <a
          className="button small square"
          href={s3Url({ ...place, key }, { versionId: id })}
          download
          aria-label={t("Download")}
        >
          <Icon name="download" />
        </a>
      )}
    </li>
  );
}

export function Versions(props: Props): ReactNode {
  const query = useQuery({ queryKey: ["history", props.place], queryFn: () => readHistory(props.place) });
  return (
    <Loaded query={query}>
      {({ contents, isPartial, isCut }) => (
        <>
          <ul className="versions" aria-label={t("Versions")}>
            {contents.map((content) => (
              <Line key={`${content.id} ${content.key}`} {...props} content={content} />
            ))}
          </ul>
          {isCut && <p className="none">{t("Only the newest versions are shown.")}</p>}
          {isPartial && <p className="none">{t("The owner may have earlier versions.")}</p>}
          {!isPartial && contents.length === 1 && (
            <p className="none">{t("Earlier versions appear here when the file is overwritten.")}</p>
          )}
        </>
      )}
    </Loaded>
  );
}

// Lets the person browse to the folder into which files are moved or copied.

import { type ReactNode, useRef } from "react";
import type { Place } from "../api/s3";
import { nameOrder, visible } from "../text/format";
import { t } from "../text/language";
import type { Field, Values } from "../ui/actions";
import { Icon } from "../ui/Icon";
import { Loaded } from "../ui/States";
import { Table } from "../ui/Table";
import { checkName, type Selection } from "./actions";
import { useListing } from "./listing";
import { placeName } from "./names";
import { contains, isFolder, parentOf, pathOf, placeAt } from "./paths";
import { useRoots } from "./roots";

export function destinationFields(selection: Selection, start: Place): Field[] {
  return [
    {
      name: "folder",
      label: t("Destination"),
      type: "custom",
      initial: pathOf(start),
      render: (value, onChange) => (
        <FolderPicker folder={placeAt(value)} selection={selection} onChange={(place) => onChange(pathOf(place))} />
      ),
    },
    { name: "new", label: t("Into a new folder there"), isOptional: true },
  ];
}

export function destinationOf(values: Values): Place {
  const { bucket, key } = placeAt(values("folder"));
  return { bucket, key: values("new") ? `${key}${checkName(values("new"))}/` : key };
}

function FolderPicker({
  folder,
  selection,
  onChange,
}: {
  folder: Place;
  selection: Selection;
  onChange: (folder: Place) => void;
}): ReactNode {
  const roots = useRoots().filter(({ place }) => isFolder(place.key));
  const root = roots.find(({ place }) => contains(place, folder)) ?? {
    place: { ...folder, key: "" },
    name: folder.bucket,
  };
  const [{ query, entries }, order, list] = [useListing(folder, "folder"), nameOrder(), useRef<HTMLDivElement>(null)];
  const chosen = new Set(selection.bucket === folder.bucket ? selection.entries.map(({ key }) => key) : []);
  const folders = entries.filter(({ key, file }) => !file && !chosen.has(key)).sort((a, b) => order(a.key, b.key));
  const open = (key: string): void => {
    // The pressed button goes away, and the keyboard must stay in the list.
    list.current?.focus();
    onChange({ ...folder, key });
  };
  const below = visible(folder.key.slice(root.place.key.length)).split("/").filter(Boolean);
  return (
    <>
      <select
        aria-label={t("Space")}
        value={pathOf(root.place)}
        onChange={(event) => onChange(placeAt(event.target.value))}
      >
        {[...new Set([...roots, root])].map(({ place, name }) => (
          <option key={pathOf(place)} value={pathOf(place)}>
            {name}
          </option>
        ))}
      </select>
      <div className="row entry">
        <b className="grow" aria-live="polite">
          {[root.name, ...below].join(" / ")}
        </b>
        {folder.key !== root.place.key && (
          <button type="button" className="small" onClick={() => open(parentOf(folder.key))}>
            {t("Up one folder")}
          </button>
        )}
      </div>
      <div ref={list} className="picker" tabIndex={-1}>
        <Loaded query={query}>
          {() => (
            <Table
              label={t("Folders")}
              items={folders}
              id={({ key }) => key}
              empty={t("There are no folders in this one.")}
              columns={[
                [
                  t("Name"),
                  ({ key }) => (
                    <button type="button" className="bare" onClick={() => open(key)}>
                      <Icon name="folder" tone="accent" />
                      {placeName({ ...folder, key })}
                    </button>
                  ),
                ],
              ]}
            />
          )}
        </Loaded>
      </div>
    </>
  );
}

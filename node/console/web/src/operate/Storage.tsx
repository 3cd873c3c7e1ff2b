// Where objects are stored: storage classes, pools and back ends, and the buckets that are being imported.

import type { ReactNode } from "react";
import { admin } from "../api/calls";
import type { Backend, Import, MovePlan, Moves, SetClass, SitePlacement } from "../api/generated";
import { useAdmin } from "../api/queries";
import { may } from "../session";
import { count, list, shortTime, size, visible } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionButton, ActionMenu, type Values } from "../ui/actions";
import { Bar } from "../ui/Charts";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Card, Page } from "../ui/Page";
import { Loaded } from "../ui/States";
import { Sentences, Table } from "../ui/Table";
import { t } from "./text";

function placeName({ pool, backend }: { pool?: string | null; backend?: string | null }): string {
  return backend ? t("Back end {name}", { name: backend }) : t("Pool {name}", { name: pool ?? "" });
}

function Plan({ plan: { targets, objections } }: { plan: MovePlan }): ReactNode {
  return (
    <>
      {objections.length > 0 && <Status tone="bad">{t("This is not safe:")}</Status>}
      <Sentences sentences={objections} />
      <Table
        label={t("Data that moves")}
        items={targets}
        id={(_, index) => index}
        empty={t("No stored object has to move.")}
        columns={[
          [t("Stored in"), placeName],
          [t("Erasure code"), ({ code }) => code],
          [t("Versions"), ({ versions }) => count(versions), "number"],
          [t("Size"), ({ bytes }) => size(bytes), "number"],
        ]}
      />
    </>
  );
}

function placeClass({ pools }: SitePlacement, backends: Backend[]): Action {
  const request = (values: Values): SetClass => {
    const [kind = "", name] = values("place").split(" ");
    return { class: values("class"), [kind]: name, code: (kind === "pool" && values("code")) || null };
  };
  return {
    label: t("Place a class"),
    call: "SetClass",
    fields: [
      { name: "class", label: t("Storage class"), initial: "GLACIER" },
      {
        name: "place",
        label: t("Stored in"),
        options: [
          ...pools.map(({ name }): [string, string] => [`pool ${name}`, placeName({ pool: name })]),
          ...backends.map(({ name }): [string, string] => [`backend ${name}`, placeName({ backend: name })]),
        ],
      },
      {
        name: "code",
        label: t("Erasure code"),
        isOptional: true,
        when: (values) => values("place").startsWith("pool"),
      },
    ],
    plan: async (values) => <Plan plan={await admin("SetClass", { ...request(values), dry_run: true })} />,
    command: (values) => {
      const { pool, backend, code } = request(values);
      return ctl("class set", values("class"), ["--pool", pool], ["--backend", backend], ["--code", code]);
    },
    run: (values) => admin("SetClass", request(values)),
  };
}

function reencode({ reencoding }: Moves): Action {
  if (reencoding)
    return {
      label: t("Stop re-encoding"),
      call: "StopReencoding",
      command: () => ctl("reencode stop"),
      run: () => admin("StopReencoding", {}),
    };
  return {
    label: t("Re-encode old data"),
    call: "StartReencoding",
    plan: async () => <Plan plan={await admin("StartReencoding", { dry_run: true })} />,
    command: () => ctl("reencode start"),
    run: () => admin("StartReencoding", {}),
  };
}

function backendActions({ name, classes, blobs }: Backend): Array<Action | false> {
  return [
    classes.length > 0 && {
      label: t("Drain"),
      title: name,
      call: "DrainBackend",
      isDangerous: true,
      plan: async () => <Plan plan={await admin("DrainBackend", { name, dry_run: true })} />,
      command: () => ctl("backend drain", name),
      run: () => admin("DrainBackend", { name }),
    },
    classes.length === 0 &&
      blobs === 0 && {
        label: t("Remove"),
        title: name,
        call: "RemoveBackend",
        isDangerous: true,
        plan: async () => t("The back end holds no objects. Files that this site has left there are deleted."),
        command: () => ctl("backend remove", name),
        run: () => admin("RemoveBackend", { name }),
      },
  ];
}

function MoveProgress({ moves: { settled, left_bytes, total_bytes } }: { moves: Moves }): ReactNode {
  if (settled) return <Status tone="good">{t("All objects are where they belong.")}</Status>;
  return (
    <span className="row fill">
      <Bar label={t("Data that moves")} value={total_bytes - left_bytes} max={total_bytes} tone="busy" />
      {t("{size} are still to be moved.", { size: size(left_bytes) })}
    </span>
  );
}

function BackendState({ backend: { state, faults, warnings, damaged_blobs } }: { backend: Backend }): ReactNode {
  const names = { up: t("Online"), down: t("Unreachable"), "read-only": t("Read-only"), "given up": t("Given up") };
  const reason = faults[0]?.reason ?? warnings?.[0];
  return (
    <>
      <Status tone={state === "up" ? "good" : state === "read-only" ? "warn" : "bad"}>{names[state]}</Status>
      {reason && <small lang="en">{reason.replaceAll("`", "")}</small>}
      {damaged_blobs > 0 && <small>{t("Damaged blobs: {count, number}", { count: damaged_blobs })}</small>}
    </>
  );
}

function ImportState({ item: { state, problems } }: { item: Import }): ReactNode {
  if (state === "copying") return <Status tone="busy">{t("Running")}</Status>;
  const name = state === "copied" ? t("Read-only") : t("Finished");
  return <Status tone={problems > 0 ? "warn" : "good"}>{name}</Status>;
}

function Placement({ placement, backends }: { placement: SitePlacement; backends: Backend[] }): ReactNode {
  const others = { name: t("All other classes"), pool: "default", backend: null, code: placement.default_code };
  return (
    <>
      <Card
        title={t("Storage classes")}
        span={6}
        tools={
          <>
            <ActionButton action={reencode(placement.moves)} />
            <ActionButton action={placeClass(placement, backends)} />
          </>
        }
      >
        <Table
          label={t("Storage classes")}
          items={[...placement.classes, others]}
          id={({ name }) => name}
          empty=""
          columns={[
            [t("Storage class"), ({ name }) => name],
            [t("Stored in"), placeName],
            [t("Erasure code"), ({ code }) => code],
          ]}
        />
        <MoveProgress moves={placement.moves} />
      </Card>
      <Card title={t("Pools")} span={6}>
        <Table
          label={t("Pools")}
          items={placement.pools}
          id={({ name }) => name}
          empty=""
          columns={[
            [t("Name"), ({ name }) => name],
            [t("Drives"), ({ drives }) => count(drives.length), "number"],
            [
              t("Used"),
              (pool) => <Bar label={pool.name} value={pool.total_bytes - pool.free_bytes} max={pool.total_bytes} />,
            ],
            [t("Size"), ({ total_bytes }) => size(total_bytes), "number"],
          ]}
        />
        <Copy text={ctl("pool list")} />
      </Card>
    </>
  );
}

export function Storage(): ReactNode {
  const [placement, backends, imports] = [useAdmin("GetPlacement"), useAdmin("ListBackends"), useAdmin("ListImports")];
  return (
    <Page title={t("Storage classes")}>
      <Loaded query={placement}>
        {(data) => <Placement placement={data} backends={backends.data?.backends ?? []} />}
      </Loaded>
      <Card title={t("Back ends")}>
        <Loaded query={backends}>
          {(data) => (
            <Table
              label={t("Back ends")}
              items={data.backends}
              id={({ name }) => name}
              empty={t("There is nothing here yet.")}
              columns={[
                [
                  t("Name"),
                  ({ name, address }) => (
                    <>
                      {name}
                      <small>{visible(address)}</small>
                    </>
                  ),
                ],
                [t("State"), (backend) => <BackendState backend={backend} />, "wide"],
                [t("Storage classes"), ({ classes }) => list(classes)],
                [t("Size"), ({ bytes }) => size(bytes), "number"],
                [t("Queued"), ({ queued_bytes }) => size(queued_bytes), "number"],
                [t("Last scrub"), ({ compared }) => compared && shortTime(compared), "number"],
                [t("Actions"), (item) => <ActionMenu name={item.name} actions={backendActions(item)} />, "actions"],
              ]}
            />
          )}
        </Loaded>
        <Copy text={ctl("backend list")} />
      </Card>
      {may("ListImports") && (
        <Card title={t("Imports")}>
          <Loaded query={imports}>
            {(data) => (
              <Table
                label={t("Imports")}
                items={data.imports}
                id={({ bucket }) => bucket}
                empty={t("There is nothing here yet.")}
                columns={[
                  [t("Bucket"), ({ bucket }) => bucket],
                  [t("Source"), ({ source }) => visible(source), "wide"],
                  [t("State"), (item) => <ImportState item={item} />],
                  [t("Versions"), ({ compared, copied }) => count(Math.max(compared, copied)), "number"],
                  [t("Problems"), ({ problems }) => count(problems), "number"],
                ]}
              />
            )}
          </Loaded>
          <Copy text={ctl("import status")} />
        </Card>
      )}
    </Page>
  );
}

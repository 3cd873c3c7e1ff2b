// The linked sites, and the buckets that are replicated with them.

import type { ReactNode } from "react";
import { admin, allPages } from "../api/calls";
import type { BucketCopy, CopyState, Lag, SharedBucket, Site } from "../api/generated";
import { useAdmin } from "../api/queries";
import { count, duration, fullTime, size, visible } from "../text/format";
import { ctl } from "../text/shell";
import { type Action, ActionButton, ActionMenu } from "../ui/actions";
import { Copy } from "../ui/Copy";
import { Status } from "../ui/Icon";
import { Card, Page } from "../ui/Page";
import { Incomplete, Loaded, Notice } from "../ui/States";
import { Facts, Table } from "../ui/Table";
import { OneSpace } from "./OneSpace";
import { t } from "./text";

const CONFLICT_PAGES_MAX = 100;

function describeLag({ changes, seconds, bytes }: Lag): string {
  if (changes === 0 && bytes === 0 && seconds != null) return t("Up to date");
  return `${seconds == null ? t("Comparing") : duration(seconds)} · ${size(bytes)}`;
}

function State({ state = "replicating", other }: { state?: CopyState; other?: Site }): ReactNode {
  if (state === "replicating" && other && other.round_trip_ms == null)
    return <Status tone="bad">{t("Unreachable")}</Status>;
  if (state === "replicating") return <Status tone="good">{t("Replicating")}</Status>;
  return (
    <Status tone="warn">
      {{ waiting: t("Waiting for approval"), refused: t("Refused"), ended: t("Detached") }[state]}
    </Status>
  );
}

function linkingActions(): Action[] {
  const invite: Action = {
    label: t("Invite a site"),
    call: "InviteSite",
    description: t("Whoever has the invitation can link a site, whose users can then sign in here."),
    command: () => ctl("site invite"),
    run: async () => {
      const { invitation, fingerprint, expires } = await admin("InviteSite", {});
      return (
        <>
          <Copy label={t("Invitation")} text={invitation} />
          <Facts
            facts={[
              [t("Fingerprint"), fingerprint],
              [t("Ends"), fullTime(expires)],
            ]}
          />
        </>
      );
    },
  };
  const accept: Action = {
    label: t("Accept an invitation"),
    call: "AcceptSite",
    fields: [{ name: "invitation", label: t("Invitation"), type: "lines" }],
    plan: async (values) => {
      const { name, fingerprint } = await admin("AcceptSite", { invitation: values("invitation") });
      return (
        <>
          <p>
            {t(
              "Compare the fingerprint with the operators of that site. The sites then exchange their users and keys.",
            )}
          </p>
          <Facts
            facts={[
              [t("Site"), name],
              [t("Fingerprint"), fingerprint],
            ]}
          />
        </>
      );
    },
    command: () => ctl("site accept", "INVITATION"),
    run: (values) => admin("AcceptSite", { invitation: values("invitation"), link: true }),
  };
  return [invite, accept];
}

function siteActions({ name: site, buckets, in_step }: Site): Action[] {
  const lastSync = (
    <Facts
      facts={[
        [t("Replicated buckets"), buckets],
        [t("Last in sync"), in_step ? fullTime(in_step) : t("Never")],
      ]}
    />
  );
  const dangerous = { title: site, isDangerous: true, confirmation: site, plan: async () => lastSync };
  return [
    {
      label: t("Test the WAN link"),
      title: site,
      call: "CheckSite",
      command: () => ctl("site check", site),
      run: async () => {
        const { lines } = await admin("CheckSite", { site });
        const result = (line: (typeof lines)[number]): string =>
          line.failure ??
          t("{least, number} to {most, number} ms, {lost, number} of {sent, number} datagrams lost", {
            least: line.least_ms ?? 0,
            most: line.most_ms ?? 0,
            lost: line.lost,
            sent: line.sent,
          });
        const speed = (bytes?: number | null): string => (bytes == null ? "" : ` · ${size(bytes)}/s`);
        return <Facts facts={lines.map((line) => [line.address, result(line) + speed(line.bytes_per_s)])} />;
      },
    },
    {
      ...dangerous,
      label: t("Take over its buckets"),
      call: "TakeOverSite",
      description: t(
        "This site takes the replicated buckets and the accounts. Until the other site learns of it, both grant locks.",
      ),
      command: () => ctl("site takeover", site),
      run: () => admin("TakeOverSite", { site }),
    },
    {
      ...dangerous,
      label: t("End the link"),
      call: "CloseSite",
      description: t("The users and keys of that site become invalid here. End the replication of all buckets first."),
      command: () => ctl("site close", site),
      run: () => admin("CloseSite", { site }),
    },
  ];
}

export function SiteTable({ sites, isBrief = false }: { sites: Site[]; isBrief?: boolean }): ReactNode {
  const link = ({ round_trip_ms }: Site): ReactNode =>
    round_trip_ms == null ? (
      <Status tone="bad">{t("Unreachable")}</Status>
    ) : (
      <Status tone="good">{`${count(round_trip_ms)} ms`}</Status>
    );
  return (
    <Table
      label={t("Linked sites")}
      items={sites}
      id={({ number }) => number}
      empty={t("No other site is linked.")}
      columns={[
        [t("Site"), ({ name }) => name],
        [t("Round trip"), link],
        [t("Behind"), ({ behind }) => describeLag(behind), "number"],
        [t("Changes"), ({ behind }) => count(behind.changes), "number"],
        !isBrief && [t("Buckets"), ({ buckets }) => buckets, "number"],
        !isBrief && [t("Last in sync"), ({ in_step }) => (in_step ? fullTime(in_step) : t("Never"))],
        !isBrief && [t("Actions"), (site) => <ActionMenu name={site.name} actions={siteActions(site)} />, "actions"],
      ]}
    />
  );
}

function replicaActions({ bucket, site, home, held }: SharedBucket): Array<Action | false> {
  const showConflicts = async (): Promise<ReactNode> => {
    const { pages, isComplete } = await allPages(
      (place) => admin("ListConflicts", { bucket, place }),
      CONFLICT_PAGES_MAX,
    );
    return (
      <>
        {!isComplete && <Notice>{t("The command lists more than is shown here.")}</Notice>}
        <Table
          label={t("Changed at two sites")}
          items={pages.flatMap(({ conflicts }) => conflicts)}
          id={({ version }) => version}
          empty={t("There are no conflicts.")}
          columns={[
            [t("File"), ({ key }) => visible(key), "wide"],
            [t("Site"), (conflict) => conflict.site],
            [t("Changed"), ({ modified }) => fullTime(modified)],
          ]}
        />
      </>
    );
  };
  return [
    {
      label: t("List the conflicts"),
      title: bucket,
      call: "ListConflicts",
      command: () => ctl("conflicts", bucket),
      run: showConflicts,
    },
    Boolean(held) && {
      label: t("Apply the deletions"),
      title: bucket,
      call: "ReleaseBucket",
      isDangerous: true,
      plan: async () => t("{site} has deleted or overwritten many objects. They are then deleted here too.", { site }),
      command: () => ctl("bucket release", bucket),
      run: () => admin("ReleaseBucket", { bucket }),
    },
    home !== site && {
      label: t("Make {site} its home site", { site }),
      title: bucket,
      call: "MoveBucket",
      plan: async () => t("Clients of this site cannot write to the bucket until the other site has caught up."),
      command: () => ctl("bucket home", bucket, ["--to", site]),
      run: () => admin("MoveBucket", { bucket, to: site }),
    },
  ];
}

function copyActions({ bucket, home: from, state, stored }: BucketCopy): Array<Action | false> {
  return [
    state !== "replicating" && {
      label: t("Approve"),
      title: bucket,
      call: "ApproveBucket",
      plan: async () =>
        t("This site stores a copy, and applies all changes of the home site to it, including deletions."),
      command: () => ctl("bucket approve", bucket, ["--from", from]),
      run: () => admin("ApproveBucket", { bucket, from }),
    },
    ["replicating", "waiting"].includes(state) && {
      label: t("Detach"),
      title: bucket,
      call: "DetachBucket",
      isDangerous: true,
      plan: async () => t("The replication stops. The copy stays here, read-only."),
      command: () => ctl("bucket detach", bucket, ["--from", from]),
      run: () => admin("DetachBucket", { bucket, from }),
    },
    state !== "replicating" &&
      stored && {
        label: t("Delete the copy"),
        title: bucket,
        call: "RemoveCopy",
        isDangerous: true,
        confirmation: bucket,
        plan: async () => {
          const { versions, bytes } = await admin("RemoveCopy", { bucket });
          return t("This deletes {count, plural, one {# version} other {# versions}} ({size}) for good.", {
            count: versions,
            size: size(bytes),
          });
        },
        command: () => ctl("bucket remove", bucket),
        run: () => admin("RemoveCopy", { bucket, remove: true }),
      },
  ];
}

export function Sites(): ReactNode {
  const [sites, buckets, copies] = [useAdmin("ListSites"), useAdmin("ListSharedBuckets"), useAdmin("ListCopies")];
  const named = (site: string): Site | undefined => sites.data?.sites.find(({ name }) => name === site);
  return (
    <Page title={t("Linked sites")}>
      <Card
        title={t("Sites")}
        tools={linkingActions().map((action) => <ActionButton key={action.label} action={action} />)}
      >
        <Loaded query={sites}>{(found) => <SiteTable sites={found.sites} />}</Loaded>
        <Copy text={ctl("site list")} />
      </Card>
      {Boolean(sites.data?.sites.length) && (
        <Card title={t("Replicated buckets")}>
          <Loaded query={buckets}>
            {(found) => (
              <Table
                label={t("Replicated buckets")}
                items={found.buckets}
                id={({ bucket, site }) => `${bucket} ${site}`}
                empty={t("No bucket is replicated. Choose one under Buckets.")}
                columns={[
                  [t("Bucket"), ({ bucket }) => bucket],
                  [t("Other site"), ({ site }) => site],
                  [t("Home site"), ({ home }) => home],
                  [t("Behind"), ({ behind }) => describeLag(behind), "number"],
                  [t("Still arriving"), ({ missing_bytes }) => size(missing_bytes), "number"],
                  [
                    t("State"),
                    ({ state, held, site }) =>
                      held ? (
                        <Status tone="bad">{t("Paused after a mass deletion")}</Status>
                      ) : (
                        <State state={state} other={named(site)} />
                      ),
                  ],
                  [
                    t("Actions"),
                    (replica) => <ActionMenu name={replica.bucket} actions={replicaActions(replica)} />,
                    "actions",
                  ],
                ]}
              />
            )}
          </Loaded>
        </Card>
      )}
      <OneSpace />
      {sites.isSuccess && <Incomplete queries={[copies]} />}
      {Boolean(copies.data?.copies.length) && (
        <Card title={t("Buckets of other sites")}>
          <Table
            label={t("Buckets of other sites")}
            items={copies.data?.copies ?? []}
            id={({ bucket, home }) => `${bucket} ${home}`}
            empty=""
            columns={[
              [t("Bucket"), ({ bucket }) => bucket],
              [t("Home site"), ({ home }) => home],
              [t("State"), ({ state, home }) => <State state={state} other={named(home)} />],
              [t("Actions"), (copy) => <ActionMenu name={copy.bucket} actions={copyActions(copy)} />, "actions"],
            ]}
          />
        </Card>
      )}
    </Page>
  );
}

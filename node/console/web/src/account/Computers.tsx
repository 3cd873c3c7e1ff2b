// The computers that synchronise: what they show, what was refused, and the deletions that wait for a decision.

import type { ReactNode } from "react";
import { Link } from "wouter";
import { own } from "../api/calls";
import type { Computer, ComputerFolder } from "../api/generated";
import { useOwn } from "../api/queries";
import { signIn } from "../session";
import { fullTime, list, visible } from "../text/format";
import { t } from "../text/language";
import { type Action, ActionButton } from "../ui/actions";
import { Icon, Status } from "../ui/Icon";
import { Card, Page } from "../ui/Page";
import { Empty, Loaded } from "../ui/States";
import { Facts, Table } from "../ui/Table";

function nameOf({ name, access_key }: Computer): string {
  return visible(name) || access_key;
}

function folderName({ name }: ComputerFolder): string {
  return visible(name) || t("Your former personal space");
}

function HeldDeletion({ computer }: { computer: Computer }): ReactNode {
  const { access_key, held_deletions } = computer;
  if (held_deletions.length === 0) return null;
  const counts = held_deletions.map(({ folder, files, out_of }) =>
    t("{files, number} of {total, number} in {name}", { files, total: out_of, name: visible(folder) }),
  );
  const summary = t("This computer is deleting files of other people: {counts}.", { counts: list(counts) });
  const allow: Action = {
    label: t("Delete for everybody"),
    description: `${summary} ${t("For two hours, it can delete all files that are now in the affected folder. They go to the trash.")}`,
    isDangerous: true,
    run: () => own("ChangeOwnComputer", { access_key, allow_deletions: true }),
  };
  const keep: Action = {
    label: t("Keep the files"),
    description: t(
      "The computer fetches the remaining files again. Those that it has deleted already are in the trash.",
    ),
    run: () => own("ChangeOwnComputer", { access_key, allow_deletions: false }),
  };
  return (
    <>
      <div className="row entry">
        <Status tone="warn">{summary}</Status>
      </div>
      <div className="row entry">
        <ActionButton className="primary small" action={keep} />
        <ActionButton action={allow} />
      </div>
    </>
  );
}

function Folders({ computer: { access_key, folders } }: { computer: Computer }): ReactNode {
  const hide = (folder: ComputerFolder): Action => ({
    label: t("Remove"),
    title: t("Remove {name} from this computer", { name: folderName(folder) }),
    description: t(
      "The computer deletes its copy, including work that it has not uploaded yet. Move that work to another folder first. The files at the site stay.",
    ),
    isDangerous: true,
    run: () => own("ChangeOwnComputer", { access_key, hide: [folder.id] }),
  });
  const show = ({ id }: ComputerFolder): Action => ({
    label: t("Synchronise"),
    isImmediate: true,
    run: () => own("ChangeOwnComputer", { access_key, show: [id] }),
  });
  const state = ({ shown, accessible }: ComputerFolder): ReactNode => {
    if (!accessible) return <Status tone="warn">{t("You have lost access. The computer keeps its copy.")}</Status>;
    return shown ? t("On this computer") : t("Not on this computer");
  };
  return (
    <Table
      label={t("Groups and shares")}
      items={folders}
      id={({ id }) => id}
      empty={t("Nobody has shared anything with you yet.")}
      columns={[
        [t("Groups and shares"), folderName],
        [t("Access"), state, "wide"],
        [t("Actions"), (folder) => <ActionButton action={folder.shown ? hide(folder) : show(folder)} />, "actions"],
      ]}
    />
  );
}

function ComputerCard({ computer }: { computer: Computer }): ReactNode {
  const { access_key, last_contact, refusal, recovery_until } = computer;
  const disconnect: Action = {
    label: t("Disconnect"),
    title: nameOf(computer),
    description: t("This deletes its access key. Its files stay on it, and work that it has not uploaded stays there."),
    isDangerous: true,
    run: () => own("DeleteOwnKey", { access_key }),
  };
  const endRecovery: Action = {
    label: t("End the recovery"),
    description: t("Do this only if the client reports no errors. It then deletes the files that the site lacks."),
    isDangerous: true,
    run: () => own("ChangeOwnComputer", { access_key, end_recovery: true }),
  };
  const tools = (
    <>
      <ActionButton action={Boolean(recovery_until) && endRecovery} />
      <ActionButton action={disconnect} />
    </>
  );
  const recovery = (time: string): string =>
    t("Until {time}, it uploads the files that the site has lost. Deleted files can come back.", {
      time: fullTime(time),
    });
  return (
    <Card title={nameOf(computer)} tools={tools}>
      <HeldDeletion computer={computer} />
      <Facts
        facts={[
          [t("Last contact"), last_contact ? fullTime(last_contact) : t("Never")],
          [t("Last refusal"), refusal && `${fullTime(refusal.at)} · /${visible(refusal.path)} · ${refusal.message}`],
          [t("Recovery"), recovery_until && recovery(recovery_until)],
        ]}
      />
      <Folders computer={computer} />
    </Card>
  );
}

export function Computers(): ReactNode {
  const connect = (
    <Link className="button small" href="/account/connect">
      {t("Connect a computer")}
    </Link>
  );
  return (
    <Page title={t("Computers")} tools={connect}>
      <Loaded query={useOwn("ListOwnComputers")}>
        {({ computers }) =>
          computers.length === 0 ? (
            <Empty icon="computer" title={t("No computer has synchronised with this site.")} />
          ) : (
            computers.map((computer) => <ComputerCard key={computer.access_key} computer={computer} />)
          )
        }
      </Loaded>
    </Page>
  );
}

/** Announces a lapse of memberships, and a deletion that waits. */
export function ComputerNotices({ path }: { path: string }): ReactNode {
  const { lapse, computers = [] } = useOwn("ListOwnComputers").data ?? {};
  const waiting = computers.find(({ held_deletions }) => held_deletions.length > 0);
  return (
    <>
      {lapse && (
        <div className="row news" role="status">
          <Icon name="people" tone="warn" />
          <span className="grow">
            {t("Your access to {groups} after {time} needs a new sign-in through your institute.", {
              groups: list(lapse.groups),
              time: fullTime(lapse.at),
            })}
          </span>
          <button type="button" className="small" onClick={signIn}>
            {t("Sign in")}
          </button>
        </div>
      )}
      {waiting && path !== "/account/computers" && (
        <div className="row news" role="status">
          <Icon name="computer" tone="warn" />
          <span className="grow">{t("A deletion on {name} waits for your decision.", { name: nameOf(waiting) })}</span>
          <Link className="button small" href="/account/computers">
            {t("Open")}
          </Link>
        </div>
      )}
    </>
  );
}

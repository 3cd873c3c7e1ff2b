// Shows what the site says an operation would do.

import type { ReactNode } from "react";
import type { OperationPlan, Readers, SkippedFile, SkipReason } from "../api/generated";
import { ShareList } from "../sharing/affected";
import { visible } from "../text/format";
import { t } from "../text/language";
import { Table } from "../ui/Table";

export function newReaders(count: number): string {
  return t(
    "Other people would get access to {count, plural, one {# restored file} other {# restored files}}, through a share, a link or an access rule.",
    { count },
  );
}

function readerList(intro: string, readers: Partial<Readers>): ReactNode {
  const { user, group, shares = [], by_link, by_policy, others } = readers;
  const people = [
    user,
    group && t("Group {name}", { name: group }),
    by_link && t("Anyone with the link"),
    by_policy && t("People named in the access rules, which may be everybody"),
    others && t("Other people"),
  ].filter((text) => typeof text === "string");
  return people.length + shares.length > 0 && <ShareList key={intro} intro={intro} shares={shares} people={people} />;
}

function skipReason(reason: SkipReason): string {
  return {
    "name-taken": t("A file of this name exists there."),
    changed: t("It was changed meanwhile, and is kept."),
    denied: t("The access rules or a lock do not allow it."),
    unreadable: t("Its data cannot be read at this site."),
    "customer-key": t("It is encrypted with a personal key."),
    "new-readers": t("Other people would get access to it."),
    rejected: t("The site has rejected the change."),
  }[reason];
}

export function Skipped({ skipped, skipped_files }: Pick<OperationPlan, "skipped" | "skipped_files">): ReactNode {
  const columns: Array<[string, (file: SkippedFile) => ReactNode, "wide"]> = [
    [t("File"), ({ key }) => visible(key), "wide"],
    [t("Reason"), ({ reason }) => skipReason(reason), "wide"],
  ];
  return (
    <>
      <p>{t("{count, plural, one {# file is} other {# files are}} skipped.", { count: skipped })}</p>
      <Table label={t("Skipped files")} items={skipped_files} id={(_, index) => index} empty="" columns={columns} />
    </>
  );
}

/** What the person must confirm. It is empty if the operation only does what was asked. */
export function consequencesOf(plan: OperationPlan): ReactNode[] {
  const { replaced, new_readers, missing, carried } = plan;
  const sentences = [
    replaced > 0 &&
      t("{count, plural, one {This replaces the file} other {This replaces # files, such as}} {name}", {
        count: replaced,
        name: visible(plan.replaced_keys[0] ?? ""),
      }),
    new_readers > 0 && newReaders(new_readers),
    missing > 0 &&
      t("{count, plural, one {# file is} other {# files are}} no longer there, so this cannot be undone completely.", {
        count: missing,
      }),
    carried > 0 &&
      t(
        "{count, plural, one {# file was} other {# files were}} added or changed since, and will go back with the folder.",
        {
          count: carried,
        },
      ),
  ];
  return [
    ...sentences.map((text) => text && <p key={text}>{text}</p>),
    readerList(t("The destination is shared. These people will get access:"), plan.gains),
    readerList(t("These people will lose access:"), plan.losses),
    readerList(t("These shares and links will end:"), { shares: plan.ending }),
    plan.skipped > 0 && <Skipped key="skipped" {...plan} />,
  ].filter(Boolean);
}

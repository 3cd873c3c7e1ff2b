//! `mucuractl metadata`: shows the copies of the metadata, and makes and restores back-ups of it.

use std::os::unix::process::CommandExt as _;

use anyhow::Context as _;
use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::metadata::{
    Finding, FoundWhat, GetMetadata, ListFindings, MetadataState, Outcome, Rebuilt,
};
use mucura_s3_wire::time::iso8601;
use serde::Serialize;

use crate::commands::backups::{self, BackupArguments, BackupKeyArguments};
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::{bytes, time_span};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl metadata
  mucuractl metadata report
  mucuractl metadata backup /backup/mucura --keep 14
  mucuractl metadata backup /backup/mucura --keep 14 --follow
  (umask 077 && mucuractl metadata backup-key vault1 > backup.toml)
  mucuractl metadata restore /backup/mucura --verify --kept /mnt/kept --dir /var/tmp";

#[derive(Debug, clap::Args)]
pub(crate) struct MetadataArguments {
    #[command(subcommand)]
    command: Option<MetadataCommand>,
}

#[derive(Debug, Subcommand)]
enum MetadataCommand {
    /// Shows the age of the metadata copies on the drives, and the result of the last rebuild. This is the
    /// default command.
    Show,
    /// Lists everything that the last rebuild has found, and what became of it. What was not stored comes first.
    Report,
    /// Writes a backup of the metadata into a directory, to be stored outside the site.
    Backup(BackupArguments),
    /// Prints a profile file with a new key that can only make backups, or deletes such a key.
    BackupKey(BackupKeyArguments),
    /// Rebuilds a site that has lost its metadata from a backup, with this machine as its first node.
    Restore(Restore),
}

#[derive(Debug, clap::Args)]
pub(crate) struct Restore {
    /// The directory of the backups or one of its files, followed by the options that `mucura rebuild-metadata --help` lists.
    #[arg(value_name = "DIR [OPTION]", required = true, trailing_var_arg = true)]
    arguments: Vec<String>,
}

impl Restore {
    /// No node runs that could be asked, so the node's own program takes the place of this one. Returns only if it cannot.
    pub(crate) fn run(&self) -> anyhow::Result<()> {
        let program = std::env::current_exe()?.with_file_name("mucura");
        let error = std::process::Command::new(&program)
            .args(["rebuild-metadata", "--copy"])
            .args(&self.arguments)
            .exec();
        Err(error).with_context(|| format!("run {}", program.display()))
    }
}

#[derive(Debug, Serialize)]
struct Report {
    rebuilt: Option<Rebuilt>,
    findings: Vec<Finding>,
}

impl Report {
    async fn fetch(client: &Client) -> anyhow::Result<Self> {
        let (rebuilt, mut findings, mut place) =
            (client.call(&GetMetadata {}).await?.rebuilt, Vec::new(), None);
        loop {
            let page = client.call(&ListFindings { place }).await?;
            findings.extend(page.findings);
            place = page.place;
            if place.is_none() {
                return Ok(Self { rebuilt, findings });
            }
        }
    }

    fn text(&self) -> String {
        let Some(site) = &self.rebuilt else { return "The site was never rebuilt.\n".to_owned() };
        let mut table = Table::new(&["OUTCOME", "OWNER", "BUCKET", "KEY", "SIZE", "WRITTEN", "REASON"]);
        for object in site.objects.iter().filter(|object| object.what == FoundWhat::Lost) {
            let row = ["lost", "-", &object.bucket, &object.key, "-", "-", "too few of its shards are left"];
            table.row(row.map(str::to_owned));
        }
        let mut findings = Vec::from_iter(&self.findings);
        findings.sort_by_key(|it| !matches!(it.outcome, Outcome::NotStored | Outcome::LostAndFound));
        for Finding { outcome, bucket, key, size, written_ms, reason, owner, location, .. } in findings {
            let reason =
                location.as_ref().map_or(reason.clone(), |place| format!("{reason}; it is at {place}"));
            let (size, written) = (or_dash(size.map(bytes)), or_dash(written_ms.map(iso8601)));
            table.row([
                outcome.to_string(),
                or_dash(owner.as_ref()),
                bucket.clone(),
                key.clone(),
                size,
                written,
                reason,
            ]);
        }
        let is_empty = self.findings.is_empty() && site.objects.is_empty();
        summary(site) + &if is_empty { String::new() } else { format!("\n{table}") }
    }
}

impl MetadataArguments {
    pub(crate) fn restore(&self) -> Option<&Restore> {
        match &self.command {
            Some(MetadataCommand::Restore(restore)) => Some(restore),
            _ => None,
        }
    }

    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self.command.unwrap_or(MetadataCommand::Show) {
            MetadataCommand::Show => out.print(&client.call(&GetMetadata {}).await?, show),
            MetadataCommand::Report => out.print(&Report::fetch(client).await?, Report::text),
            MetadataCommand::Restore(restore) => restore.run(),
            MetadataCommand::Backup(arguments) => arguments.run(client, out).await,
            MetadataCommand::BackupKey(arguments) => arguments.run(client, out).await,
        }
    }
}

fn show(state: &MetadataState) -> String {
    let mut table = Table::new(&["NODE", "COPIES", "UP TO DATE AT", "FAILURE"]);
    for of_node in &state.copies {
        table.row([
            of_node.node.to_string(),
            format!("{} of {}", of_node.current, of_node.wanted),
            or_dash(of_node.current_ms.map(iso8601)),
            of_node.failure.clone().unwrap_or_default(),
        ]);
    }
    table.to_string()
        + &state.backups.as_ref().map(backups::summary).unwrap_or_default()
        + &state.rebuilt.as_ref().map(rebuilt).unwrap_or_default()
}

pub(super) fn counts(site: &Rebuilt) -> String {
    let mut text = format!(
        "Chunks that had moved: {}, lost: {}. Newer objects that were recovered: {}, not recovered: {}, put into the trash: {}.",
        site.moved_chunks, site.lost_chunks, site.objects_back, site.objects_unknown, site.objects_in_trash
    );
    if site.objects_in_lost_and_found > 0 {
        text += &format!(
            "\nFound objects that are in lost-and-found buckets: {}.",
            site.objects_in_lost_and_found
        );
    }
    if site.objects_at_other_site + site.removed_again > 0 {
        text += &format!(
            "\nFound objects that a linked site had sent again: {}. Removals that it knew of, and that were repeated: {}.",
            site.objects_at_other_site, site.removed_again
        );
    }
    text
}

fn summary(site: &Rebuilt) -> String {
    let lost = time_span(site.begun_ms.saturating_sub(site.copied_ms) / 1000);
    let (begun, copied) = (iso8601(site.begun_ms), iso8601(site.copied_ms));
    let mut text = match site.rolled_back {
        true => format!("The site was rolled back to an older copy of its metadata at {begun}.\n"),
        false => {
            format!("The site was rebuilt at {begun} from a copy that ends at {copied}, {lost} before.\n")
        }
    };
    text += &match (site.compared_ms, site.searched_ms) {
        (None, _) => "The drives are still being compared with the copy: see `mucuractl jobs`.\n".to_owned(),
        (Some(_), None) => {
            "The drives were compared with the copy, and newer objects are being recovered.\n".to_owned()
        }
        (Some(_), Some(at)) => format!("The search of all drives finished at {}.\n", iso8601(at)),
    };
    for bucket in &site.paused_buckets {
        text += &format!(
            "The search waits for the bucket {bucket}, in which another site has deleted many files. If that was intended, \
             run `mucuractl bucket release {bucket}`.\n"
        );
    }
    text + &counts(site)
        + "\nUnknown: which objects of up to 8 KiB, deletions, users and settings were newer than the copy. They left no \
           trace on the drives, so they are lost unless a linked site has them.\n"
}

fn rebuilt(site: &Rebuilt) -> String {
    let mut text = format!("\n{}", summary(site));
    if !site.objects.is_empty() {
        let mut table = Table::new(&["OBJECT", "BUCKET", "KEY"]);
        for object in &site.objects {
            table.row([object.what.to_string(), object.bucket.clone(), object.key.clone()]);
        }
        text += &format!("\n{table}`mucuractl metadata report` lists all of them, with the reasons.\n");
    }
    text
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;

    use super::*;

    #[test]
    fn an_old_copy_and_lost_objects_meet_the_eye() {
        let text = show(&GetMetadata::example().1);
        for part in [
            "0 of 1",
            "Unknown: which objects of up to 8 KiB",
            "timed out after 30 s",
            "ends at 2026-",
            "1 min before",
            "lost    runs    2026/raw-17",
        ] {
            assert!(text.contains(part), "{part:?} is not in\n{text}");
        }
    }
}

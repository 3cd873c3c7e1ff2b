//! `mucuractl undelete`, and what it shares with the `mucuractl trash` of users.

use clap::Args;
use mucura_admin_api::Client;
use mucura_admin_api::calls::buckets::{Undelete, Undeleted};
use mucura_admin_api::calls::trash::{ListTrash, Trash};
use mucura_types::units::parse_time;

use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::table::Table;
use crate::units::{bytes, counted, parse_minutes};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl undelete runs
  mucuractl undelete runs --within 90m --prefix 2026/
  mucuractl undelete runs --within 2h --replaced    also undoes overwrites
  mucuractl undelete runs --since '2027-03-01 14:30' --replaced

`mucuractl bucket trash runs` lists what can be restored. Users restore their own files with `mucuractl trash`.";

/// A bucket, and a key or prefix in it.
#[derive(Clone, Debug)]
pub(crate) struct Location {
    pub(crate) bucket: String,
    pub(crate) path: Option<String>,
}

impl std::str::FromStr for Location {
    type Err = String;

    /// Reads `BUCKET/PATH`, also as aws-cli and rclone write it.
    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.strip_prefix("s3://").unwrap_or(text).trim_start_matches('/');
        let (bucket, path) = text.split_once('/').unwrap_or((text, ""));
        match bucket.rsplit(':').next().unwrap_or_default() {
            "" => Err("expected BUCKET or BUCKET/PATH".to_owned()),
            bucket => {
                Ok(Self { bucket: bucket.to_owned(), path: (!path.is_empty()).then(|| path.to_owned()) })
            }
        }
    }
}

/// The options of a restore that operators and users both have.
#[derive(Debug, Args)]
pub(crate) struct RestoreArguments {
    /// Restore only what was removed at or after this time, such as '2027-03-01 14:30'. It is in UTC unless it has an
    /// offset such as +01:00.
    #[arg(long, value_name = "TIME", value_parser = parse_time, conflicts_with = "within")]
    pub(crate) since: Option<u64>,
    /// Also undo overwrites, renames and deletions by version ID. Each key gets the version that it had at the start
    /// of the period, or else its first later version. The command shows how many objects would change, and
    /// asks first.
    #[arg(long)]
    pub(crate) replaced: bool,
    /// Also restore files that a share, link or policy then opens to people who could not read them before.
    #[arg(long)]
    pub(crate) allow_new_readers: bool,
    /// Only count the objects.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// With --replaced: do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

impl RestoreArguments {
    /// `page` makes one call, with whether it is a dry run and with its continuation token.
    pub(crate) async fn run(
        &self,
        bucket: &str,
        out: &Output,
        page: impl AsyncFn(bool, Option<String>) -> anyhow::Result<Undeleted>,
    ) -> anyhow::Result<()> {
        let all = async |is_dry_run| sum_of_pages(async |place| page(is_dry_run, place).await).await;
        if self.dry_run || (self.replaced && !self.yes) {
            let found = all(true).await?;
            let plan = format!("{} would be restored in {bucket}.", counted(found.restored, "object"));
            if self.dry_run {
                out.print(&found, |_| plan + "\n")?;
                return check_none_skipped(&found);
            }
            if found.restored > 0 {
                confirm(
                    &format!("{plan} This replaces the current versions, also in replicas."),
                    &format!("restore {bucket}"),
                )?;
            }
        }
        let done = all(false).await?;
        out.print(&done, |all| match all.restored {
0 if all.denied.or(all.withheld).or(all.unreadable).is_some() => "Restored 0 objects.\n".to_owned(),
            0 if self.replaced => "Restored 0 objects: no version was removed within that time.\n".to_owned(),
            0 => "Restored 0 objects: no deleted key was found. To undo overwrites, add --replaced and --within.\n"
                .to_owned(),
            count => format!("Restored {}.\n", counted(count, "object")),
})?;
        check_none_skipped(&done)
    }
}

/// `page` makes one call with its continuation token.
pub(super) async fn sum_of_pages(
    page: impl AsyncFn(Option<String>) -> anyhow::Result<Undeleted>,
) -> anyhow::Result<Undeleted> {
    let mut done = page(None).await?;
    while done.place.is_some() {
        let next = page(done.place).await?;
        let sum = |a: Option<u64>, b| a.into_iter().chain(b).reduce(u64::saturating_add);
        done = Undeleted {
            restored: done.restored + next.restored,
            denied: sum(done.denied, next.denied),
            withheld: sum(done.withheld, next.withheld),
            unreadable: sum(done.unreadable, next.unreadable),
            place: next.place,
        };
    }
    Ok(done)
}

pub(super) fn check_none_skipped(done: &Undeleted) -> anyhow::Result<()> {
    if let Some(count) = done.withheld {
        anyhow::bail!(
            "skipped {}, which a share, link or policy would open to new readers; to confirm that, add --allow-new-readers",
            counted(count, "object")
        );
    }
    if let Some(count) = done.unreadable {
        anyhow::bail!(
            "skipped {} whose data this site cannot read; if drives or a back end are down, try again when they are back",
            counted(count, "object")
        );
    }
    match done.denied {
        Some(count) => anyhow::bail!(
            "the policy of the bucket does not let you restore {}",
            counted(count, "other object")
        ),
        None => Ok(()),
    }
}

/// The arguments of `mucuractl undelete`.
#[derive(Debug, Args)]
pub(crate) struct UndeleteCommand {
    /// Name of the bucket.
    bucket: String,
    /// Restore only objects that were deleted within this time, such as 90m, 2h or 1d.
    #[arg(long, default_value = "1d", value_parser = parse_minutes)]
    within: u32,
    /// Restore only objects whose keys begin with this prefix.
    #[arg(long)]
    prefix: Option<String>,
    #[command(flatten)]
    restore: RestoreArguments,
}

impl UndeleteCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let page = async |is_dry_run: bool, place| {
            let request = Undelete {
                bucket: self.bucket.clone(),
                prefix: self.prefix.clone(),
                minutes: self.within,
                since_ms: self.restore.since,
                replaced: self.restore.replaced.then_some(true),
                dry_run: is_dry_run.then_some(true),
                allow_new_readers: self.restore.allow_new_readers,
                place,
            };
            Ok(client.call(&request).await?)
        };
        self.restore.run(&self.bucket, out, page).await
    }
}

/// Fetches all pages of a trash, and prints it.
pub(crate) async fn list(
    Location { bucket, path }: Location,
    out: &Output,
    fetch: impl AsyncFn(ListTrash) -> anyhow::Result<Trash>,
) -> anyhow::Result<()> {
    let request = |place| ListTrash { bucket: bucket.clone(), prefix: path.clone(), place };
    let mut trash = fetch(request(None)).await?;
    while trash.place.is_some() {
        let page = fetch(request(trash.place)).await?;
        trash.versions.extend(page.versions);
        trash.place = page.place;
    }
    out.print(&trash, |trash| {
        if trash.versions.is_empty() {
            return format!("The trash has nothing from {bucket}/{}.\n", path.as_deref().unwrap_or_default());
        }
        let mut table =
            Table::new(&["REMOVED (UTC)", "WRITTEN (UTC)", "SIZE", "ID", "NOW", "KEY", "REMOVED BY"]);
        for version in &trash.versions {
            let now = if version.replaced { "replaced" } else { "deleted" }.to_owned();
            let [removed, written] = [&version.removed, &version.modified].map(|time| to_the_second(time));
            let key = version
                .restores_to
                .as_ref()
                .map_or_else(|| version.key.clone(), |to| format!("{} (returns as {to})", version.key));
            table.row([
                removed,
                written,
                bytes(version.size),
                version.id.clone(),
                now,
                key,
                version.removed_by.clone().unwrap_or_else(|| "-".to_owned()),
            ]);
        }
        table.to_string()
    })
}

/// Shortens a time of the API to the form that `--since` reads.
pub(crate) fn to_the_second(time: &str) -> String {
    time.get(..19).unwrap_or(time).replace('T', " ")
}

//! `mucuractl bucket`, `conflicts` and `undelete`: about buckets that several sites have.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use mucura_admin_api::Client;
use mucura_admin_api::calls::buckets::{
    Conflicts, ListConflicts, ListSharedBuckets, MoveBucket, ReleaseBucket, ReplicateBucket,
    ReplicatedBucket, SharedBuckets, Undelete, Undeleted, WritingSites,
};
use mucura_admin_api::calls::copies::CopyState;

use crate::commands::copies::CopyCommand;
use crate::commands::nodes::confirm;
use crate::commands::sites::lag;
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::{bytes, counted, parse_minutes};

pub(super) const CONFLICTS_EXAMPLES: &str = "Example, and how to make a listed version current again:
  mucuractl conflicts runs
  aws s3api copy-object --bucket runs --key notes.txt --copy-source 'runs/notes.txt?versionId=VERSION'";

pub(super) const BUCKET_EXAMPLES: &str = "Examples:
  mucuractl bucket replicate runs --to beijing
  mucuractl bucket replicate backups --to beijing --writes home
  mucuractl bucket replicate runs --deletions-max 500
  mucuractl bucket replicate runs              ends the replication; beijing keeps a read-only copy
  mucuractl bucket home runs --to beijing
  mucuractl bucket list
  mucuractl bucket release runs

At the receiving site:
  mucuractl bucket copies
  mucuractl bucket approve runs
  mucuractl bucket detach runs
  mucuractl bucket remove runs";

pub(super) const UNDELETE_EXAMPLES: &str = "Examples:
  mucuractl undelete runs
  mucuractl undelete runs --within 90m --prefix 2026/
  mucuractl undelete runs --within 2h --replaced    also undoes overwrites";

#[derive(Debug, Subcommand)]
pub(crate) enum BucketCommand {
    /// Lists the replicated buckets and their replication lag.
    List,
    /// Resumes replication that was paused after a mass deletion at another site. This applies the deletions,
    /// and disables the pause for one hour.
    Release {
        /// Name of the bucket.
        bucket: String,
    },
    /// Replicates a bucket to other sites, changes its replication settings, or ends its replication.
    Replicate {
        /// Name of the bucket.
        bucket: String,
        /// Name or number of a site to replicate the bucket to; may be given several times. A site that is
        /// left out keeps a detached, read-only copy. With only --writes or --deletions-max, the list of
        /// sites does not change.
        #[arg(long, value_name = "SITE")]
        to: Vec<String>,
        /// Where clients may write: at any site, or only at the home site. Choose `home` for backup tools
        /// that prune, Terraform and other programs that need strong consistency. Default: unchanged, or
        /// `any` for a new replication.
        #[arg(long, value_parser = writing_sites())]
        writes: Option<WritingSites>,
        /// Continue even if writes from another site have not arrived. These writes are lost.
        #[arg(long)]
        force: bool,
        /// How many keys another site may delete or overwrite within ten minutes before replication pauses
        /// until `bucket release`. Up to 5 % of the objects are always allowed. Default: unchanged, or 10000
        /// for a new replication.
        #[arg(long, value_name = "KEYS")]
        deletions_max: Option<u64>,
    },
    /// Changes the home site of a bucket, which manages its settings and accepts conditional writes. Clients
    /// of the old home site cannot write until the new home site has caught up.
    Home {
        /// Name of the bucket.
        bucket: String,
        /// Name or number of a site that has the bucket.
        #[arg(long, value_name = "SITE")]
        to: String,
    },
    #[command(flatten)]
    Copy(CopyCommand),
}

/// The argument of `mucuractl conflicts`.
#[derive(Debug, Args)]
pub(crate) struct ConflictsCommand {
    /// Name of the bucket.
    bucket: String,
}

impl ConflictsCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let mut answer = Conflicts { conflicts: Vec::new(), place: None };
        loop {
            let request = ListConflicts { bucket: self.bucket.clone(), place: answer.place.take() };
            let page = client.call(&request).await?;
            answer.conflicts.extend(page.conflicts);
            answer.place = page.place;
            if answer.place.is_none() {
                break;
            }
        }
        out.print(&answer, |answer| {
            if answer.conflicts.is_empty() {
                return "The bucket has no conflicts.\n".to_owned();
            }
            let mut table = Table::new(&["KEY", "VERSION", "SIZE", "WRITTEN", "AT", "NEWER VERSION"]);
            for conflict in &answer.conflicts {
                table.row([
                    conflict.key.clone(),
                    conflict.version.clone(),
                    bytes(conflict.size),
                    conflict.modified.clone(),
                    conflict.site.clone(),
                    conflict.newer.clone(),
                ]);
            }
            table.to_string()
        })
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
    /// Also undo overwrites and deletions by version ID. Each key gets the version that it had at the start
    /// of the period, or else its first later version. The command shows how many objects would change, and
    /// asks first.
    #[arg(long)]
    replaced: bool,
    /// Only count the objects.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// With --replaced: do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

impl UndeleteCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let Self { bucket, within, prefix, replaced, dry_run, yes } = self;
        let request = Undelete {
            bucket,
            prefix,
            minutes: within,
            replaced: replaced.then_some(true),
            dry_run: None,
            place: None,
        };
        if dry_run || (replaced && !yes) {
            let found = undelete(Undelete { dry_run: Some(true), ..request.clone() }, client).await?;
            let plan =
                format!("{} would be restored in {}.", counted(found.restored, "object"), request.bucket);
            if dry_run {
                return out.print(&found, |_| plan + "\n");
            }
            if found.restored > 0 {
                let warning = format!("{plan} They replace the current versions at all sites.");
                confirm(&warning, &format!("restore {}", request.bucket))?;
            }
        }
        out.print(&undelete(request, client).await?, |all| match all.restored {
            0 if replaced => "Restored 0 objects: no version was removed within that time.\n".to_owned(),
            0 => "Restored 0 objects: no deleted key was found. To undo overwrites, add --replaced.\n"
                .to_owned(),
            1 => "Restored 1 object.\n".to_owned(),
            count => format!("Restored {count} objects.\n"),
        })
    }
}

/// Repeats the call until it has gone through all keys.
async fn undelete(mut request: Undelete, client: &Client) -> anyhow::Result<Undeleted> {
    let mut restored = 0;
    loop {
        let page = client.call(&request).await?;
        restored += page.restored;
        request.place = page.place;
        if request.place.is_none() {
            return Ok(Undeleted { restored, place: None });
        }
    }
}

impl BucketCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let request = match self {
            Self::List => return out.print(&client.call(&ListSharedBuckets {}).await?, list),
            Self::Copy(command) => return command.run(client, out).await,
            Self::Release { bucket } => {
                let released = client.call(&ReleaseBucket { bucket }).await?;
                return out
                    .print(&released, |bucket| format!("Replication of {} is resumed.\n", bucket.released));
            }
            Self::Replicate { bucket, to, writes, force, deletions_max } => {
                ReplicateBucket { bucket, to, writes, force: Some(force), deletions_max }
            }
            Self::Home { bucket, to } => {
                let moved = client.call(&MoveBucket { bucket, to }).await?;
                return out.print(&moved, |moved| {
                    format!("The home site of {} is now {}.\n", moved.bucket, moved.home)
                });
            }
        };
        out.print(&client.call(&request).await?, replicated)
    }
}

fn replicated(answer: &ReplicatedBucket) -> String {
    let ReplicatedBucket { bucket, to, writes, detached } = answer;
    let place = if *writes == WritingSites::Any { "any of these sites" } else { "this site only" };
    let mut text = match to.is_empty() {
        true => format!("The bucket {bucket} is not replicated to another site.\n"),
        false => {
            format!(
                "The bucket {bucket} is replicated to {}. Clients can write to it at {place}.\n",
                to.join(", ")
            )
        }
    };
    for site in detached {
        text +=
            &format!("{site} keeps a read-only copy until its operator runs `mucuractl bucket remove`.\n");
    }
    text
}

fn writing_sites() -> impl TypedValueParser<Value = WritingSites> {
    PossibleValuesParser::new(WritingSites::ALL.iter().map(|sites| sites.as_str()))
        .map(|text| if text == WritingSites::Home.as_str() { WritingSites::Home } else { WritingSites::Any })
}

fn list(answer: &SharedBuckets) -> String {
    if answer.buckets.is_empty() {
        return "This site has no replicated buckets.\n".to_owned();
    }
    let mut table = Table::new(&[
        "BUCKET",
        "HOME",
        "WRITES",
        "SITE",
        "BEHIND",
        "CHANGES",
        "BYTES",
        "MISSING HERE",
        "PAUSED SINCE",
    ]);
    let mut renamed = String::new();
    for shared in &answer.buckets {
        let [mut behind, changes, lacks] = lag(&shared.behind);
        if shared.state != CopyState::Replicating {
            shared.state.as_str().clone_into(&mut behind);
        }
        if let Some(name) = &shared.name_there {
            renamed += &format!(
                "At {}, the name {} is taken and the copy is called {name}.\n",
                shared.site, shared.bucket
            );
        }
        table.row([
            shared.bucket.clone(),
            shared.home.clone(),
            shared.writes.as_str().to_owned(),
            shared.site.clone(),
            behind,
            changes,
            lacks,
            bytes(shared.missing_bytes),
            or_dash(shared.held.as_ref()),
        ]);
    }
    table.to_string() + &renamed
}

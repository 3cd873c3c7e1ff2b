//! `mucuractl bucket` and `conflicts`: lists buckets, and replicates them to other sites.

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{Args, Subcommand};
use mucura_admin_api::calls::buckets::{
    Conflicts, ListConflicts, ListSharedBuckets, MoveBucket, ReleaseBucket, ReplicateBucket,
    ReplicatedBucket, SharedBuckets, WritingSites,
};
use mucura_admin_api::calls::copies::CopyState;
use mucura_admin_api::calls::dumps::DumpBucket;
use mucura_admin_api::calls::quotas::{ListBucketUsage, QuotaStatus};
use mucura_admin_api::{Client, ClientError, ErrorCode};

use crate::commands::copies::CopyCommand;
use crate::commands::dump::DumpArguments;
use crate::commands::one_space::KeeperCommand;
use crate::commands::quotas::{bucket_table, warnings};
use crate::commands::sites::lag;
use crate::commands::trash::{self, Location};
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::bytes;

pub(super) const CONFLICTS_EXAMPLES: &str = "Example, and how to make a listed version current again:
  mucuractl conflicts runs
  aws s3api copy-object --bucket runs --key notes.txt --copy-source 'runs/notes.txt?versionId=VERSION'";

pub(super) const BUCKET_EXAMPLES: &str = "Examples:
  mucuractl bucket list
  mucuractl bucket dump runs --details runs.tsv
  mucuractl bucket trash runs/2026/
  mucuractl bucket replicate runs --to beijing
  mucuractl bucket replicate backups --to beijing --writes home
  mucuractl bucket replicate runs --deletions-max 500
  mucuractl bucket replicate runs              ends the replication; beijing keeps a read-only copy
  mucuractl bucket home runs --to beijing
  mucuractl bucket release runs
  mucuractl bucket restrict patients           no other site may have it
  mucuractl bucket keeper user-alice --to beijing
  mucuractl bucket purge user-alice --dry-run  after the loss of its keeper

At the receiving site:
  mucuractl bucket copies
  mucuractl bucket approve runs
  mucuractl bucket detach runs
  mucuractl bucket remove runs";

#[derive(Debug, Subcommand)]
pub(crate) enum BucketCommand {
    /// Lists every bucket with its owner and size, and the replication lag of those that are replicated.
    List,
    /// Lists the files that a bucket or folder has at one moment.
    Dump(DumpArguments),
    /// Lists the deleted and overwritten versions that `mucuractl undelete` can restore.
    Trash {
        #[arg(value_name = "BUCKET[/PREFIX]")]
        location: Location,
    },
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
    #[command(flatten)]
    Kept(KeeperCommand),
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

impl BucketCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let request = match self {
            Self::List => return out.print(&AllBuckets::fetch(client).await?, AllBuckets::text),
            Self::Dump(arguments) => return arguments.run(|path| DumpBucket { path }, client, out).await,
            Self::Trash { location } => {
                return trash::list(location, out, async |request| Ok(client.call(&request).await?)).await;
            }
            Self::Copy(command) => return command.run(client, out).await,
            Self::Kept(command) => return command.run(client, out).await,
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

/// What `bucket list` prints.
#[derive(serde::Serialize)]
struct AllBuckets {
    /// Its field `buckets` has one entry for each replicated bucket and other site.
    #[serde(flatten)]
    replicated: SharedBuckets,
    all_buckets: Vec<QuotaStatus>,
}

impl AllBuckets {
    async fn fetch(client: &Client) -> anyhow::Result<Self> {
        let is = |error: &ClientError, code| matches!(error, ClientError::Refused(refusal) if refusal.code == code);
        let replicated = match client.call(&ListSharedBuckets {}).await {
            // The node does not listen for other sites.
            Err(error) if is(&error, ErrorCode::Conflict) => SharedBuckets { buckets: Vec::new() },
            listed => listed?,
        };
        let all_buckets = match client.call(&ListBucketUsage {}).await {
            // The node has not been upgraded yet.
            Err(error) if is(&error, ErrorCode::NotFound) => Vec::new(),
            listed => listed?.quotas,
        };
        Ok(Self { replicated, all_buckets })
    }

    fn text(&self) -> String {
        let mut parts = Vec::new();
        if !self.all_buckets.is_empty() {
            parts.push(bucket_table(self.all_buckets.iter(), &[]) + &warnings(&self.all_buckets));
        }
        if !self.replicated.buckets.is_empty() {
            parts.push(replication_table(&self.replicated));
        }
        if parts.is_empty() { "This site has no buckets.\n".to_owned() } else { parts.join("\n") }
    }
}

fn replication_table(answer: &SharedBuckets) -> String {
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

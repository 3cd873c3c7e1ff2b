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

pub(super) const CONFLICTS_EXAMPLES: &str = "Example, and how to bring a version back:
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
    /// Lists the buckets that other sites have, too, and how far those are.
    List,
    /// Takes over what another site deleted, though it is so much that it may be a mistake. For an hour nothing more is held.
    Release {
        /// Name of the bucket.
        bucket: String,
    },
    /// Shares a bucket with other sites.
    Replicate {
        /// Name of the bucket.
        bucket: String,
        /// Name or number of another site that is to have the bucket; may be given several times. A site that is left
        /// out keeps a detached, read-only copy. With --writes or --deletions-max alone, the sites stay as they are.
        #[arg(long, value_name = "SITE")]
        to: Vec<String>,
        /// Where clients may write: at each site, or at this one alone. Choose `home` for backups that prune, Terraform, and
        /// all else that must see everything before it decides. Default: as before, and `any` for a new one.
        #[arg(long, value_parser = writing_sites())]
        writes: Option<WritingSites>,
        /// Go on though something that was written at another site has not come, and is lost.
        #[arg(long)]
        force: bool,
        /// How many keys another site may delete or overwrite within ten minutes before its changes wait for
        /// `bucket release`. A twentieth of the objects may always go. Default: as before, and 10000 for a new one.
        #[arg(long, value_name = "KEYS")]
        deletions_max: Option<u64>,
    },
    /// Makes another site the home of a bucket, where its settings are changed and conditions are decided. Until
    /// that site has everything, clients of the old home cannot write.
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
                return "No version was replaced by somebody who had not seen it.\n".to_owned();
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
    /// Only what was deleted within this time, such as 90m, 2h or 1d.
    #[arg(long, default_value = "1d", value_parser = parse_minutes)]
    within: u32,
    /// Only objects whose keys begin with this.
    #[arg(long)]
    prefix: Option<String>,
    /// Also undo overwrites and deletions by version id: each key gets the version that it had at the start of the
    /// time, or else its first one since. It shows how many objects that changes, and asks first.
    #[arg(long)]
    replaced: bool,
    /// Only count the objects.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
    /// With --replaced: do it without asking.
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
            0 if replaced => {
                "Nothing was brought back: no version was removed within that time.\n".to_owned()
            }
            0 => "Nothing was brought back: no deleted key was found. To undo overwrites, add --replaced.\n"
                .to_owned(),
            1 => "One object was brought back.\n".to_owned(),
            count => format!("{count} objects were brought back.\n"),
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
                    .print(&released, |bucket| format!("Changes of {} are taken over.\n", bucket.released));
            }
            Self::Replicate { bucket, to, writes, force, deletions_max } => {
                ReplicateBucket { bucket, to, writes, force: Some(force), deletions_max }
            }
            Self::Home { bucket, to } => {
                let moved = client.call(&MoveBucket { bucket, to }).await?;
                return out
                    .print(&moved, |moved| format!("The home of {} is {} now.\n", moved.bucket, moved.home));
            }
        };
        out.print(&client.call(&request).await?, replicated)
    }
}

fn replicated(answer: &ReplicatedBucket) -> String {
    let ReplicatedBucket { bucket, to, writes, detached } = answer;
    let place = if *writes == WritingSites::Any { "each of them" } else { "this site alone" };
    let mut text = match to.is_empty() {
        true => format!("The bucket {bucket} is not replicated to another site.\n"),
        false => {
            format!("The bucket {bucket} is shared with {}. Clients write to it at {place}.\n", to.join(", "))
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
        return "No other site has a bucket of this one.\n".to_owned();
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
        "HELD SINCE",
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

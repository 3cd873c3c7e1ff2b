//! `mucuractl bucket copies`, `approve`, `detach` and `remove`: about buckets whose home is another site.

use anyhow::bail;
use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::buckets::ListSharedBuckets;
use mucura_admin_api::calls::copies::{
    ApproveBucket, Copies, CopyContents, CopyState, DetachBucket, ListCopies, RemoveCopy,
};

use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::table::{Table, yes_or_no};
use crate::units::{bytes, counted};

#[derive(Debug, Subcommand)]
pub(crate) enum CopyCommand {
    /// Lists the buckets that other sites replicate to this one, and the detached copies.
    Copies,
    /// Accepts a bucket of another site that is waiting for approval or was detached here. A detached copy is
    /// brought up to date, including deletions.
    Approve {
        /// Name of the bucket.
        bucket: String,
        /// The bucket's home site, if several sites have a bucket of this name.
        #[arg(long, value_name = "SITE")]
        from: Option<String>,
    },
    /// Stops replicating a bucket of another site, or refuses a bucket that is waiting for approval. The copy
    /// stays, read-only.
    Detach {
        /// Name of the bucket.
        bucket: String,
        /// The bucket's home site, if several sites have a bucket of this name.
        #[arg(long, value_name = "SITE")]
        from: Option<String>,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
    /// Deletes a detached copy from this site, with all its objects. The command shows the size of the copy
    /// and asks first.
    Remove {
        /// Name of the copy at this site.
        bucket: String,
        /// Only show what would be removed.
        #[arg(long, conflicts_with = "yes")]
        dry_run: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

impl CopyCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Copies => out.print(&client.call(&ListCopies {}).await?, list),
            Self::Approve { bucket, from } => {
                let copy = client.call(&ApproveBucket { bucket, from }).await?;
                out.print(&copy, |copy| format!("This site replicates {} from {}.\n", copy.bucket, copy.home))
            }
            Self::Detach { bucket, from, yes } => {
                if !yes {
                    confirm_detach(&bucket, client).await?;
                }
                let copy = client.call(&DetachBucket { bucket, from }).await?;
                out.print(&copy, |copy| {
                    let stays = if copy.stored { " Its copy stays, read-only." } else { "" };
                    format!("This site does not replicate {} from {}.{stays}\n", copy.bucket, copy.home)
                })
            }
            Self::Remove { bucket, dry_run, yes } => remove(bucket, dry_run, yes, client, out).await,
        }
    }
}

async fn confirm_detach(bucket: &str, client: &Client) -> anyhow::Result<()> {
    let shared = client.call(&ListSharedBuckets {}).await?.buckets;
    let Some(at_home) = shared.iter().find(|shared| shared.bucket == bucket && shared.site == shared.home)
    else {
        // Nothing is replicated yet, so no client notices.
        return Ok(());
    };
    let warning = format!(
        "{bucket} will be read-only at this site, and get no more changes from {}.\n\
         Not sent there yet: {}. Not arrived here yet: the data of {}.",
        at_home.home,
        counted(at_home.behind.changes, "change"),
        counted(at_home.missing, "version"),
    );
    confirm(&warning, &format!("detach {bucket}"))
}

async fn remove(
    bucket: String,
    dry_run: bool,
    yes: bool,
    client: &Client,
    out: &Output,
) -> anyhow::Result<()> {
    let contents = client.call(&RemoveCopy { bucket: bucket.clone(), remove: None }).await?;
    if dry_run {
        out.verdict(contents.locked == 0);
        return out.print(&contents, |contents| plan(contents) + "\n");
    }
    if contents.locked > 0 {
        bail!("{}", plan(&contents).replace('\n', " "));
    }
    if !yes {
        confirm(
            &format!("{}\nThey cannot be restored at this site.", plan(&contents)),
            &format!("remove {bucket}"),
        )?;
    }
    let removed = client.call(&RemoveCopy { bucket, remove: Some(true) }).await?;
    out.print(&removed, |removed| {
        format!("Removed the copy {} with {}.\n", removed.bucket, counted(removed.versions, "version"))
    })
}

fn plan(contents: &CopyContents) -> String {
    let CopyContents { bucket, versions, bytes: size, locked, legal_holds, locked_until, .. } = contents;
    let mut text =
        format!("The detached copy {bucket} holds {} ({}).", counted(*versions, "version"), bytes(*size));
    if *locked > 0 {
        text += &format!("\nIt cannot be removed: Object Lock protects {}.", counted(*locked, "version"));
        text.extend(
            locked_until.as_ref().map(|until| format!(" The last retention period ends at {until}.")),
        );
        text.extend((*legal_holds > 0).then(|| format!(" Under legal hold: {legal_holds}.")));
    }
    text
}

fn list(answer: &Copies) -> String {
    if answer.copies.is_empty() {
        return "No other site replicates a bucket to this one.\n".to_owned();
    }
    let mut table = Table::new(&["BUCKET", "HOME", "NAME AT HOME SITE", "STORED HERE", "STATE"]);
    for copy in &answer.copies {
        let state = match copy.state {
            CopyState::Replicating => "replicating",
            CopyState::Waiting => "waiting for approval",
            CopyState::Refused if copy.stored => "detached by this site",
            CopyState::Refused => "refused by this site",
            CopyState::Ended => "detached by its home site",
        };
        let names = [&copy.bucket, &copy.home, &copy.name_at_home].map(Clone::clone);
        let [bucket, home, name] = names;
        table.row([bucket, home, name, yes_or_no(copy.stored), state.to_owned()]);
    }
    table.to_string()
}

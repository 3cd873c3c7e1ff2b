//! `mucuractl site one-space`, and the commands of `mucuractl bucket` about buckets that have a keeper.

use std::cell::RefCell;
use std::ops::ControlFlow;

use clap::{Args, Subcommand};
use mucura_admin_api::Client;
use mucura_admin_api::calls::one_space::{
    GetOneSpace, MoveKeeper, OneSpace, OneSpaceLink, PurgeLostFiles, PurgedFiles, RestrictBucket,
    SetOneSpace, SiteCache,
};

use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::progress;
use crate::table::{Table, or_dash};
use crate::units::{bytes, counted};

const PAGES_PER_POLL: usize = 20;

#[derive(Debug, Args)]
pub(crate) struct OneSpaceArguments {
    /// Name or number of the other site. Without it, the command only shows the state.
    site: Option<String>,
    /// Send no further buckets there. Those that were sent stay as they are.
    #[arg(long, requires = "site")]
    off: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

impl OneSpaceArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let Some(site) = self.site else { return out.print(&client.call(&GetOneSpace {}).await?, state) };
        if !self.off && !self.yes {
            let warning = format!(
                "Once {site} has agreed too, it gets the names, the settings and the files of up to 8 KiB in all buckets of \
                 users and groups,\nand can read the other files. This site stores the same of {site}, and the folders that its \
                 users mark.\nFirst run `mucuractl bucket restrict` for the buckets that must not leave this site."
            );
            confirm(&warning, &format!("share with {site}"))?;
        }
        out.print(&client.call(&SetOneSpace { site, enabled: !self.off }).await?, link)
    }
}

fn link(OneSpaceLink { site, enabled_here, enabled_there }: &OneSpaceLink) -> String {
    match (enabled_here, enabled_there) {
        (true, true) => format!("This site has one space with {site}.\n"),
        (true, false) => format!("One space with {site} begins when its operator enables it too.\n"),
        (false, true) => {
            format!("{site} has enabled one space. To agree, run `mucuractl site one-space {site}`.\n")
        }
        (false, false) => format!("One space with {site} is not enabled.\n"),
    }
}

fn state(OneSpace { links, buckets, cache }: &OneSpace) -> String {
    let mut text: String = links.iter().map(link).collect();
    if buckets.is_empty() {
        return text + "No bucket has a keeper.\n";
    }
    let mut table =
        Table::new(&["BUCKET", "OWNER", "KEEPER", "MARKED FOLDERS", "STORED HERE", "CACHED", "NOT HERE"]);
    for it in buckets {
        let (marks, stored, absent) =
            (it.marked_folders.to_string(), bytes(it.stored_bytes), bytes(it.absent_bytes));
        table.row([
            it.bucket.clone(),
            or_dash(it.owner.clone()),
            it.keeper.clone(),
            marks,
            stored,
            bytes(it.cached_bytes),
            absent,
        ]);
    }
    let others = || buckets.iter().filter(|it| !it.is_keeper);
    let (stored, absent) =
        (others().map(|it| it.stored_bytes).sum(), others().map(|it| it.absent_bytes).sum());
    text += &format!("\n{table}\n");
    text += &format!(
        "Of the buckets of other keepers, {} is stored here, and {} is read from them.\n",
        bytes(stored),
        bytes(absent)
    );
    text + &cache.as_ref().map(describe_cache).unwrap_or_default()
}

fn describe_cache(SiteCache { limit_bytes, used_bytes, hits, misses }: &SiteCache) -> String {
    let (size, reads) =
        (format!("The cache holds {} of {}.", bytes(*used_bytes), bytes(*limit_bytes)), hits + misses);
    match (hits * 100).checked_div(reads) {
        Some(rate) => {
            format!("{size} Its hit rate is {rate} % of {} today and yesterday.\n", counted(reads, "read"))
        }
        None => size + "\n",
    }
}

#[derive(Debug, Subcommand)]
pub(crate) enum KeeperCommand {
    /// Keeps a bucket at this site alone, whatever its owner configures. A replication that exists is ended.
    Restrict {
        /// Name of the bucket.
        bucket: String,
        /// Allow other sites to have the bucket again.
        #[arg(long)]
        lift: bool,
    },
    /// Chooses the site that stores all data of a bucket. It fetches what it lacks, and the former keeper then drops what is not marked.
    Keeper {
        /// Name of the bucket.
        bucket: String,
        /// Name or number of a site that has the bucket, which may be this one.
        #[arg(long, value_name = "SITE")]
        to: String,
    },
    /// Removes the files of a bucket whose data was lost with its keeper. The command counts them, and asks first.
    Purge {
        /// Name of the bucket.
        bucket: String,
        /// Only count the files.
        #[arg(long)]
        dry_run: bool,
        /// Do not ask for confirmation.
        #[arg(long)]
        yes: bool,
    },
}

impl KeeperCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Restrict { bucket, lift } => {
                let done = client.call(&RestrictBucket { bucket: bucket.clone(), restricted: !lift }).await?;
                let copy = |site: &String| {
                    format!(
                        "{site} keeps a read-only copy of what it had, until its operator runs `mucuractl bucket remove`.\n"
                    )
                };
                out.print(&done, |done| match lift {
                    true => format!("Other sites can have the bucket {bucket} again.\n"),
                    false => format!(
                        "The bucket {bucket} stays at this site.\n{}",
                        String::from_iter(done.detached.iter().map(copy))
                    ),
                })
            }
            Self::Keeper { bucket, to } => {
                let moved = client.call(&MoveKeeper { bucket: bucket.clone(), to }).await?;
                out.print(&moved, |moved| {
                    format!("The keeper of {bucket} is {}. `mucuractl site one-space` there shows what it still lacks.\n", moved.keeper)
                })
            }
            Self::Purge { bucket, dry_run, yes } => {
                let describe = |sum: &PurgedFiles| {
                    format!("{} ({})", counted(sum.versions, "version"), bytes(sum.bytes))
                };
                let lost = purge(client, &bucket, false).await?;
                if dry_run || lost.versions == 0 {
                    return out
                        .print(&lost, |lost| format!("{} of {bucket} can be purged.\n", describe(lost)));
                }
                if !yes {
                    let warning = format!(
                        "This removes {} from {bucket}, whose data no linked site has. Sync clients may have the last copies.",
                        describe(&lost)
                    );
                    confirm(&warning, &format!("purge {bucket}"))?;
                }
                out.print(&purge(client, &bucket, true).await?, |sum| format!("Purged {}.\n", describe(sum)))
            }
        }
    }
}

async fn purge(client: &Client, bucket: &str, remove: bool) -> anyhow::Result<PurgedFiles> {
    let request = |place| PurgeLostFiles { bucket: bucket.to_owned(), remove, place };
    // Any error of the first call ends the command. Later ones are repeated, as during a restart.
    let state = RefCell::new(client.call(&request(None)).await?);
    progress::wait(async || {
        // Each poll is followed by a pause, so it takes many pages.
        for _ in 0..PAGES_PER_POLL {
            let Some(place) = state.borrow().place.clone() else { return Ok(ControlFlow::Break(())) };
            let page = client.call(&request(Some(place))).await?;
            let sum = &mut *state.borrow_mut();
            *sum =
                PurgedFiles { versions: sum.versions + page.versions, bytes: sum.bytes + page.bytes, ..page };
        }
        Ok(ControlFlow::Continue(counted(state.borrow().versions, "version")))
    })
    .await?;
    Ok(state.into_inner())
}

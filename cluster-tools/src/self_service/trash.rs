//! `mucuractl trash`: lists and restores a user's deleted and overwritten files.

use anyhow::{Context as _, bail};
use clap::{Args, Subcommand};
use mucura_admin_api::calls::trash::ListTrash;
use mucura_admin_api::self_service::storage::{
    GetOwnUsage, ListOwnTrash, RestoreOwnObjects, RestoreOwnVersion, SetOwnTrashPeriod,
};

use super::login_file::LoginArgument;
use crate::clock::now_ms;
use crate::commands::nodes::confirm;
use crate::commands::trash::{self, Location, RestoreArguments};
use crate::output::Output;
use crate::units::{counted, parse_days, parse_minutes};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl trash list user-alice/thesis/
  mucuractl trash restore user-alice/thesis/ --within 2h
  mucuractl trash restore user-alice/thesis/ --since '2027-03-01 14:30' --replaced
  mucuractl trash restore user-alice/thesis/fit.py --id 5f0c19ab42
  mucuractl trash keep user-alice 30d";

#[derive(Debug, Args)]
pub(crate) struct TrashArguments {
    #[command(subcommand)]
    command: TrashCommand,
    #[command(flatten)]
    file: LoginArgument,
}

#[derive(Debug, Subcommand)]
enum TrashCommand {
    /// Lists the deleted and overwritten versions of a bucket.
    List {
        #[arg(value_name = "BUCKET[/PREFIX]")]
        location: Location,
    },
    /// Restores the deleted files whose keys begin with a prefix. Existing files stay, unless --replaced or --id is given.
    #[command(after_help = EXAMPLES)]
    Restore {
        #[arg(value_name = "BUCKET[/PREFIX]")]
        location: Location,
        /// Restore only what was removed within this time, such as 90m, 2h or 1d.
        #[arg(long, value_parser = parse_minutes)]
        within: Option<u32>,
        /// Restore this one version of the file, as `trash list` shows it. The current version goes to the trash.
        #[arg(long, conflicts_with_all = ["within", "since", "replaced", "dry_run"])]
        id: Option<String>,
        #[command(flatten)]
        restore: RestoreArguments,
    },
    /// Sets for how long the trash of a bucket keeps a version.
    Keep {
        /// Name of the bucket.
        bucket: String,
        /// From 0 to 90 days. The site's grace period, usually one day, is the minimum.
        #[arg(value_parser = parse_days)]
        days: u32,
        /// Do not ask for confirmation when the period gets shorter.
        #[arg(long)]
        yes: bool,
    },
}

impl TrashArguments {
    pub(super) async fn run(self, out: &Output) -> anyhow::Result<()> {
        let login = self.file.load()?;
        match self.command {
            TrashCommand::List { location } => {
                let fetch = async |ListTrash { bucket, prefix, place }| {
                    login.call(&ListOwnTrash { bucket, prefix, history_of: None, place }).await
                };
                trash::list(location, out, fetch).await
            }
            TrashCommand::Restore { location: Location { bucket, path }, id: Some(id), restore, .. } => {
                let key = path.context("with --id, name the file as BUCKET/KEY")?;
                out.print(
                    &login
                        .call(&RestoreOwnVersion {
                            bucket,
                            key,
                            id,
                            to: None,
                            only_if_deleted: false,
                            allow_new_readers: restore.allow_new_readers,
                        })
                        .await?,
                    |_| "Restored 1 object.\n".to_owned(),
                )
            }
            TrashCommand::Restore { location: Location { bucket, path }, within, restore, .. } => {
                let since_ms = restore
                    .since
                    .or(within.map(|minutes| now_ms().saturating_sub(u64::from(minutes) * 60_000)));
                if restore.replaced && since_ms.is_none() {
                    bail!("--replaced needs the time to go back to; give --since or --within");
                }
                let page = async |dry_run, place| {
                    let (bucket, prefix) = (bucket.clone(), path.clone());
                    login
                        .call(&RestoreOwnObjects {
                            bucket,
                            prefix,
                            since_ms,
                            replaced: restore.replaced,
                            allow_new_readers: restore.allow_new_readers,
                            dry_run,
                            place,
                        })
                        .await
                };
                restore.run(&bucket, out, page).await
            }
            TrashCommand::Keep { bucket, days, yes } => {
                let own = login.call(&GetOwnUsage {}).await?.quotas;
                let shortened =
                    own.iter().find(|status| status.name == bucket && status.trash_days > Some(days));
                if let Some(trash) =
                    shortened.map(|status| &status.usage.trash).filter(|trash| trash.objects > 0 && !yes)
                {
                    let (versions, period) = (counted(trash.objects, "version"), counted(days, "day"));
                    confirm(
                        &format!(
                            "The trash of {bucket} holds {versions}. Those older than {period} will be lost."
                        ),
                        &format!("shorten {bucket}"),
                    )?;
                }
                let text = format!(
                    "The trash of {bucket} keeps versions for {}, and at least for the site's grace period.\n",
                    counted(days, "day")
                );
                out.print(&login.call(&SetOwnTrashPeriod { bucket, days }).await?, |_| text)
            }
        }
    }
}

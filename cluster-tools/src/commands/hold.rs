//! `mucuractl hold`: shows, starts and ends the hold on deletions.

use anyhow::ensure;
use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::backends::ListBackends;
use mucura_admin_api::calls::hold::{EndHold, GetHold, Hold, HoldCause, HoldEvent, HoldState, StartHold};
use mucura_admin_api::calls::metadata::GetMetadata;
use mucura_s3_wire::time::iso8601;

use crate::commands::metadata;
use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::units::counted;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl hold
  mucuractl metadata report
  mucuractl hold end

A hold begins by itself after a rebuild, a rollback and `mucuractl backend claim`. Until you end it, no background job
deletes shards, blobs, trash or expired versions from before that event.";

const SEARCHING: &str = "The site is still searching its drives and back ends: see `mucuractl jobs`.";

#[derive(Debug, clap::Args)]
pub(crate) struct HoldArguments {
    #[command(subcommand)]
    command: Option<HoldCommand>,
}

#[derive(Debug, Subcommand)]
enum HoldCommand {
    /// Shows whether deletions are on hold, and why. This is the default command.
    Show,
    /// Starts a hold, for example after the disks of the whole site were restored from snapshots.
    Start,
    /// Ends the hold. The command shows what will be deleted, and asks first.
    End {
        /// Do not ask.
        #[arg(long)]
        yes: bool,
    },
}

impl HoldArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self.command.unwrap_or(HoldCommand::Show) {
            HoldCommand::Show => out.print(&client.call(&GetHold {}).await?, show),
            HoldCommand::Start => out.print(&client.call(&StartHold {}).await?, show),
            HoldCommand::End { yes } => {
                let state = client.call(&GetHold {}).await?;
                let Some(hold) = &state.hold else { return out.print(&state, show) };
                ensure!(!hold.searching, "the hold cannot be ended yet. {SEARCHING}");
                if !yes {
                    confirm(&plan(hold, client).await?, "end the hold")?;
                }
                let ended = client.call(&EndHold { since_ms: hold.since_ms }).await?;
                out.print(&ended, |_| "The hold has ended, and background jobs delete again.\n".to_owned())
            }
        }
    }
}

fn cause(cause: &HoldCause) -> String {
    let backend = cause.backend.as_deref().unwrap_or_default();
    match cause.event {
        HoldEvent::Rebuild => "the site was rebuilt".to_owned(),
        HoldEvent::Rollback => "the site was rolled back".to_owned(),
        HoldEvent::Claim => format!("back end {backend} was claimed"),
        HoldEvent::StaleCopy => format!("a newer copy of this site has used back end {backend}"),
        HoldEvent::Operator => "an operator started the hold".to_owned(),
    }
}

pub(super) fn line(hold: &Hold) -> String {
    let causes: Vec<String> = hold.causes.iter().map(cause).collect();
    format!("Deletions are on hold since {}: {}.", iso8601(hold.since_ms), causes.join(", and "))
}

fn show(state: &HoldState) -> String {
    let Some(hold) = &state.hold else { return "Deletions are not on hold.\n".to_owned() };
    let next = match (hold.searching, hold.causes.iter().any(|cause| cause.event == HoldEvent::Rebuild)) {
        (true, _) => SEARCHING,
        (false, true) => "Read `mucuractl metadata report`, and then run `mucuractl hold end`.",
        (false, false) => {
            "When the users have restored what they need from the trash, run `mucuractl hold end`."
        }
    };
    format!(
        "{}\nShards, blobs, trash and expired versions from before that time are kept.\n{next}\n",
        line(hold)
    )
}

async fn plan(hold: &Hold, client: &Client) -> anyhow::Result<String> {
    let mut lines = vec![line(hold)];
    let has_cause = |event: HoldEvent| hold.causes.iter().any(|cause| cause.event == event);
    if let Some(search) = client.call(&GetMetadata {}).await?.rebuilt
        && has_cause(if search.rolled_back { HoldEvent::Rollback } else { HoldEvent::Rebuild })
    {
        lines.push(metadata::counts(&search));
    }
    for backend in client.call(&ListBackends {}).await?.backends.iter().filter(|it| it.orphans > 0) {
        let orphans = counted(backend.orphans, "blob");
        lines.push(format!("Back end {} has {orphans} that the metadata does not know.", backend.name));
    }
    lines.push(
        "Without the hold, data that was not recovered is deleted for good, as are expired trash and versions."
            .to_owned(),
    );
    Ok(lines.join("\n"))
}

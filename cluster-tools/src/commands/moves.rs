//! `mucuractl moves` and `mucuractl reencode`, and what all commands share that make objects move.

use std::ops::ControlFlow;

use clap::Subcommand;
use mucura_admin_api::calls::placement::{GetPlacement, MovePlan, Moves, StartReencoding, StopReencoding};
use mucura_admin_api::{Call, Client};

use crate::output::Output;
use crate::progress;
use crate::table::{Table, or_dash};
use crate::units::{bar, bytes, counted};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl moves
  mucuractl moves --wait";

pub(super) const REENCODE_EXAMPLES: &str = "Examples:
  mucuractl reencode start --dry-run
  mucuractl reencode start --wait
  mucuractl reencode stop";

#[derive(Debug, clap::Args)]
pub(crate) struct MovesArguments {
    /// Show the progress until all objects are where they belong.
    #[arg(long)]
    wait: bool,
}

#[derive(Debug, Subcommand)]
pub(crate) enum ReencodeCommand {
    /// Re-encodes the data of all storage classes that `mucuractl class` has not placed.
    Start(MoveOptions),
    /// Stops re-encoding. Data that was re-encoded stays so.
    Stop,
}

#[derive(Clone, Copy, Debug, clap::Args)]
pub(crate) struct MoveOptions {
    /// Only show what would be moved.
    #[arg(long)]
    pub(super) dry_run: bool,
    /// Go ahead although the plan has objections.
    #[arg(long, conflicts_with = "dry_run")]
    pub(super) force: bool,
    /// Show the progress until all objects are where they belong.
    #[arg(long, conflicts_with = "dry_run")]
    wait: bool,
}

impl MovesArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let moves = if self.wait { wait(client).await? } else { client.call(&GetPlacement {}).await?.moves };
        out.print(&moves, |moves| line(moves) + "\n")
    }
}

impl ReencodeCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Start(options) => {
                let request =
                    StartReencoding { dry_run: Some(options.dry_run), accept_risk: Some(options.force) };
                options.run(&request, client, out).await
            }
            Self::Stop => out
                .print(&client.call(&StopReencoding {}).await?, |_| "Re-encoding has stopped.\n".to_owned()),
        }
    }
}

impl MoveOptions {
    /// Makes a call that plans moves, and prints the plan.
    pub(super) async fn run<C: Call<Answer = MovePlan>>(
        self,
        request: &C,
        client: &Client,
        out: &Output,
    ) -> anyhow::Result<()> {
        let plan = client.call(request).await?;
        out.verdict(!self.dry_run || plan.objections.is_empty());
        let next = match (self.dry_run, self.wait || plan.targets.is_empty()) {
            (true, _) => "Nothing was changed.\n",
            (false, true) => "The change is made.\n",
            (false, false) => "The change is made. `mucuractl moves` shows the progress.\n",
        };
        out.print(&plan, |plan| plan_text(plan) + next)?;
        if self.wait {
            let moves = wait(client).await?;
            return if out.json { Ok(()) } else { out.print(&moves, |moves| line(moves) + "\n") };
        }
        Ok(())
    }
}

fn plan_text(plan: &MovePlan) -> String {
    let mut table = Table::new(&["MOVES TO", "CODE", "VERSIONS", "SIZE"]);
    for target in &plan.targets {
        table.row([
            place(target.pool.as_ref(), target.backend.as_ref()),
            or_dash(target.code.as_ref()),
            target.versions.to_string(),
            bytes(target.bytes),
        ]);
    }
    let objections: String =
        plan.objections.iter().map(|objection| format!("Objection: {objection}\n")).collect();
    if plan.targets.is_empty() {
        "No stored object has to move.\n".to_owned()
    } else {
        format!("{table}{objections}")
    }
}

pub(super) fn place(pool: Option<&String>, backend: Option<&String>) -> String {
    backend.map_or_else(|| format!("pool {}", or_dash(pool)), |backend| format!("back end {backend}"))
}

pub(super) fn line(moves: &Moves) -> String {
    let reencoding =
        moves.reencoding.as_ref().map(|code| format!(", re-encoding to {code}")).unwrap_or_default();
    match moves {
        Moves { settled: true, stranded_blobs: lost @ 1.., .. } => format!(
            "Some objects cannot be moved: a drained back end has lost {}. `mucuractl unreadable` lists them.",
            counted(lost, "blob")
        ),
        Moves { settled: true, .. } => "All objects are where they belong.".to_owned(),
        Moves { left_bytes: 0, .. } => format!("Looking for objects to move{reencoding}."),
        Moves { left_bytes, total_bytes, queued_versions, .. } => {
            let done = bar(total_bytes.saturating_sub(*left_bytes), *total_bytes);
            format!(
                "{done}  {} left to move, {} queued{reencoding}",
                bytes(*left_bytes),
                counted(queued_versions, "version")
            )
        }
    }
}

async fn wait(client: &Client) -> anyhow::Result<Moves> {
    progress::wait(async || {
        let moves = client.call(&GetPlacement {}).await?.moves;
        Ok(if moves.settled { ControlFlow::Break(moves) } else { ControlFlow::Continue(line(&moves)) })
    })
    .await
}

//! `mucuractl site switchover` and `site failback`: move all buckets and accounts to another site.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::ops::ControlFlow;

use clap::Args;
use mucura_admin_api::Client;
use mucura_admin_api::calls::switchover::{PlanSwitchover, SwitchOver, SwitchoverPlan};
use serde::Serialize;

use crate::commands::nodes::confirm;
use crate::output::Output;
use crate::progress;
use crate::units::{bar, counted};

/// The most buckets that one line names.
const NAMED_MAX: usize = 10;

#[derive(Debug, Args)]
pub(crate) struct Options {
    /// Only show the plan.
    #[arg(long)]
    dry_run: bool,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

/// The plan, with the buckets that have not moved taken out of `buckets`.
#[derive(Serialize)]
struct Report {
    #[serde(flatten)]
    plan: SwitchoverPlan,
    delayed: Vec<String>,
    causes: BTreeSet<String>,
}

pub(super) async fn run(
    request: PlanSwitchover,
    options: Options,
    client: &Client,
    out: &Output,
) -> anyhow::Result<()> {
    let (mut plan, failback) = (client.call(&request).await?, request.failback);
    let to = plan.to.clone();
    let is_empty = plan.buckets.is_empty() && plan.accounts.is_empty();
    if options.dry_run {
        return out.print(&plan, |plan| {
            format!("Nothing was changed. This would move to {to}:\n{}", describe(plan))
        });
    }
    if !options.yes && !is_empty {
        let warning = format!(
            "This moves to {to}:\n{}Each bucket refuses writes here for some seconds.",
            describe(&plan)
        );
        confirm(&warning, &format!("move to {to}"))?;
    }
    let (total, state) = (plan.buckets.len(), RefCell::new((None, Vec::new(), BTreeSet::new())));
    progress::wait(async || {
        let place = state.borrow().0.clone();
        let step = client.call(&SwitchOver { to: to.clone(), failback, place }).await?;
        let Some(last) = step.place else { return Ok(ControlFlow::Break(())) };
        let done = plan.buckets.partition_point(|name| *name <= last);
        let (place, delayed, causes) = &mut *state.borrow_mut();
        *place = Some(last);
        delayed.extend(step.delayed);
        causes.extend(step.causes);
        Ok(ControlFlow::Continue(format!(
            "{} {done} of {}",
            bar(done as u64, total as u64),
            counted(total, "bucket")
        )))
    })
    .await?;
    let (_, delayed, causes) = state.into_inner();
    plan.buckets.retain(|name| !delayed.contains(name));
    out.verdict(delayed.is_empty() && plan.immovable_accounts.is_empty());
    out.print(&Report { plan, delayed, causes }, |Report { plan, delayed, causes }| {
        let mut text = match is_empty && failback {
            true => format!(
                "This site has nothing to return to {to}. Run a failback at the site that is the home now.\n"
            ),
            false => format!("{to} has confirmed the move:\n{}", describe(plan)),
        };
        if !delayed.is_empty() {
            text += &format!(
                "Not moved: {}\nCause: {}\nSee `mucuractl bucket list`, and run the command again.\n",
                named(delayed),
                Vec::from_iter(causes.iter().map(String::as_str)).join("; ")
            );
        }
        text
    })
}

fn describe(plan: &SwitchoverPlan) -> String {
    let SwitchoverPlan { to, buckets, unreplicated, partly_kept, accounts, immovable_accounts } = plan;
    let mut text = format!("  The home of {}\n", named(buckets));
    if !accounts.is_empty() {
        text += &format!("  The users and groups of {}\n", accounts.join(", "));
    }
    if !immovable_accounts.is_empty() {
        text += &format!(
            "The users and groups of {} cannot move: both sites need format version 15, and {to} a link with their site.\n",
            immovable_accounts.join(", ")
        );
    }
    if !unreplicated.is_empty() {
        text += &format!(
            "Unreadable at {to} while this site is down, for lack of a replica: {}\n",
            named(unreplicated)
        );
    }
    if !partly_kept.is_empty() {
        text += &format!(
            "Only the marked folders are readable at {to} while this site is down: {}\n",
            named(partly_kept)
        );
    }
    text
}

fn named(buckets: &[String]) -> String {
    let count = counted(buckets.len(), "bucket");
    match buckets.get(..NAMED_MAX).filter(|_| buckets.len() > NAMED_MAX) {
        Some(first) => format!("{count}: {}, … (--json lists all)", first.join(", ")),
        None if buckets.is_empty() => count,
        None => format!("{count}: {}", buckets.join(", ")),
    }
}

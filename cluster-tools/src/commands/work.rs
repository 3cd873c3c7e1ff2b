//! `mucuractl work`: lists the background work of the nodes, and pauses, resumes or starts it.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::work::{
    ListWorks, PauseWork, ResumeWork, RunWork, Work, WorkFailure, WorkProgress, WorkState, Works,
};
use mucura_s3_wire::time::iso8601;

use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::time_span;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl work
  mucuractl work pause scrub
  mucuractl work resume scrub
  mucuractl work run lifecycle";

/// Characters of a progress bar.
const BAR: u64 = 10;

#[derive(Debug, clap::Args)]
pub(crate) struct WorkArguments {
    #[command(subcommand)]
    command: Option<WorkCommand>,
}

#[derive(Debug, Subcommand)]
enum WorkCommand {
    /// Lists the background work of all nodes. `mucuractl work` alone does the same.
    List,
    /// Pauses a kind of work on the whole site until it is resumed.
    Pause {
        /// Name of the work, as `mucuractl work` lists it.
        name: String,
    },
    /// Resumes a kind of work that was paused.
    Resume {
        /// Name of the work, as `mucuractl work` lists it.
        name: String,
    },
    /// Starts a kind of work now, without waiting for its next turn.
    Run {
        /// Name of the work, as `mucuractl work` lists it.
        name: String,
    },
}

impl WorkArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self.command.unwrap_or(WorkCommand::List) {
            WorkCommand::List => out.print(&client.call(&ListWorks {}).await?, list),
            WorkCommand::Pause { name } => {
                let paused = client.call(&PauseWork { name }).await?;
                out.print(&paused, |work| format!("{} is paused on the whole site.\n", work.name))
            }
            WorkCommand::Resume { name } => {
                let resumed = client.call(&ResumeWork { name }).await?;
                out.print(&resumed, |work| format!("{} goes on.\n", work.name))
            }
            WorkCommand::Run { name } => {
                let begun = client.call(&RunWork { name }).await?;
                out.print(&begun, |work| {
                    let nodes: Vec<String> = work.nodes.iter().map(ToString::to_string).collect();
                    format!("{} begins now on node {}.\n", work.name, nodes.join(", "))
                })
            }
        }
    }
}

/// Writes the table of all work. Work that only one node does is listed for that node alone.
pub(super) fn list(answer: &Works) -> String {
    let mut table =
        Table::new(&["WORK", "NODE", "STATE", "PROGRESS", "SPEED", "LEFT", "FAILURES", "LAST FAILURE"]);
    for work in answer.works.iter().filter(|work| work.state != WorkState::Elsewhere) {
        table.row(cells(work));
    }
    let silent = answer.silent_nodes.iter().map(|node| format!("Node {node} does not answer.\n"));
    table.to_string() + &silent.collect::<String>()
}

/// One line for each work that keeps the data safe and is under way or paused, summed over the nodes.
pub(super) fn upkeep(works: &[Work]) -> String {
    let line = |name: &str| {
        let in_state = |state| works.iter().filter(move |work| work.name == name && work.state == state);
        if in_state(WorkState::Paused).next().is_some() {
            return Some(format!("{name:<9}  PAUSED: `mucuractl work resume {name}` lets it go on\n"));
        }
        let of_nodes = in_state(WorkState::Running).filter_map(|work| work.progress.clone());
        let sum = |one: Option<u64>, other| one.into_iter().chain(other).reduce(u64::saturating_add);
        let all = of_nodes.reduce(|all, one| WorkProgress {
            done: all.done.saturating_add(one.done),
            total: sum(all.total, one.total),
            per_hour: sum(all.per_hour, one.per_hour),
            left_s: all.left_s.max(one.left_s),
            unit: all.unit,
        })?;
        let pace = all
            .per_hour
            .zip(all.left_s)
            .map(|(per_hour, left_s)| format!(", {}, {} left", speed(per_hour), time_span(left_s)));
        Some(format!("{name:<9}  {}{}\n", bar(&all), pace.unwrap_or_default()))
    };
    ["rebalance", "repair", "scrub", "garbage"].into_iter().filter_map(line).collect()
}

fn cells(work: &Work) -> [String; 8] {
    // Speed and time left mean something only while the work runs.
    let progress = work.progress.as_ref();
    let under_way = progress.filter(|_| work.state == WorkState::Running);
    [
        work.name.clone(),
        work.node.to_string(),
        work.state.to_string(),
        or_dash(progress.map(bar)),
        or_dash(under_way.and_then(|progress| progress.per_hour).map(speed)),
        or_dash(under_way.and_then(|progress| progress.left_s).map(time_span)),
        work.failures.to_string(),
        work.last_failure.as_ref().map_or_else(String::new, time_and_reason),
    ]
}

fn time_and_reason(failure: &WorkFailure) -> String {
    format!("{} {}", iso8601(failure.at_ms), failure.reason)
}

fn bar(progress: &WorkProgress) -> String {
    let WorkProgress { done, total, unit, .. } = progress;
    let Some(total) = total.filter(|total| *total > 0) else { return format!("{done} {unit}") };
    // The total may be an estimate that was too low.
    let share = |of: u64| u64::try_from(u128::from(*done) * u128::from(of) / u128::from(total)).unwrap_or(of);
    let (filled, percent) = (share(BAR).min(BAR), share(100).min(100));
    let bar: String = (0..BAR).map(|cell| if cell < filled { '#' } else { '.' }).collect();
    format!("[{bar}] {percent:>3} % of {total} {unit}")
}

fn speed(per_hour: u64) -> String {
    match per_hour {
        ..600 => format!("{per_hour}/h"),
        600..36_000 => format!("{}/min", per_hour / 60),
        _ => format!("{}/s", per_hour / 3600),
    }
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::Call as _;
    use mucura_types::NodeId;

    use super::*;

    #[test]
    fn the_table_shows_how_far_a_work_is_and_how_long_it_takes() {
        let mut answer = ListWorks::example().1;
        answer.works[0].failures = 2;
        let reason = "no drive answers".to_owned();
        answer.works[0].last_failure = Some(WorkFailure { reason, at_ms: 1_790_000_000_000 });
        answer.silent_nodes.push(NodeId(3));
        let text = list(&answer);
        assert!(text.contains("[###.......]  39 % of 210344 shards  292/h  18 d 0 h"), "{text}");
        assert!(text.contains(" 2  2026-09-21T14:13:20.000Z no drive answers\n"), "{text}");
        assert!(text.ends_with("Node 3 does not answer.\n"), "{text}");
        answer.works[0].state = WorkState::Elsewhere;
        assert!(!list(&answer).contains("scrub"));
    }

    #[test]
    fn a_total_that_was_estimated_too_low_or_is_not_known_is_no_harm() {
        let progress =
            |done, total| WorkProgress { done, total, unit: "rows".to_owned(), per_hour: None, left_s: None };
        assert_eq!(bar(&progress(30, Some(20))), "[##########] 100 % of 20 rows");
        assert_eq!(bar(&progress(30, None)), "30 rows");
    }

    #[test]
    fn speeds_have_units_that_suit_them() {
        assert_eq!([speed(599), speed(6000), speed(72_000)], ["599/h", "100/min", "20/s"]);
    }
}

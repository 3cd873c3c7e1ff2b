//! `mucuractl jobs`, also called `work`: lists, pauses, resumes and starts the background jobs of the nodes.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::work::{
    ListWorks, PauseWork, ResumeWork, RunWork, Work, WorkFailure, WorkProgress, WorkState, Works,
};
use mucura_s3_wire::time::iso8601;

use crate::clock::now_ms;
use crate::output::Output;
use crate::table::{Table, or_dash};
use crate::units::{counted, time_span};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl jobs
  mucuractl jobs --all
  mucuractl jobs pause scrub
  mucuractl jobs resume scrub
  mucuractl jobs run lifecycle";

/// A job is idle between the attempts at a failing part, so it is also listed for this long after a failure.
const RECENT_MS: u64 = 60_000;
/// Characters of a progress bar.
const BAR: u64 = 10;

#[derive(Debug, clap::Args)]
pub(crate) struct WorkArguments {
    #[command(subcommand)]
    command: Option<WorkCommand>,
    /// Also list the jobs that are idle or finished. --json always lists all jobs.
    #[arg(long, global = true)]
    all: bool,
}

#[derive(Debug, Subcommand)]
enum WorkCommand {
    /// Lists the jobs that are running, failing or paused. This is the default command.
    List,
    /// Pauses a job on all nodes until it is resumed.
    Pause {
        /// Name of the job, as `mucuractl jobs --all` lists it.
        name: String,
    },
    /// Resumes a paused job.
    Resume {
        /// Name of the job, as `mucuractl jobs --all` lists it.
        name: String,
    },
    /// Starts a job now, without waiting for its next scheduled run.
    Run {
        /// Name of the job, as `mucuractl jobs --all` lists it.
        name: String,
    },
}

impl WorkArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self.command.unwrap_or(WorkCommand::List) {
            WorkCommand::List => {
                let jobs = client.call(&ListWorks {}).await?;
                out.print(&jobs, |jobs| list(jobs, self.all, now_ms()))
            }
            WorkCommand::Pause { name } => {
                let paused = client.call(&PauseWork { name }).await?;
                out.print(&paused, |work| format!("The job {} is paused on all nodes.\n", work.name))
            }
            WorkCommand::Resume { name } => {
                let resumed = client.call(&ResumeWork { name }).await?;
                out.print(&resumed, |work| format!("The job {} is resumed.\n", work.name))
            }
            WorkCommand::Run { name } => {
                let begun = client.call(&RunWork { name }).await?;
                out.print(&begun, |work| {
                    let nodes: Vec<String> = work.nodes.iter().map(ToString::to_string).collect();
                    format!("The job {} has started on node {}.\n", work.name, nodes.join(", "))
                })
            }
        }
    }
}

/// Lists the jobs that need an operator's attention, or all jobs.
fn list(jobs: &Works, all: bool, now_ms: u64) -> String {
    let is_listed = |job: &Work| {
        let has_just_failed =
            job.last_failure.as_ref().is_some_and(|failure| now_ms.saturating_sub(failure.at_ms) < RECENT_MS);
        all || has_just_failed
            || matches!(job.state, WorkState::Running | WorkState::Resting | WorkState::Paused)
    };
    let hidden = jobs.works.iter().filter(|job| job.state != WorkState::Elsewhere && !is_listed(job)).count();
    let table = table(jobs, is_listed);
    match hidden {
        0 => table,
        _ => format!("{table}Use --all to also list {}.\n", counted(hidden, "idle job")),
    }
}

/// Writes the table of the selected jobs. A job that only the leader runs is listed for that node alone.
pub(super) fn table(jobs: &Works, is_listed: impl Fn(&Work) -> bool) -> String {
    let mut table =
        Table::new(&["JOB", "NODE", "STATE", "PROGRESS", "SPEED", "TIME LEFT", "FAILURES", "LAST FAILURE"]);
    let listed: Vec<&Work> =
        jobs.works.iter().filter(|job| job.state != WorkState::Elsewhere && is_listed(job)).collect();
    listed.iter().for_each(|job| table.row(cells(job)));
    let text = match listed.is_empty() {
        true => "No background job is running, failing or paused.\n".to_owned(),
        false => table.to_string(),
    };
    let unreachable = jobs.silent_nodes.iter().map(|node| format!("Node {node} is unreachable.\n"));
    text + &unreachable.collect::<String>()
}

/// One line for each work that keeps the data safe and is under way or paused, summed over the nodes.
pub(super) fn upkeep(works: &[Work]) -> String {
    let line = |name: &str| {
        let in_state = |state| works.iter().filter(move |work| work.name == name && work.state == state);
        if in_state(WorkState::Paused).next().is_some() {
            return Some(format!("{name:<9}  PAUSED: resume it with `mucuractl jobs resume {name}`\n"));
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
        match work.state {
            WorkState::Resting => "failing".to_owned(),
            WorkState::Waiting => "idle".to_owned(),
            state => state.to_string(),
        },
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
        let text = list(&answer, false, 0);
        assert!(text.contains("[###.......]  39 % of 210344 shards  292/h   18 d 0 h"), "{text}");
        assert!(text.contains(" 2  2026-09-21T14:13:20.000Z no drive answers\n"), "{text}");
        assert!(text.ends_with("Node 3 is unreachable.\n"), "{text}");
        answer.works[0].state = WorkState::Elsewhere;
        assert!(!list(&answer, true, 0).contains("scrub"));
    }

    #[test]
    fn idle_jobs_are_listed_only_on_request_or_after_a_recent_failure() {
        let mut jobs = ListWorks::example().1;
        for (state, shown) in
            [(WorkState::Running, "running"), (WorkState::Resting, "failing"), (WorkState::Paused, "paused")]
        {
            jobs.works[0].state = state;
            assert!(list(&jobs, false, 0).contains(&format!("1  {shown} ")), "{}", list(&jobs, false, 0));
        }
        jobs.works[0].state = WorkState::Waiting;
        jobs.works[0].last_failure = Some(WorkFailure { reason: "timed out".to_owned(), at_ms: 0 });
        assert!(list(&jobs, false, RECENT_MS - 1).contains("timed out"));
        assert!(list(&jobs, true, RECENT_MS).contains(" idle "));
        let quiet = "No background job is running, failing or paused.\n\
                     Use --all to also list 1 idle job.\n";
        assert_eq!(list(&jobs, false, RECENT_MS), quiet);
    }

    #[test]
    fn a_total_that_was_estimated_too_low_or_is_not_known_is_no_harm() {
        let progress = |done, total| WorkProgress {
            done,
            total,
            unit: "records".to_owned(),
            per_hour: None,
            left_s: None,
        };
        assert_eq!(bar(&progress(30, Some(20))), "[##########] 100 % of 20 records");
        assert_eq!(bar(&progress(30, None)), "30 records");
    }

    #[test]
    fn speeds_have_units_that_suit_them() {
        assert_eq!([speed(599), speed(6000), speed(72_000)], ["599/h", "100/min", "20/s"]);
    }
}

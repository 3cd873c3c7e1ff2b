//! `mucura-chaos compare`: shows a run beside an earlier one.

use std::path::{Path, PathBuf};

use anyhow::Context as _;

use super::{Usage, print};
use crate::Report;

pub(crate) const EXAMPLES: &str = "Examples:
  mucura-chaos compare                                      the newest run in ./drills
  mucura-chaos compare /var/lib/mucura-drills               the newest run of the monthly timer
  mucura-chaos compare drills/20261225T101500Z-site-cut drills/20260601T090000Z-site-cut";

#[derive(Debug, clap::Args)]
pub(crate) struct CompareArguments {
    /// Directory of a run, or a directory of many runs, of which the newest is used
    #[arg(default_value = "drills")]
    run: PathBuf,
    /// Directory of the other run [default: the previous run of the same drill]
    earlier: Option<PathBuf>,
    /// Print both reports as JSON
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &CompareArguments) -> anyhow::Result<()> {
    let (this, earlier) = find(arguments).map_err(Usage)?;
    match arguments.json {
        true => print(serde_json::json!({ "this": this, "earlier": earlier })),
        false => print(this.beside(&earlier)),
    }
}

fn find(CompareArguments { run, earlier, .. }: &CompareArguments) -> anyhow::Result<(Report, Report)> {
    let (this, all) = match run.join("report.json").exists() {
        true => (Report::read(run)?, run.join("..")),
        false => {
            (newest(run, |_| true).with_context(|| format!("{} has no report", run.display()))?, run.clone())
        }
    };
    let name = &this.plan.drill.name;
    let is_before = |other: &Report| {
        other.plan.drill.name == *name && other.is_real == this.is_real && other.began < this.began
    };
    let earlier = match earlier {
        Some(folder) => Report::read(folder)?,
        None => newest(&all, is_before).with_context(|| format!("there is no earlier run of {name}"))?,
    };
    Ok((this, earlier))
}

fn newest(folder: &Path, is_wanted: impl Fn(&Report) -> bool) -> Option<Report> {
    let reports = std::fs::read_dir(folder).ok()?.flatten().filter_map(|run| Report::read(&run.path()).ok());
    reports.filter(is_wanted).max_by(|one, other| one.began.cmp(&other.began))
}

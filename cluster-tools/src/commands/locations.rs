//! `mucuractl where`: shows which sites have a file, or the files of a folder.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::ControlFlow;

use clap::Args;
use mucura_admin_api::Client;
use mucura_admin_api::calls::locations::{FileLocation, LocateFiles, UnreachableSite};
use serde::Serialize;

use crate::commands::trash::Location;
use crate::output::Output;
use crate::progress;
use crate::table::Table;
use crate::units::{bytes, counted};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl where user-alice/thesis.pdf
  mucuractl where runs/2026/ --check      exits with 3 unless every file is safe";

/// The most files that are named.
const NAMED_MAX: usize = 1000;

#[derive(Debug, Args)]
pub(crate) struct WhereCommand {
    /// A file, a folder or a whole bucket.
    #[arg(value_name = "BUCKET[/PATH]")]
    location: Location,
    /// Exit with 3 unless every file is stored at all sites of its bucket, and at two or more.
    #[arg(long)]
    check: bool,
}

#[derive(Default, Serialize)]
struct Report {
    /// The files and bytes in each state.
    states: BTreeMap<String, Sum>,
    is_safe: bool,
    /// The single file that was asked for, or the first files that are on their way or damaged.
    files: Vec<FileLocation>,
    unreachable: Vec<UnreachableSite>,
}

#[derive(Default, Serialize)]
struct Sum {
    files: u64,
    bytes: u64,
}

impl WhereCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let (bucket, path) = (self.location.bucket, self.location.path.unwrap_or_default());
        let state = RefCell::new((None, Report { is_safe: true, ..Report::default() }));
        progress::wait(async || {
            let place = state.borrow().0.clone();
            let page =
                client.call(&LocateFiles { bucket: bucket.clone(), path: path.clone(), place }).await?;
            let (place, report) = &mut *state.borrow_mut();
            page.files.into_iter().for_each(|file| report.add(file, &path));
            (*place, report.unreachable) = (page.place, page.unreachable);
            Ok(match place {
                Some(_) => ControlFlow::Continue(counted(report.count(), "file")),
                None => ControlFlow::Break(()),
            })
        })
        .await?;
        let (_, report) = state.into_inner();
        anyhow::ensure!(report.count() > 0, "this site knows no file at {bucket}/{path}");
        out.verdict(!self.check || report.is_safe);
        out.print(&report, |report| report.text(&path))
    }
}

impl Report {
    fn count(&self) -> u64 {
        self.states.values().map(|sum| sum.files).sum()
    }

    fn add(&mut self, file: FileLocation, path: &str) {
        let sum = self.states.entry(state(&file)).or_default();
        (sum.files, sum.bytes) = (sum.files + 1, sum.bytes.saturating_add(file.bytes));
        let is_complete = file.pending.is_empty() && file.damaged_at.is_empty();
        self.is_safe &= is_complete && file.stored_at.len() > 1;
        if (!is_complete || file.key == path) && self.files.len() < NAMED_MAX {
            self.files.push(file);
        }
    }

    fn text(&self, path: &str) -> String {
        let mut files = Table::new(&["FILE", "SIZE", "STATE"]);
        self.files.iter().for_each(|file| files.row([file.key.clone(), bytes(file.bytes), state(file)]));
        let mut sums = Table::new(&["STATE", "FILES", "SIZE"]);
        self.states
            .iter()
            .for_each(|(state, sum)| sums.row([state.clone(), sum.files.to_string(), bytes(sum.bytes)]));
        let mut text = match self.files.first() {
            Some(file) if file.key == path => files.to_string(),
            Some(_) if self.files.len() == NAMED_MAX => {
                format!("{files}Only the first {NAMED_MAX} are named.\n\n{sums}")
            }
            Some(_) => format!("{files}\n{sums}"),
            None => sums.to_string(),
        };
        for UnreachableSite { site, in_sync } in &self.unreachable {
            text += &match in_sync {
                Some(time) => format!("{site} is unreachable. Its last confirmation is from {time}.\n"),
                None => format!("{site} is unreachable.\n"),
            };
        }
        text
    }
}

fn state(file: &FileLocation) -> String {
    let FileLocation { stored_at, pending, paused_at, quota_full_at, damaged_at, .. } = file;
    let waiting = Vec::from_iter(
        pending.iter().filter(|site| !paused_at.contains(site) && !quota_full_at.contains(site)).cloned(),
    );
    let parts = [
        (if stored_at.len() > 1 { "Safe at" } else { "Only at" }, stored_at, ""),
        ("On the way to", &waiting, ""),
        ("Paused at", paused_at, " after many deletions"),
        ("Not kept at", quota_full_at, ", where the quota for guests is used up"),
        ("Damaged at", damaged_at, ""),
    ];
    let present = parts.into_iter().filter(|(_, sites, _)| !sites.is_empty());
    Vec::from_iter(present.map(|(words, sites, cause)| format!("{words} {}{cause}", sites.join(" and "))))
        .join(". ")
}

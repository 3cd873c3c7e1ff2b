//! What a drill leaves behind: its verdict with all that led to it, as JSON, as a page, and as text.

mod chart;
mod page;
mod text;
mod wording;

use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::Path;

use anyhow::{Context as _, ensure};
use mucura_line::Counts;
use serde::{Deserialize, Serialize};
use tokio::process::Command;

use crate::faults::FaultRecord;
use crate::judge::{Findings, Promise, availability, judge};
use crate::plan::DrillPlan;
use crate::program::output;
use crate::request::{Phase, Request, Verb};

/// It rises when a field of `report.json` goes or changes its meaning. New fields may come at any time.
const SCHEMA_VERSION: u32 = 1;
/// If the drill's own clients began later than this, its machine was too busy to blame a site for being slow.
const OWN_DELAY_MAX_S: f64 = 3.0;
/// The same holds if the machine of a testbed had no processor time to spare for longer than this.
const SATURATED_MAX_S: u64 = 20;

/// The numbers are the exit codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Conclusion {
    Passed = 0,
    Violated = 1,
    Inconclusive = 2,
    HarnessFailed = 3,
}

/// `docs/reference/drill-report.md` describes the fields.
#[derive(Debug, Serialize, Deserialize)]
pub struct Report {
    schema_version: u32,
    pub verdict: Conclusion,
    pub plan: DrillPlan,
    pub began: String,
    pub(crate) duration_s: f64,
    pub is_real: bool,
    commit: Option<String>,
    pub(crate) sites: Vec<SiteSummary>,
    pub(crate) failures: Vec<String>,
    pub(crate) findings: Findings,
    figures: Vec<Figure>,
    requests: BTreeMap<Verb, usize>,
    pub(crate) faults: Vec<FaultRecord>,
    pub(crate) line: Option<Counts>,
    pub(crate) own_delay_s: f64,
    #[serde(default)]
    pub(crate) saturated_s: u64,
    pub(crate) samples: Vec<Sample>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct SiteSummary {
    pub(crate) name: String,
    pub(crate) nodes: usize,
    pub(crate) drives: usize,
    pub(crate) profile: String,
    pub(crate) versions: BTreeSet<String>,
}

/// What a site said of itself at one moment. A field is None if it did not say.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct Sample {
    pub(crate) at_s: f64,
    pub(crate) site: usize,
    /// The name of the leader, and its term.
    pub(crate) leader: Option<(String, u64)>,
    pub(crate) stripes_at_risk: Option<u64>,
    pub(crate) lag_s: Option<u64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Measure {
    OutageS,
    ErrorsPercent,
    RecoveryS,
    LostDataS,
    UserOutageS,
    LostFiles,
    UsualLagS,
    MedianLatencyMs,
    P99LatencyMs,
}

#[derive(Debug, Serialize, Deserialize)]
struct Figure {
    measure: Measure,
    value: f64,
    limit: Option<u16>,
}

impl Figure {
    fn is_exceeded(&self) -> bool {
        self.limit.is_some_and(|limit| self.value > limit.into())
    }
}

impl Findings {
    pub(crate) fn verdict(&self) -> Conclusion {
        if !self.broken().is_empty() {
            Conclusion::Violated
        } else if self.0.values().any(|finding| !finding.doubts.is_empty()) {
            Conclusion::Inconclusive
        } else {
            Conclusion::Passed
        }
    }
}

/// The time in UTC, such as `2026-12-25T10:15:00Z`.
pub fn timestamp() -> String {
    let now = time::OffsetDateTime::from(crate::timing::wall_time());
    format!("{}T{:02}:{:02}:{:02}Z", now.date(), now.hour(), now.minute(), now.second())
}

impl Report {
    pub(crate) async fn begin(plan: &DrillPlan, is_real: bool) -> Self {
        let (sites, failures, findings, figures, requests, faults, samples) = Default::default();
        Self {
            schema_version: SCHEMA_VERSION,
            verdict: Conclusion::HarnessFailed,
            plan: plan.clone(),
            began: timestamp(),
            duration_s: 0.0,
            is_real,
            commit: commit_of(&plan.programs.server).await,
            sites,
            failures,
            findings,
            figures,
            requests,
            faults,
            line: None,
            own_delay_s: 0.0,
            saturated_s: 0,
            samples,
        }
    }

    /// # Errors
    /// The folder has no report of a version that this program knows.
    pub fn read(folder: &Path) -> anyhow::Result<Self> {
        let path = folder.join("report.json");
        let read = || {
            let json: serde_json::Value = serde_json::from_slice(&std::fs::read(&path)?)?;
            let version = &json["schema_version"];
            ensure!(
                *version == SCHEMA_VERSION,
                "it has schema version {version}, and this program reads {SCHEMA_VERSION}"
            );
            Ok(serde_json::from_value(json)?)
        };
        read().with_context(|| format!("read {}", path.display()))
    }

    pub fn broken_promises(&self) -> Vec<Promise> {
        self.findings.broken()
    }

    pub(crate) fn conclude(&mut self, history: &[Request]) {
        judge(history, &self.faults, &mut self.findings);
        for request in history.iter().filter(|request| request.phase == Phase::Load) {
            *self.requests.entry(request.verb).or_default() += 1;
        }
        self.check_faults();
        self.measure(history);
        self.excuse_slowness();
        let has_wrong_data = self.findings.broken().iter().any(|promise| *promise <= Promise::Convergence);
        self.verdict = if !self.failures.is_empty() && !has_wrong_data {
            Conclusion::HarnessFailed
        } else {
            self.findings.verdict()
        };
    }

    fn check_faults(&mut self) {
        let has_overdue = self.findings.broken().contains(&Promise::Recovery);
        for fault in &self.faults {
            let FaultRecord { name, damaged_shards, mended_shards, .. } = fault;
            self.findings.checked(Promise::Coverage, 1);
            if fault.evidence.is_empty() || !fault.doubts.is_empty() {
                self.findings.doubt(
                    Promise::Coverage,
                    format!(
                        "The drill could not confirm that the fault {name} took effect. {}",
                        fault.doubts.join(" ")
                    ),
                );
            }
            if let Some(users) = &fault.users {
                self.findings.checked(Promise::Access, users.requests);
                users
                    .wrong_access
                    .iter()
                    .for_each(|text| self.findings.violated(Promise::Access, text.clone()));
                for path in &users.wrongly_lost_files {
                    self.findings
                        .violated(Promise::Durability, format!("{name}: the upload {path} is missing."));
                }
            }
            self.findings.checked(Promise::Rot, *mended_shards);
            if mended_shards < damaged_shards && has_overdue {
                self.findings.violated(
                    Promise::Rot,
                    format!("{name}: {mended_shards} of {damaged_shards} corrupt shards were repaired."),
                );
            }
        }
    }

    fn measure(&mut self, history: &[Request]) {
        let limits = self.plan.drill.limits;
        let promised = history.iter().filter(|request| request.is_promised());
        let count = promised.clone().count();
        if count == 0 {
            return self.findings.doubt(Promise::Coverage, "No client has sent a request.".to_owned());
        }
        self.findings.checked(Promise::Availability, count);
        let recovery_s =
            self.faults.iter().filter_map(|fault| Some(fault.recovered_s? - fault.ended_s)).reduce(f64::max);
        let users = self.faults.iter().filter_map(|fault| fault.users.as_ref());
        let user_outage_s =
            users.clone().flat_map(|it| it.interruptions_s.values().copied()).reduce(f64::max);
        let lost_files = users.map(|it| it.lost_files.len() as f64).reduce(|one, other| one + other);
        let figures = [
            (Measure::OutageS, Some(availability::longest_outage_s(history)), Some(limits.outage_s)),
            (
                Measure::ErrorsPercent,
                Some(availability::errors_percent(history)),
                Some(limits.errors_percent),
            ),
            (Measure::RecoveryS, recovery_s, Some(limits.recovery_s)),
            (
                Measure::LostDataS,
                availability::lost_data_window_s(history, &self.faults),
                Some(limits.lost_data_s),
            ),
            (Measure::UserOutageS, user_outage_s, None),
            (Measure::LostFiles, lost_files, None),
            (Measure::UsualLagS, usual_lag_s(&self.samples, &self.faults), None),
            (Measure::MedianLatencyMs, latency_ms(promised.clone(), 50), None),
            (Measure::P99LatencyMs, latency_ms(promised, 99), None),
        ];
        self.figures = figures
            .into_iter()
            .filter_map(|(measure, value, limit)| Some(Figure { measure, value: value?, limit }))
            .collect();
        for figure in self.figures.iter().filter(|figure| figure.is_exceeded()) {
            let promise = match figure.measure {
                Measure::RecoveryS | Measure::LostDataS => Promise::Recovery,
                _ => Promise::Availability,
            };
            let text = format!(
                "{}: {}, and the limit is {}.",
                figure.measure.wording().name,
                figure.value_text(),
                figure.limit_text()
            );
            self.findings.violated(promise, text);
        }
    }

    /// Turns the violations that are only about time into doubts, if the drill's own machine was too busy.
    fn excuse_slowness(&mut self) {
        let timed = [Promise::Availability, Promise::Recovery, Promise::Rot, Promise::Garbage];
        let sign = if self.own_delay_s > OWN_DELAY_MAX_S {
            format!("its clients began up to {:.0} s late", self.own_delay_s)
        } else if self.saturated_s > SATURATED_MAX_S {
            format!("no processor was idle for {} s", self.saturated_s)
        } else {
            return;
        };
        for (_, finding) in self.findings.0.iter_mut().filter(|(promise, _)| timed.contains(promise)) {
            finding.violated = 0;
            let summaries = finding.violations.drain(..).map(|violation| violation.summary);
            finding.doubts.extend(
                summaries
                    .map(|summary| format!("The machine of the drill was so busy that {sign}. {summary}")),
            );
        }
    }

    pub(crate) fn write(&self, folder: &Path, history: &[Request]) -> anyhow::Result<()> {
        let mut lines = BufWriter::new(File::create(folder.join("history.jsonl"))?);
        for request in history {
            serde_json::to_writer(&mut lines, request)?;
            writeln!(lines)?;
        }
        lines.flush()?;
        std::fs::write(folder.join("report.html"), page::render(self, history, folder).into_string())?;
        Ok(std::fs::write(folder.join("report.json"), serde_json::to_string_pretty(self)?)?)
    }
}

/// The longest replication lag that was sampled outside the faults and their recovery. None with one site.
fn usual_lag_s(samples: &[Sample], faults: &[FaultRecord]) -> Option<f64> {
    let is_disturbed = |at_s: f64| {
        faults.iter().any(|fault| (fault.began_s..=fault.recovered_s.unwrap_or(f64::MAX)).contains(&at_s))
    };
    let lags = samples.iter().filter(|sample| !is_disturbed(sample.at_s)).filter_map(|sample| sample.lag_s);
    lags.max().map(|lag_s| lag_s as f64)
}

/// The time within which so many percent of the successful requests were answered.
fn latency_ms<'a>(requests: impl Iterator<Item = &'a Request>, percent: usize) -> Option<f64> {
    let mut times: Vec<f64> = requests
        .filter(|request| !request.has_failed())
        .map(|request| (request.ended_s - request.began_s) * 1000.0)
        .collect();
    times.sort_by(f64::total_cmp);
    times.get(times.len().checked_sub(1)? * percent / 100).copied()
}

/// The commit of the checkout in which a program lies. An installed program has none.
async fn commit_of(program: &Path) -> Option<String> {
    let mut git = Command::new("git");
    git.current_dir(program.parent()?).args(["--no-optional-locks", "rev-parse", "--short=12", "HEAD"]);
    Some(output(&mut git, "").await.ok()?.trim().to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::{Drill, Programs};
    use crate::workload::Impact;

    /// The verdict on a run with one fault, and one write that took so long.
    async fn verdict(write_s: f64, spoil: impl FnOnce(&mut Report)) -> Conclusion {
        let plan = DrillPlan::new(Drill::find("lose-node").unwrap(), 1, 1, Programs::default()).unwrap();
        let mut report = Report::begin(&plan, false).await;
        report.faults.push(FaultRecord {
            evidence: vec!["gone".into()],
            recovered_s: Some(5.0),
            ..FaultRecord::default()
        });
        spoil(&mut report);
        report.conclude(&[Request { verb: Verb::Put, ended_s: write_s, ..Request::default() }]);
        report.verdict
    }

    #[tokio::test]
    async fn a_run_passes_only_within_its_limits_and_with_every_fault_in_force() {
        assert_eq!(verdict(1.0, |_| {}).await, Conclusion::Passed);
        assert_eq!(verdict(16.0, |_| {}).await, Conclusion::Violated);
        assert_eq!(
            verdict(1.0, |report| report.faults[0].recovered_s = Some(181.0)).await,
            Conclusion::Violated
        );
        assert_eq!(verdict(16.0, |report| report.own_delay_s = 10.0).await, Conclusion::Inconclusive);
        assert_eq!(verdict(16.0, |report| report.saturated_s = 60).await, Conclusion::Inconclusive);
        assert_eq!(verdict(1.0, |report| report.saturated_s = 60).await, Conclusion::Passed);
        assert_eq!(verdict(1.0, |report| report.faults[0].evidence.clear()).await, Conclusion::Inconclusive);
        assert_eq!(
            verdict(1.0, |report| report.failures.push("no nft".into())).await,
            Conclusion::HarnessFailed
        );
    }

    #[tokio::test]
    async fn users_may_lose_only_unreplicated_uploads_and_no_permissions() {
        let with = async |users| verdict(1.0, |report| report.faults[0].users = Some(users)).await;
        let one = || vec!["user-alice/a".to_owned()];
        assert_eq!(with(Impact { lost_files: one(), ..Impact::default() }).await, Conclusion::Passed);
        assert_eq!(
            with(Impact { wrongly_lost_files: one(), ..Impact::default() }).await,
            Conclusion::Violated
        );
        assert_eq!(with(Impact { wrong_access: one(), ..Impact::default() }).await, Conclusion::Violated);
    }

    #[test]
    fn the_usual_lag_is_the_longest_outside_the_faults() {
        let sample = |(at_s, lag_s)| Sample { at_s, lag_s: Some(lag_s), ..Sample::default() };
        let samples = [(10.0, 70), (20.0, 0), (40.0, 200), (60.0, 3)].map(sample);
        let fault = FaultRecord { began_s: 25.0, recovered_s: Some(50.0), ..FaultRecord::default() };
        assert_eq!((usual_lag_s(&samples, &[fault]), usual_lag_s(&[], &[])), (Some(70.0), None));
    }
}

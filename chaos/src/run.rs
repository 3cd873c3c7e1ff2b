//! Holds one drill from beginning to end: clients work, the faults come one after another, and then everything is checked.
//!
//! Clients, faults and samples are futures of one task, and so share their state without locks.

use std::cell::RefCell;
use std::io::Write as _;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use futures_util::future::{join_all, try_join_all};
use rand::seq::IteratorRandom as _;
use tokio::time::sleep;

use crate::deployment::{Deployment, Logs, Site};
use crate::faults::{FaultRecord, Injection, POWER_CUT, REQUESTS_FAIL, Radius};
use crate::judge::Promise;
use crate::plan::{DrillPlan, Step};
use crate::report::{Report, Sample, SiteSummary};
use crate::request::{Phase, Request};
use crate::testbed::{PATIENCE, Testbed, Ticks, insist, shards, stored};
use crate::timing::{Clock, Overdue, wait_until};
use crate::workload::Workload;

/// How long clients work undisturbed before, between and after the faults.
const CALM: Duration = Duration::from_secs(4);
/// The same before the first fault on two sites. No lost-data window that is longer could be measured.
const WARM_UP: Duration = Duration::from_secs(20);
const SAMPLE_PERIOD: Duration = Duration::from_millis(1500);
const PROCESSOR_PERIOD: Duration = Duration::from_secs(5);
/// While clients write, sites count as caught up if neither is further behind than this.
const LAG_S: u64 = 5;
/// While the drill waits for the sites, it says why at this interval, in seconds.
const SILENCE_MAX_S: f64 = 15.0;
/// The only node of a site warns of this at every start.
const ONE_NODE: &[&str] = &["the metadata has one copy", "new data has no redundancy"];
const INTERRUPTED: &str = "The drill was stopped before its end.";

/// Holds a drill on real sites, or with None on a testbed, for which this process must run in a sandbox. Once `interrupt` is
/// ready, the current fault is undone and the drill ends. However it ends, the folder gets a report.
///
/// # Errors
/// The report cannot be written.
pub async fn hold_drill(
    plan: &DrillPlan,
    real: Option<Deployment>,
    folder: &Path,
    interrupt: impl Future<Output = ()>,
) -> anyhow::Result<Report> {
    let report = RefCell::new(Report::begin(plan, real.is_some()).await);
    let held = async {
        let deployment = match real {
            Some(deployment) => deployment,
            None => Testbed::make(plan).await.context("create the testbed")?,
        };
        let (workload, logs) = (Workload::new(&deployment, Clock::start())?, Logs::new(folder.join("logs")));
        let run = Run {
            plan,
            deployment: &deployment,
            workload: &workload,
            logs,
            report: &report,
            fault: RefCell::default(),
        };
        anyhow::Ok(run.supervise(interrupt).await)
    };
    let history = Box::pin(held).await;
    let mut report = report.into_inner();
    let history = history.inspect_err(|error| report.failures.push(format!("{error:#}"))).unwrap_or_default();
    report.conclude(&history);
    report.write(folder, &history).with_context(|| format!("write the report to {}", folder.display()))?;
    Ok(report)
}

struct Run<'a> {
    plan: &'a DrillPlan,
    deployment: &'a Deployment,
    workload: &'a Workload<'a>,
    logs: Logs,
    report: &'a RefCell<Report>,
    /// The record of the fault that is under way. It has no name between faults.
    fault: RefCell<FaultRecord>,
}

impl Run<'_> {
    async fn supervise(&self, interrupt: impl Future<Output = ()>) -> Vec<Request> {
        let sites = self.deployment.sites.iter().enumerate();
        let background = async {
            let samples = join_all(sites.map(|(number, site)| self.sample(number, site)));
            tokio::join!(
                self.workload.run(self.plan.seed, self.plan.drill.rate),
                self.deployment.send_heartbeats(),
                self.watch_processors(),
                samples
            )
        };
        let mut is_stopped = false;
        let foreground = async {
            tokio::select! {
                result = Box::pin(self.conduct()) => self.note_failure(result),
                () = interrupt => {
                    is_stopped = true;
                    self.say("Stopping. Any fault is undone first.");
                    self.report.borrow_mut().findings.doubt(Promise::Coverage, INTERRUPTED.to_owned());
                }
            }
            Box::pin(self.clean_up()).await;
        };
        tokio::select! {
            _ = Box::pin(background) => {}
            () = foreground => {}
        }
        self.deployment.release().await;
        let mut history = self.workload.take_history();
        // An audit that was stopped has not had all of its tries.
        history.retain(|request| !(is_stopped && request.is_audit() && request.has_failed()));
        history
    }

    async fn conduct(&self) -> anyhow::Result<()> {
        Box::pin(self.prepare()).await.context("prepare the drill")?;
        self.workload.resume();
        sleep(if self.deployment.sites.len() > 1 { WARM_UP } else { CALM }).await;
        for (number, step) in (1..).zip(&self.plan.steps) {
            let result = Box::pin(self.inject(number, step)).await.context(step.fault.name);
            self.file_fault();
            if !self.holds(Promise::Recovery, result.map(|()| 1))? {
                // An audit of sites that have not recovered would report as lost what may only be late.
                return Ok(());
            }
            sleep(CALM).await;
            self.logs.collect(self.deployment).await?;
        }
        self.workload.pause().await;
        self.say("Reading all objects of the sites.");
        if !self.holds(Promise::Recovery, self.settle(0).await.map(|()| 0))? {
            return Ok(());
        }
        Box::pin(self.workload.audit(Phase::AfterFaults)).await;
        match &self.deployment.testbed {
            Some(testbed) => Box::pin(self.examine(testbed)).await,
            None => Ok(()),
        }
    }

    async fn prepare(&self) -> anyhow::Result<()> {
        if let Some(testbed) = &self.deployment.testbed {
            self.say("Starting the nodes of the testbed.");
            testbed.found(&self.deployment.sites).await?;
        }
        self.say(&format!("Filling the buckets {}-*.", self.workload.prefix));
        self.workload.create_buckets().await?;
        self.workload.fill_buckets().await?;
        self.settle(0).await?;
        for site in &self.deployment.sites {
            let status = site.status().await?;
            if status.nodes.len() == 1 {
                self.logs.expect(ONE_NODE);
            }
            let versions = status.nodes.iter().filter_map(|node| node.version.clone()).collect();
            let profile = status.placement.map(|placement| placement.profile).unwrap_or_default();
            let summary = SiteSummary {
                name: site.name.clone(),
                nodes: status.nodes.len(),
                drives: status.drives.len(),
                profile,
                versions,
            };
            self.report.borrow_mut().sites.push(summary);
        }
        // What nodes log while a site is founded is no result of the drill.
        self.logs.collect(self.deployment).await?;
        self.logs.take_unexpected();
        self.logs.expect(REQUESTS_FAIL);
        Ok(())
    }

    async fn inject(&self, number: usize, step: &Step) -> anyhow::Result<()> {
        // Something may have failed by itself since the last look, and the fault must not come on top of that.
        self.deployment.lease(self.deployment.dead_man).await?;
        self.settle(LAG_S).await?;
        let (count, site) = (self.plan.steps.len(), &self.deployment.sites[step.site].name);
        self.say(&format!("Fault {number} of {count} at {site}, {}: {}", step.fault.name, step.fault.about));
        let (name, about, began_s) =
            (step.fault.name.into(), step.fault.about.into(), self.workload.clock.now_s());
        self.fault.replace(FaultRecord {
            name,
            about,
            site: step.site,
            is_between_sites: step.fault.radius == Radius::Line,
            began_s,
            ended_s: began_s,
            ..FaultRecord::default()
        });
        let injection = Injection {
            deployment: self.deployment,
            site: &self.deployment.sites[step.site],
            workload: self.workload,
            logs: &self.logs,
            duration: Duration::from_secs(self.plan.drill.hold_s.into()),
            patience: self.patience(),
            random: crate::seed::stream(step.seed.into(), "fault").into(),
            record: &self.fault,
        };
        let outage_max = Duration::from_secs(self.plan.drill.limits.outage_s.into());
        tokio::select! {
            injected = (step.fault.inject)(&injection) => injected?,
            outage = injection.watch_service(outage_max), if injection.site.is_real => outage?,
        }
        injection.undo().await?;
        self.settle(LAG_S).await?;
        self.deployment.machines().for_each(|machine| machine.is_hit.set(false));
        let (mut record, now_s) = (self.fault.borrow_mut(), self.workload.clock.now_s());
        record.recovered_s = Some(now_s);
        self.say(
            format!("  Recovered {:.0} s after its end. {}", now_s - record.ended_s, record.doubts.join(" "))
                .trim_end(),
        );
        Ok(())
    }

    /// The checks that need the power switch and the disks.
    async fn examine(&self, testbed: &Testbed) -> anyhow::Result<()> {
        self.recount().await?;
        let sites = &self.deployment.sites;
        for (number, site) in sites.iter().enumerate() {
            let live = self.workload.archive_keys(number);
            let is_complete = async || shards::ensure_complete(site, |key| live.contains(key));
            let chunks =
                wait_until("the disks hold all shards of every object", PATIENCE / 4, is_complete).await;
            self.holds(Promise::Redundancy, chunks.map_err(Into::into))?;
            // Whatever the site takes for garbage goes now, so the next audit would miss a live chunk among it.
            insist(site, "config set storage.gc_grace_s 0").await?;
        }
        self.say("Cutting the power of all machines, and reading everything again without one node.");
        self.logs.collect(self.deployment).await?;
        self.logs.expect(POWER_CUT);
        let machines: Vec<_> = sites.iter().flat_map(Site::members).collect();
        testbed.power_off(&machines).await?;
        testbed.power_on(&machines).await?;
        if !self.holds(Promise::ColdRestart, self.settle(0).await.map(|()| 0))? {
            return Ok(());
        }
        self.recount().await?;
        self.audit_without_one_node().await?;

        self.say("Deleting everything, and waiting for empty disks.");
        let files = || {
            machines
                .iter()
                .flat_map(|machine| &machine.drives)
                .flat_map(|drive| stored::on(drive))
                .collect::<Vec<_>>()
        };
        let count = files().len();
        let mut before = 0;
        let are_empty = async || {
            let left = files();
            if std::mem::replace(&mut before, left.len()) == left.len() {
                // What failed writes left goes when a node compares its drives, which it does only every ten minutes unless asked.
                join_all(sites.iter().map(|site| site.command("work run repair"))).await;
            }
            let example = left
                .iter()
                .cloned()
                .find_map(shards::ShardFile::read)
                .map(|shard| format!("{} of {}", shard.stored, shard.key));
            ensure!(
                left.is_empty(),
                "{} shards are left, such as {}",
                left.len(),
                example.unwrap_or_default()
            );
            Ok(count)
        };
        if self.holds(Promise::Garbage, self.workload.remove_buckets().await.map(|()| 0))? {
            self.holds(
                Promise::Garbage,
                wait_until("the disks are empty", self.patience().max(PATIENCE), are_empty)
                    .await
                    .map_err(Into::into),
            )?;
        }
        Ok(())
    }

    /// Compares the usage counter of every bucket with a recount.
    async fn recount(&self) -> anyhow::Result<()> {
        for site in &self.deployment.sites {
            for bucket in site.bucket_names().await? {
                let checked = site.command(&format!("quota check {bucket}")).await;
                let findings = &mut self.report.borrow_mut().findings;
                findings.checked(Promise::Usage, 1);
                if let Err(error) = checked {
                    findings.violated(Promise::Usage, format!("{bucket} at {}: {error:#}", site.name));
                }
            }
        }
        Ok(())
    }

    /// Only reads that lack a node need parity, and so show whether repair has made it right.
    async fn audit_without_one_node(&self) -> anyhow::Result<()> {
        let mut random = crate::seed::stream(self.plan.seed, "audit");
        let sites = self.deployment.sites.iter();
        let stopped: Vec<_> =
            sites.filter_map(|site| site.members().into_iter().choose(&mut random)).collect();
        stopped.iter().for_each(|machine| machine.is_hit.set(true));
        try_join_all(stopped.iter().map(|machine| machine.run("stop_node"))).await?;
        self.workload.audit(Phase::AfterRestart).await;
        try_join_all(stopped.iter().map(|machine| machine.run("start_node"))).await.map(drop)
    }

    async fn clean_up(&self) {
        self.note_failure(
            self.deployment
                .undo()
                .await
                .map(drop)
                .context("undo a fault; its dead-man timer will keep trying"),
        );
        self.file_fault();
        self.workload.pause().await;
        if self.deployment.testbed.is_none() {
            self.say("Removing the buckets of the drill.");
            self.note_failure(self.workload.remove_buckets().await);
        }
        self.note_failure(self.logs.collect(self.deployment).await);
        let mut report = self.report.borrow_mut();
        if !report.faults.is_empty() {
            report.findings.checked(Promise::Logs, self.logs.lines());
            for line in self.logs.take_unexpected() {
                match report.is_real {
                    true => report.findings.doubt(
                        Promise::Logs,
                        format!("Either users or the drill may have caused this: {line}"),
                    ),
                    false => report.findings.violated(Promise::Logs, line),
                }
            }
        }
        report.line =
            self.deployment.testbed.as_ref().filter(|_| self.plan.drill.sites > 1).map(Testbed::line_counts);
        report.own_delay_s = self.workload.delay_max.get().as_secs_f64();
        report.duration_s = self.workload.clock.now_s();
    }

    /// Waits until all sites are healthy, and none is more than `lag_s` behind another.
    async fn settle(&self, lag_s: u64) -> anyhow::Result<()> {
        let check = async || {
            for site in &self.deployment.sites {
                site.status().await?.ensure_healthy().with_context(|| site.name.clone())?;
            }
            self.workload.ensure_replicated(lag_s).await
        };
        let mut said_s = self.workload.clock.now_s();
        let is_settled = async || {
            let (checked, now_s) = (check().await, self.workload.clock.now_s());
            if let Err(reason) = &checked
                && now_s - said_s >= SILENCE_MAX_S
            {
                said_s = now_s;
                self.say(&format!("  Waiting until the sites are healthy and in sync: {reason:#}"));
            }
            checked
        };
        Ok(wait_until("the sites are healthy and in sync", self.patience().max(PATIENCE), is_settled).await?)
    }

    async fn sample(&self, number: usize, site: &Site) {
        loop {
            sleep(SAMPLE_PERIOD).await;
            if self.report.borrow().sites.is_empty() {
                continue;
            }
            let mut sample = Sample { site: number, ..Sample::default() };
            if let Ok(status) = site.status().await {
                sample.leader =
                    status.leader().ok().and_then(|node| Some((node.name.clone(), node.log.as_ref()?.term)));
                sample.stripes_at_risk = status.stripes_at_risk;
            }
            sample.at_s = self.workload.clock.now_s();
            if self.deployment.sites.len() > 1 {
                let buckets = site.shared_buckets(&self.workload.prefix).await.unwrap_or_default();
                sample.lag_s = buckets.iter().filter_map(|shared| shared.behind.seconds).max();
            }
            self.report.borrow_mut().samples.push(sample);
        }
    }

    /// Notes for how long on end the machine of a testbed has had no processor time to spare while a fault was under way.
    async fn watch_processors(&self) {
        let mut saturated = Duration::ZERO;
        while self.deployment.testbed.is_some() {
            let before = Ticks::now();
            sleep(PROCESSOR_PERIOD).await;
            let counts = Ticks::now().is_saturated_since(before) && !self.fault.borrow().name.is_empty();
            saturated = if counts { saturated + PROCESSOR_PERIOD } else { Duration::ZERO };
            let mut report = self.report.borrow_mut();
            report.saturated_s = report.saturated_s.max(saturated.as_secs());
        }
    }

    /// Takes a wait in vain as a violation of the promise, and any other error as a failure of the drill itself.
    fn holds(&self, promise: Promise, checked: anyhow::Result<usize>) -> anyhow::Result<bool> {
        let findings = &mut self.report.borrow_mut().findings;
        match checked {
            Ok(count) => findings.checked(promise, count),
            Err(error) if error.is::<Overdue>() => {
                findings.violated(promise, format!("{error:#}"));
                return Ok(false);
            }
            Err(error) => return Err(error),
        }
        Ok(true)
    }

    fn file_fault(&self) {
        self.report
            .borrow_mut()
            .faults
            .extend(Some(self.fault.take()).filter(|record| !record.name.is_empty()));
    }

    fn note_failure(&self, result: anyhow::Result<()>) {
        self.report.borrow_mut().failures.extend(result.err().map(|error| format!("{error:#}")));
    }

    fn patience(&self) -> Duration {
        Duration::from_secs(self.plan.drill.limits.recovery_s.into())
    }

    fn say(&self, text: &str) {
        // A terminal that has gone away must not keep the drill from undoing its fault.
        writeln!(std::io::stderr(), "{:>5.0} s  {text}", self.workload.clock.now_s()).ok();
    }
}

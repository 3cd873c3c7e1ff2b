//! The clients and checkers of a drill without its faults, for a site that a test or a person works on by other means.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use anyhow::ensure;
use serde::Serialize;

use crate::deployment::{Addresses, Deployment, Machine, Profile, Site};
use crate::judge::{Findings, judge};
use crate::report::Conclusion;
use crate::request::{Bucket, Phase};
use crate::timing::Clock;
use crate::workload::Workload;

pub struct Load<'a> {
    deployment: &'a Deployment,
    workload: Workload<'a>,
}

/// What the clients have done so far.
#[derive(Debug, Serialize)]
pub struct Tally {
    /// The bucket without versions. Another one, with `-versioned` behind this name, has them.
    pub bucket: String,
    pub acknowledged_writes: u64,
    pub failures: usize,
    pub last_failure: Option<String>,
}

/// What the checkers say of all answers so far. It prints as a table.
#[derive(Debug, Serialize)]
pub struct Audit {
    pub verdict: Conclusion,
    findings: Findings,
}

impl Deployment {
    /// One site that is reached by S3 alone, so that no fault can be installed on it.
    pub fn of_endpoints(urls: &[String], access_key: String, secret_key: String, region: String) -> Self {
        let machine = |url: &String| {
            let mesh = SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0));
            let addresses = Addresses { mesh, s3: url.clone(), admin: String::new() };
            Machine::new(url.clone(), addresses, Vec::new(), Vec::new(), "")
        };
        let site = Site {
            name: "the site".to_owned(),
            machines: urls.iter().map(machine).collect(),
            profile: Profile { admin: Vec::new(), access_key, secret_key },
            region,
            sites_port: 0,
            mucuractl: PathBuf::new(),
            is_real: true,
            calls: 0.into(),
        };
        Self { sites: vec![site], testbed: None, dead_man: Duration::ZERO, run_id: crate::seed::fresh_seed() }
    }
}

impl<'a> Load<'a> {
    /// Makes the buckets through the first node.
    ///
    /// # Errors
    /// That node does not answer, or refuses the key.
    pub async fn start(deployment: &'a Deployment) -> anyhow::Result<Self> {
        let load = Self { deployment, workload: Workload::new(deployment, Clock::start())? };
        load.use_nodes(&[1])?;
        load.workload.ensure_access().await?;
        load.workload.create_buckets().await?;
        load.use_nodes(&[])?;
        load.resume();
        Ok(load)
    }

    /// Drives the clients for as long as it is polled. Each begins `rate` operations a second.
    pub async fn run(&self, seed: u64, rate: u16) {
        self.workload.run(seed, rate).await;
    }

    /// Sends requests to these nodes only, which count from 1, or to all if none is named.
    ///
    /// # Errors
    /// There is no node of such a number.
    pub fn use_nodes(&self, numbers: &[usize]) -> anyhow::Result<()> {
        let count = self.deployment.machines().count();
        ensure!(
            numbers.iter().all(|number| (1..=count).contains(number)),
            "the nodes have the numbers 1 to {count}"
        );
        for (number, machine) in (1..).zip(self.deployment.machines()) {
            machine.is_member.set(numbers.is_empty() || numbers.contains(&number));
        }
        Ok(())
    }

    /// Returns once no request is under way.
    pub async fn pause(&self) {
        self.workload.pause().await;
    }

    pub fn resume(&self) {
        self.workload.resume();
    }

    pub fn tally(&self) -> Tally {
        let history = self.workload.history();
        let mut failed = history.iter().filter(|request| request.has_failed());
        Tally {
            bucket: self.workload.bucket_name(Bucket { site: Some(0), is_versioned: false }),
            acknowledged_writes: self.workload.acknowledged_writes(0),
            failures: failed.clone().count(),
            last_failure: failed.next_back().map(|request| {
                format!(
                    "{} at {}: {}",
                    request.verb.name(),
                    request.node,
                    request.error.as_deref().unwrap_or_default()
                )
            }),
        }
    }

    /// Pauses the clients, reads every version, and checks all answers since the start.
    pub async fn audit(&self) -> Audit {
        self.pause().await;
        Box::pin(self.workload.audit(Phase::AfterFaults)).await;
        let mut findings = Findings::default();
        judge(&self.workload.history(), &[], &mut findings);
        Audit { verdict: findings.verdict(), findings }
    }

    /// # Errors
    /// The site does not let them be removed within minutes.
    pub async fn remove_buckets(&self) -> anyhow::Result<()> {
        self.workload.remove_buckets().await
    }
}

impl std::fmt::Display for Audit {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.findings.table().join("\n"))
    }
}

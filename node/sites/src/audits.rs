//! Background work of the leader that compares all shared buckets with other sites once a day.

use std::collections::VecDeque;
use std::time::Duration;

use bytes::Bytes;
use mucura_mesh::CallError;
use mucura_metadata::{NoteProgress, Replication, buckets_from, is_accepted_by, progress};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, StoreError, Work, WorkKind, WorkRun};
use mucura_types::{Order, SiteId, Timestamp};
use tokio::time::Instant;

use crate::error::SitesError;
use crate::protocol::{decode, encode};
use crate::sites::{PROPOSE, Sites};

const DAY_MS: u64 = 86_400_000;
/// Time between two looks whether a day is over.
const LOOK: Duration = Duration::from_secs(600);

pub(crate) struct AuditBuckets {
    sites: Sites,
    /// Buckets that are left of the present round, each with the other site, and how far it is compared.
    left: VecDeque<(String, SiteId, Option<(Bytes, Order)>)>,
    versions: u64,
    differences: u64,
}

impl AuditBuckets {
    pub(crate) fn new(sites: Sites) -> Self {
        Self { sites, left: VecDeque::new(), versions: 0, differences: 0 }
    }

    /// Begins a round if the last one is a day old, or an operator asks for one. Of two sites the one with the lower number
    /// compares.
    async fn begin(&mut self, run: &WorkRun) -> Result<(), SitesError> {
        let name = Self::KIND.name;
        let noted = self.sites.read(move |view| progress(view, name)).await?;
        let last: Timestamp = noted.and_then(|bytes| decode(&bytes).ok()).unwrap_or_default();
        if last != Timestamp::default() {
            run.completed(last.0);
        }
        if !run.is_requested() && self.sites.now().since_ms(last) < DAY_MS {
            return Ok(());
        }
        let own = self.sites.inner().site;
        let read = move |view: &dyn mucura_metadata::View| {
            let mut found = VecDeque::new();
            for (name, bucket) in buckets_from(view, "", usize::MAX)? {
                let replication = bucket.replication.filter(Replication::has_peers);
                let sites = replication.into_iter().flat_map(|replication| replication.sites);
                for site in sites.filter(|site| *site > own) {
                    found.extend(is_accepted_by(view, site, bucket.id)?.then(|| (name.clone(), site, None)));
                }
            }
            Ok(found)
        };
        self.left = self.sites.read(read).await?;
        (self.versions, self.differences) = (0, 0);
        Ok(())
    }
}

fn concerns_every_bucket(error: &SitesError) -> bool {
    matches!(error, SitesError::Unreachable(CallError::Unreachable { .. }) | SitesError::Recovering)
}

impl Work for AuditBuckets {
    const KIND: WorkKind =
        WorkKind { name: "site-audit", runs_on: RunsOn::Leader, pausing: Pausing::Allowed, rest_max: LOOK };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        if self.left.is_empty() {
            self.begin(run).await.map_err(StepFailed::new)?;
        }
        let Some((bucket, site, after)) = self.left.pop_front() else { return Ok(Next::after(LOOK)) };
        match self.sites.audit(&bucket, &site.to_string(), after).await {
            Ok(audited) => {
                self.versions += audited.versions;
                self.differences += u64::try_from(audited.differences.len()).unwrap_or(u64::MAX);
                audited.differences.iter().for_each(|_| run.count("mend_difference"));
                if let Some(next) = audited.next {
                    self.left.push_front((bucket, site, Some(next)));
                }
            }
            // The bucket is gone, or shared no more.
            Err(SitesError::NoSuchSite | SitesError::Store(StoreError::Rejected(_))) => {}
            // This bucket is compared tomorrow. The others are compared all the same, unless the site cannot be reached.
            Err(error) => {
                run.note_failure(format!("{bucket} at site {site}: {error}"));
                self.left.retain(|(_, other, _)| *other != site || !concerns_every_bucket(&error));
            }
        }
        run.begin("versions", self.versions, self.left.is_empty().then_some(self.versions));
        if self.left.is_empty() {
            let now = self.sites.now();
            let command = NoteProgress { work: Self::KIND.name.to_owned(), place: encode(&now) };
            self.sites.inner().store.about_sites(command, Instant::now() + PROPOSE).await?;
            run.completed(now.0);
            tracing::info!(
                versions = self.versions,
                differences = self.differences,
                "compared all replicated buckets"
            );
        }
        Ok(Next::now())
    }
}

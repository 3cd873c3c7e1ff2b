//! Moves all buckets and accounts of this site to another one for a planned outage, and back.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::{BoxFuture, try_join_all};
use mucura_metadata::accounts::has_entries_between;
use mucura_metadata::keeping::keeping;
use mucura_metadata::stewards::{self, managing_site, may_have, statement_of};
use mucura_metadata::usual_homes::usual_home;
use mucura_metadata::{
    BucketRecord, ExecuteError, HandOverAccounts, NoteHomeMove, View, buckets_from, format_version,
    is_accepted_by, peers, site_clock, site_name,
};
use mucura_types::SiteId;
use tokio::time::{Instant, sleep};

use crate::error::SitesError;
use crate::protocol::{ACCOUNT_PROGRESS, AccountProgress, decode};
use crate::share::{ANSWER, REST};
use crate::sites::{Sites, find};

/// How many buckets refuse writes at the same time, and share one wait for the other site.
const BATCH_BUCKETS: usize = 500;
/// How long the other site may take to merge the accounts.
const ACCOUNTS_WAIT: Duration = Duration::from_secs(60);

/// What an operator wants to move, and to which site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Direction {
    /// Everything that this site decides over.
    Switchover { to: String },
    /// What a switchover or a takeover has brought from that site. It needs no name if there is only one.
    Failback { to: Option<String> },
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SwitchoverPlan {
    pub to: String,
    /// The buckets that move, in the order of their names.
    pub buckets: Vec<String>,
    /// The buckets that the other site has no replica of.
    pub unreplicated: Vec<String>,
    /// Those of `buckets` of which the other site keeps only the marked folders.
    pub partly_kept: Vec<String>,
    /// The names of the sites whose accounts move.
    pub accounts: Vec<String>,
    /// The names of the sites whose accounts stay, because the other site has an older release or is not linked with them.
    pub immovable_accounts: Vec<String>,
    site: SiteId,
    records: Vec<BucketRecord>,
    origins: Vec<SiteId>,
}

/// The result of one batch.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SwitchoverStep {
    pub moved: Vec<String>,
    /// The buckets that stay for now, because their changes did not reach all their sites in time.
    pub delayed: Vec<String>,
    pub causes: BTreeSet<String>,
    /// The bucket after which the next batch begins; `None` once the accounts have moved too.
    pub last: Option<String>,
}

impl Sites {
    /// # Errors
    /// `NoSuchSite`, `NothingToReturn`, `SeveralToReturn`, `Store`.
    pub async fn plan_switchover(&self, direction: Direction) -> Result<SwitchoverPlan, SitesError> {
        self.inner().consensus.linearize(ANSWER).await?;
        let (own, known) = (self.inner().site, self.read(peers).await?);
        let (is_failback, sites) = match &direction {
            Direction::Switchover { to } => (false, vec![find(&known, to)?.0]),
            Direction::Failback { to: Some(to) } => (true, vec![find(&known, to)?.0]),
            Direction::Failback { to: None } => (true, known.into_keys().collect()),
        };
        let read =
            move |view: &dyn View| sites.into_iter().map(|to| plan(view, own, to, is_failback)).collect();
        let mut plans: Vec<SwitchoverPlan> = self.scan(read).await?;
        // With a single peer, a repeated failback still waits for its confirmation.
        if plans.len() > 1 {
            plans.retain(|plan| !plan.buckets.is_empty() || !plan.accounts.is_empty());
        }
        match plans.len() {
            0 | 1 => plans.pop().ok_or(SitesError::NothingToReturn),
            _ => Err(SitesError::SeveralToReturn {
                sites: Vec::from_iter(plans.into_iter().map(|it| it.to)).join(", "),
            }),
        }
    }

    /// Moves the next batch of buckets after the one named `after`, or the accounts if no bucket is left.
    ///
    /// # Errors
    /// As [`Sites::plan_switchover`]; `Unreachable`: nothing was changed; `NotConfirmed`.
    pub fn switch_over(
        &self,
        direction: Direction,
        after: String,
    ) -> BoxFuture<'_, Result<SwitchoverStep, SitesError>> {
        let sites = self.clone();
        Box::pin(self.finish(Box::pin(async move { sites.switch_over_now(direction, &after).await })))
    }

    async fn switch_over_now(&self, direction: Direction, after: &str) -> Result<SwitchoverStep, SitesError> {
        let is_temporary = matches!(direction, Direction::Switchover { .. });
        let plan = self.plan_switchover(direction).await?;
        let known = self.read(peers).await?;
        let (to, peer) = find(&known, &plan.site.to_string())?;
        if !self.answers(to, peer).await {
            return Err(SitesError::NotConnected { site: plan.to });
        }
        let due = plan.buckets.into_iter().zip(plan.records).filter(|(name, _)| name.as_str() > after);
        let (names, records): (Vec<_>, Vec<_>) = due.take(BATCH_BUCKETS).unzip();
        let mut step = SwitchoverStep { last: names.last().cloned(), ..SwitchoverStep::default() };
        if names.is_empty() {
            self.move_accounts(&plan.origins, to, &plan.to).await?;
            self.wait_for_confirmation(to, &plan.to).await?;
            tracing::info!(site = %to, name = plan.to, "another site has confirmed a switchover or a failback");
            return Ok(step);
        }
        if self.read(format_version).await? >= stewards::FORMAT_VERSION {
            try_join_all(
                records.iter().map(|it| self.propose(NoteHomeMove { bucket: it.id, to, is_temporary })),
            )
            .await?;
        }
        for (name, result) in names.into_iter().zip(self.move_homes(&records, to).await?) {
            match result {
                Ok(_) => step.moved.push(name),
                Err(error) => {
                    step.causes.insert(error.to_string());
                    step.delayed.push(name);
                }
            }
        }
        Ok(step)
    }

    /// Hands the accounts over, and waits until the other site manages them and has all entries of this one.
    async fn move_accounts(&self, origins: &[SiteId], to: SiteId, name: &str) -> Result<(), SitesError> {
        if self.read(move |view| statement_of(view, to)).await?.is_none() {
            return Ok(());
        }
        let (deadline, unconfirmed) =
            (Instant::now() + ACCOUNTS_WAIT, || SitesError::NotConfirmed { site: name.to_owned() });
        for &origin in origins {
            // It is refused until this site has merged the copies of all its peers.
            while !self.take(HandOverAccounts { origin, to }.into()).await? {
                if Instant::now() >= deadline {
                    return Err(SitesError::NotHandedOver { site: name.to_owned() });
                }
            }
        }
        self.inner().consensus.linearize(ANSWER).await?;
        let (moved, last) =
            self.read(|view| Ok((stewards::moved(view)?, site_clock(view)?.sequence))).await?;
        for turn in 0.. {
            let response =
                tokio::time::timeout_at(deadline, self.ask(to, turn, ACCOUNT_PROGRESS, bytes::Bytes::new()))
                    .await;
            if let Ok(response) = response.map_err(|_| unconfirmed())? {
                let AccountProgress { statement, entries } = decode(&response)?;
                let manages_all = moved.iter().filter(|(_, it)| it.steward.site == to).all(|(origin, it)| {
                    statement.stewards.get(origin).is_some_and(|theirs| theirs.epoch >= it.steward.epoch)
                        && !statement.awaited.contains(origin)
                });
                if manages_all && !self.read(move |view| has_entries_between(view, entries, last)).await? {
                    break;
                }
            }
            if Instant::now() >= deadline {
                return Err(unconfirmed());
            }
            sleep(REST).await;
        }
        Ok(())
    }
}

fn plan(view: &dyn View, own: SiteId, to: SiteId, is_failback: bool) -> Result<SwitchoverPlan, ExecuteError> {
    let mut plan = SwitchoverPlan { to: site_name(view, to)?, site: to, ..SwitchoverPlan::default() };
    for (name, bucket) in buckets_from(view, "", usize::MAX)? {
        let replication = bucket.replication.as_ref();
        let is_due = match replication {
            Some(it) => it.home == own && (!is_failback || usual_home(view, bucket.id, it)? == to),
            None => !is_failback,
        };
        if is_due && replication.is_some_and(|it| it.includes(to)) && is_accepted_by(view, to, bucket.id)? {
            let is_partial = keeping(view, bucket.id)?.is_some_and(|it| it.keeper == own && !it.is_whole());
            plan.partly_kept.extend(is_partial.then(|| name.clone()));
            plan.buckets.push(name);
            plan.records.push(bucket);
        } else if is_due {
            plan.unreplicated.push(name);
        }
    }
    let moved = stewards::moved(view)?;
    for origin in moved.keys().copied().filter(|origin| *origin != own).chain([own]) {
        let usual = moved.get(&origin).map_or(origin, |it| it.steward.usual);
        if managing_site(view, own, origin)? != own || (is_failback && usual != to) {
            continue;
        }
        if statement_of(view, to)?.is_some() && may_have(view, to, origin)? {
            plan.accounts.push(site_name(view, origin)?);
            plan.origins.push(origin);
        } else {
            plan.immovable_accounts.push(site_name(view, origin)?);
        }
    }
    Ok(plan)
}

//! The background jobs of accounts.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use mucura_identity::{AccountError, cleanup, computers, home_quotas, issuers, keys, sessions};
use mucura_metadata::accounts::EntryId;
use mucura_store::{Next, Pausing, RunsOn, StepFailed, StoreError, Work, WorkKind, WorkRun};
use mucura_types::UserId;
use tokio::time::Instant;

use crate::error::ServiceError;
use crate::service::AccountService;

const KEY_CHECK_PERIOD: Duration = Duration::from_secs(3);
const CLEANUP_PERIOD: Duration = Duration::from_secs(300);
const ISSUER_REFRESH_PERIOD: Duration = Duration::from_secs(3600);
const KEY_USE_PERIOD: Duration = Duration::from_secs(5);
const HOME_QUOTA_PERIOD: Duration = Duration::from_secs(2);
const KEY_USES_MAX: usize = 500;
const COMPUTERS_MAX: usize = 200;

/// A job of accounts has nothing to do before the site has accounts, and waits while it has no quorum. Other
/// jobs and the status report that.
pub(crate) fn or_later<T>(result: Result<T, ServiceError>) -> Result<Option<T>, StepFailed> {
    match result {
        Ok(value) => Ok(Some(value)),
        Err(
            ServiceError::Account(AccountError::NotEnabled)
            | ServiceError::Store(StoreError::Unavailable { .. } | StoreError::TimedOut | StoreError::Busy),
        ) => Ok(None),
        Err(error) => Err(StepFailed::new(error)),
    }
}

/// Keeps the keys that sign tokens, and cleans up the account entries.
pub(crate) struct KeepAccounts {
    service: AccountService,
    next_pass: Instant,
    /// Where the running pass goes on.
    last: Option<EntryId>,
    /// The users that were missing in the previous pass, and in the running one.
    missing_before: Arc<BTreeSet<UserId>>,
    missing: BTreeSet<UserId>,
}

impl KeepAccounts {
    pub(crate) fn new(service: AccountService) -> Self {
        Self {
            service,
            next_pass: Instant::now(),
            last: None,
            missing_before: Arc::default(),
            missing: BTreeSet::new(),
        }
    }
}

impl Work for KeepAccounts {
    const KIND: WorkKind = WorkKind {
        name: "accounts",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Never {
            because: "session tokens would stay valid after a rotation of the site key",
        },
        rest_max: CLEANUP_PERIOD,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let url = self.service.config().console_url.clone();
        let keep = self.service.change(move |plan| {
            sessions::keep_keys(plan)?;
            url.as_ref().map_or(Ok(()), |url| sessions::publish_console_url(plan, url))
        });
        let is_due = self.last.is_some() || run.is_requested() || Instant::now() >= self.next_pass;
        if or_later(keep.await)?.is_none() || !is_due {
            return Ok(Next::after(KEY_CHECK_PERIOD));
        }
        let (last, missing_before) = (self.last.clone(), self.missing_before.clone());
        let cleaned = self.service.change(move |plan| cleanup::page(plan, last.as_ref(), &missing_before));
        let Some(page) = or_later(cleaned.await)? else { return Ok(Next::after(KEY_CHECK_PERIOD)) };
        self.missing.extend(page.missing);
        self.last = page.last;
        if self.last.is_some() {
            return Ok(Next::now());
        }
        self.missing_before = Arc::new(std::mem::take(&mut self.missing));
        self.next_pass = Instant::now() + CLEANUP_PERIOD;
        Ok(Next::after(KEY_CHECK_PERIOD))
    }
}

/// Tells linked sites the quotas of the owners of replicated buckets.
pub(crate) struct PublishQuotas(pub(crate) AccountService);

impl Work for PublishQuotas {
    const KIND: WorkKind = WorkKind {
        name: "home-quotas",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: CLEANUP_PERIOD,
    };

    async fn step(&mut self, _run: &WorkRun) -> Result<Next, StepFailed> {
        let begun = Instant::now();
        Ok(match or_later(self.0.change(home_quotas::publish).await)? {
            Some(true) => Next::now(),
            // Each round reads all buckets, so a large site takes longer between two rounds.
            Some(false) => {
                Next::after((20 * begun.elapsed()).clamp(HOME_QUOTA_PERIOD, 15 * HOME_QUOTA_PERIOD))
            }
            None => Next::after(HOME_QUOTA_PERIOD),
        })
    }
}

/// Fetches the endpoints and keys of all issuers, so that a key which an issuer has withdrawn stops counting.
pub(crate) struct RefreshIssuers(pub(crate) AccountService);

impl Work for RefreshIssuers {
    const KIND: WorkKind = WorkKind {
        name: "issuers",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: CLEANUP_PERIOD,
    };

    async fn step(&mut self, _run: &WorkRun) -> Result<Next, StepFailed> {
        let Some(all) = or_later(self.0.read(issuers::with_those_of_vos).await)? else {
            return Ok(Next::after(KEY_CHECK_PERIOD));
        };
        let refreshed =
            futures_util::future::join_all(all.into_iter().map(|known| self.0.refresh(known))).await;
        refreshed.into_iter().try_for_each(|result| or_later(result).map(drop))?;
        Ok(Next::after(ISSUER_REFRESH_PERIOD))
    }
}

/// Stores when the keys that this node has seen were last used, and the activity of their computers.
pub(crate) struct StoreKeyUses(pub(crate) AccountService);

impl StoreKeyUses {
    async fn store_activity(&self) -> Result<(), StepFailed> {
        let service = &self.0;
        let activity = Arc::new(service.contacts().take_unstored(service.now(), COMPUTERS_MAX));
        if activity.is_empty() {
            return Ok(());
        }
        let batch = activity.clone();
        let stored = service.change(move |plan| {
            batch.iter().try_for_each(|(caller, transfer)| computers::note_activity(plan, caller, *transfer))
        });
        or_later(stored.await.inspect_err(|_| service.contacts().put_back(&activity))).map(drop)
    }
}

impl Work for StoreKeyUses {
    const KIND: WorkKind = WorkKind {
        name: "key-use",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: CLEANUP_PERIOD,
    };

    async fn step(&mut self, _run: &WorkRun) -> Result<Next, StepFailed> {
        self.store_activity().await?;
        let service = &self.0;
        let uses = Arc::new(service.0.key_uses.take(KEY_USES_MAX));
        if uses.is_empty() {
            return Ok(Next::after(KEY_USE_PERIOD));
        }
        let batch = uses.clone();
        let stored = service.change(move |plan| {
            batch.iter().try_for_each(|(user, key, at)| keys::note_use(plan, *user, key, *at))
        });
        let stored = stored.await;
        if stored.is_err() {
            service.0.key_uses.forget(&uses);
        }
        let has_more = or_later(stored)?.is_some() && uses.len() == KEY_USES_MAX;
        Ok(if has_more { Next::now() } else { Next::after(KEY_USE_PERIOD) })
    }
}

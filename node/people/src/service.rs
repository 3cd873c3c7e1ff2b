//! The handle by which front ends read and change accounts.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_identity::sessions::{self, NewSession, TemporaryCredentials};
use mucura_identity::{AccountError, Accounts, Plan, Principal};
use mucura_metadata::Rejection;
use mucura_runtime::{AnyResult, Runtime, Typed};
use mucura_store::{Fresh, Store, StoreError};
use mucura_types::Timestamp;
use tokio::time::Instant;

use crate::contacts::Contacts;
use crate::error::ServiceError;
use crate::grid::GridConfig;
use crate::jobs::{KeepAccounts, PublishQuotas, RefreshIssuers, StoreKeyUses};
use crate::key_uses::KeyUses;
use crate::lapse_warnings::WarnMembers;
use crate::outbox::{Mailer, Outbox};
use crate::passwords::PasswordGuard;
use crate::provider::Web;
use crate::quota_warnings::WarnOwners;
use crate::refreshes::Refreshes;
use crate::share_notices::NotifyOwners;

/// How long one read or one change of the metadata may take.
const METADATA_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a read that also works without a quorum waits for one.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(1);
/// How often a change is worked out again because another one came first.
const ATTEMPTS_MAX: usize = 10;

/// What the service knows about its node.
pub struct ServiceConfig {
    pub site_name: String,
    /// Where people sign in; `None` if this node has no console.
    pub console_url: Option<String>,
    pub grid: GridConfig,
    pub web: Arc<dyn Web>,
    /// `None` if the site sends no mail.
    pub mailer: Option<Arc<dyn Mailer>>,
}

/// The account service of a node. Clones share it.
#[derive(Clone)]
pub struct AccountService(pub(crate) Arc<Inner>);

pub(crate) struct Inner {
    pub(crate) config: ServiceConfig,
    pub(crate) store: Store,
    pub(crate) runtime: Runtime,
    pub(crate) key_uses: KeyUses,
    contacts: Contacts,
    pub(crate) passwords: PasswordGuard,
    pub(crate) refreshes: Refreshes,
    pub(crate) outbox: Outbox,
}

/// Reads and changes whose types are erased, so that the code which runs them is compiled once.
type Read = Arc<dyn Fn(&Accounts<'_>) -> Result<AnyResult, ServiceError> + Send + Sync>;
type Change = Arc<dyn Fn(&mut Plan<'_>) -> Result<AnyResult, ServiceError> + Send + Sync>;

impl AccountService {
    /// Starts the service and its background jobs. The clock of `runtime` must be the site's.
    pub fn start(config: ServiceConfig, store: Store, runtime: Runtime) -> Self {
        let (key_uses, contacts, passwords, refreshes, outbox) = Default::default();
        let service = Self(Arc::new(Inner {
            config,
            store: store.clone(),
            runtime,
            key_uses,
            contacts,
            passwords,
            refreshes,
            outbox,
        }));
        let [first, second, third, fourth, fifth, sixth, seventh] = [(); 7].map(|()| service.clone());
        store.run(move || KeepAccounts::new(first.clone()));
        store.run(move || RefreshIssuers(second.clone()));
        store.run(move || StoreKeyUses(third.clone()));
        store.run(move || WarnOwners(fourth.clone()));
        store.run(move || PublishQuotas(fifth.clone()));
        store.run(move || NotifyOwners(sixth.clone()));
        store.run(move || WarnMembers(seventh.clone()));
        service
    }

    pub fn config(&self) -> &ServiceConfig {
        &self.0.config
    }

    pub fn store(&self) -> &Store {
        &self.0.store
    }

    pub fn contacts(&self) -> &Contacts {
        &self.0.contacts
    }

    pub fn now(&self) -> Timestamp {
        Timestamp(self.0.runtime.clock.now_ms())
    }

    /// Reads the accounts as they are after all changes that were acknowledged before.
    pub fn read<T: Send + 'static>(
        &self,
        read: impl Fn(&Accounts<'_>) -> Result<T, AccountError> + Send + Sync + 'static,
    ) -> Typed<'_, T, ServiceError> {
        Typed::new(self.run_read(Arc::new(move |accounts| Ok(Box::new(read(accounts)?)))))
    }

    /// Like [`AccountService::read`], but without a quorum it reads what this node has. Operators need that most
    /// when the site is down.
    pub async fn read_available<T: Send + 'static>(
        &self,
        read: impl Fn(&Accounts<'_>) -> Result<T, AccountError> + Clone + Send + Sync + 'static,
    ) -> Result<T, ServiceError> {
        if let Err(error) = self.0.store.fresh(Instant::now() + CATCH_UP_TIMEOUT).await {
            tracing::debug!(%error, "accounts are read without a quorum");
        }
        match self.0.store.read_accounts(read.clone()).await? {
            Err(AccountError::NoTokenKey) => self.read(read).await,
            done => Ok(done?),
        }
    }

    /// Like [`AccountService::read`], for a request that has already waited for the latest metadata.
    pub(crate) async fn read_with<T: Send + 'static>(
        &self,
        _fresh: &Fresh,
        read: impl FnOnce(&Accounts<'_>) -> Result<T, AccountError> + Send + 'static,
    ) -> Result<T, ServiceError> {
        Ok(self.0.store.read_accounts(read).await??)
    }

    /// Works out a change on the latest accounts and executes it. `change` runs again if another change came
    /// first. Nothing is written if it fails, or plans no step.
    pub fn change<T: Send + 'static>(
        &self,
        change: impl Fn(&mut Plan<'_>) -> Result<T, AccountError> + Send + Sync + 'static,
    ) -> Typed<'_, T, ServiceError> {
        Typed::new(self.run_change(Arc::new(move |plan| Ok(Box::new(change(plan)?)))))
    }

    fn run_read(&self, read: Read) -> BoxFuture<'_, Result<AnyResult, ServiceError>> {
        Box::pin(async move {
            let attempt = async |read: Read| {
                self.0.store.fresh(deadline()).await?;
                self.0.store.read_accounts(move |accounts| read(accounts)).await?
            };
            match attempt(read.clone()).await {
                // The site has just started, or was just upgraded.
                Err(ServiceError::Account(AccountError::NoTokenKey)) => {
                    self.change(sessions::keep_keys).await?;
                    attempt(read).await
                }
                done => done,
            }
        })
    }

    fn run_change(&self, change: Change) -> BoxFuture<'_, Result<AnyResult, ServiceError>> {
        Box::pin(async move {
            let store = &self.0.store;
            for _ in 0..ATTEMPTS_MAX {
                store.fresh(deadline()).await?;
                let change = change.clone();
                let planned = store.read_accounts(move |accounts| {
                    let mut plan = Plan::new(*accounts)?;
                    Ok::<_, ServiceError>((change(&mut plan)?, plan.finish()))
                });
                let (result, command) = planned.await??;
                let Some(command) = command else { return Ok(result) };
                match store.change_accounts(command, deadline()).await {
                    Ok(()) => return Ok(result),
                    Err(StoreError::Rejected(
                        Rejection::OutOfTurn
                        | Rejection::UserExists
                        | Rejection::UserIdUnusable
                        | Rejection::BucketExists { .. },
                    )) => {}
                    Err(error) => return Err(error.into()),
                }
            }
            Err(StoreError::Unavailable { reason: "too many other changes came first; try again".to_owned() }
                .into())
        })
    }

    /// Issues temporary credentials to a caller. This writes nothing to the metadata.
    pub async fn issue(
        &self,
        caller: &Principal,
        session: NewSession,
    ) -> Result<TemporaryCredentials, ServiceError> {
        let caller = caller.clone();
        self.read(move |accounts| sessions::issue(accounts, &caller, &session)).await
    }

    /// Notes that the caller's key was used. The time is stored some seconds later.
    pub fn note_use(&self, caller: &Principal) {
        if let Some(access_key) = caller.parent_key() {
            self.0.key_uses.note(caller.user, access_key, self.now());
        }
    }
}

pub(crate) fn deadline() -> Instant {
    Instant::now() + METADATA_TIMEOUT
}

//! Tests the identity providers and the mail server from this node, for `doctor` and the metrics.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::{OptionFuture, join_all};
use mucura_identity::issuers;
use mucura_people::{AccountService, ServiceError};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Store, Work, WorkKind, WorkRun};
use tokio::time::{Instant, timeout};

const CHECK_INTERVAL: Duration = Duration::from_secs(120);
/// `doctor` waits for the result.
const MAIL_TIMEOUT: Duration = Duration::from_secs(15);

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Service {
    /// The name of an issuer, or `vo:NAME`.
    Issuer(String),
    Mail,
}

/// Each service, with the reason if it cannot be used.
pub(crate) type Results = Vec<(Service, Result<(), String>)>;

/// The results of the last test, and the background job that repeats it.
#[derive(Clone)]
pub(crate) struct OutsideServices {
    accounts: AccountService,
    store: Store,
    last: Arc<Mutex<Results>>,
    /// A node that keeps restarting must not flood the services.
    first_check: Instant,
}

impl OutsideServices {
    pub(crate) fn new(accounts: AccountService, store: Store) -> Self {
        Self { accounts, store, last: Arc::default(), first_check: Instant::now() + CHECK_INTERVAL }
    }

    pub(crate) fn last(&self) -> Results {
        self.last.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub(crate) async fn check(&self) -> Result<Results, ServiceError> {
        let issuers = self.store.read_accounts(issuers::with_those_of_vos).await??;
        let issuers = join_all(issuers.into_iter().map(|known| async move {
            let found = self.accounts.discover(&known.issuer.url).await;
            (Service::Issuer(known.name), found.map(drop).map_err(|error| error.to_string()))
        }));
        let mail = OptionFuture::from(self.accounts.config().mailer.clone().map(|mailer| async move {
            match timeout(MAIL_TIMEOUT, mailer.check()).await {
                Ok(checked) => checked.map_err(|error| error.to_string()),
                Err(_) => Err(format!("no response within {} s", MAIL_TIMEOUT.as_secs())),
            }
        }));
        let (mut results, mail) = tokio::join!(issuers, mail);
        results.extend(mail.map(|result| (Service::Mail, result)));
        let before = std::mem::replace(
            &mut *self.last.lock().unwrap_or_else(PoisonError::into_inner),
            results.clone(),
        );
        for (service, result) in results.iter().filter(|result| !before.contains(result)) {
            if let Err(reason) = result {
                tracing::warn!(?service, reason, "an outside service cannot be used");
            }
        }
        Ok(results)
    }
}

impl Work for OutsideServices {
    const KIND: WorkKind = WorkKind {
        name: "outside-services",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: CHECK_INTERVAL,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        if run.is_requested() || Instant::now() >= self.first_check {
            self.check().await.map_err(StepFailed::new)?;
        }
        Ok(Next::after(CHECK_INTERVAL))
    }
}

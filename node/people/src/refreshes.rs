//! Shares one fetch of an issuer's keys among all requests that need it.

use std::collections::HashMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_identity::issuers::KnownIssuer;
use mucura_metadata::accounts::IssuerMetadata;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::Instant;

/// Anybody can make a node ask an issuer for its keys, so it asks at most once in this time.
const REFRESH_INTERVAL_MIN: Duration = Duration::from_secs(5);

type Outcome = Result<IssuerMetadata, String>;

struct Fetch {
    /// When it ended, and how; `None` while it runs.
    ended: watch::Receiver<Option<(Instant, Outcome)>>,
    /// It runs in a task, so that a client cannot cancel it for the others by disconnecting.
    _task: JoinSet<()>,
}

/// The running or recent fetch of each issuer, by its name and URL.
#[derive(Default)]
pub(crate) struct Refreshes(Mutex<HashMap<[String; 2], Fetch>>);

impl Refreshes {
    fn lock(&self) -> MutexGuard<'_, HashMap<[String; 2], Fetch>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the outcome of the running or recent fetch. Only if there is none does `fetch` run.
    pub(crate) async fn share(
        &self,
        known: &KnownIssuer,
        fetch: impl Future<Output = Outcome> + Send + 'static,
    ) -> Outcome {
        let start = || {
            let ((sender, ended), mut task) = (watch::channel(None), JoinSet::new());
            task.spawn(async move {
                let outcome = fetch.await;
                sender.send_replace(Some((Instant::now(), outcome)));
            });
            Fetch { ended, _task: task }
        };
        let mut ended = {
            let mut fetches = self.lock();
            fetches.retain(|_, fetch| {
                // A task that has panicked leaves no outcome.
                let is_running = fetch.ended.has_changed().is_ok();
                fetch
                    .ended
                    .borrow()
                    .as_ref()
                    .map_or(is_running, |(at, _)| at.elapsed() < REFRESH_INTERVAL_MIN)
            });
            fetches.entry([known.name.clone(), known.issuer.url.clone()]).or_insert_with(start).ended.clone()
        };
        let ended = ended.wait_for(Option::is_some).await.ok().and_then(|ended| ended.clone());
        ended.map_or_else(|| Err("the node is shutting down".to_owned()), |(_, outcome)| outcome)
    }

    /// Forgets the finished fetch of an issuer, whose outcome a newer one has replaced.
    pub(crate) fn forget(&self, known: &KnownIssuer) {
        self.lock().retain(|[name, _], fetch| *name != known.name || fetch.ended.borrow().is_none());
    }
}

//! Background work that opens the session in which this node's writes are numbered, and replaces it from time
//! to time.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use crate::gateway::Session;
use crate::site::metadata::SiteMetadata;
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two looks whether writes of a retired session are still under way.
const RETRY: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(10);

/// The first session that a node opens after its start ends those that it had before.
pub(crate) struct KeepSession {
    metadata: Arc<SiteMetadata>,
    /// How long a session is used before the next one begins.
    life: Duration,
    stage: Stage,
}

enum Stage {
    None,
    /// Writes may begin in the session until this moment.
    Open(Arc<Session>, Instant),
    /// No writes begin in the session any more; those under way may end.
    Retired(Arc<Session>),
}

impl KeepSession {
    pub(crate) fn new(metadata: Arc<SiteMetadata>, life: Duration) -> Self {
        Self { metadata, life, stage: Stage::None }
    }
}

impl Work for KeepSession {
    const KIND: WorkKind = WorkKind {
        name: "session",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "a node needs a session to accept writes" },
        rest_max: Duration::from_secs(1),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let gateway = &self.metadata.gateway;
        match &self.stage {
            Stage::None => {
                let session = gateway.session(Instant::now() + TIMEOUT).await?;
                let until = Instant::now() + self.life;
                self.stage = Stage::Open(session, until);
                Ok(Next::Idle(until))
            }
            Stage::Open(_, until) if Instant::now() < *until && !run.is_requested() => Ok(Next::Idle(*until)),
            Stage::Open(session, _) => {
                gateway.retire(session);
                self.stage = Stage::Retired(session.clone());
                Ok(Next::now())
            }
            // Writes that are under way hold the session. Once it ended, they could not be committed.
            Stage::Retired(session) if Arc::strong_count(session) > 1 => Ok(Next::after(RETRY)),
            Stage::Retired(session) => {
                gateway.end(session, Instant::now() + TIMEOUT).await?;
                self.stage = Stage::None;
                Ok(Next::now())
            }
        }
    }
}

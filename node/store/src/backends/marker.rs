//! The marker of a back end, which says which copy of the site may write and delete there.
//!
//! It consists of two files. `owner` changes only with a claim, and shows that the back end is mounted. `live/owner` has the
//! counter that the live site advances. A write to it may land in an empty mount point, so it must not show that.

use std::time::Duration;

use bytes::Bytes;
use mucura_backends::BackendError;
use mucura_metadata::placement::{MarkerRecord, MarkerStep, marker};
use mucura_types::{BackendId, Timestamp};
use tokio::time::{Instant, sleep, timeout};

use crate::backends::breaker::BackendState;
use crate::backends::handle::{BACKOFF, BackendHandle, RETRIES, TIMEOUT, no_response};
use crate::error::StoreError;

const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
const OWNER: &str = "owner";
const LIVE_OWNER: &str = "live/owner";

/// Whose the marker is.
pub(crate) enum Ownership {
    /// The back end shows the step `seen`, which may be behind the site's `current` one.
    Own {
        seen: MarkerStep,
        current: MarkerStep,
    },
    /// Another copy of the site has gone on, while this one is at the step `own`.
    Overtaken {
        own: MarkerStep,
    },
    /// It is from before the site was rebuilt, or cannot be understood.
    Unclaimed,
    Missing,
    /// The back end responds, but the counter could not be read or compared.
    Unknown(StoreError),
    Down(BackendError),
}

fn parse_step(text: &[u8]) -> Option<MarkerStep> {
    let (counter, token) = std::str::from_utf8(text).ok()?.trim_end().split_once(' ')?;
    Some(MarkerStep { counter: counter.parse().ok()?, token: u64::from_str_radix(token, 16).ok()? })
}

fn parse_owner(text: &[u8]) -> Option<Timestamp> {
    std::str::from_utf8(text).ok()?.trim_end().strip_prefix("rebuilt ")?.parse().ok().map(Timestamp)
}

impl BackendHandle {
    fn path_of(&self, file: &str) -> String {
        format!("{}/{file}", self.root)
    }

    /// One failed read must not open the circuit breaker, so it is repeated while that is closed.
    async fn read_file(&self, file: &str) -> Result<Bytes, BackendError> {
        let (name, mut delays) = (self.path_of(file), BACKOFF.retries(RETRIES));
        let read = async {
            loop {
                match (self.driver.get(&name, 0..256).await, delays.next()) {
                    (Err(BackendError::Failed { .. }), Some(delay)) if self.check_reachable().is_ok() => {
                        sleep(delay).await
                    }
                    (read, _) => return read,
                }
            }
        };
        timeout(PROBE_TIMEOUT, read).await.unwrap_or_else(|_| Err(no_response(PROBE_TIMEOUT)))
    }

    /// The step that the back end shows. `None` if the file is corrupt.
    pub(crate) async fn read_step(&self) -> Result<Option<MarkerStep>, StoreError> {
        match self.read_file(LIVE_OWNER).await {
            Ok(text) => Ok(parse_step(&text)),
            Err(BackendError::NotFound) => Ok(Some(MarkerStep::default())),
            Err(error) => Err(self.error(error)),
        }
    }

    pub(crate) async fn own_marker(&self) -> Result<MarkerRecord, StoreError> {
        let name = self.record.name.clone();
        self.metadata.read(move |view| marker(view, &name)).await
    }

    async fn compare_marker(&self, owner: &[u8]) -> Result<Ownership, StoreError> {
        match parse_owner(owner) {
            Some(rebuilt) if rebuilt == self.rebuilt => {}
            Some(rebuilt) if rebuilt > self.rebuilt => {
                return Ok(Ownership::Overtaken { own: self.own_marker().await?.current });
            }
            _ => return Ok(Ownership::Unclaimed),
        }
        let Some(seen) = self.read_step().await? else { return Ok(Ownership::Unclaimed) };
        let mut record = self.own_marker().await?;
        if !record.accepts(seen) && !record.is_overtaken {
            // This node may only lag behind the leader that has written the marker.
            self.metadata.consensus.linearize(PROBE_TIMEOUT).await.map_err(StoreError::unavailable)?;
            record = self.own_marker().await?;
        }
        Ok(match record.accepts(seen) {
            true => Ownership::Own { seen, current: record.current },
            false => Ownership::Overtaken { own: record.current },
        })
    }

    /// Removing a back end deletes its marker, perhaps before this node has learnt of the removal. That is not a fault.
    async fn was_removed(&self) -> bool {
        self.id != BackendId(0)
            && self.metadata.consensus.linearize(PROBE_TIMEOUT).await.is_ok()
            && self.metadata.topology().await.is_ok_and(|topology| !topology.backends.contains_key(&self.id))
    }

    /// Reads the marker, also while the circuit breaker is open. The result opens or closes it.
    pub(crate) async fn ownership(&self) -> Ownership {
        let begun = Instant::now();
        let ownership = match self.timings.ended("probe", begun, self.read_file(OWNER).await) {
            Ok(owner) => self.compare_marker(&owner).await.unwrap_or_else(Ownership::Unknown),
            Err(BackendError::NotFound) => Ownership::Missing,
            Err(error) => Ownership::Down(error),
        };
        let state = ownership.state();
        let lacks_marker = matches!(state, BackendState::Unmarked | BackendState::Unclaimed);
        if lacks_marker && state != self.state() && self.was_removed().await {
            return Ownership::Missing;
        }
        self.set_state(state, begun);
        ownership
    }

    pub(crate) async fn probe(&self) -> BackendState {
        self.ownership().await.state()
    }

    /// Fails unless the back end has an owner marker now, whichever copy of the site it names. Only then does a blob that
    /// cannot be read say something about that blob.
    pub(crate) async fn check_mounted(&self) -> Result<(), StoreError> {
        self.check_marker(true).await
    }

    /// Fails unless the marker is this site's now.
    pub(crate) async fn check_owner(&self) -> Result<(), StoreError> {
        self.check_marker(false).await
    }

    async fn check_marker(&self, may_be_foreign: bool) -> Result<(), StoreError> {
        self.check_reachable().map_err(|error| self.error(error))?;
        match self.ownership().await {
            Ownership::Own { .. } => Ok(()),
            Ownership::Down(error) => Err(self.error(error)),
            Ownership::Missing => Err(self.error("its owner marker is missing: is it mounted?")),
            _ if may_be_foreign => Ok(()),
            Ownership::Unknown(error) => Err(error),
            Ownership::Unclaimed | Ownership::Overtaken { .. } => {
                Err(self.error("this site must not write to it until `mucuractl backend claim`"))
            }
        }
    }

    pub(crate) async fn write_marker(&self) -> Result<(), StoreError> {
        let owner = format!("rebuilt {}\n", self.rebuilt.0);
        self.put(&self.path_of(OWNER), owner.into()).await.map_err(|error| self.error(error))
    }

    /// That so small a file can be written says nothing about uploads, so it does not count as one.
    pub(crate) async fn write_step(&self, step: MarkerStep) -> Result<(), StoreError> {
        let (name, text) =
            (self.path_of(LIVE_OWNER), Bytes::from(format!("{} {:016x}\n", step.counter, step.token)));
        let written =
            self.call(("mark", &name), TIMEOUT, || self.driver.put(&name, vec![text.clone()])).await;
        written.map_err(|error| self.error(format_args!("its marker cannot be advanced: {error}")))
    }

    pub(crate) async fn delete_marker(&self) -> Result<(), StoreError> {
        self.delete(&self.path_of(LIVE_OWNER)).await?;
        self.delete(&self.path_of(OWNER)).await
    }
}

impl Ownership {
    fn state(&self) -> BackendState {
        match self {
            Self::Own { .. } => BackendState::Up,
            Self::Overtaken { .. } | Self::Unclaimed => BackendState::Unclaimed,
            Self::Missing => BackendState::Unmarked,
            Self::Unknown(_) => BackendState::Unknown,
            Self::Down(error) => BackendState::Down { reason: error.to_string() },
        }
    }
}

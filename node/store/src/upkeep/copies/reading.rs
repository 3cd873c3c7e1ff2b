//! Reads this node's metadata copies for backups and for the scrub. A copy in which a read finds damage is written anew.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_consensus::{CopyReader, LogIndex};
use tokio::time::{Instant, sleep, timeout};

use super::{METADATA_COPIES, STEP_TIMEOUT};
use crate::error::StoreError;
use crate::store::Store;

/// How long a backup waits for a copy that is up to date.
const UP_TO_DATE_TIMEOUT: Duration = Duration::from_secs(4);
const RETRY_DELAY: Duration = Duration::from_millis(100);

/// The complete copies on this node, each with the log index that it has reached.
#[derive(Default)]
pub(crate) struct WholeCopies(Mutex<Vec<(CopyReader, LogIndex)>>);

/// Some verified bytes of a copy of the metadata.
#[derive(Clone, Debug)]
pub struct CopyPiece {
    /// The name of the file.
    pub name: String,
    /// The length at which the copy was last complete. It may grow.
    pub copy_bytes: u64,
    pub bytes: Bytes,
}

impl WholeCopies {
    pub(super) fn set(&self, copies: Vec<(CopyReader, LogIndex)>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = copies;
    }

    fn undamaged(&self) -> Vec<(CopyReader, LogIndex)> {
        let copies = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        copies.iter().filter(|(copy, _)| !copy.is_damaged()).cloned().collect()
    }

    /// Reads all copies to their ends, with half of each disk's time.
    pub(crate) async fn scrub(&self) {
        for (copy, _) in self.undamaged() {
            let (mut offset, mut begun) = (0, Instant::now());
            while let Some(piece) = read(&copy, offset).await {
                offset += piece.bytes.len() as u64;
                if offset >= piece.copy_bytes {
                    break;
                }
                sleep(begun.elapsed()).await;
                begun = Instant::now();
            }
        }
    }
}

/// The job that writes the copy reports the error.
async fn read(copy: &CopyReader, offset: u64) -> Option<CopyPiece> {
    let (bytes, copy_bytes) = timeout(STEP_TIMEOUT, copy.read(offset)).await.ok()?.ok()?;
    Some(CopyPiece { name: copy.path().file_name()?.to_string_lossy().into_owned(), copy_bytes, bytes })
}

impl Store {
    /// Reads from `offset` on in the copy of this name, or in any. `None` if the named copy was replaced or is damaged.
    /// With `is_current`, the copy has all that was acknowledged before the call.
    ///
    /// # Errors
    /// `Unavailable`: no copy is up to date.
    pub fn read_metadata_copy<'a>(
        &'a self,
        name: Option<&'a str>,
        offset: u64,
        is_current: bool,
    ) -> BoxFuture<'a, Result<Option<CopyPiece>, StoreError>> {
        Box::pin(async move {
            let (deadline, mut wanted) = (Instant::now() + UP_TO_DATE_TIMEOUT, LogIndex(0));
            if is_current {
                wanted = self
                    .metadata()
                    .consensus
                    .linearize(UP_TO_DATE_TIMEOUT)
                    .await
                    .map_err(StoreError::unavailable)?;
                self.runner().next_step(METADATA_COPIES, UP_TO_DATE_TIMEOUT).await;
            }
            loop {
                let mut copies = self.copies().undamaged().into_iter();
                match copies.find(|(copy, _)| name.is_none_or(|name| copy.path().ends_with(name))) {
                    Some((copy, reached)) if reached >= wanted => {
                        let piece = read(&copy, offset).await;
                        if piece.is_some() || name.is_some() {
                            return Ok(piece);
                        }
                    }
                    None if name.is_some() => return Ok(None),
                    _ => sleep(RETRY_DELAY).await,
                }
                if Instant::now() >= deadline {
                    return Err(StoreError::unavailable(
                        "this node has no metadata copy that is intact and up to date; see `mucuractl metadata`",
                    ));
                }
            }
        })
    }
}

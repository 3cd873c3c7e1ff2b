//! Exchanges account entries with another site: identities, keys, groups and revocations.

use std::time::Duration;

use bytes::Bytes;
use mucura_mesh::{CallError, Refused};
use mucura_metadata::accounts::{EntryPage, FORMAT_VERSION, entries_after, followed_entries};
use mucura_metadata::{Rejection, TakeEntries, View, format_version};
use mucura_store::StoreError;
use mucura_types::SiteId;
use tokio::time::sleep;

use crate::error::SitesError;
use crate::protocol::{ACCOUNTS, AskAccounts, ROOM_MAX, decode, encode};
use crate::serve::ServeSites;
use crate::share::ANSWER;
use crate::sites::Sites;

/// How long the other site may wait for a change before it responds.
const WAIT_MS: u32 = 2_000;
/// The pause while one of the two sites has no accounts yet.
const UNSUPPORTED_PAUSE: Duration = Duration::from_secs(3);
/// A page ends after the command that reaches this size, and encryption makes it longer.
const PAGE_BYTES: u32 = ROOM_MAX / 3;

impl Sites {
    pub(crate) async fn has_accounts(&self) -> Result<bool, SitesError> {
        Ok(self.read(format_version).await? >= FORMAT_VERSION)
    }

    /// Fetches and applies the next page of another site's entries. `turn` chooses its node.
    pub(crate) async fn take_accounts(&self, from: SiteId, turn: usize) -> Result<(), SitesError> {
        let read = move |view: &dyn View| Ok((format_version(view)?, followed_entries(view, from)?));
        let (format_version, after) = self.read(read).await?;
        if format_version < FORMAT_VERSION {
            sleep(UNSUPPORTED_PAUSE).await;
            return Ok(());
        }
        let request = AskAccounts { after, format_version, wait_ms: WAIT_MS, bytes_max: PAGE_BYTES };
        let mut page: EntryPage = match self.ask(from, turn, ACCOUNTS, encode(&request)).await {
            Err(SitesError::Unreachable(CallError::Refused(Refused::UnknownMethod))) => {
                sleep(UNSUPPORTED_PAUSE).await;
                return Ok(());
            }
            response => decode(&response?)?,
        };
        if after == Some(page.through) {
            return Ok(());
        }
        self.inner().store.seal_entries(&mut page.entries)?;
        match self.propose(TakeEntries { from, page }).await {
            Err(SitesError::Store(StoreError::Rejected(Rejection::OutOfTurn | Rejection::NoSuchPeer))) => {
                Ok(())
            }
            done => done,
        }
    }
}

impl ServeSites {
    pub(crate) async fn accounts(&self, peer: SiteId, request: &[u8]) -> Result<Bytes, SitesError> {
        let AskAccounts { after, format_version, wait_ms, bytes_max } = decode(request)?;
        self.0.check_whole(after.into_iter().collect()).await?;
        if after == Some(0) {
            // The caller begins again after a change of stewards, which this node may not have applied yet.
            self.0.inner().consensus.linearize(ANSWER).await?;
        }
        let bytes_max = usize::try_from(bytes_max.min(PAGE_BYTES)).unwrap_or(0);
        let read = move |view: &dyn View| entries_after(view, peer, after.unwrap_or(0), bytes_max);
        let mut page = self.wait_for(read, |page| after != Some(page.through), wait_ms).await?;
        page.restrict_to(format_version);
        self.0.inner().store.open_entries(&mut page.entries)?;
        Ok(encode(&page))
    }
}

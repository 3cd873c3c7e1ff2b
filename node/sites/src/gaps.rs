//! Asks a peer which data it lacks or has lost, so that the status of each file is true without a wait for the WAN.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use mucura_mesh::{CallError, Refused};
use mucura_metadata::keeping::{KeptReports, new_reports, outdated_reports};
use mucura_metadata::replicas::{FORMAT_VERSION, GapPage, buckets_ahead, gap_changes, gaps_for};
use mucura_metadata::{
    NoteGaps, NoteKept, Scope, View, acknowledged, exchange, format_version, peers, shared_with,
};
use mucura_types::{BucketId, SiteId, Timestamp};
use tokio::time::{Instant, sleep};

use crate::error::SitesError;
use crate::protocol::{GAPS, decode, encode};
use crate::share::ANSWER;
use crate::sites::Sites;

/// The pause between two rounds. It is shorter while the peer has gaps.
const IDLE_PAUSE: Duration = Duration::from_secs(2);
const BUSY_PAUSE: Duration = Duration::from_secs(1);

impl Sites {
    /// Stores all gaps of a peer, and pauses. `turn` chooses its node.
    pub(crate) async fn take_gaps(&self, from: SiteId, turn: usize) -> Result<(), SitesError> {
        let (own, begun) = (self.inner().site, Instant::now());
        let read = move |view: &dyn View| {
            let mut complete = BTreeMap::new();
            if format_version(view)? < FORMAT_VERSION {
                return Ok(None);
            }
            for (bucket, _) in shared_with(view, from)? {
                complete.insert(bucket, acknowledged(view, Scope::Bucket(bucket), from)?.whole);
            }
            let mut asked = buckets_ahead(view, own, from)?;
            asked.extend(outdated_reports(view, own, from)?);
            Ok(Some((complete, asked)))
        };
        let known = self.scan(read).await?;
        // With thousands of buckets, that read takes at most a twentieth of the time.
        let (rest, mut start, mut has_gaps) = (begun.elapsed() * 20, None, false);
        while let Some((complete, ahead)) = known.clone() {
            let (page, reports): (GapPage, KeptReports) =
                match self.ask(from, turn, GAPS, encode(&(start, ahead))).await {
                    Err(SitesError::Unreachable(CallError::Refused(Refused::UnknownMethod))) => {
                        Default::default()
                    }
                    response => decode(&response?)?,
                };
            has_gaps |= !page.gaps.is_empty() || !reports.is_empty();
            if !reports.is_empty() {
                let reports = self.scan(move |view| new_reports(view, from, reports)).await?;
                if !reports.is_empty() {
                    self.propose(NoteKept { from, reports }).await?;
                }
            }
            let last = page.last.filter(|last| Some(*last) > start);
            let changes =
                self.scan(move |view| gap_changes(view, (own, from), (start, page), &complete)).await?;
            if !changes.is_empty() {
                self.propose(NoteGaps { from, changes }).await?;
            }
            start = last;
            if start.is_none() {
                break;
            }
        }
        sleep(rest.min(10 * IDLE_PAUSE).max(if has_gaps { BUSY_PAUSE } else { IDLE_PAUSE })).await;
        Ok(())
    }

    /// The peers to which this node has no connection, each with its name and the time when the sites were last in sync.
    pub async fn unreachable(&self) -> Result<Vec<(SiteId, String, Option<Timestamp>)>, SitesError> {
        let connections = self.mesh().peers().into_iter().filter(|peer| peer.connected);
        let connected = Vec::from_iter(connections.map(|peer| peer.node.site_and_node().0));
        let read = move |view: &dyn View| {
            let mut found = Vec::new();
            for (site, peer) in peers(view)?.into_iter().filter(|(site, _)| !connected.contains(site)) {
                let in_sync = exchange(view, site)?.in_step;
                found.push((site, peer.name, (in_sync != Timestamp::default()).then_some(in_sync)));
            }
            Ok(found)
        };
        self.read(read).await
    }

    pub(crate) async fn gaps(&self, peer: SiteId, request: &[u8]) -> Result<Bytes, SitesError> {
        let (start, asked): (Option<BucketId>, BTreeSet<BucketId>) = decode(request)?;
        // The caller takes a version for lost if it is missing here after it was acknowledged.
        self.inner().consensus.linearize(ANSWER).await?;
        Ok(encode(&self.scan(move |view| gaps_for(view, peer, start, &asked)).await?))
    }
}

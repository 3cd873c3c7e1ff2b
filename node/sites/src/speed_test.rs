//! Measures how fast this node can send to a node of another site.

use std::future::pending;
use std::time::Duration;

use bytes::Bytes;
use mucura_mesh::{BulkRecv, BulkSend, PeerState};
use mucura_types::NodeId;
use tokio::time::{Instant, sleep, timeout_at};

use crate::error::SitesError;
use crate::protocol::{SPEED_TEST, decode, encode};
use crate::share::ANSWER;
use crate::sites::Sites;

/// A test lasts so many round trips. The first half brings the connection up to speed, and does not count.
const ROUND_TRIPS: u32 = 32;
const DURATION_MIN: Duration = Duration::from_millis(200);
const DURATION_MAX: Duration = Duration::from_secs(10);
static ZEROS: [u8; 64 << 10] = [0; 64 << 10];

/// The second half of a speed test.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SpeedTest {
    pub bytes_per_s: u64,
    /// The datagrams that this node has sent to the other meanwhile, and how many of them were lost.
    pub sent: u64,
    pub lost: u64,
}

impl Sites {
    /// Returns `None` if the node has an earlier release, or stops responding.
    pub(crate) async fn test_speed(&self, node: NodeId, round_trip: Duration) -> Option<SpeedTest> {
        let half = (round_trip * ROUND_TRIPS).clamp(DURATION_MIN, DURATION_MAX) / 2;
        let deadline = Instant::now() + half * 2 + ANSWER;
        let (mut send, mut recv) = self.mesh().open(node, SPEED_TEST, encode(&half), deadline).await.ok()?;
        let counts = || self.connection_to(node).map_or((0, 0), |state| (state.sent, state.lost));
        let mut halfway = counts();
        let noting = async {
            sleep(half).await;
            halfway = counts();
        };
        let sending = async {
            let zeros = async { while send.send(Bytes::from_static(&ZEROS)).await.is_ok() {} };
            tokio::join!(zeros, noting);
            pending().await
        };
        let result = tokio::select! {
            biased;
            result = recv.recv_message(16) => result,
            never = sending => never,
        };
        let (bytes, (sent, lost)) = (decode::<u64>(&result.ok()??).ok()?, counts());
        let bytes_per_s = bytes.saturating_mul(1000) / u64::try_from(half.as_millis()).ok()?;
        Some(SpeedTest {
            bytes_per_s,
            sent: sent.saturating_sub(halfway.0),
            lost: lost.saturating_sub(halfway.1),
        })
    }

    pub(crate) fn connection_to(&self, node: NodeId) -> Option<PeerState> {
        self.mesh().peers().into_iter().find(|state| state.node == node && state.connected)
    }
}

/// Discards what arrives, and responds with the number of bytes in the second half.
pub(crate) async fn serve(header: &[u8], send: &mut BulkSend, mut recv: BulkRecv) -> Result<(), SitesError> {
    let half = decode::<Duration>(header)?.min(DURATION_MAX / 2);
    let (halfway, mut bytes) = (Instant::now() + half, 0_u64);
    while Instant::now() < halfway + half
        && let Ok(piece) = timeout_at(halfway + half, recv.recv()).await
    {
        let piece = piece.map_err(SitesError::Unreachable)?.ok_or(SitesError::Malformed)?;
        bytes += if Instant::now() >= halfway { piece.len() as u64 } else { 0 };
    }
    send.send_message(&encode(&bytes)).await.map_err(SitesError::Unreachable)?;
    send.finish().map_err(SitesError::Unreachable)
}

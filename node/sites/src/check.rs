//! Measures the line to another site.

use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_mesh::CallError;
use mucura_metadata::peers;
use mucura_types::{BucketId, NodeId};
use tokio::time::Instant;

use crate::error::SitesError;
use crate::protocol::{AskHandedOver, HANDED_OVER, encode};
use crate::share::ANSWER;
use crate::sites::{Sites, find};
use crate::speed_test::SpeedTest;

/// Questions that are asked of each node. Each takes a datagram there and one back.
const QUESTIONS: u32 = 20;
/// When the speed tests have taken this long, the remaining nodes get none.
const SPEED_TESTS_MAX: Duration = Duration::from_secs(20);

/// The line from this node to a node of another site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CheckedLine {
    pub node: NodeId,
    /// Where the node is reached, as its site says.
    pub address: String,
    /// The shortest and the longest time of an answer; none if there was none.
    pub round_trip: Option<(Duration, Duration)>,
    /// The longest datagrams that pass, in bytes.
    pub mtu: Option<u16>,
    /// Datagrams that were sent on the present connections, and how many were lost.
    pub sent: u64,
    pub lost: u64,
    /// `None` if the speed was not measured.
    pub speed: Option<SpeedTest>,
    /// Why the node did not answer.
    pub failure: Option<String>,
}

impl Sites {
    /// Asks every node of another site some questions, and tells how the line is.
    ///
    /// # Errors
    /// `NoSuchSite`; `Store`.
    pub fn check<'a>(&'a self, wanted: &'a str) -> BoxFuture<'a, Result<Vec<CheckedLine>, SitesError>> {
        Box::pin(async move {
            let known = self.read(peers).await?;
            let (site, peer) = find(&known, wanted)?;
            let (mut lines, mut tested) = (Vec::new(), Duration::ZERO);
            for (node, address) in &peer.nodes {
                let far = NodeId::at_site(site, *node);
                let (round_trip, failure) = self.ask_often(far).await;
                let (before, begun) = (self.connection_to(far), Instant::now());
                let speed = match round_trip.filter(|_| tested < SPEED_TESTS_MAX) {
                    Some((least, _)) => self.test_speed(far, least).await,
                    None => None,
                };
                tested += begun.elapsed();
                lines.push(CheckedLine {
                    node: *node,
                    address: address.clone(),
                    round_trip,
                    mtu: self.connection_to(far).and_then(|state| state.shrunk_mtu.or(state.mtu)),
                    sent: before.as_ref().map_or(0, |state| state.sent),
                    lost: before.as_ref().map_or(0, |state| state.lost),
                    speed,
                    failure,
                });
            }
            Ok(lines)
        })
    }

    async fn ask_often(&self, node: NodeId) -> (Option<(Duration, Duration)>, Option<String>) {
        let request = encode(&AskHandedOver { bucket: BucketId(0), change: 0 });
        let mut times: Option<(Duration, Duration)> = None;
        for _ in 0..QUESTIONS {
            let begun = Instant::now();
            match self.mesh().call(node, HANDED_OVER, request.clone(), begun + ANSWER).await {
                // The first question may have had to make the connection.
                Ok(_) | Err(CallError::Refused(_)) if times.is_none() => {
                    times = Some((Duration::MAX, Duration::ZERO));
                }
                Ok(_) | Err(CallError::Refused(_)) => {
                    let time = begun.elapsed();
                    times = times.map(|(least, most)| (least.min(time), most.max(time)));
                }
                Err(error) => return (None, Some(error.to_string())),
            }
        }
        (times, None)
    }
}

//! Takes the new numbers of the nodes of another site, after a rebuild of its metadata has changed them all.
//!
//! A site usually learns of new nodes by asking the old ones, but then none of these is left to ask.

use bytes::Bytes;
use mucura_mesh::{CallError, Refused};
use mucura_metadata::{NotePeer, PeerRecord, peers};
use mucura_types::{NodeId, SiteId};

use crate::error::SitesError;
use crate::protocol::decode;
use crate::sites::Sites;

type Nodes = [(NodeId, String)];

impl Sites {
    /// The caller may be a stolen machine that its site has removed. So an announcement never changes an address or an authority,
    /// and is ignored while any known node answers.
    pub(crate) async fn take_nodes(&self, site: SiteId, request: &[u8]) -> Result<Bytes, SitesError> {
        let known = self.read(peers).await?.remove(&site).ok_or(SitesError::NoSuchSite)?;
        let nodes = renumbered(&known.nodes, &decode::<Vec<_>>(request)?);
        if known.nodes != nodes && self.ping(site, &known).await.iter().all(Result::is_err) {
            self.renumber(site, PeerRecord { nodes, ..known }).await?;
        }
        Ok(Bytes::new())
    }

    /// Adopts the nodes that respond at the known addresses, if no known node does. Two sites that were both
    /// rebuilt cannot announce their nodes to each other.
    pub(crate) async fn find_new_nodes(&self, site: SiteId) -> Result<(), SitesError> {
        let known = self.read(peers).await?.remove(&site).ok_or(SitesError::NoSuchSite)?;
        let responses = self.ping(site, &known).await;
        let mut nodes = known.nodes.clone();
        for ((node, _), response) in nodes.iter_mut().zip(&responses) {
            if let Err(CallError::Refused(Refused::Replaced { by })) = response {
                *node = *by;
            }
        }
        if known.nodes != nodes && responses.iter().all(Result::is_err) {
            self.renumber(site, PeerRecord { nodes, ..known }).await?;
        }
        Ok(())
    }

    async fn renumber(&self, site: SiteId, peer: PeerRecord) -> Result<(), SitesError> {
        tracing::info!(%site, nodes = ?peer.nodes, "the nodes of another site have new numbers");
        self.propose(NotePeer { site, peer }).await
    }
}

/// Gives each known address the newest node that is announced there.
fn renumbered(known: &Nodes, announced: &Nodes) -> Vec<(NodeId, String)> {
    let newest =
        |old: &(NodeId, String)| announced.iter().filter(|new| new.1 == old.1).max().unwrap_or(old).clone();
    known.iter().map(newest).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_announcement_neither_adds_nor_removes_an_address() {
        let nodes = |list: &[(u64, &str)]| {
            list.iter().map(|(node, at)| (NodeId(*node), (*at).to_owned())).collect::<Vec<_>>()
        };
        let taken = renumbered(&nodes(&[(1, "a"), (2, "b")]), &nodes(&[(1, "a"), (4, "a"), (5, "thief")]));
        assert_eq!(taken, nodes(&[(4, "a"), (2, "b")]));
    }
}

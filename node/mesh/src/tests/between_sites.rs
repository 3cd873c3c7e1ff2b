//! Connections between nodes of different sites.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::fixture::*;
use crate::identity::{self, NodeName};
use crate::*;
use mucura_types::{NodeId, SiteId};

/// Starts a node that admits the nodes of other sites.
fn start(site: &Site, node: u64, others: &[&Site]) -> Mesh {
    start_with(site, site.identity(node), node, others)
}

fn start_with(site: &Site, identity: NodeIdentity, node: u64, others: &[&Site]) -> Mesh {
    let limits = Limits { socket_buffer: 128 << 10, ..Limits::between_sites() };
    let config = MeshConfig { between_sites: true, identity, limits, ..site.config(node) };
    let mesh = site.start(config);
    mesh.set_sites(&authorities(others)).unwrap();
    mesh.serve(Arc::new(TestService::default()));
    mesh
}

fn authorities(sites: &[&Site]) -> BTreeMap<SiteId, Vec<String>> {
    sites.iter().map(|site| (site.id, vec![site.ca.cert_pem.clone()])).collect()
}

fn id(site: &Site, node: u64) -> NodeId {
    NodeId::at_site(site.id, NodeId(node))
}

async fn call(from: &Mesh, to: NodeId, at: &Mesh) -> Result<String, CallError> {
    let info = PeerInfo { addr: Some(at.local_addr().unwrap()), store: None, key: None };
    from.set_peers(BTreeMap::from([(to, info)]), anybody());
    let answer = from.call(to, TRACE, Default::default(), within(5000)).await?;
    Ok(String::from_utf8_lossy(&answer).into_owned())
}

#[tokio::test]
async fn nodes_of_linked_sites_call_each_other_and_know_who_calls() {
    let (lyon, beijing) = (Site::new(7), Site::new(9));
    let (a, b) = (start(&lyon, 1, &[&beijing]), start(&beijing, 1, &[&lyon]));
    let caller = call(&a, id(&beijing, 1), &b).await.unwrap();
    assert!(caller.starts_with(&id(&lyon, 1).to_string()), "{caller}");
    // A site that is no longer linked is cut off at once.
    b.set_sites(&BTreeMap::new()).unwrap();
    until_gone(&b, id(&lyon, 1)).await;
    assert!(call(&a, id(&beijing, 1), &b).await.is_err());
}

async fn until_gone(mesh: &Mesh, node: NodeId) {
    mesh.watch_reachable().wait_for(|nodes| !nodes.contains(&node)).await.unwrap();
}

#[tokio::test]
async fn a_site_cannot_pose_as_another_that_is_trusted_too() {
    let (lyon, beijing, rogue) = (Site::new(7), Site::new(9), Site::new(11));
    let b = start(&beijing, 1, &[&lyon, &rogue]);
    // The rogue site certifies a node for Lyon.
    let now_ms = rogue.runtime.clock.now_ms();
    let forged = identity::issue(&rogue.ca, lyon.id, NodeId(1), now_ms, YEAR).unwrap();
    assert_eq!(forged.name().unwrap(), NodeName { site: lyon.id, node: NodeId(1) });
    let intruder = start_with(&lyon, forged, 1, &[&beijing]);
    let error = call(&intruder, id(&beijing, 1), &b).await.unwrap_err();
    assert!(matches!(&error, CallError::Refused(Refused::Certificate { .. })), "{error}");
}

#[tokio::test]
async fn sites_that_are_not_linked_and_nodes_of_the_own_site_are_refused() {
    let (lyon, beijing) = (Site::new(7), Site::new(9));
    let b = start(&beijing, 1, &[]);
    let stranger = start(&lyon, 1, &[&beijing]);
    assert!(matches!(call(&stranger, id(&beijing, 1), &b).await, Err(CallError::Refused(_))));
    let colleague = start(&beijing, 2, &[&beijing]);
    assert!(matches!(call(&colleague, id(&beijing, 1), &b).await, Err(CallError::Refused(_))));
}

#[tokio::test]
async fn only_a_valid_node_of_the_dialled_site_counts_as_its_replacement() {
    let (lyon, beijing, rogue) = (Site::new(7), Site::new(9), Site::new(11));
    let caller = start(&lyon, 1, &[&beijing, &rogue]);
    let refusal = async |at: &Mesh| match call(&caller, id(&beijing, 1), at).await {
        Err(CallError::Refused(refused)) => refused,
        other => panic!("{other:?}"),
    };
    let now_ms = rogue.runtime.clock.now_ms();
    let issue = |ca, at_ms| identity::issue(ca, beijing.id, NodeId(2), at_ms, YEAR).unwrap();
    let forged = start_with(&beijing, issue(&rogue.ca, now_ms), 2, &[&lyon]);
    let not_yet_valid = start_with(&beijing, issue(&beijing.ca, now_ms + 30 * 86_400_000), 2, &[&lyon]);
    let (successor, foreign) = (start(&beijing, 2, &[&lyon]), start(&rogue, 1, &[&lyon]));
    assert_eq!(refusal(&successor).await, Refused::Replaced { by: NodeId(2) });
    assert_eq!(refusal(&foreign).await, Refused::WrongSite);
    assert_eq!(refusal(&not_yet_valid).await, Refused::WrongNode);
    assert!(matches!(refusal(&forged).await, Refused::Certificate { .. }));
}

//! Several sites beside each other in one process.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use mucura_mesh::{CallError, Limits, Mesh, MeshConfig, PeerInfo, SocketFactory, Strangers};
use mucura_runtime::Runtime;
use mucura_types::{NodeId, SiteId};
use tokio::time::Instant;

use crate::harness::{Plan, Site, deadline};

#[tokio::test(flavor = "multi_thread")]
async fn each_site_answers_for_itself_and_refuses_nodes_of_another() {
    let mut sites = Vec::new();
    for (number, nodes) in [(11, 1), (12, 1), (13, 3)] {
        sites.push(Site::start_as(Plan { site: SiteId(number), nodes, ..Plan::default() }).await);
    }
    for site in &sites {
        let bucket = site.bucket("same").await;
        let body = site.plan.site.to_string();
        site.put(0, bucket, "key", body.as_bytes()).await.unwrap();
    }
    for site in &sites {
        for node in 0..site.plan.nodes {
            let bucket = site.fresh(node).await.bucket("same").await.unwrap().unwrap().id;
            let read = site.try_get(node, bucket, "key").await;
            assert_eq!(read, Some(site.plan.site.to_string().into_bytes()));
        }
    }

    let mut stranger = sites.pop().unwrap();
    stranger.kill(1).await;
    let refusal = call_as_stranger(&stranger, &sites[0]).await;
    assert!(matches!(refusal, Err(CallError::Refused(_))), "{refusal:?}");
    sites.push(stranger);
    for site in sites {
        site.stop().await;
    }
}

/// Calls the first node of `host` with the papers of the second node of `stranger`.
async fn call_as_stranger(stranger: &Site, host: &Site) -> Result<Bytes, CallError> {
    let runtime = Runtime::real(4);
    let (disk, dir) = (&*runtime.disk, stranger.node_dir(1));
    let membership = dir.membership(disk).unwrap();
    let config = MeshConfig {
        site: membership.site,
        node: membership.node,
        store: membership.store,
        listen: "127.0.0.1:0".parse().unwrap(),
        identity: dir.identity(disk).unwrap(),
        between_sites: false,
        build: "test".into(),
        bulk_transport: Default::default(),
        limits: Limits::default(),
    };
    let mesh = Mesh::start(config, &runtime, &SocketFactory::udp()).unwrap();
    let info = PeerInfo { addr: Some(host.addr(0)), store: None, key: None };
    mesh.set_peers(BTreeMap::from([(NodeId(1), info)]), Strangers::default());
    let answer = mesh.call(NodeId(1), u16::MAX, Bytes::new(), deadline()).await;
    mesh.shutdown(Instant::now() + Duration::from_secs(1)).await;
    answer
}

//! Tests that the keys which all nodes share can be replaced while the site runs.

use std::time::Duration;

use mucura_metadata::{NodeLabel, VotePreference};
use mucura_types::NodeId;
use tokio::time::Instant;

use crate::harness::{Site, bytes, wait_for};

#[tokio::test(flavor = "multi_thread")]
async fn a_new_site_key_is_used_once_all_nodes_have_it_and_the_old_one_still_decrypts() {
    let mut site = Site::start(3, 1).await;
    let bucket = site.bucket("data").await;
    let small = bytes(1, 1000);
    site.put(0, bucket, "before", &small).await.unwrap();
    site.kill(2).await;
    let begun = site.member(0).change_site_key(Instant::now()).await.unwrap();
    wait_for("only the stopped node lacks the key", Duration::from_secs(60), || async {
        site.member(0).change_site_key(Instant::now()).await.unwrap().waits_for == [NodeId(3)]
    })
    .await;
    site.put(1, bucket, "meanwhile", &small).await.unwrap();
    site.restart(2).await;
    // The same key is waited for, and no other made.
    let ended = site.member(1).change_site_key(Instant::now() + Duration::from_secs(30)).await.unwrap();
    assert_eq!((ended.number, ended.waits_for), (begun.number, Vec::new()));
    site.put(2, bucket, "after", &small).await.unwrap();
    for node in 0..3 {
        site.kill(node).await;
    }
    for node in 0..3 {
        site.restart(node).await;
    }
    for node in 0..3 {
        for key in ["before", "meanwhile", "after"] {
            wait_for("the object is read", Duration::from_secs(20), || async {
                site.try_get(node, bucket, key).await.as_ref() == Some(&small)
            })
            .await;
        }
    }
    site.stop().await;
}

async fn has_certificate_of(site: &Site, node: usize, authority: &str) {
    let path = site.node_dir(node).path().join("tls/ca.pem");
    wait_for("the node has a new certificate", Duration::from_secs(30), || async {
        authority.starts_with(&std::fs::read_to_string(&path).unwrap())
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_nodes_get_certificates_of_a_new_authority_whose_key_one_node_has() {
    let mut site = Site::start(2, 1).await;
    assert_eq!(site.member(1).authority_holders().await.unwrap(), [NodeId(1)]);
    // The second node has the first one certify the machine.
    site.join(1).await;
    let file = site.member(1).change_authority().await.unwrap();
    let authority = std::fs::read_to_string(file).unwrap();
    assert_eq!(site.member(0).authority_holders().await.unwrap(), [NodeId(2)]);
    for node in 0..3 {
        has_certificate_of(&site, node, &authority).await;
    }
    wait_for("all three vote", Duration::from_secs(30), || async {
        let log = site.member(1).consensus.status().await;
        !log.is_changing && log.members.iter().filter(|member| member.voter).count() == 3
    })
    .await;
    // The first node was off when the others would have told it, and comes back with its old certificate.
    site.kill(0).await;
    let file = site.member(1).change_authority().await.unwrap();
    site.restart(0).await;
    has_certificate_of(&site, 0, &std::fs::read_to_string(file).unwrap()).await;
    site.join(0).await;
    site.kill(1).await;
    assert_eq!(site.member(0).authority_holders().await.unwrap(), []);
    site.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_was_off_accepts_a_leader_that_joined_meanwhile_under_another_authority() {
    let mut site = Site::start(3, 1).await;
    site.kill(2).await;
    site.join(0).await;
    site.member(0).change_authority().await.unwrap();
    wait_for("the machine that joined follows the log", Duration::from_secs(30), || async {
        site.members(0).await.len() == 4
    })
    .await;
    let joined = NodeId(4);
    let (prefer, deadline) =
        (NodeLabel::Vote(VotePreference::Prefer), Instant::now() + Duration::from_secs(30));
    site.store(0).label_nodes(vec![joined], prefer, deadline).await.unwrap();
    wait_for("it leads", Duration::from_secs(30), || async {
        for node in [0, 1] {
            site.member(node).consensus.transfer_leader(Some(joined), Duration::from_secs(2)).await.ok();
        }
        *site.member(0).consensus.leader().borrow() == Some(joined)
    })
    .await;
    site.restart(2).await;
    wait_for("the node catches up", Duration::from_secs(30), || async {
        site.store(2).fresh(Instant::now() + Duration::from_secs(1)).await.is_ok()
    })
    .await;
    site.stop().await;
}

//! Shares, links and the replication status add nothing to the records that an owner's requests read.

use crate::harness::{Client, Site, User, wait_for};
use crate::share_bounds::two_sites;

#[tokio::test(flavor = "multi_thread")]
async fn an_owner_reads_as_many_records_for_a_small_file_as_in_release_0_20_2() {
    let site = Site::start().await;
    let (alice, _) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/p/doc", "1").await;
    alice.share("user-alice", "p/", "bob", true).await;
    alice.link("user-alice", "p/doc").await;
    // Background jobs can only add to a count.
    let mut least = [u64::MAX; 4];
    for number in 0..30 {
        let [object, file] = ["s3", "webdav"].map(|name| format!("/user-alice/p/{name}-{number}"));
        let requests = [
            (alice.client.s3("PUT", &object).body([7; 4096]), 200),
            (alice.client.s3("GET", &object), 200),
            (alice.client.dav("PUT", &file).body([7; 4096]), 201),
            (alice.client.dav("GET", &file), 200),
        ];
        for ((request, status), least) in requests.into_iter().zip(&mut least) {
            let before = site.records_read();
            request.await.expect(status);
            *least = (site.records_read() - before).min(*least);
        }
    }
    // These counts were measured with this test on that release.
    assert_eq!(least, [11, 12, 12, 12]);
}

/// Background jobs can only add to a count.
async fn records_of_download(site: &Site, client: &Client, path: &str) -> u64 {
    let mut least = u64::MAX;
    for _ in 0..100 {
        let before = site.records_read();
        client.get(path).await;
        least = (site.records_read() - before).min(least);
    }
    least
}

#[tokio::test(flavor = "multi_thread")]
async fn the_replication_status_of_a_download_costs_one_record_where_it_was_written() {
    let (lyon, _beijing, alice) = two_sites().await;
    let bob = User::invite(&lyon, "bob").await;
    alice.client.put("/user-alice/doc", "1").await;
    bob.client.put("/user-bob/doc", "1").await;
    let status = async || {
        alice.client.s3("GET", "/user-alice/doc").await.header("x-amz-replication-status").to_owned()
    };
    wait_for("both sites have it", async || status().await == "COMPLETED").await;

    let local = records_of_download(&lyon, &bob.client, "/user-bob/doc").await;
    assert_eq!(records_of_download(&lyon, &alice.client, "/user-alice/doc").await, local + 1);
}

//! Shares and links add nothing to the records that an owner's requests read.

use crate::harness::{Site, User};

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

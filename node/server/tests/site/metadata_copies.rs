//! A copy of an object onto itself moves no data, unless the old version stays or the data must change.

use serde_json::json;

use crate::harness::{Client, Request, Site, Tree, User, noise, wait_for};
use crate::share_bounds::is_paused;

fn chmod(client: &Client, key: &str, mode: &str) -> Request {
    client
        .s3("PUT", &format!("/user-alice/{key}"))
        .header("x-amz-copy-source", &format!("user-alice/{key}"))
        .header("x-amz-metadata-directive", "REPLACE")
        .header("x-amz-meta-mode", mode)
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_metadata_needs_no_quota_and_leaves_the_trash_empty() {
    let site = Site::start().await;
    let (alice, data) = (User::invite(&site, "alice").await, noise("data", 100_000));
    let client = &alice.client;
    client.put("/user-alice/a", &data).await;
    client.put_as_part("/user-alice/parts", &data).await;
    let link = alice.link("user-alice", "a").await;
    site.set_quota("user", Some("alice"), json!({ "bytes": 200_000 })).await;
    let before = client.s3("GET", "/user-alice").await.elements("LastModified");

    for key in ["a", "parts"] {
        for mode in ["644", "600"] {
            chmod(client, key, mode)
                .header("content-type", "text/x-root")
                .header("x-amz-tagging-directive", "REPLACE")
                .header("x-amz-tagging", "a=b")
                .await
                .expect(200);
        }
        let read = client.s3("GET", &format!("/user-alice/{key}")).await;
        let shown = ["x-amz-meta-mode", "content-type", "x-amz-tagging-count"].map(|name| read.header(name));
        assert_eq!((shown, read.bytes()), (["600", "text/x-root", "1"], &data[..]));
    }
    let after = client.s3("GET", "/user-alice").await.elements("LastModified");
    assert!(before.iter().zip(&after).all(|(before, after)| before < after), "{before:?} {after:?}");
    assert_eq!(alice.trash("user-alice").await, [""; 0]);
    assert_eq!(site.open_link(&link).await.0.get("/user-alice/a").await, data);
    chmod(client, "a", "0").header("if-match", "\"other\"").await.expect(412);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_data_is_copied_for_another_checksum_and_where_the_old_version_stays() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let client = &alice.client;
    client.put("/user-alice/a", "data").await;
    let copied = chmod(client, "a", "1").header("x-amz-checksum-algorithm", "SHA1").await;
    assert_eq!(copied.elements("ChecksumSHA1"), ["oXyaqmHoChv3HQ2FCvTluqmAC70="]);
    assert_eq!(alice.trash("user-alice").await, ["a"]);

    client.enable_versioning("user-alice").await;
    chmod(client, "a", "2").await.expect(200);
    let suspended = "<VersioningConfiguration><Status>Suspended</Status></VersioningConfiguration>";
    client.s3("PUT", "/user-alice?versioning").body(suspended).checked().await.expect(200);
    for mode in ["3", "4"] {
        chmod(client, "a", mode).await.expect(200);
    }
    assert_eq!(client.s3("GET", "/user-alice?versions").await.elements("VersionId").len(), 2);
    assert_eq!(alice.trash("user-alice").await, ["a", "a"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_change_of_metadata_is_no_deletion_at_another_site_and_does_not_make_old_data_young() {
    let (_lyon, beijing, alice) = crate::share_bounds::two_sites().await;
    let (there, data) = (beijing.client_like(&alice.client), noise("data", 50_000));
    let keys = (0..9).map(|number| format!("data/{number}"));
    let has_mode = async |mode: &str| {
        there
            .s3("HEAD", "/user-alice/data/8")
            .await
            .headers
            .get("x-amz-meta-mode")
            .is_some_and(|it| it == mode)
    };
    for key in keys.clone() {
        alice.client.put(&format!("/user-alice/{key}"), &data).await;
    }
    let written = tokio::time::Instant::now();
    wait_for("the files are old", async || written.elapsed().as_secs() >= 4).await;
    beijing.set("replication.young_content_s", 4).await;
    for key in keys.clone() {
        chmod(&alice.client, &key, "600").await.expect(200);
    }
    wait_for("the modes have arrived", async || has_mode("600").await).await;
    assert_eq!(there.get("/user-alice/data/8").await, data);
    assert!(!is_paused(&beijing).await);

    for key in keys {
        alice.client.delete(&format!("/user-alice/{key}")).await;
    }
    wait_for("the deletions count", async || is_paused(&beijing).await).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_version_and_the_renamed_file_have_different_ids_for_sync_clients() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let tree = Tree::of(&site, &alice.client);
    for text in ["first", "second"] {
        alice.client.put("/user-alice/a", text).await;
    }
    tree.move_to("/a", "/b").await.expect(201);
    alice.restore("user-alice", "a").await.expect(200);
    let id = tree.property("/a", "oc:id").await;
    assert_ne!(id, tree.property("/b", "oc:id").await);

    alice.client.put("/user-alice/a", "third").await;
    alice.client.put_as_part("/user-alice/a", "fourth").await;
    chmod(&alice.client, "a", "600").await.expect(200);
    tree.move_to("/a", "/c").await.expect(201);
    assert_eq!(tree.property("/c", "oc:id").await, id);
}

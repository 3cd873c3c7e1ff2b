//! The sync endpoints of two sites that have the same personal bucket.

use serde_json::json;

use crate::harness::{Site, Tree, User, noise, wait_for};
use crate::network_drives::SET_TIME;
use crate::sync_tree::person;
use crate::sync_uploads::send_chunks;

/// Alice has the file `run/a.tex` at both sites.
async fn two_sites(writes: &str) -> ([Site; 2], User, [Tree; 2]) {
    let lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let (alice, here) = person(&lyon, "alice").await;
    alice.client.put("/user-alice/run/a.tex", "first").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "user-alice", "to": ["beijing"], "writes": writes }))
        .await;
    let there = Tree::of(&beijing, &alice.client);
    wait_for("beijing lists the bucket", async || there.listing("/run").await.text().contains("a.tex")).await;
    ([lyon, beijing], alice, [here, there])
}

#[tokio::test(flavor = "multi_thread")]
async fn the_loser_of_a_conflict_becomes_a_file_at_both_sites_even_if_the_winner_is_overwritten_first() {
    let ([lyon, beijing], alice, [here, there]) = two_sites("any").await;
    lyon.set("storage.encrypt", 1).await;
    alice.client.deny("user-alice", json!({ "Action": "s3:GetObjectTagging", "Resource": "{}/named" })).await;
    tokio::join!(lyon.pause("conflicts"), beijing.pause("sites"));
    let loser = noise("loser", 100_000);
    here.edit("/run/a.tex", &loser).await;
    here.sync("PUT", "/named").body("loser").await.expect(201);
    there.sync("PUT", "/named").body("winner").await.expect(201);
    there.edit("/run/a.tex", "winner").await;
    there.sync("PUT", "/run/a.tex").header("if-match", "\"old\"").await.expect(412);
    beijing.admin("ResumeWork", json!({ "name": "sites" })).await;
    let s3 = beijing.client_like(&alice.client);
    wait_for("both sites have the conflict", async || {
        s3.s3("GET", "/user-alice?versions&prefix=run").await.elements("Size").len() == 2
            && alice.client.get("/user-alice/run/a.tex").await == b"winner"
    })
    .await;
    there.edit("/run/a.tex", "next save").await;
    wait_for("lyon has the next save", async || {
        alice.client.get("/user-alice/run/a.tex").await == b"next save"
    })
    .await;
    alice.client.put("/user-alice/run/a.tex", "a job").await;

    lyon.admin("ResumeWork", json!({ "name": "conflicts" })).await;

    for tree in [here, there] {
        wait_for("the second file appears", async || tree.names("/run").await.len() == 2).await;
        let name = tree.names("/run").await.remove(0);
        assert!(name.starts_with("a (from lyon 20") && name.ends_with(").tex"), "{name}");
        let path = format!("/run/{}", name.replace(' ', "%20"));
        assert!(tree.sync("GET", &path).await.expect(200).bytes() == loser);
        assert_ne!(tree.property(&path, "oc:id").await, tree.property("/run/a.tex", "oc:id").await);
        // Another name would take this loser out of the policy's statement.
        assert_eq!(tree.names("/").await, ["Shared/", "named", "run/"]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn folder_renames_deletions_dates_and_chunked_files_reach_the_other_site() {
    let (_sites, alice, [here, there]) = two_sites("any").await;
    let (id, data) = (here.property("/run", "oc:id").await, noise("big", 41_000));

    send_chunks(&there, "/1", &data, "/run/big").await.await.expect(201);
    there.dav("PROPPATCH", "/run/big").body(SET_TIME).await.expect(207);
    for (from, to) in [("/run", "/between"), ("/between", "/final")] {
        there.sync("MOVE", from).header("destination", &there.url_of(to)).await.expect(201);
    }

    wait_for("the rename arrives", async || here.names("/").await == ["Shared/", "final/"]).await;
    assert_eq!(here.property("/final", "oc:id").await, id);
    assert_eq!(here.property("/final/big", "getlastmodified").await, "Sun, 13 Sep 2020 12:26:40 GMT");
    wait_for("the data arrives", async || {
        there.sync("HEAD", "/final/big").await.header("x-amz-replication-status") == "COMPLETED"
    })
    .await;
    assert!(alice.client.get("/user-alice/final/big").await == data);
    there.begin_run().await;
    there.sync("DELETE", "/final").await.expect(204);
    wait_for("the deletion arrives", async || here.drive_names("/").await == ["Shared/"]).await;
    assert_eq!(here.names("/").await, ["Shared/", "final/"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_site_that_takes_no_writes_shows_the_bucket_read_only_and_a_lost_site_changes_the_fingerprint() {
    let ([lyon, mut beijing], _alice, [here, there]) = two_sites("home").await;

    assert_eq!(there.entries("/").await, ["Shared/ GCK", "run/ GCK"]);
    assert_eq!(there.entries("/run").await, ["a.tex G"]);
    assert_eq!(here.entries("/run").await, ["a.tex GDNVW"]);
    assert!(there.sync("PUT", "/run/b").await.expect(403).text().contains("read-only at this site"));

    let before = here.fingerprint().await;
    assert_ne!(there.fingerprint().await, before);
    drop(there);
    beijing.stop_node(0).await;
    lyon.admin("TakeOverSite", json!({ "site": "beijing", "lost": true, "force": true })).await;
    assert_ne!(here.fingerprint().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rollback_that_the_other_site_reveals_changes_the_fingerprint() {
    let ([mut lyon, _beijing], alice, [here, there]) = two_sites("any").await;
    drop((alice, here));
    let snapshot = lyon.take_snapshot().await;
    let before = Tree::of(&lyon, &there).fingerprint().await;
    lyon.client_like(&there).put("/user-alice/later", "x").await;
    wait_for("beijing has the file", async || there.sync("HEAD", "/later").await.status == 200).await;

    lyon.swap_with(&snapshot).await;

    let here = Tree::of(&lyon, &there);
    wait_for("lyon has recovered", async || here.listing("/").await.text().contains("later")).await;
    assert_ne!(here.fingerprint().await, before);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_conflict_adds_a_file_only_if_a_desktop_has_written_or_renamed_one_of_the_versions() {
    let ([lyon, beijing], alice, [here, _]) = two_sites("any").await;
    tokio::join!(lyon.pause("sites"), beijing.pause("sites"));
    for name in ["job", "draft", "output", "replaced"] {
        alice.client.put(&format!("/user-alice/run/{name}"), "from lyon").await;
    }
    here.sync("MOVE", "/run/draft").header("destination", &here.url_of("/run/moved")).await.expect(201);
    alice.client.move_to("/user-alice/run/output", "/user-alice/run/renamed-by-job").await.expect(201);
    here.edit("/run/replaced", "from a laptop").await;
    alice.client.put("/user-alice/run/replaced", "from a job").await;
    here.sync("PUT", "/run/saved").body("from a laptop").await.expect(201);
    for name in ["job", "renamed-by-job", "replaced", "moved", "saved"] {
        beijing.client_like(&alice.client).put(&format!("/user-alice/run/{name}"), "from beijing").await;
    }

    lyon.admin("ResumeWork", json!({ "name": "sites" })).await;

    let copies = async || {
        let names = here.names("/run").await;
        Vec::from_iter(names.iter().filter_map(|name| Some(name.split_once(" (from lyon")?.0.to_owned())))
    };
    // The job renames the newest loser first, so the first copy does not show that the others have been handled.
    wait_for("both losers have a name", async || copies().await.len() >= 2).await;
    assert_eq!(copies().await, ["moved", "saved"]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_late_conflict_copy_stays_closed_to_a_newer_share_of_its_old_folder_name() {
    let ([lyon, beijing], alice, [here, _]) = two_sites("any").await;
    let bob = User::invite(&lyon, "bob").await;
    let folders = ["deleted", "moved", "team"];
    for folder in folders {
        alice.client.put(&format!("/user-alice/{folder}/first"), "first").await;
    }
    alice.share("user-alice", "team/", "bob", false).await;
    alice.client.put("/user-alice/team/second", "second").await;
    let there = beijing.client_like(&alice.client);
    wait_for("beijing has the folders", async || {
        there.s3("HEAD", "/user-alice/team/second").await.status == 200
    })
    .await;
    tokio::join!(lyon.pause("conflicts"), lyon.pause("sites"), beijing.pause("sites"));
    for folder in folders {
        here.sync("PUT", &format!("/{folder}/b")).body("loser").await.expect(201);
        there.put(&format!("/user-alice/{folder}/b"), "winner").await;
    }
    for site in [&lyon, &beijing] {
        site.admin("ResumeWork", json!({ "name": "sites" })).await;
    }
    wait_for("lyon has the winners", async || {
        alice.client.s3("GET", "/user-alice/team/b").await.text() == "winner"
    })
    .await;
    alice.client.move_to("/user-alice/moved/", "/user-alice/elsewhere/").await.expect(201);
    for name in ["first", "b"] {
        alice.client.s3("DELETE", &format!("/user-alice/deleted/{name}")).await.expect(204);
    }
    for folder in ["deleted/", "moved/"] {
        alice.client.put(&format!("/user-alice/{folder}new"), "for bob").await;
        alice.share("user-alice", folder, "bob", false).await;
    }

    lyon.admin("ResumeWork", json!({ "name": "conflicts" })).await;

    let mut statuses = Vec::new();
    for folder in folders {
        let copy =
            async || here.names(&format!("/{folder}")).await.into_iter().find(|it| it.contains("(from"));
        wait_for("the loser has a name", async || copy().await.is_some()).await;
        let name = copy().await.unwrap().replace(' ', "%20").replace('(', "%28").replace(')', "%29");
        statuses.push(bob.client.s3("GET", &format!("/user-alice/{folder}/{name}")).await.status);
    }
    assert_eq!(statuses, [403, 403, 200]);
    let suspended = &alice.call("ListOwnShares", json!({})).await["suspended"];
    assert_eq!([&suspended[0]["suspended"], &suspended[1]["suspended"]], ["foreign-file"; 2]);
}

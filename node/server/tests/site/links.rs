//! The rights of a link follow those of its maker, its visitor is nobody, and it ends with its bucket.

use serde_json::json;

use crate::harness::{Site, User, World, wait_for};

#[tokio::test(flavor = "multi_thread")]
async fn a_link_stops_when_its_maker_loses_the_role_and_no_share_keeps_it_for_him() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    site.set_quota("bucket", Some("group-juno"), json!({ "bytes": 1_000_000 })).await;
    let set_role =
        |role| alice.call("SetManagedMember", json!({ "group": "juno", "user": "bob", "role": role }));
    set_role(Some("manager")).await;
    alice.client.put("/group-juno/result", "42").await;
    let link = bob.link("group-juno", "").await + "result";
    let drop_box = bob.call("CreateDropBox", json!({ "bucket": "group-juno" })).await["url"]
        .as_str()
        .unwrap()
        .to_owned()
        + "file";
    let (visitor, _) = site.open_link(&link).await;
    bob.try_call("CreateShare", json!({ "bucket": "group-juno", "recipient": "bob" })).await.expect(400);

    for role in [Some("writer"), None] {
        set_role(role).await;
        site.follow("GET", &link).await.expect(404);
        site.follow("PUT", &drop_box).await.expect(404);
        visitor.s3("GET", "/group-juno/result").await.expect_error(400, "InvalidToken");
    }
    assert_eq!(alice.call("ListOwnShares", json!({})).await["given"][0]["stopped"], true);

    set_role(Some("manager")).await;
    site.follow("GET", &link).await.expect(200);
    site.follow("PUT", &drop_box).await.expect(200);
    let bob_only = json!({ "AWS": "arn:aws:iam:::user/bob" });
    alice
        .client
        .deny("group-juno", json!({ "Principal": bob_only, "Action": "s3:GetObject", "Resource": "{}/*" }))
        .await;
    site.follow("GET", &link).await.expect(403);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_page_of_a_link_shows_nothing_that_the_policy_denies() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.put("/user-alice/jury/rejected.pdf", "12345").await;
    let of_file = alice.link("user-alice", "jury/rejected.pdf").await.replace("rejected.pdf", "");
    let pages = [alice.link("user-alice", "jury/").await, of_file];
    for page in &pages {
        let text = site.visit("GET", page).await.expect(200).text();
        assert!(text.contains("rejected.pdf") && text.contains("5 B"), "{text}");
    }

    let outside = json!({ "NotIpAddress": { "aws:SourceIp": "192.0.2.0/24" } });
    alice
        .client
        .deny("user-alice", json!({ "Action": "s3:*", "Resource": ["{}", "{}/*"], "Condition": outside }))
        .await;

    for page in &pages {
        assert!(!site.visit("GET", page).await.expect(403).text().contains("rejected.pdf"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_policy_does_not_take_a_visitor_for_the_owner_and_s3_does_not_say_who_that_is() {
    let site = Site::start_in(&World::default(), "lyon", 1, |settings| settings.s3.user_directory = 1).await;
    let alice = User::invite(&site, "alice").await;
    alice.client.put("/user-alice/paper/referees/names", "names").await;
    alice.client.put("/user-alice/paper/draft", "draft").await;
    let link = alice.link("user-alice", "paper/").await;
    let folder = "{}/paper/referees/*";

    for statement in [
        json!({ "NotPrincipal": { "AWS": "arn:aws:iam:::user/alice" }, "Action": "s3:*", "Resource": folder }),
        json!({ "Action": "s3:*", "Resource": folder, "Condition": { "StringNotEquals": { "aws:username": "alice" } } }),
        json!({ "Action": "s3:*", "Resource": folder, "Condition": { "StringEquals": { "aws:PrincipalType": "Link" } } }),
        json!({ "Action": "s3:CreateLink", "Resource": folder }),
    ] {
        alice.client.deny("user-alice", statement).await;
        site.follow("GET", &format!("{link}referees/names")).await.expect(403);
        site.follow("GET", &format!("{link}draft")).await.expect(200);
        alice.client.get("/user-alice/paper/referees/names").await;
    }
    alice
        .client
        .deny("user-alice", json!({ "NotAction": ["s3:Get*", "s3:List*"], "Resource": ["{}", "{}/*"] }))
        .await;
    site.follow("GET", &format!("{link}draft")).await.expect(200);

    let (visitor, _) = site.open_link(&link).await;
    let id = alice.client.s3("GET", "/").await.elements("ID").concat();
    let identity = visitor.sts("Action=GetCallerIdentity").await.expect(200).text();
    let listing =
        visitor.s3("GET", "/user-alice?prefix=paper/").await.expect(200).text().replace("user-alice", "");
    for text in [identity, listing] {
        assert!(!text.contains("alice") && !text.contains(&id), "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn links_and_shares_end_at_the_other_site_when_its_copy_is_detached_or_the_bucket_is_deleted() {
    let lyon = Site::start().await;
    let beijing = Site::start_in(&lyon.world, "beijing", 1, |_| {}).await;
    lyon.link(&beijing).await;
    let (alice, bob) = (User::invite(&lyon, "alice").await, User::invite(&lyon, "bob").await);
    alice.client.create_bucket("runs").await;
    alice.client.put("/runs/data/file", "x").await;
    lyon.admin("ReplicateBucket", json!({ "bucket": "runs", "to": ["beijing"] })).await;
    let link = alice.link("runs", "data/file").await.replace(&lyon.console_url(), &beijing.console_url());
    alice.share("runs", "data/", "bob", false).await;
    let bob_there = beijing.client_like(&bob.client);
    let access = async || {
        [beijing.follow("GET", &link).await.status, bob_there.s3("GET", "/runs/data/file").await.status]
    };
    wait_for("the link and the share have arrived", async || access().await == [200, 200]).await;

    wait_for("the replication has ended", async || {
        alice.client.s3("DELETE", "/runs?replication").await.status == 204
    })
    .await;
    wait_for("both have ended there", async || access().await == [404, 403]).await;
    assert_eq!(beijing.client_like(&alice.client).get("/runs/data/file").await, b"x");
    assert_eq!(bob.client.get("/runs/data/file").await, b"x");
}

#[tokio::test(flavor = "multi_thread")]
async fn an_operator_revokes_a_link_by_its_url_and_no_log_shows_a_secret() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    alice.client.put("/user-alice/file", "x").await;
    let mut secrets = vec!["open-sesame-1234".to_owned()];

    for way in ["alone", "with the owner", "of a visit", "by the owner"] {
        let url = alice.link("user-alice", "file").await;
        let (_, visit) = site.open_link(&url).await;
        let quoted = if way == "of a visit" { visit["url"].as_str().unwrap() } else { &url };
        secrets.push(quoted.split('/').nth(4).unwrap().to_owned());
        site.try_admin(
            "RevokeShare",
            json!({ "owner": quoted, "id": secrets.last().filter(|it| it.len() == 22) }),
        )
        .await
        .expect(if way == "of a visit" { 400 } else { 404 });
        let revoked = match way {
            "with the owner" => site.admin("RevokeShare", json!({ "owner": "alice", "id": quoted })).await,
            "by the owner" => alice.call("RevokeOwnShare", json!({ "id": quoted })).await,
            _ => site.admin("RevokeShare", json!({ "id": quoted })).await,
        };
        assert_eq!(revoked["deleted"].as_str().unwrap().len(), 12);
        site.follow("GET", &url).await.expect(404);
    }
    alice
        .try_call("CreateLink", json!({ "bucket": "user-alice", "options": "password=open-sesame-1234" }))
        .await
        .expect(400);

    let read = |name| std::fs::read_to_string(site.dir().join("node1/audit").join(name)).unwrap();
    let logs = || read("operators.jsonl") + &read("requests.jsonl");
    wait_for("all calls are logged", async || {
        logs().matches("RevokeShare\"").count() == 7 && logs().contains("malformed")
    })
    .await;
    for secret in secrets {
        assert!(!logs().contains(&secret), "{}", logs());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drop_box_takes_no_file_that_its_owner_could_not_read() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    let created = alice.call("CreateDropBox", json!({ "bucket": "inbox", "bytes": 1000 })).await;
    let (visitor, visit) = site.open_link(created["url"].as_str().unwrap()).await;
    let path = format!("/inbox/{}file", visit["path"].as_str().unwrap());

    let encrypted = visitor
        .s3("PUT", &path)
        .header("x-amz-server-side-encryption-customer-algorithm", "AES256")
        .header("x-amz-server-side-encryption-customer-key", "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=")
        .header("x-amz-server-side-encryption-customer-key-md5", "cLyPS3KoaSFGi/joRB3OUQ==");
    encrypted.await.expect_error(403, "AccessDenied");

    visitor.put(&path, "results").await;
    assert_eq!(alice.client.get(&path).await, b"results");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_renamed_link_keeps_its_url_while_its_end_and_password_change() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    alice.client.put("/user-alice/plots/mass", "91").await;
    let url = alice.link("user-alice", "plots/").await;
    alice.client.move_to("/user-alice/plots/", "/user-alice/figures/").await.expect(201);
    let first = alice.call("ListOwnShares", json!({})).await["given"][0].clone();
    let (id, file) = (&first["id"], format!("{url}mass"));

    bob.try_call("ChangeOwnLink", json!({ "id": id, "password": "" })).await.expect(404);
    alice.try_call("ChangeOwnLink", json!({ "id": id, "password": "short" })).await.expect(400);
    let protected = alice.call("ChangeOwnLink", json!({ "id": id, "password": "twelve-letters" })).await;
    let extended = alice.call("ChangeOwnLink", json!({ "id": id, "lifetime_s": 90 * 86_400 })).await;
    assert_eq!(protected["expires"], first["expires"]);
    assert!(extended["expires"].as_str() > first["expires"].as_str());
    site.visit("GET", &file).await.expect(403);
    site.visit("POST", &url).body("password=twelve-letters").await.expect(303);

    alice.call("ChangeOwnLink", json!({ "id": id, "password": "" })).await;
    assert_eq!(site.follow("GET", &file).await.text(), "91");
}

#[tokio::test(flavor = "multi_thread")]
async fn only_the_maker_of_a_link_gets_its_url_again_and_only_while_he_could_make_it() {
    let site = Site::start().await;
    let (alice, bob) = (User::invite(&site, "alice").await, User::invite(&site, "bob").await);
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "alice", "replicate": false })).await;
    let set_role =
        |role| alice.call("SetManagedMember", json!({ "group": "juno", "user": "bob", "role": role }));
    set_role("manager").await;
    alice.client.put("/group-juno/plots/mass", "91").await;
    let url = bob.link("group-juno", "plots/").await;
    let link = json!({ "id": bob.call("ListOwnShares", json!({})).await["given"][0]["id"] });
    alice.client.move_to("/group-juno/plots/", "/group-juno/figures/").await.expect(201);

    assert_eq!(bob.call("GetOwnLink", link.clone()).await["url"], url);
    alice.try_call("GetOwnLink", link.clone()).await.expect(403);
    set_role("writer").await;
    bob.try_call("GetOwnLink", link.clone()).await.expect(403);
    assert_eq!(bob.call("ListGroupManagers", json!({ "group": "juno" })).await["managers"], json!(["alice"]));
    set_role("manager").await;
    alice.call("RevokeOwnShare", link.clone()).await;
    bob.try_call("GetOwnLink", link).await.expect(404);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_browser_gets_a_page_in_its_language_for_each_failure_and_a_program_gets_the_file() {
    let site = Site::start().await;
    let alice = User::invite(&site, "alice").await;
    for key in ["plots/mass", "plots/denied"] {
        alice.client.put(&format!("/user-alice/{key}"), "91").await;
    }
    alice.client.deny("user-alice", json!({ "Action": "s3:GetObject", "Resource": "{}/plots/denied" })).await;
    let make = async |call, request| alice.call(call, request).await["url"].as_str().unwrap().to_owned();
    let link = alice.link("user-alice", "plots/").await;
    let once = make("CreateLink", json!({ "bucket": "user-alice", "options": { "openings_max": 1 } })).await;
    let locked =
        make("CreateLink", json!({ "bucket": "user-alice", "options": { "password": "twelve-letters" } }))
            .await;
    let drop_box = make("CreateDropBox", json!({ "bucket": "inbox", "bytes": 1000 })).await;
    site.open_link(&once).await;

    for (method, url, status, words) in [
        ("GET", format!("{link}mass"), 200, "Partagé par alice"),
        ("GET", format!("{link}gone"), 404, "déplacé ou supprimé"),
        ("GET", format!("{link}gone?download"), 404, "déplacé ou supprimé"),
        ("GET", format!("{link}denied"), 403, "ne permet pas d’ouvrir"),
        ("GET", format!("{link}?zip"), 403, "Le fichier zip"),
        ("GET", link.replace("/link/", "/link/x"), 404, "Ce lien a expiré"),
        ("GET", link.replace("/link/", "/visit/"), 404, "Ce lien a expiré"),
        ("GET", once, 403, "nombre maximal"),
        ("POST", locked, 403, "Le mot de passe est incorrect"),
        ("GET", format!("{drop_box}file"), 403, "uniquement à envoyer"),
    ] {
        let request = site.visit(method, &url).header("upgrade-insecure-requests", "1");
        let page = request.header("accept-language", "fr").await.expect(status).text();
        assert!(page.contains(words), "{url}: {page}");
    }
    site.visit("GET", &format!("{link}mass")).header("accept", "text/html, */*").await.expect(307);
}

//! Sends every route of `routes.txt` with every kind of credential.

use std::collections::BTreeSet;

use mucura_admin_api::{calls, self_service};
use mucura_s3_wire::request::OperationName;
use mucura_types::WriteId;
use serde_json::json;

use crate::harness::{Client, Request, Response, Site, User, World};

const BUCKET: &str = "group-juno";
const KEYS: [&str; 2] = ["data/present", "data/missing"];
/// These can list the folder, so S3 tells them that a key is missing even if they could not use it.
const LISTERS: [&str; 7] = ["manager", "writer", "reader", "share-r", "share-w", "read-key", "link"];
const CONSOLE_ROUTER: &str = include_str!("../../../console/src/console.rs");

struct Row {
    route: &'static str,
    method: &'static str,
    path: &'static str,
    allowed: Vec<&'static str>,
    extra: &'static str,
}

fn table() -> Vec<Row> {
    let lines = include_str!("routes.txt").lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let row = |line: &'static str| {
        let [route, request, allowed, extra] = Vec::from_iter(line.split('|').map(str::trim))[..] else {
            panic!("{line}")
        };
        let (method, path) = request.split_once(' ').unwrap();
        Row { route, method, path, allowed: allowed.split_whitespace().collect(), extra }
    };
    lines.map(row).collect()
}

#[test]
fn every_route_has_a_row() {
    // The router of the console is a `match`, in which each handler is called as `module::function(visit`.
    let before_visit = CONSOLE_ROUTER.split("(visit").filter_map(|text| text.rsplit([' ', '(']).next());
    let handlers = before_visit.filter(|name| name.contains("::") && *name != "pages::failure");
    let calls = self_service::GROUPS.iter().flat_map(|(_, calls)| *calls).map(|call| call.name);
    let routes = BTreeSet::from_iter(mucura_dav::operation_names().into_iter().chain(calls).chain(handlers));

    let rows = BTreeSet::from_iter(table().iter().map(|row| row.route));

    assert_eq!(Vec::from_iter(routes.symmetric_difference(&rows)), [&""; 0]);
}

struct Credential {
    name: &'static str,
    /// `None` for anonymous requests.
    client: Option<Client>,
    person: Option<User>,
}

async fn credentials(site: &Site) -> Vec<Credential> {
    let mut people = Vec::new();
    for name in ["manager", "writer", "reader", "share-r", "share-w", "stranger"] {
        people.push((name, User::invite(site, name).await));
    }
    let manager = &people[0].1;
    site.admin("CreateGroup", json!({ "name": "juno", "manager": "manager", "replicate": false })).await;
    site.set_quota("bucket", Some(BUCKET), json!({ "bytes": 1_000_000 })).await;
    manager.client.put("/group-juno/data/other", "x").await;
    let mut programs = Vec::new();
    for (member, recipient, key, write) in
        [("reader", "share-r", "read-key", false), ("writer", "share-w", "write-key", true)]
    {
        manager.call("SetManagedMember", json!({ "group": "juno", "user": member, "role": member })).await;
        manager.share(BUCKET, "data/", recipient, write).await;
        let scope = json!([{ "bucket": BUCKET, "prefix": "data/", "read": !write, "write": write }]);
        programs.push((
            key,
            site.client(&manager.call("CreateOwnKey", json!({ "name": key, "scope": scope })).await),
        ));
    }
    let policy = json!({ "Statement": { "Effect": "Allow", "Action": "s3:GetObject", "Resource": "*" } });
    programs.push(("session", site.session(&manager.client, &policy).await));
    programs.push(("link", site.open_link(&manager.link(BUCKET, "data/").await).await.0));
    let drop_box = manager.call("CreateDropBox", json!({ "bucket": BUCKET })).await;
    programs.push(("drop-box", site.open_link(drop_box["url"].as_str().unwrap()).await.0));

    let people = people.into_iter().map(|(name, user)| Credential {
        name,
        client: Some(site.client_like(&user.client)),
        person: Some(user),
    });
    let programs =
        programs.into_iter().map(|(name, client)| Credential { name, client: Some(client), person: None });
    people.chain(programs).chain([Credential { name: "anonymous", client: None, person: None }]).collect()
}

fn request(site: &Site, row: &Row, credential: &Credential, key: &str) -> Request {
    let upload = WriteId::from_bytes([1; 16]).to_string();
    let fill = |text: &str| {
        text.replace("$B", BUCKET).replace("$K", key).replace("$U", &upload).replace("$C", credential.name)
    };
    let (path, extra, root) = (fill(row.path), fill(row.extra), site.root());
    let call = self_service::GROUPS.iter().flat_map(|(_, calls)| *calls).find(|call| call.name == row.route);
    let request = match (&credential.client, row.method) {
        _ if call.is_some() || row.route.contains("::") => {
            let (method, path) = call
                .map_or((row.method, path), |call| (call.method.as_str(), format!("/api/v1/{}", call.name)));
            let plain = site
                .visit(method, &format!("{}{path}", site.console_url()))
                .header("origin", &site.console_url())
                .header("x-mucura-request", "1");
            match (&credential.person, &credential.client) {
                (Some(person), _) => person.browser(method, &path),
                (None, Some(client)) => plain.header(
                    "authorization",
                    &format!("Bearer {}.{}", client.key.access_key, client.key.secret_key),
                ),
                (None, None) => plain,
            }
        }
        (client, _) if row.route == "PostObject" => return root.form(client.as_ref(), BUCKET, key),
        (Some(client), "STS") => return client.sts(&path),
        (None, "STS") => {
            return root
                .anonymous("POST", "/")
                .header("content-type", "application/x-www-form-urlencoded")
                .body(path);
        }
        (client, method) => {
            let request = match client {
                Some(client) if ["RequestMacaroon", "DavOptions"].contains(&row.route) => {
                    client.dav(method, &path)
                }
                Some(client) => client.s3(method, &path),
                None => root.anonymous(method, &path),
            };
            if row.route == "Website" { request.header("host", "group-juno.web.test") } else { request }
        }
    };
    if extra.starts_with(['<', '{']) || extra.starts_with("name=") {
        return request.body(extra).checked();
    }
    extra
        .split(" & ")
        .filter_map(|line| line.split_once(": "))
        .fold(request, |request, (name, value)| request.header(name, value))
}

/// The status, and for S3 the code of the error. A page that sends the browser to the sign-in form counts as 401.
fn outcome(response: &Response) -> (u16, String) {
    let text = response.text();
    let code = text.split_once("<Code>").and_then(|(_, rest)| rest.split_once('<'));
    let needs_sign_in =
        response.headers.get("location").is_some_and(|to| to.as_bytes().starts_with(b"/sign-in"));
    (if needs_sign_in { 401 } else { response.status }, code.unwrap_or_default().0.to_owned())
}

fn is_refusal((status, code): &(u16, String)) -> bool {
    matches!(status, 401 | 403 | 429) || ["AccessDenied", "InvalidIdentityToken"].contains(&code.as_str())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_credential_is_refused_where_the_table_says_and_learns_nothing_from_it() {
    let site = Site::start_in(&World::default(), "lyon", 1, |settings| {
        settings.s3.website_domains = vec!["web.test".into()]
    })
    .await;
    let (credentials, root) = (credentials(&site).await, site.root());
    let website = "<WebsiteConfiguration><IndexDocument><Suffix>index.html</Suffix></IndexDocument></WebsiteConfiguration>";
    root.s3("PUT", "/group-juno?website").body(website).await.expect(200);
    let (mut wrong, mut is_changed) = (Vec::new(), true);

    for row in table() {
        if OperationName::ALL.iter().any(|name| name.as_str() == row.route) {
            assert_eq!(request(&site, &row, &credentials[0], KEYS[0]).operation(), row.route);
        }
        for credential in &credentials {
            if std::mem::take(&mut is_changed) {
                root.put("/group-juno/data/present", "x").await;
            }
            let present = outcome(&request(&site, &row, credential, KEYS[0]).await);
            let is_allowed = row.allowed == ["*"] || row.allowed.contains(&credential.name);
            is_changed = ["DeleteObject", "DeleteObjects", "DavMove", "RenameObject"].contains(&row.route);
            if is_refusal(&present) == is_allowed {
                wrong.push(format!("{} with {}: {present:?}", row.route, credential.name));
            } else if !is_allowed {
                let missing = outcome(&request(&site, &row, credential, KEYS[1]).await);
                if missing != present && !(missing.0 == 404 && LISTERS.contains(&credential.name)) {
                    wrong.push(format!(
                        "{} with {}: {present:?}, but {missing:?} for a missing key",
                        row.route, credential.name
                    ));
                }
            }
        }
    }

    // Each call of the admin API declares its role, and accounts/test_roles.py tries the roles.
    for call in calls::groups().iter().flat_map(|(_, calls)| *calls) {
        for client in credentials.iter().filter_map(|credential| credential.client.as_ref()) {
            site.admin_request(client, call.method.as_str(), call.name).await.expect(403);
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

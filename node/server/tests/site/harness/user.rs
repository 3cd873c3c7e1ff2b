//! A researcher who has signed in to the console, and has an access key.

use axum::Router;
use mucura_admin_api::self_service::{GROUPS, PATH_PREFIX};
use serde_json::{Value, json};

use super::client::Client;
use super::request::{Request, Response};
use super::site::{Site, method_of};

pub(crate) struct User {
    pub(crate) client: Client,
    session: Session,
}

struct Session {
    router: Router,
    url: String,
    cookie: String,
}

impl Session {
    fn request(&self, method: &str, path: &str) -> Request {
        Request::new(&self.router, method, &format!("{}{path}", self.url))
            .header("origin", &self.url)
            .header("cookie", &self.cookie)
            .header("x-mucura-request", "1")
    }

    fn call(&self, name: &str, request: &Value) -> Request {
        self.request(method_of(GROUPS, name), &format!("{PATH_PREFIX}{name}")).body(request.to_string())
    }
}

impl User {
    /// Invites a user, who chooses a password and creates a key. The personal bucket is `user-NAME`.
    pub(crate) async fn invite(site: &Site, name: &str) -> Self {
        let invited = site.admin("InviteUser", json!({ "name": name })).await;
        let accepted = site
            .visit("POST", invited["url"].as_str().unwrap())
            .header("origin", &site.console_url())
            .body("password=twelve-letters&again=twelve-letters")
            .await;
        let cookie = accepted.expect(303).header("set-cookie").split(';').next().unwrap().to_owned();
        let session = Session { router: site.any_node().console.clone(), url: site.console_url(), cookie };
        let key = session.call("CreateOwnKey", &json!({ "name": "tests" })).await.expect(200).json();
        Self { client: site.client(&key), session }
    }

    /// The same user, signed in at a linked site.
    pub(crate) async fn sign_in_at(&self, site: &Site, name: &str) -> Self {
        let url = site.console_url();
        let form = format!("name={name}&password=twelve-letters");
        let signed_in = site.visit("POST", &format!("{url}/sign-in")).header("origin", &url).body(form).await;
        let cookie = signed_in.expect(303).header("set-cookie").split(';').next().unwrap().to_owned();
        let session = Session { router: site.any_node().console.clone(), url, cookie };
        Self { client: site.client_like(&self.client), session }
    }

    /// A request of the web application to a path of the console.
    pub(crate) fn browser(&self, method: &str, path: &str) -> Request {
        self.session.request(method, path)
    }

    /// Makes a call of the self-service API, which must succeed.
    pub(crate) async fn call(&self, name: &str, request: Value) -> Value {
        self.try_call(name, request).await.expect(200).json()
    }

    /// Makes a link, and returns its URL.
    pub(crate) async fn link(&self, bucket: &str, path: &str) -> String {
        self.call("CreateLink", json!({ "bucket": bucket, "path": path })).await["url"]
            .as_str()
            .unwrap()
            .to_owned()
    }

    pub(crate) async fn share(&self, bucket: &str, folder: &str, recipient: &str, write: bool) -> Value {
        self.call(
            "CreateShare",
            json!({ "bucket": bucket, "folder": folder, "recipient": recipient, "write": write }),
        )
        .await
    }

    /// The keys of the versions in the trash.
    pub(crate) async fn trash(&self, bucket: &str) -> Vec<String> {
        let listed = self.call("ListOwnTrash", json!({ "bucket": bucket })).await;
        listed["versions"]
            .as_array()
            .unwrap()
            .iter()
            .map(|it| it["key"].as_str().unwrap().to_owned())
            .collect()
    }

    /// Restores the version of a key that was removed last.
    pub(crate) async fn restore(&self, bucket: &str, key: &str) -> Response {
        let listed = self.call("ListOwnTrash", json!({ "bucket": bucket, "prefix": key })).await;
        self.try_call(
            "RestoreOwnVersion",
            json!({ "bucket": bucket, "key": key, "id": listed["versions"][0]["id"] }),
        )
        .await
    }

    pub(crate) async fn try_call(&self, name: &str, request: Value) -> Response {
        self.session.call(name, &request).await
    }
}

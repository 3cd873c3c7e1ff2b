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

    /// A request of the web application to a path of the console.
    pub(crate) fn browser(&self, method: &str, path: &str) -> Request {
        self.session.request(method, path)
    }

    /// Makes a call of the self-service API, which must succeed.
    pub(crate) async fn call(&self, name: &str, request: Value) -> Value {
        self.try_call(name, request).await.expect(200).json()
    }

    pub(crate) async fn try_call(&self, name: &str, request: Value) -> Response {
        self.session.call(name, &request).await
    }
}

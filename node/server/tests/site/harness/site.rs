//! A site whose nodes run in this process, and its operator.

mod recovery;

use std::path::Path;
use std::sync::atomic::Ordering;

use futures_util::future::join_all;
use mucura_admin_api::{Declaration, PATH_PREFIX, SIGNED_FOR, calls};
use mucura_log_check::LogCheck;
use mucura_member::NodeDir;
use mucura_runtime::Runtime;
use mucura_s3_wire::sigv4::Credentials;
use mucura_server::config::{Environment, RootKey, Settings};
use mucura_server::found::{NodePlan, found_site};
use mucura_server::serve::EmbeddedNode;
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::runtime::Handle;
use tokio::task::block_in_place;

use super::client::Client;
use super::request::{Request, Response};
use super::wait_for;
use super::world::World;

const BLOCKING_THREADS: usize = 8;

/// Nodes count from 0. Requests go to the first node that runs, unless a method takes a node.
pub(crate) struct Site {
    pub(crate) world: World,
    name: String,
    settings: Vec<Settings>,
    nodes: Vec<Option<EmbeddedNode>>,
    _log: LogCheck,
    dir: TempDir,
}

impl Site {
    /// A site named `lyon` with one node, in a network of its own.
    pub(crate) async fn start() -> Self {
        Self::start_in(&World::default(), "lyon", 1, |_| {}).await
    }

    /// Starts a site whose nodes have two drives each, and waits until new data goes to all drives. `configure` can
    /// change the settings of each node. Other sites of the world reach the S3 endpoint at [`Self::s3_url`].
    pub(crate) async fn start_in(
        world: &World,
        name: &str,
        nodes: usize,
        configure: fn(&mut Settings),
    ) -> Self {
        let dir = tempfile::tempdir().unwrap();
        let mut site = Self {
            world: world.clone(),
            name: name.to_owned(),
            settings: Vec::new(),
            nodes: Vec::new(),
            _log: LogCheck::start(),
            dir,
        };
        let mut plans: Vec<NodePlan> = (1..=nodes).map(|number| site.plan(number)).collect();
        plans.iter_mut().for_each(|plan| configure(&mut plan.settings));
        let root = site.root_key();
        let root = RootKey::new(&root.access_key, &root.secret_key).unwrap();
        Box::pin(found_site(&Runtime::real(1), name, &root, &plans)).await.unwrap();
        for (node, plan) in plans.iter().enumerate() {
            let path = NodeDir::at(&plan.dir).config();
            let text = std::fs::read_to_string(&path).unwrap();
            site.settings.push(Settings::read(&text, &path, &Environment::default()).unwrap());
            site.nodes.push(None);
            site.launch(node).await;
        }
        for node in 0..nodes {
            site.wait_until_ready(node).await;
        }
        let drives: usize = plans.iter().map(|plan| plan.settings.storage.drives.len()).sum();
        let is_placed = async || site.admin("GetStatus", json!({})).await["placement"]["drives"] == drives;
        wait_for("new data goes to all drives", is_placed).await;
        site.serve_to_world();
        site
    }

    fn plan(&self, number: usize) -> NodePlan {
        let address = || self.world.new_address().to_string();
        let mut settings = Settings::default();
        settings.mesh.listen = address();
        settings.sites.listen = address();
        settings.admin.listen = address();
        settings.s3.listen = address();
        settings.s3.url = self.s3_url();
        settings.console.listen = address();
        settings.console.url = self.console_url();
        settings.storage.drives = vec!["drive1".into(), "drive2".into()];
        settings.storage.buffers_mib = 128;
        settings.metadata.engine = if number % 2 == 1 { "redb" } else { "sled" }.to_owned();
        let name = format!("node{number}");
        NodePlan { dir: self.dir.path().join(&name), name, settings }
    }

    /// Starts a stopped node without waiting until it is ready.
    pub(crate) async fn launch(&mut self, node: usize) {
        let runtime = Runtime::real(BLOCKING_THREADS);
        let network = self.world.network();
        let started = Box::pin(EmbeddedNode::start(&self.settings[node], &runtime, &network)).await;
        self.nodes[node] = Some(started.unwrap());
    }

    async fn wait_until_ready(&self, node: usize) {
        let ready = || Request::new(&self.node(node).health, "GET", "http://health.test/health/ready");
        wait_for("the node is ready", async || ready().await.status == 200).await;
    }

    /// Makes the S3 endpoint reachable for other sites, as it is after the start.
    pub(crate) fn serve_to_world(&self) {
        self.world.add_host(&self.host(), self.any_node().s3.clone());
    }

    /// Shuts a node down in order.
    pub(crate) async fn stop_node(&mut self, node: usize) {
        self.world.remove_host(&self.host());
        Box::pin(self.nodes[node].take().expect("the node runs").close()).await;
        if self.nodes.iter().any(Option::is_some) {
            self.serve_to_world();
        }
    }

    /// Starts a stopped node from its directory, and waits until it is ready.
    pub(crate) async fn start_node(&mut self, node: usize) {
        self.launch(node).await;
        self.wait_until_ready(node).await;
        self.serve_to_world();
    }

    fn node(&self, node: usize) -> &EmbeddedNode {
        self.nodes[node].as_ref().expect("the node runs")
    }

    pub(super) fn any_node(&self) -> &EmbeddedNode {
        self.nodes.iter().flatten().next().expect("a node runs")
    }

    pub(crate) fn records_read(&self) -> u64 {
        self.any_node().records_read.load(Ordering::Relaxed)
    }

    pub(crate) fn files(&self) -> &mucura_files::Files {
        &self.any_node().files
    }

    /// A client with temporary credentials that a session policy limits.
    pub(crate) async fn session(&self, client: &Client, policy: &Value) -> Client {
        let request =
            format!("Action=AssumeRole&RoleArn=arn:aws:iam:::role/self&RoleSessionName=job&Policy={policy}");
        let session = client.sts(&request).await;
        let [access_key, secret_key, session_token] = ["AccessKeyId", "SecretAccessKey", "SessionToken"]
            .map(|name| session.expect(200).elements(name).concat());
        self.client(
            &json!({ "access_key": access_key, "secret_key": secret_key, "session_token": session_token }),
        )
    }

    /// A directory for the test's own files. It is removed with the site.
    pub(crate) fn dir(&self) -> &Path {
        self.dir.path()
    }

    pub(crate) fn host(&self) -> String {
        format!("{}.test", self.name)
    }

    pub(crate) fn s3_url(&self) -> String {
        format!("http://{}", self.host())
    }

    pub(crate) fn console_url(&self) -> String {
        format!("https://console.{}", self.host())
    }

    fn root_key(&self) -> Credentials {
        let secret_key = format!("secret-of-{}", self.name);
        Credentials { access_key: "root".to_owned(), secret_key, session_token: None }
    }

    pub(crate) fn root(&self) -> Client {
        Client { router: self.any_node().s3.clone(), url: self.s3_url(), key: self.root_key() }
    }

    pub(crate) fn root_at(&self, node: usize) -> Client {
        Client { router: self.node(node).s3.clone(), ..self.root() }
    }

    /// A client with the key in the response of a call that creates one.
    pub(crate) fn client(&self, created: &Value) -> Client {
        let field = |name: &str| created[name].as_str().map(str::to_owned);
        let key = Credentials {
            access_key: field("access_key").unwrap(),
            secret_key: field("secret_key").unwrap(),
            session_token: field("session_token"),
        };
        Client { key, ..self.root() }
    }

    /// A request without credentials for a URL of the console or of the S3 endpoint, such as a link.
    pub(crate) fn visit(&self, method: &str, url: &str) -> Request {
        let node = self.any_node();
        Request::new(if url.starts_with(&self.console_url()) { &node.console } else { &node.s3 }, method, url)
    }

    /// Opens a link as a program does. Returns a client with the credentials of the visit, and what the site says of it.
    pub(crate) async fn open_link(&self, url: &str) -> (Client, Value) {
        let visit = self.visit("POST", url).header("accept", "application/json").await.expect(200).json();
        (self.client(&visit), visit)
    }

    /// Requests a URL of a link, and follows its redirect to the S3 endpoint.
    pub(crate) async fn follow(&self, method: &str, url: &str) -> Response {
        match self.visit(method, url).await {
            response if response.status == 307 => self.visit(method, response.header("location")).await,
            response => response,
        }
    }

    /// A client of this site with the key of a client of another.
    pub(crate) fn client_like(&self, other: &Client) -> Client {
        Client { key: other.key.clone(), ..self.root() }
    }

    pub(crate) async fn set_quota(&self, kind: &str, name: Option<&str>, limits: Value) {
        self.admin("SetQuota", json!({ "kind": kind, "name": name, "set": limits })).await;
    }

    /// A request to the admin API that is signed with the key of a client.
    pub(crate) fn admin_request(&self, client: &Client, method: &str, path: &str) -> Request {
        Request::new(&self.any_node().admin, method, &format!("https://admin.test{PATH_PREFIX}{path}"))
            .signed(&client.key, SIGNED_FOR)
    }

    /// Makes a call of the admin API as root, which must succeed.
    pub(crate) async fn admin(&self, name: &str, request: Value) -> Value {
        self.try_admin(name, request).await.expect(200).json()
    }

    pub(crate) async fn try_admin(&self, name: &str, request: Value) -> Response {
        let call = |name: &str, query: &str| {
            let method = method_of(calls::groups(), name);
            let url = format!("https://admin.test{PATH_PREFIX}{name}{query}");
            Request::new(&self.any_node().admin, method, &url).signed(&self.root_key(), SIGNED_FOR)
        };
        if method_of(calls::groups(), name) == "GET" {
            return call(name, "").await;
        }
        let nonce = call("GetNonce", "").await.expect(200).json()["nonce"].as_str().unwrap().to_owned();
        call(name, &format!("?nonce={nonce}")).body(request.to_string()).await
    }

    /// How many requests the rate limits of the first running node have delayed.
    pub(crate) async fn delayed_requests(&self) -> u64 {
        let metrics = Request::new(&self.any_node().health, "GET", "http://health.test/metrics")
            .await
            .expect(200)
            .text();
        let line = metrics
            .lines()
            .find(|line| line.starts_with("mucura_s3_throttled_requests_total") && line.contains("delayed"));
        line.and_then(|line| line.rsplit(' ').next()?.parse().ok()).unwrap_or(0)
    }

    /// Pauses a background job, and waits until it has stopped.
    pub(crate) async fn pause(&self, name: &str) {
        self.admin("PauseWork", json!({ "name": name })).await;
        wait_for("the job is paused", async || {
            let jobs = self.admin("ListWorks", json!({})).await;
            jobs["works"]
                .as_array()
                .unwrap()
                .iter()
                .any(|job| job["name"] == name && job["state"] == "paused")
        })
        .await;
    }

    /// Links this site with another one of the same world.
    pub(crate) async fn link(&self, other: &Self) {
        let invitation = &self.admin("InviteSite", json!({})).await["invitation"];
        other.admin("AcceptSite", json!({ "invitation": invitation, "link": true })).await;
    }
}

/// A node that is only dropped would keep its threads and files until all tests have ended.
impl Drop for Site {
    fn drop(&mut self) {
        self.world.remove_host(&self.host());
        let closing = join_all(self.nodes.drain(..).flatten().map(|node| Box::pin(node.close())));
        block_in_place(|| Handle::current().block_on(closing));
    }
}

pub(super) fn method_of(groups: &[(&str, &'static [Declaration])], name: &str) -> &'static str {
    let found = groups.iter().flat_map(|(_, calls)| *calls).find(|call| call.name == name);
    found.unwrap_or_else(|| panic!("there is no call {name}")).method.as_str()
}

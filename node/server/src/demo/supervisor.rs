//! `mucura demo`: starts the nodes of a site on this machine, and stops them at the end.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail};
use mucura_admin_api::Client;
use mucura_admin_api::calls::site::{GetStatus, NodeState, SiteStatus};
use mucura_member::NodeDir;
use mucura_runtime::{Clock as _, Disk, Runtime, SystemClock};
use mucura_types::text::error_chain;
use mucura_types::{NodeId, Timestamp};
use serde::Serialize;
use tokio::time::{Instant, MissedTickBehavior, interval, sleep};

use crate::admin_client::admin_client;
use crate::config::{RootKey, Settings};
use crate::demo::control::{Answer, Control, NodeAction, Request};
use crate::demo::lines;
use crate::demo::ports::Ports;
use crate::demo::process::NodeProcess;
use crate::demo::state::{DemoState, Wanted};
use crate::demo::{hints, samples, several, site, stored_sites};
use crate::signals::Signals;

/// How long the site may take from its start until it is ready.
const READY_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a process that was killed from outside may take to end.
const EXIT_TIMEOUT: Duration = Duration::from_secs(2);
const POLL: Duration = Duration::from_millis(100);
/// The link to the console works for six days.
const LINK_LIFETIME_MS: u64 = 6 * 24 * 3_600_000;
const DEFAULT_NODES: u16 = 3;
const DEFAULT_DRIVES: u16 = 2;

/// The arguments of `mucura demo`.
#[derive(Clone, Debug, Default)]
pub struct DemoOptions {
    /// The directory of the demo.
    pub dir: PathBuf,
    /// The name of the site, if the demo is new.
    pub name: Option<String>,
    pub nodes: Option<u16>,
    /// Number of drives of each node.
    pub drives: Option<u16>,
    /// The metadata engines that the nodes of a new demo get in turn.
    pub engines: Vec<String>,
    /// The value of `mesh.shard_transport` in a new demo.
    pub shard_transport: String,
    /// Whether the S3 endpoints are to speak HTTPS.
    pub tls: bool,
    /// The first of the ports, which are consecutive.
    pub s3_port: Option<u16>,
    /// The root user's access key.
    pub access_key: Option<String>,
    pub secret_key: Option<String>,
    /// Whether to print the site as JSON for a program, instead of a text for people.
    pub json: bool,
    /// Whether a new demo gets two researchers with sample files.
    pub samples: bool,
    /// How many sites run and are linked. Each has a directory of its own in that of the demo.
    pub sites: u16,
    /// The round trip between them.
    pub wan: Duration,
    /// The address by which other sites reach the nodes, each at its own port. None: as the nodes are configured.
    pub sites_advertise: Option<IpAddr>,
}

/// The line of JSON that `mucura demo --json` prints once the site is ready.
#[derive(Serialize)]
pub(super) struct SiteDescription {
    endpoints: Vec<String>,
    admin: Vec<String>,
    console: Vec<String>,
    /// A link that signs in to the console as root.
    console_url: String,
    /// The address to give a sync client.
    sync_url: String,
    health: Vec<String>,
    /// Where each node listens for other sites.
    sites_listen: Vec<SocketAddr>,
    pids: Vec<Option<u32>>,
    access_key: String,
    secret_key: String,
    region: String,
    dir: PathBuf,
    #[serde(skip_serializing_if = "Option::is_none")]
    ca_certificate: Option<PathBuf>,
}

/// Runs a demo until a signal stops it. Creates the demo if the directory holds none.
///
/// # Errors
/// The demo cannot be created or started, or its nodes do not become ready in time.
pub async fn run(runtime: &Runtime, options: DemoOptions) -> anyhow::Result<()> {
    stored_sites::check_formats(runtime, &absolute(&options.dir)?).await?;
    if options.sites > 1 {
        return several::run(runtime, options).await;
    }
    let mut signals = Signals::listen()?;
    let mut demo = Demo::open(runtime, &options).await?;
    let run = async {
        tokio::select! {
            ready = demo.start_all() => ready?,
            () = signals.stop() => return Ok(()),
        }
        demo.announce(options.json, &samples::prepare(runtime, &[&demo], &options).await?)?;
        demo.serve(&mut signals).await
    };
    let result = run.await;
    demo.stop().await;
    result
}

pub(super) fn print(text: &str) -> anyhow::Result<()> {
    let mut out = std::io::stdout().lock();
    out.write_all(text.as_bytes())?;
    Ok(out.flush()?)
}

pub(super) fn link_expiry() -> Timestamp {
    Timestamp(SystemClock.now_ms() + LINK_LIFETIME_MS)
}

fn absolute(dir: &Path) -> anyhow::Result<PathBuf> {
    std::path::absolute(dir).context("find the demo's directory")
}

async fn load_or_make(runtime: &Runtime, dir: &Path, options: &DemoOptions) -> anyhow::Result<DemoState> {
    let wanted = Wanted {
        nodes: options.nodes,
        drives: options.drives,
        tls: options.tls,
        s3_port: options.s3_port,
        access_key: options.access_key.clone(),
        secret_key: options.secret_key.clone(),
    };
    let disk = &*runtime.disk;
    if let Some(state) = DemoState::load(disk, dir)? {
        let differences = state.differences(&wanted);
        if !differences.is_empty() {
            bail!(
                "{} contains a demo with other settings: {}; choose another --dir",
                dir.display(),
                differences.join(", ")
            );
        }
        let taken = state.ports.taken_for_good().await;
        if !taken.is_empty() {
            bail!("ports of the demo in {} are in use: {taken:?}", dir.display());
        }
        return Ok(state);
    }
    let nodes = options.nodes.unwrap_or(DEFAULT_NODES);
    let random = RootKey::random(runtime).context("generate keys")?;
    let state = DemoState {
        name: options.name.clone().unwrap_or_else(|| "demo".to_owned()),
        nodes,
        drives: options.drives.unwrap_or(DEFAULT_DRIVES),
        tls: options.tls,
        ports: Ports::choose(options.s3_port, nodes).await?,
        was_complete: false,
        access_key: options.access_key.clone().unwrap_or(random.access_key),
        secret_key: options.secret_key.clone().unwrap_or(random.secret_key),
    };
    // The state file is written last. Node directories without it are left from a demo whose creation was
    // interrupted, and hold no data.
    for number in 1..=usize::from(state.nodes) {
        let leftover = DemoState::node_dir(dir, number);
        if disk.exists(&leftover)? {
            bail!(
                "{} exists, but {} contains no complete demo: remove it",
                leftover.display(),
                dir.display()
            );
        }
    }
    site::make(runtime, dir, &state, options).await?;
    state.save(disk, dir)?;
    Ok(state)
}

/// One site of a demo, with the processes of its nodes.
pub(super) struct Demo {
    pub(super) dir: PathBuf,
    pub(super) state: DemoState,
    /// Whether the site has never been ready before this start.
    pub(super) is_new: bool,
    disk: Arc<dyn Disk>,
    program: PathBuf,
    nodes: Vec<NodeProcess>,
    control: Control,
    /// Where other sites reach the nodes, if it is not where these listen.
    pub(super) advertised: Option<IpAddr>,
    _lock: Box<dyn Send + Sync>,
}

impl Demo {
    /// Opens the demo of a directory, or makes one. No node runs yet.
    pub(super) async fn open(runtime: &Runtime, options: &DemoOptions) -> anyhow::Result<Self> {
        let disk = runtime.disk.clone();
        disk.create_dir_all(&options.dir).with_context(|| format!("create {}", options.dir.display()))?;
        let dir = absolute(&options.dir)?;
        let lock = disk
            .lock(&dir.join("demo.lock"))
            .with_context(|| format!("a demo is already running in {}", dir.display()))?;
        let state = load_or_make(runtime, &dir, options).await?;
        let control = Control::listen(&dir)?;
        let program = std::env::current_exe().context("find this program")?;
        let drives = u32::from(state.nodes) * u32::from(state.drives);
        let process = |number| NodeProcess::at(DemoState::node_dir(&dir, number), drives);
        let nodes = (1..=usize::from(state.nodes)).map(process).collect();
        let advertised = options.sites_advertise;
        Ok(Self {
            dir,
            is_new: !state.was_complete,
            state,
            disk,
            program,
            nodes,
            control,
            advertised,
            _lock: lock,
        })
    }

    /// Starts all nodes, and returns once the site is ready.
    pub(super) async fn start_all(&mut self) -> anyhow::Result<()> {
        // Nodes are recognised by their IDs, because the site may still list a node under an earlier address.
        let mut ids = Vec::new();
        for number in 1..=self.nodes.len() {
            ids.push(NodeDir::at(DemoState::node_dir(&self.dir, number)).membership(&*self.disk)?.node);
            self.start(number, &BTreeMap::new())?;
        }
        let status = self.wait_until_ready(&ids).await?;
        if !self.state.was_complete {
            self.state.was_complete = true;
            self.state.save(&*self.disk, &self.dir)?;
        }
        self.stop_removed(&ids, &status).await
    }

    fn node(&mut self, number: usize) -> anyhow::Result<&mut NodeProcess> {
        let count = self.nodes.len();
        let node = number.checked_sub(1).and_then(|index| self.nodes.get_mut(index));
        node.with_context(|| format!("there is no node {number}: the demo has nodes 1 to {count}"))
    }

    fn start(&mut self, number: usize, environment: &BTreeMap<String, String>) -> anyhow::Result<u32> {
        let program = self.program.clone();
        let mut environment = environment.clone();
        if let Some(address) = self.advertised
            && let Some(port) = number.checked_sub(1).and_then(|index| self.state.ports.sites.get(index))
        {
            let address = SocketAddr::new(address, *port).to_string();
            environment.entry("MUCURA_SITES_ADVERTISE".to_owned()).or_insert(address);
        }
        // Not in the node's file, so that demos which earlier releases created get a console too.
        if let Some(port) = number.checked_sub(1).and_then(|index| self.state.ports.mesh.get(index)) {
            environment.entry("MUCURA_CONSOLE_LISTEN".to_owned()).or_insert(format!("127.0.0.1:{port}"));
        }
        let node = self.node(number)?;
        node.ended();
        if let Some(pid) = node.pid() {
            bail!("node {number} is already running, as process {pid}");
        }
        let pid = node.start(&program, &environment)?;
        tracing::info!(node = number, pid, "node started");
        Ok(pid)
    }

    /// Waits until a node that was just killed from outside has ended, so that it can be started again.
    async fn wait_for_exit(&mut self, number: usize) -> anyhow::Result<()> {
        let end = Instant::now() + EXIT_TIMEOUT;
        while Instant::now() < end {
            let node = self.node(number)?;
            node.ended();
            if node.pid().is_none() {
                break;
            }
            sleep(POLL).await;
        }
        Ok(())
    }

    /// Waits until the site has all its nodes and drives, and every node is ready.
    async fn wait_until_ready(&mut self, ids: &[NodeId]) -> anyhow::Result<SiteStatus> {
        let client = self.client()?;
        let end = Instant::now() + READY_TIMEOUT;
        loop {
            let mut waits_for = String::new();
            // A node that was removed answers, too, but knows nothing new of the others.
            for url in self.state.admin_urls() {
                self.check_all_run()?;
                waits_for = match client.with_url(&url).call(&GetStatus {}).await {
                    Ok(status) => match self.lacks(ids, &status) {
                        None => return Ok(status),
                        Some(lacking) => lacking,
                    },
                    Err(error) => error.to_string(),
                };
            }
            if Instant::now() >= end {
                bail!(
                    "the site is not ready after {} s: {waits_for}; logs: {}",
                    READY_TIMEOUT.as_secs(),
                    self.logs()
                );
            }
            sleep(POLL).await;
        }
    }

    /// What the site must still wait for; none if it is ready. At first it must have all nodes and drives of the demo. Later an
    /// operator may have removed some, and others may have joined that the demo does not start.
    fn lacks(&self, ids: &[NodeId], status: &SiteStatus) -> Option<String> {
        let own: Vec<_> = status.nodes.iter().filter(|node| ids.contains(&node.id)).collect();
        let in_use = status.drives.iter().filter(|drive| !drive.draining).count();
        let (nodes, drives) = match self.state.was_complete {
            true => (own.len().max(1), in_use.max(1)),
            false => (self.nodes.len(), self.nodes.len() * usize::from(self.state.drives)),
        };
        if own.len() < nodes {
            return Some(format!("{} of {nodes} nodes have joined", own.len()));
        }
        for node in own {
            match node.state {
                NodeState::Down => return Some(format!("{} does not respond", node.name)),
                NodeState::Up if !node.obstacles.is_empty() => {
                    return Some(format!("{} is not ready: {}", node.name, node.obstacles.join(", ")));
                }
                NodeState::Up => {}
            }
        }
        let placed = status.placement.drives;
        let is_placed = usize::try_from(placed).is_ok_and(|placed| placed >= drives);
        (!is_placed).then(|| format!("{placed} of {drives} drives are part of the placement"))
    }

    /// Stops the nodes that the site has no more. The others refuse them.
    async fn stop_removed(&mut self, ids: &[NodeId], status: &SiteStatus) -> anyhow::Result<()> {
        for (number, id) in (1..).zip(ids) {
            if status.nodes.iter().all(|node| node.id != *id) {
                self.node(number)?.stop().await?;
                tracing::info!(node = number, "node stopped, because it was removed from the site");
            }
        }
        Ok(())
    }

    fn check_all_run(&mut self) -> anyhow::Result<()> {
        for (number, node) in (1..).zip(&mut self.nodes) {
            if let Some(status) = node.ended() {
                bail!("node {number} exited with {status} instead of starting; see {}", node.log().display());
            }
        }
        Ok(())
    }

    fn logs(&self) -> String {
        let logs: Vec<String> = self.nodes.iter().map(|node| node.log().display().to_string()).collect();
        logs.join(" ")
    }

    /// A client of the admin API, which asks the next node if one does not answer.
    pub(super) fn client(&self) -> anyhow::Result<Client> {
        let root = RootKey::new(&self.state.access_key, &self.state.secret_key)
            .map_err(|e| anyhow::anyhow!("{e}"))?;
        Ok(admin_client(self.state.admin_urls(), &root))
    }

    pub(super) fn describe(&self) -> SiteDescription {
        SiteDescription {
            endpoints: self.state.endpoints(),
            admin: self.state.admin_urls(),
            console: self.state.console_urls(),
            console_url: self.sign_in_link(),
            sync_url: self.running_console(),
            health: self.state.health_urls(),
            sites_listen: self.state.sites_addresses(),
            pids: self.nodes.iter().map(NodeProcess::pid).collect(),
            access_key: self.state.access_key.clone(),
            secret_key: self.state.secret_key.clone(),
            region: Settings::default().s3.region,
            dir: self.dir.clone(),
            ca_certificate: self.state.ca_certificate(&self.dir),
        }
    }

    /// The console of the first node that runs.
    pub(super) fn running_console(&self) -> String {
        let running = self.nodes.iter().zip(self.state.console_urls()).find(|(node, _)| node.pid().is_some());
        running.map(|(_, url)| url).unwrap_or_default()
    }

    /// The link that signs in there.
    pub(super) fn sign_in_link(&self) -> String {
        let console = self.running_console();
        let until = link_expiry();
        mucura_console::sign_in_link(&console, (&self.state.access_key, &self.state.secret_key), until)
    }

    fn announce(&self, json: bool, researchers: &str) -> anyhow::Result<()> {
        print(&match json {
            true => format!("{}\n", serde_json::to_string(&self.describe())?),
            false => {
                let is_running: Vec<bool> = self.nodes.iter().map(|node| node.pid().is_some()).collect();
                let region = Settings::default().s3.region;
                hints::welcome(&self.state, &is_running, &region, &self.dir, &self.sign_in_link())
                    + researchers
                    + hints::LAST_LINE
            }
        })
    }

    /// Carries out the requests of `mucura demo-node` until a signal stops the demo.
    pub(super) async fn serve(&mut self, signals: &mut Signals) -> anyhow::Result<()> {
        let mut look = interval(Duration::from_millis(500));
        look.set_missed_tick_behavior(MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = signals.stop() => return Ok(()),
                _ = look.tick() => {
                    for (number, node) in (1..).zip(&mut self.nodes) {
                        if let Some(status) = node.ended() {
                            tracing::warn!(node = number, %status, "node exited; start it again with `mucura demo-node`");
                        }
                    }
                }
                (request, mut stream) = self.control.next() => {
                    let answer = self.answer(&request).await;
                    if let Err(error) = lines::send(&mut stream, &answer).await {
                        tracing::debug!(%error, "the caller did not wait for the response");
                    }
                }
            }
        }
    }

    async fn answer(&mut self, request: &Request) -> Answer {
        let number = request.node;
        let done = self.carry_out(request).await;
        let health = number.checked_sub(1).and_then(|index| self.state.health_urls().get(index).cloned());
        let pid = self.node(number).ok().and_then(|node| node.pid());
        match done {
            Ok(message) => Answer { done: true, message, pid, health },
            Err(error) => Answer { done: false, message: error_chain(&*error), pid, health },
        }
    }

    async fn carry_out(&mut self, request: &Request) -> anyhow::Result<String> {
        let number = request.node;
        match request.action {
            NodeAction::Start => {
                self.wait_for_exit(number).await?;
                let pid = self.start(number, &request.environment)?;
                Ok(format!("node {number} is running as process {pid}"))
            }
            NodeAction::Stop => {
                let status = self.node(number)?.stop().await?;
                Ok(match status {
                    Some(status) => format!("node {number} stopped with {status}"),
                    None => format!("node {number} was not running"),
                })
            }
            NodeAction::Kill => {
                self.node(number)?.kill().await?;
                Ok(format!("node {number} is killed"))
            }
            NodeAction::Status => {
                let node = self.node(number)?;
                node.ended();
                Ok(match node.pid() {
                    Some(pid) => format!("node {number} is running as process {pid}"),
                    None => format!("node {number} is not running"),
                })
            }
        }
    }

    /// Stops all nodes. All are told first and waited for afterwards, so that they stop at the same time.
    pub(super) async fn stop(&mut self) {
        self.nodes.iter_mut().for_each(NodeProcess::tell_to_stop);
        for (number, node) in (1..).zip(&mut self.nodes) {
            if let Err(error) = node.stop().await {
                tracing::error!(node = number, %error, "node could not be stopped");
            }
        }
    }
}

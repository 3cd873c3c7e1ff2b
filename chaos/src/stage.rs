//! Builds linked sites of real processes on this machine, with long lines between them. It runs the programs that operators
//! have, and sees no more of the sites than these do.

use std::fs::File;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, bail};
use mucura_line::{Counts, Quality, Relay, Way};
use rustix::process::{Pid, Signal, kill_process};
use serde::{Deserialize, Serialize};
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::process::{Child, Command};
use tokio::time::{sleep, timeout};

/// Where the lines to all sites begin. Each has the port of the node to which it leads.
const LINES: IpAddr = IpAddr::V4(Ipv4Addr::new(127, 0, 0, 2));
/// How many ports `mucura demo` takes for each node.
const PORTS_OF_NODE: u16 = 5;
/// How long a site may take to start or to stop.
const PATIENCE: Duration = Duration::from_secs(180);
/// How often two sites try to link. The answer to an invitation may be lost on the line.
const LINK_TRIES: usize = 5;
const REST: Duration = Duration::from_secs(1);

/// What is to be built.
#[derive(Clone, Debug)]
pub struct Plan {
    /// The directory with `mucura` and `mucuractl`.
    pub programs: PathBuf,
    /// Each site has a directory of its own in it. Sites that are there already go on.
    pub dir: PathBuf,
    pub names: Vec<String>,
    /// Nodes of each site.
    pub nodes: u16,
    /// Drives of each node.
    pub drives: u16,
    /// The first port of the first site. None: any that are free.
    pub first_port: Option<u16>,
    /// The line to each site. Its nodes share what that carries.
    pub quality: Quality,
}

/// The sites run until this is dropped.
#[derive(Debug)]
pub struct Stage {
    sites: Vec<Site>,
    lines: Vec<Relay>,
    quality: Quality,
}

/// How to reach a site.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Access {
    /// The S3 endpoint of each node.
    pub endpoints: Vec<String>,
    /// The admin URL of each node.
    pub admin: Vec<String>,
    pub access_key: String,
    pub secret_key: String,
    /// Where each node listens for other sites.
    sites_listen: Vec<SocketAddr>,
    #[serde(flatten)]
    more: serde_json::Map<String, serde_json::Value>,
}

#[derive(Debug)]
struct Site {
    name: String,
    access: Access,
    process: Child,
}

impl Stage {
    /// Starts the sites one after the other, as each takes ports that are free, and links every two of them.
    ///
    /// # Errors
    /// A site does not start, or two cannot be linked. The message names the log.
    pub async fn build(plan: &Plan) -> anyhow::Result<Self> {
        let nodes = plan.nodes.max(1);
        let bits_per_second = plan.quality.bits_per_second.map(|all| all / u64::from(nodes));
        let quality = Quality { bits_per_second, ..plan.quality };
        let mut stage = Self { sites: Vec::new(), lines: Vec::new(), quality };
        for (number, name) in (0..).zip(&plan.names) {
            let ports = PORTS_OF_NODE.saturating_mul(nodes).saturating_mul(number);
            let first_port = plan.first_port.map(|first| first.saturating_add(ports));
            let site = Site::start(plan, name, first_port).await?;
            for node in &site.access.sites_listen {
                let begin = SocketAddr::new(LINES, node.port());
                let line = Relay::start(begin, *node, [quality; 2], u64::from(node.port()));
                stage.lines.push(line.with_context(|| format!("listen on {begin}"))?);
            }
            for other in &stage.sites {
                link(&plan.programs, other, &site).await?;
            }
            stage.sites.push(site);
        }
        Ok(stage)
    }

    /// The names of the sites, and how to reach them.
    pub fn sites(&self) -> impl Iterator<Item = (&str, &Access)> {
        self.sites.iter().map(|site| (site.name.as_str(), &site.access))
    }

    /// Has nothing pass between the sites, or all that did before.
    pub fn cut(&self, is_cut: bool) {
        let quality = Quality { is_cut, ..self.quality };
        for line in &self.lines {
            line.set(Way::There, quality);
            line.set(Way::Back, quality);
        }
    }

    /// What all lines carried and lost in both directions.
    pub fn counts(&self) -> Counts {
        let ways = self.lines.iter().flat_map(|line| [line.counts(Way::There), line.counts(Way::Back)]);
        ways.fold(Counts::default(), Counts::and)
    }

    /// Stops all sites in order.
    ///
    /// # Errors
    /// One does not end, and is killed; or the lines were too slow, so that what was seen over them is void.
    pub async fn stop(mut self) -> anyhow::Result<()> {
        for site in &self.sites {
            if let Some(pid) = site.process.id().and_then(|id| Pid::from_raw(i32::try_from(id).ok()?)) {
                // An error means that it has ended by itself.
                kill_process(pid, Signal::TERM).ok();
            }
        }
        for site in &mut self.sites {
            let ended = timeout(PATIENCE, site.process.wait()).await;
            ended.with_context(|| format!("{} does not stop", site.name))??;
        }
        Ok(self.lines.iter().try_for_each(Relay::check)?)
    }
}

impl Site {
    async fn start(plan: &Plan, name: &str, first_port: Option<u16>) -> anyhow::Result<Self> {
        let dir = plan.dir.join(name);
        std::fs::create_dir_all(&dir).with_context(|| format!("create {}", dir.display()))?;
        let log = dir.join("demo.log");
        let file = File::options().create(true).append(true).open(&log);
        let mut command = Command::new(plan.programs.join("mucura"));
        command.args(["demo", "--json", "--name", name]).arg("--dir").arg(&dir);
        command.args(["--nodes", &plan.nodes.to_string(), "--drives", &plan.drives.to_string()]);
        command.args(["--engine", "redb,sled"]);
        command.args(["--sites-advertise", &LINES.to_string()]);
        if let Some(port) = first_port {
            command.args(["--s3-port", &port.to_string()]);
        }
        command.stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
        command.stderr(file.with_context(|| format!("open {}", log.display()))?);
        let mut process = command.spawn().context("start mucura")?;
        let out = process.stdout.take().context("mucura has no output")?;
        let line = timeout(PATIENCE, BufReader::new(out).lines().next_line()).await;
        match line {
            Ok(Ok(Some(line))) => {
                let access = serde_json::from_str(&line).context("read the output of mucura demo")?;
                Ok(Self { name: name.to_owned(), access, process })
            }
            _ => bail!("{name} does not start: see {}", log.display()),
        }
    }

    /// Runs `mucuractl` as its operator.
    async fn ctl(&self, programs: &Path, arguments: &[&str]) -> anyhow::Result<serde_json::Value> {
        let mut command = Command::new(programs.join("mucuractl"));
        command.args(arguments).arg("--json").stdin(Stdio::null());
        command.env("MUCURA_ADMIN", self.access.admin.first().context("the site has no node")?);
        command.env("MUCURA_ACCESS_KEY", &self.access.access_key);
        command.env("MUCURA_SECRET_KEY", &self.access.secret_key);
        let done = timeout(PATIENCE, command.output()).await.context("mucuractl timed out")??;
        if !done.status.success() {
            bail!("mucuractl {}: {}", arguments.join(" "), String::from_utf8_lossy(&done.stderr));
        }
        serde_json::from_slice(&done.stdout).context("read the output of mucuractl")
    }

    async fn knows(&self, programs: &Path, other: &Self) -> anyhow::Result<bool> {
        let known = self.ctl(programs, &["site", "list"]).await?;
        let mut known = known["sites"].as_array().into_iter().flatten();
        Ok(known.any(|site| site["name"] == other.name.as_str()))
    }
}

/// Links two sites, unless they are linked already.
async fn link(programs: &Path, one: &Site, other: &Site) -> anyhow::Result<()> {
    let mut failure = None;
    for _ in 0..LINK_TRIES {
        if one.knows(programs, other).await? && other.knows(programs, one).await? {
            return Ok(());
        }
        let invitation = one.ctl(programs, &["site", "invite"]).await?;
        let invitation =
            invitation["invitation"].as_str().context("the site did not create an invitation")?;
        failure = other.ctl(programs, &["site", "accept", "--yes", invitation]).await.err();
        if failure.is_none() {
            return Ok(());
        }
        sleep(REST).await;
    }
    Err(failure.unwrap_or_else(|| anyhow::anyhow!("{} and {} cannot be linked", one.name, other.name)))
}

//! Reads the file in which an operator describes a real deployment, and asks its sites for the rest.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, ensure};
use serde::Deserialize;

use super::{Addresses, Deployment, Machine, Site};
use crate::faults::Radius;
use crate::program::quoted;

/// These come after the operator's options, as ssh takes the first value that it gets.
const SSH_OPTIONS: [&str; 3] = ["-oBatchMode=yes", "-oConnectTimeout=10", "-oServerAliveInterval=10"];

/// `deploy/examples/drills/inventory.toml` explains every key.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Inventory {
    pub(super) blast_radius: Radius,
    dead_man_s: Option<u64>,
    #[serde(default)]
    ssh_options: Vec<String>,
    #[serde(default)]
    sudo: bool,
    #[serde(default)]
    service: Service,
    #[serde(rename = "site")]
    pub(super) sites: Vec<SiteEntry>,
}

#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SiteEntry {
    name: String,
    profile: PathBuf,
    region: Option<String>,
    sites_port: Option<u16>,
    /// The ssh destination of each node, by the name of the node.
    machines: std::collections::BTreeMap<String, String>,
}

#[derive(Debug, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Service {
    start: String,
    stop: String,
    kill: String,
    pid: String,
    log: String,
}

impl Default for Service {
    fn default() -> Self {
        Self {
            start: "systemctl reset-failed mucura || true; systemctl start mucura".into(),
            stop: "systemctl stop mucura".into(),
            kill: "systemctl kill --signal=KILL mucura; systemctl stop mucura".into(),
            pid: "systemctl show --property=MainPID --value mucura".into(),
            log: "journalctl --quiet --unit=mucura --output=cat --since=@$SINCE".into(),
        }
    }
}

impl Inventory {
    /// Faults will hit the site `target`, or else the first one in the file.
    ///
    /// # Errors
    /// The file cannot be read, is no inventory, or does not name that site.
    pub fn read(path: &Path, target: Option<&str>) -> anyhow::Result<Self> {
        let text = crate::text_file::read(path).with_context(|| format!("read {}", path.display()))?;
        let mut inventory: Self =
            toml::from_str(&text).with_context(|| format!("read {}", path.display()))?;
        ensure!(
            inventory.dead_man_s.is_none_or(|seconds| (5..=3600).contains(&seconds)),
            "dead_man_s must be from 5 to 3600"
        );
        for site in &mut inventory.sites {
            site.profile = path.with_file_name("").join(&site.profile);
        }
        if let Some(name) = target {
            let place = inventory.sites.iter().position(|site| site.name == name);
            inventory.sites.swap(0, place.with_context(|| format!("{} has no site {name}", path.display()))?);
        }
        Ok(inventory)
    }

    pub(super) async fn discover(&self, count: usize, mucuractl: &Path) -> anyhow::Result<Deployment> {
        let mut sites = Vec::new();
        for entry in self.sites.iter().take(count) {
            sites.push(self.site(entry, mucuractl).await.with_context(|| entry.name.clone())?);
        }
        Ok(Deployment {
            sites,
            testbed: None,
            run_id: crate::seed::fresh_seed(),
            dead_man: Duration::from_secs(self.dead_man_s.unwrap_or(60)),
        })
    }

    async fn site(&self, entry: &SiteEntry, mucuractl: &Path) -> anyhow::Result<Site> {
        let path = entry.profile.display();
        let text = crate::text_file::read(&entry.profile).with_context(|| format!("read {path}"))?;
        // The parser's own message would quote the line, which may hold the secret key.
        let profile = toml::from_str(&text)
            .ok()
            .with_context(|| format!("{path} needs admin, access_key and secret_key"))?;
        let mut site = Site {
            name: entry.name.clone(),
            machines: Vec::new(),
            profile,
            region: entry.region.clone().unwrap_or_else(|| "us-east-1".to_owned()),
            sites_port: entry.sites_port.unwrap_or(7500),
            mucuractl: mucuractl.to_owned(),
            is_real: true,
            calls: 0.into(),
        };
        let status = site.status().await?;
        ensure!(status.site == site.name, "{path} belongs to the site {}", status.site);
        status.ensure_healthy()?;
        for node in &status.nodes {
            let name = &node.name;
            let destination =
                entry.machines.get(name).with_context(|| format!("the inventory lacks the node {name}"))?;
            ensure!(site.machines.iter().all(|other| other.name != *name), "two nodes are called {name}");
            let mesh = tokio::net::lookup_host(&node.mesh).await.ok().and_then(|mut found| found.next());
            let addresses = Addresses {
                mesh: mesh.with_context(|| format!("{} does not resolve", node.mesh))?,
                s3: node.s3.clone().with_context(|| format!("{name} has no S3 URL"))?,
                admin: node.admin.clone().with_context(|| format!("{name} has no admin URL"))?,
            };
            let ip = addresses.mesh.ip();
            ensure!(
                site.machines.iter().all(|other| other.addresses.mesh.ip() != ip),
                "two nodes have the address {ip}"
            );
            let drives = status
                .drives
                .iter()
                .filter(|drive| drive.node == node.id)
                .filter_map(|drive| drive.path.clone());
            let definitions = self.definitions(&format!("{}-{}", site.name, node.id));
            let machine =
                Machine::new(name.clone(), addresses, drives.collect(), self.ssh(destination), &definitions);
            machine.is_member.set(true);
            site.machines.push(machine);
        }
        Ok(site)
    }

    fn ssh(&self, destination: &str) -> Vec<String> {
        let options = self.ssh_options.iter().map(String::as_str).chain(SSH_OPTIONS);
        let sudo = self.sudo.then_some("sudo --non-interactive");
        ["ssh"].into_iter().chain(options).chain(["--", destination]).chain(sudo).map(str::to_owned).collect()
    }

    fn definitions(&self, node: &str) -> String {
        let Service { start, stop, kill, pid, log } = &self.service;
        let since =
            crate::timing::wall_time().duration_since(std::time::UNIX_EPOCH).unwrap_or_default().as_secs();
        let functions = [
            ("start_node", start),
            ("stop_node", stop),
            ("kill_node", kill),
            ("node_pid", pid),
            ("node_log", log),
        ];
        let functions = functions.map(|(name, body)| format!("{name}() {{\n{body}\n}}\n")).concat();
        format!("STATE=/run/mucura-chaos/{}\nSINCE={since}\n{functions}", quoted(node))
    }
}

//! The state of a demo that outlasts its processes: the settings with which it was created.

use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};

use mucura_runtime::{Disk, read_file, replace_file};
use serde::{Deserialize, Serialize};

use crate::demo::ports::Ports;

/// The certificate of the demo's authority, which signs those of the nodes. Exists only if they speak HTTPS.
pub(super) const CA_FILE: &str = "ca.pem";
const STATE_FILE: &str = "demo.json";
const STATE_BYTES_MAX: usize = 1 << 20;

/// The settings with which a demo was created, and with which it starts again.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct DemoState {
    /// The name of the site.
    pub(super) name: String,
    pub(super) nodes: u16,
    /// Number of drives of each node.
    pub(super) drives: u16,
    /// Whether the S3 endpoints speak HTTPS. A state file without this field means plain HTTP.
    #[serde(default)]
    pub(super) tls: bool,
    pub(super) ports: Ports,
    /// Whether the site has had all its nodes and drives once. Later, an operator may remove some.
    #[serde(default = "yes")]
    pub(super) was_complete: bool,
    /// The root user's access key.
    pub(super) access_key: String,
    pub(super) secret_key: String,
}

/// State files from before this was noted are from demos that have run.
fn yes() -> bool {
    true
}

/// The settings that the command line gives. None where it leaves a setting open.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Wanted {
    pub(super) nodes: Option<u16>,
    pub(super) drives: Option<u16>,
    pub(super) tls: bool,
    pub(super) s3_port: Option<u16>,
    pub(super) access_key: Option<String>,
    pub(super) secret_key: Option<String>,
}

impl DemoState {
    /// Reads the state from a demo's directory; none if the directory holds no demo.
    pub(super) fn load(disk: &dyn Disk, dir: &Path) -> anyhow::Result<Option<Self>> {
        let path = dir.join(STATE_FILE);
        if !disk.exists(&path)? {
            return Ok(None);
        }
        let bytes = read_file(disk, &path, STATE_BYTES_MAX)?;
        let state = serde_json::from_slice(&bytes);
        state.map(Some).map_err(|e| anyhow::anyhow!("{} is corrupt: {e}", path.display()))
    }

    pub(super) fn save(&self, disk: &dyn Disk, dir: &Path) -> anyhow::Result<()> {
        Ok(replace_file(disk, &dir.join(STATE_FILE), &serde_json::to_vec_pretty(self)?)?)
    }

    /// Lists where this demo differs from the settings that the command line gives.
    pub(super) fn differences(&self, wanted: &Wanted) -> Vec<String> {
        let mut differences = Vec::new();
        let mut differ = |what: &str, here: u16, wanted: Option<u16>| {
            if let Some(wanted) = wanted.filter(|wanted| *wanted != here) {
                differences.push(format!("{what} is {here}, not {wanted}"));
            }
        };
        differ("--nodes", self.nodes, wanted.nodes);
        differ("--drives", self.drives, wanted.drives);
        differ("--s3-port", self.ports.s3.first().copied().unwrap_or(0), wanted.s3_port);
        for (what, here, wanted) in [
            ("--access-key", &self.access_key, &wanted.access_key),
            ("--secret-key", &self.secret_key, &wanted.secret_key),
        ] {
            if wanted.as_ref().is_some_and(|wanted| wanted != here) {
                differences.push(format!("{what} is different"));
            }
        }
        if wanted.tls && !self.tls {
            differences.push("it was created without --tls".to_owned());
        }
        differences
    }

    /// The directory of a node. Numbers begin at 1.
    pub(super) fn node_dir(dir: &Path, number: usize) -> PathBuf {
        dir.join(format!("node{number}"))
    }

    /// The admin URL of each node.
    pub(super) fn admin_urls(&self) -> Vec<String> {
        self.ports.admin.iter().map(|port| format!("https://127.0.0.1:{port}")).collect()
    }

    /// The URL of the health checks and metrics of each node.
    pub(super) fn health_urls(&self) -> Vec<String> {
        self.ports.health.iter().map(|port| format!("http://127.0.0.1:{port}")).collect()
    }

    /// Where each node listens for other sites.
    pub(super) fn sites_addresses(&self) -> Vec<SocketAddr> {
        self.ports.sites.iter().map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, *port))).collect()
    }

    /// The S3 endpoint of each node.
    pub(super) fn endpoints(&self) -> Vec<String> {
        let scheme = if self.tls { "https" } else { "http" };
        self.ports.s3.iter().map(|port| format!("{scheme}://127.0.0.1:{port}")).collect()
    }

    /// The URL of each node's console. It has the TCP port whose number the node's mesh has for UDP.
    pub(super) fn console_urls(&self) -> Vec<String> {
        let scheme = if self.tls { "https" } else { "http" };
        self.ports.mesh.iter().map(|port| format!("{scheme}://127.0.0.1:{port}")).collect()
    }

    /// The certificate of the authority that clients must trust; none for plain HTTP.
    pub(super) fn ca_certificate(&self, dir: &Path) -> Option<PathBuf> {
        self.tls.then(|| dir.join(CA_FILE))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_runtime::RealDisk;

    fn state() -> DemoState {
        DemoState {
            name: "demo".to_owned(),
            nodes: 2,
            drives: 1,
            tls: false,
            ports: Ports {
                s3: vec![9000, 9001],
                admin: vec![9002, 9003],
                mesh: vec![9004, 9005],
                health: vec![9006, 9007],
                sites: vec![9008, 9009],
            },
            was_complete: true,
            access_key: "demo".to_owned(),
            secret_key: "demo-secret".to_owned(),
        }
    }

    #[test]
    fn a_demo_is_found_again_as_it_was() {
        let dir = tempfile::tempdir().unwrap();
        assert_eq!(DemoState::load(&RealDisk, dir.path()).unwrap(), None);
        state().save(&RealDisk, dir.path()).unwrap();
        assert_eq!(DemoState::load(&RealDisk, dir.path()).unwrap(), Some(state()));
    }

    #[test]
    fn a_demo_does_not_silently_become_another() {
        assert!(state().differences(&Wanted::default()).is_empty());
        let same = Wanted { nodes: Some(2), s3_port: Some(9000), ..Wanted::default() };
        assert!(state().differences(&same).is_empty());
        let other =
            Wanted { drives: Some(2), tls: true, secret_key: Some("x".to_owned()), ..Wanted::default() };
        assert_eq!(state().differences(&other).len(), 3);
        // A demo with HTTPS can be started again without --tls.
        assert!(DemoState { tls: true, ..state() }.differences(&Wanted::default()).is_empty());
    }

    #[test]
    fn a_state_file_without_tls_means_plain_http() {
        let mut written = serde_json::to_value(state()).unwrap();
        written.as_object_mut().unwrap().remove("tls");
        assert_eq!(serde_json::from_value::<DemoState>(written).unwrap(), state());
    }
}

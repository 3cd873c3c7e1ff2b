//! The settings of one node: their types and defaults, and the rules that their values must keep.

mod accounts;
mod addresses;
mod grid;

use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use mucura_access::policy::Network;
use mucura_member::is_host_and_port;
use mucura_sites::HourlyLimit;
use mucura_telemetry::{LogFormat, check_filter};
use serde::{Deserialize, Serialize};

use crate::config::environment::{self, Environment};
use crate::config::faults::{ConfigError, Fault};

/// The longest name of a KMS key that S3 accepts, bytes.
const KMS_NAME_BYTES_MAX: usize = 1024;

/// The settings of one node, one field for each table of the file. [`Settings::read`] checks them.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    pub node: NodeSettings,
    pub mesh: MeshSettings,
    pub sites: SitesSettings,
    pub s3: S3Settings,
    pub admin: AdminSettings,
    pub console: ConsoleSettings,
    pub grid: GridSettings,
    pub mail: MailSettings,
    pub health: HealthSettings,
    pub storage: StorageSettings,
    pub lifecycle: LifecycleSettings,
    pub metadata: MetadataSettings,
    pub encryption: EncryptionSettings,
    pub root: RootSettings,
    pub audit: AuditSettings,
    pub log: LogSettings,
}

/// Declares a table of the file, with the default of each key. [`crate::config::KEYS`] has their meanings.
macro_rules! section {
    ($name:ident { $($field:ident: $type:ty = $default:expr),* $(,)? }) => {
        #[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
        #[serde(default, deny_unknown_fields)]
        pub struct $name {
            $(pub $field: $type,)*
        }

        impl Default for $name {
            fn default() -> Self {
                Self { $($field: $default,)* }
            }
        }
    };
}

const BUFFERS_MIB_MIN: u32 = 32;

section!(NodeSettings {
    dir: PathBuf = PathBuf::new(),
    threads: u32 = 32,
    notice_s: u32 = 5,
    drain_s: u32 = 20,
    extra_ca_file: PathBuf = PathBuf::new()
});
section!(MeshSettings {
    listen: String = "127.0.0.1:7400".to_owned(),
    advertise: String = String::new(),
    moved: Vec<String> = Vec::new(),
    shard_transport: String = "quic".to_owned(),
});
section!(SitesSettings {
    listen: String = String::new(),
    advertise: String = String::new(),
    limits: Vec<String> = Vec::new(),
});
section!(S3Settings {
    listen: String = "127.0.0.1:9000".to_owned(),
    url: String = String::new(),
    tls_certificate: PathBuf = PathBuf::new(),
    tls_key: PathBuf = PathBuf::new(),
    region: String = "us-east-1".to_owned(),
    signature_v2: u32 = 1,
    user_directory: u32 = 0,
    trusted_proxies: Vec<String> = Vec::new(),
    proxy_protocol: u32 = 0,
    sandbox: u32 = 0,
    domains: Vec<String> = Vec::new(),
    storage_classes: Vec<String> = Vec::new(),
    website_domains: Vec<String> = Vec::new(),
});
section!(AdminSettings { listen: String = "127.0.0.1:9400".to_owned(), url: String = String::new() });
section!(ConsoleSettings {
    listen: String = String::new(),
    url: String = String::new(),
    operator_networks: Vec<String> = accounts::PRIVATE_NETWORKS.map(str::to_owned).to_vec(),
});
section!(GridSettings {
    listen: String = String::new(),
    url: String = String::new(),
    tls_certificate: PathBuf = PathBuf::new(),
    tls_key: PathBuf = PathBuf::new(),
    ca_dir: PathBuf = PathBuf::new(),
    voms_dir: PathBuf = PathBuf::new(),
    reject_expired_crls: u32 = 0,
    proxy_protocol: u32 = 0,
    allowed_networks: Vec<String> = Vec::new(),
});
section!(MailSettings {
    server: String = String::new(),
    security: String = "starttls".to_owned(),
    from: String = String::new(),
    user: String = String::new(),
    password_file: PathBuf = PathBuf::new(),
    host_name: String = String::new(),
});
section!(HealthSettings { listen: String = String::new() });
section!(StorageSettings {
    drives: Vec<PathBuf> = Vec::new(),
    buffers_mib: u32 = 0,
});
section!(LifecycleSettings { day_s: u32 = 86_400 });
section!(MetadataSettings {
    engine: String = "sled".to_owned(),
    cache_mib: u32 = 64,
    snapshot_log_mib: u32 = 256,
    election_timeout_ms: u32 = 800,
});
section!(EncryptionSettings {
    key_file: PathBuf = PathBuf::new(),
    key_command: String = String::new(),
    kms_keys: Vec<String> = Vec::new(),
});
section!(RootSettings { key_file: PathBuf = PathBuf::from("root.key") });
section!(AuditSettings { max_mib: u32 = 1024, requests: u32 = 0 });
// The library for Raft logs errors also when a node stops in good order. Its callers get the same errors, and the
// node logs those that matter.
section!(LogSettings { format: String = "text".to_owned(), filter: String = "info,openraft=off".to_owned() });

/// Splits `NAME HOST:PORT`.
fn split_moved(text: &str) -> Option<(&str, &str)> {
    text.split_once(' ').filter(|(name, address)| !name.is_empty() && is_host_and_port(address))
}

impl MeshSettings {
    pub(crate) fn uses_tcp(&self) -> bool {
        self.shard_transport.eq_ignore_ascii_case("tcp")
    }

    /// The new addresses of nodes, by name.
    pub fn moved(&self) -> BTreeMap<String, String> {
        let moved = self.moved.iter().filter_map(|moved| split_moved(moved));
        moved.map(|(name, address)| (name.to_owned(), address.to_owned())).collect()
    }
}

impl S3Settings {
    /// Whether the endpoint speaks HTTPS; if not, it speaks plain HTTP.
    pub fn speaks_https(&self) -> bool {
        !self.tls_certificate.as_os_str().is_empty()
    }

    /// The URL of the endpoint where `s3.url` is empty.
    pub(crate) fn usual_url(&self) -> String {
        let scheme = if self.speaks_https() { "https" } else { "http" };
        format!("{scheme}://{}", self.listen)
    }
}

impl AdminSettings {
    /// The URL of the admin API where `admin.url` is empty.
    pub(crate) fn usual_url(&self) -> String {
        format!("https://{}", self.listen)
    }
}

impl EncryptionSettings {
    fn faults(&self) -> Vec<(&'static str, String)> {
        let mut faults = Vec::new();
        if !self.key_file.as_os_str().is_empty() && !self.key_command.is_empty() {
            let reason = "set only one of key_file and key_command";
            faults.push(("encryption.key_command", reason.to_owned()));
        }
        let mut seen = BTreeSet::new();
        for name in &self.kms_keys {
            // Clients send these names in headers, and responses return them in headers.
            let fits =
                (1..=KMS_NAME_BYTES_MAX).contains(&name.len()) && name.bytes().all(|b| b.is_ascii_graphic());
            if !fits {
                let reason =
                    format!("{name:?} is not 1 to {KMS_NAME_BYTES_MAX} printable characters without spaces");
                faults.push(("encryption.kms_keys", reason));
            } else if !seen.insert(name) {
                faults.push(("encryption.kms_keys", format!("{name:?} is listed twice")));
            }
        }
        faults
    }
}

impl Settings {
    /// Reads the settings from `text`, the contents of the file at `path`. Variables of `environment`
    /// override keys of the file. If `path` is absolute, all paths in the settings are absolute afterwards.
    ///
    /// # Errors
    /// All faults of the file and the environment at once.
    pub fn read(text: &str, path: &Path, environment: &Environment) -> Result<Self, ConfigError> {
        let (table, mut faults, lines) = environment::merge(text, environment);
        let mut settings: Self = match toml::Value::Table(table).try_into() {
            Ok(settings) => settings,
            Err(error) => {
                if faults.is_empty() {
                    faults.push(Fault::at(None, "", error.message()));
                }
                return Err(ConfigError { path: path.to_owned(), faults });
            }
        };
        settings.normalise();
        for (key, reason) in settings.faults() {
            faults.push(Fault::at(lines.get(key).copied(), key, &reason));
        }
        if !faults.is_empty() {
            faults.sort();
            return Err(ConfigError { path: path.to_owned(), faults });
        }
        settings.complete(path);
        Ok(settings)
    }

    /// Accepts URLs as a browser shows them, and names of protocols in capitals.
    fn normalise(&mut self) {
        for url in [&mut self.s3.url, &mut self.admin.url, &mut self.console.url, &mut self.grid.url] {
            if url.strip_suffix('/').is_some_and(is_url) {
                url.pop();
            }
        }
        self.mail.security.make_ascii_lowercase();
    }

    /// Fills in the addresses and URLs that were left empty, and resolves relative paths.
    fn complete(&mut self, path: &Path) {
        let beside = path.parent().unwrap_or_else(|| Path::new(""));
        self.node.dir = beside.join(&self.node.dir);
        if self.mesh.advertise.is_empty() {
            self.mesh.advertise.clone_from(&self.mesh.listen);
        }
        if self.sites.advertise.is_empty() {
            self.sites.advertise.clone_from(&self.sites.listen);
        }
        if self.s3.url.is_empty() {
            self.s3.url = self.s3.usual_url();
        }
        if self.admin.url.is_empty() {
            self.admin.url = self.admin.usual_url();
        }
        self.console.complete(self.s3.speaks_https());
        self.grid.complete(&self.node.dir);
        if !self.mail.password_file.as_os_str().is_empty() {
            self.mail.password_file = self.node.dir.join(&self.mail.password_file);
        }
        for drive in &mut self.storage.drives {
            *drive = self.node.dir.join(&*drive);
        }
        if self.s3.speaks_https() {
            self.s3.tls_certificate = self.node.dir.join(&self.s3.tls_certificate);
            self.s3.tls_key = self.node.dir.join(&self.s3.tls_key);
        }
        if !self.encryption.key_file.as_os_str().is_empty() {
            self.encryption.key_file = self.node.dir.join(&self.encryption.key_file);
        }
        self.root.key_file = self.node.dir.join(&self.root.key_file);
    }

    /// Writes all settings as TOML that [`Settings::read`] accepts.
    pub fn to_toml(&self) -> String {
        // This cannot fail: the settings are strings, numbers and lists in two levels of tables.
        toml::to_string(self).unwrap_or_default()
    }

    /// Writes the configuration file of a new node: only the settings that differ from the defaults.
    pub fn to_file(&self) -> String {
        let mut table = toml::Table::try_from(self).unwrap_or_default();
        let defaults = toml::Table::try_from(Self::default()).unwrap_or_default();
        for (section, keys) in &mut table {
            let usual = defaults.get(section).and_then(toml::Value::as_table);
            if let toml::Value::Table(keys) = keys {
                keys.retain(|key, value| usual.and_then(|usual| usual.get(key)) != Some(value));
            }
        }
        table.retain(|_, keys| keys.as_table().is_none_or(|keys| !keys.is_empty()));
        let body = toml::to_string(&table).unwrap_or_default();
        format!("# `mucura serve --print-example-config` shows every key.\n{body}")
    }

    fn faults(&self) -> Vec<(&'static str, String)> {
        let mut faults = Vec::new();
        let mut listen = |key, advertise_key, listen: &str, advertise: &str| match listen
            .parse::<SocketAddr>()
        {
            Err(_) => faults.push((key, format!("{listen:?} is not ADDRESS:PORT"))),
            Ok(addr) if advertise.is_empty() && (addr.ip().is_unspecified() || addr.port() == 0) => faults
                .push((
                    advertise_key,
                    format!(
                        "other machines cannot connect to {listen}: set this key to the address at \
                             which they reach this node"
                    ),
                )),
            Ok(_) => {}
        };
        listen("mesh.listen", "mesh.advertise", &self.mesh.listen, &self.mesh.advertise);
        if !self.sites.listen.is_empty() {
            listen("sites.listen", "sites.advertise", &self.sites.listen, &self.sites.advertise);
        }
        if !self.console.listen.is_empty() {
            listen("console.listen", "console.url", &self.console.listen, &self.console.url);
        }
        if !self.grid.listen.is_empty() {
            listen("grid.listen", "grid.url", &self.grid.listen, &self.grid.url);
        }
        listen("s3.listen", "s3.url", &self.s3.listen, &self.s3.url);
        listen("admin.listen", "admin.url", &self.admin.listen, &self.admin.url);
        if !self.health.listen.is_empty() && self.health.listen.parse::<SocketAddr>().is_err() {
            faults.push(("health.listen", format!("{:?} is not ADDRESS:PORT", self.health.listen)));
        }
        for (key, address, other_key, other) in [
            ("admin.listen", &self.admin.listen, "s3.listen", &self.s3.listen),
            ("health.listen", &self.health.listen, "s3.listen", &self.s3.listen),
            ("health.listen", &self.health.listen, "admin.listen", &self.admin.listen),
            ("console.listen", &self.console.listen, "s3.listen", &self.s3.listen),
            ("console.listen", &self.console.listen, "admin.listen", &self.admin.listen),
            ("console.listen", &self.console.listen, "health.listen", &self.health.listen),
            ("grid.listen", &self.grid.listen, "s3.listen", &self.s3.listen),
            ("grid.listen", &self.grid.listen, "admin.listen", &self.admin.listen),
            ("grid.listen", &self.grid.listen, "health.listen", &self.health.listen),
            ("grid.listen", &self.grid.listen, "console.listen", &self.console.listen),
            ("sites.listen", &self.sites.listen, "mesh.listen", &self.mesh.listen),
        ] {
            if share_a_port(address, other) {
                faults.push((key, format!("{address} has the same port as {other_key}")));
            }
        }
        if self.mesh.uses_tcp() {
            for (key, address) in [
                ("s3.listen", &self.s3.listen),
                ("admin.listen", &self.admin.listen),
                ("health.listen", &self.health.listen),
                ("console.listen", &self.console.listen),
                ("grid.listen", &self.grid.listen),
            ] {
                if share_a_port(address, &self.mesh.listen) {
                    faults.push((
                        key,
                        format!("{address} has the port of mesh.listen, which shards use with TCP"),
                    ));
                }
            }
        } else if !self.mesh.shard_transport.eq_ignore_ascii_case("quic") {
            let value = &self.mesh.shard_transport;
            faults.push(("mesh.shard_transport", format!("{value:?} is neither quic nor tcp")));
        }
        let limits = self.sites.limits.iter().map(|limit| limit.parse::<HourlyLimit>());
        faults.extend(limits.filter_map(Result::err).map(|reason| ("sites.limits", reason)));
        for (key, address) in
            [("mesh.advertise", &self.mesh.advertise), ("sites.advertise", &self.sites.advertise)]
        {
            if !address.is_empty() && !is_host_and_port(address) {
                faults.push((key, format!("{address:?} is not HOST:PORT")));
            }
        }
        for (key, url) in
            [("s3.url", &self.s3.url), ("admin.url", &self.admin.url), ("console.url", &self.console.url)]
        {
            if !url.is_empty() && !is_url(url) {
                faults.push((key, format!("{url:?} is not http://HOST[:PORT] or https://HOST[:PORT]")));
            }
        }
        if self.admin.url.starts_with("http:") {
            faults.push(("admin.url", "the admin API accepts only HTTPS: use https://".to_owned()));
        }
        for (key, given, other) in [
            ("s3.tls_key", &self.s3.tls_key, &self.s3.tls_certificate),
            ("s3.tls_certificate", &self.s3.tls_certificate, &self.s3.tls_key),
        ] {
            if given.as_os_str().is_empty() && !other.as_os_str().is_empty() {
                faults.push((
                    key,
                    "HTTPS needs a certificate and its key, but one of them is missing".to_owned(),
                ));
            }
        }
        let plain = |b: u8| b.is_ascii_alphanumeric() || b == b'-';
        if self.s3.region.is_empty() || self.s3.region.len() > 64 || !self.s3.region.bytes().all(plain) {
            faults.push(("s3.region", "a region must have 1 to 64 letters, digits and hyphens".to_owned()));
        }
        for (key, domains) in
            [("s3.domains", &self.s3.domains), ("s3.website_domains", &self.s3.website_domains)]
        {
            for domain in domains {
                if domain.is_empty()
                    || !domain.bytes().all(|b| plain(b) || b == b'.')
                    || domain.starts_with('.')
                {
                    faults.push((key, format!("{domain:?} is not a domain")));
                }
            }
        }
        for site in &self.s3.website_domains {
            if self.s3.domains.iter().any(|domain| domain.eq_ignore_ascii_case(site)) {
                faults.push(("s3.website_domains", format!("{site:?} is also in s3.domains")));
            }
        }
        for moved in &self.mesh.moved {
            if split_moved(moved).is_none() {
                faults.push(("mesh.moved", format!("{moved:?} is not a node's name and its HOST:PORT")));
            }
        }
        for network in &self.s3.trusted_proxies {
            if Network::parse(network).is_none() {
                let reason = format!("{network:?} is neither an address nor a network such as 10.0.0.0/8");
                faults.push(("s3.trusted_proxies", reason));
            }
        }
        for (key, value) in
            [("s3.proxy_protocol", self.s3.proxy_protocol), ("grid.proxy_protocol", self.grid.proxy_protocol)]
        {
            if value == 1 && self.s3.trusted_proxies.is_empty() {
                faults.push((
                    key,
                    "s3.trusted_proxies must list the proxies that use the PROXY protocol".to_owned(),
                ));
            }
        }
        for class in &self.s3.storage_classes {
            let fits = |b: u8| b.is_ascii_uppercase() || b.is_ascii_digit() || b == b'_';
            if class.is_empty() || class.len() > 64 || !class.bytes().all(fits) || class == "STANDARD" {
                faults.push((
                    "s3.storage_classes",
                    format!(
                        "{class:?} must have 1 to 64 capital letters, digits and underscores, and must not \
                         be STANDARD"
                    ),
                ));
            }
        }
        faults.extend(self.encryption.faults());
        faults.extend(self.console.faults(self.s3.speaks_https()));
        faults.extend(self.grid.faults(self.s3.speaks_https()));
        faults.extend(self.mail.faults());
        let mut drives: Vec<&PathBuf> = self.storage.drives.iter().collect();
        drives.sort();
        if drives.windows(2).any(|pair| pair[0] == pair[1]) {
            faults.push(("storage.drives", "a directory is listed twice".to_owned()));
        }
        if drives.iter().any(|drive| drive.as_os_str().is_empty()) {
            faults.push(("storage.drives", "a directory name is empty".to_owned()));
        }
        let buffers_mib = match self.storage.buffers_mib {
            // The node decides by the memory of the machine.
            0 => BUFFERS_MIB_MIN,
            mib => mib,
        };
        for (key, value, least, most) in [
            ("node.threads", self.node.threads, 1, 1024),
            ("node.notice_s", self.node.notice_s, 0, 300),
            ("node.drain_s", self.node.drain_s, 0, 3600),
            ("s3.signature_v2", self.s3.signature_v2, 0, 2),
            ("s3.user_directory", self.s3.user_directory, 0, 1),
            ("s3.proxy_protocol", self.s3.proxy_protocol, 0, 1),
            ("grid.proxy_protocol", self.grid.proxy_protocol, 0, 1),
            ("s3.sandbox", self.s3.sandbox, 0, 1),
            ("grid.reject_expired_crls", self.grid.reject_expired_crls, 0, 1),
            ("storage.buffers_mib", buffers_mib, BUFFERS_MIB_MIN, 65_536),
            ("lifecycle.day_s", self.lifecycle.day_s, 1, 86_400),
            ("audit.max_mib", self.audit.max_mib, 0, 1 << 20),
            ("audit.requests", self.audit.requests, 0, 1),
            ("metadata.cache_mib", self.metadata.cache_mib, 8, 65_536),
            ("metadata.snapshot_log_mib", self.metadata.snapshot_log_mib, 1, 65_536),
            ("metadata.election_timeout_ms", self.metadata.election_timeout_ms, 800, 10_000),
        ] {
            if !(least..=most).contains(&value) {
                faults.push((key, format!("{value} is not between {least} and {most}")));
            }
        }
        if !["sled", "redb"].contains(&self.metadata.engine.as_str()) {
            faults.push(("metadata.engine", format!("{:?} is neither sled nor redb", self.metadata.engine)));
        }
        if let Err(error) = self.log.format.parse::<LogFormat>() {
            faults.push(("log.format", error.to_string()));
        }
        if let Err(error) = check_filter(&self.log.filter) {
            faults.push(("log.filter", error.to_string()));
        }
        faults
    }
}

/// Whether two sockets of one protocol cannot both be bound to these addresses.
fn share_a_port(one: &str, other: &str) -> bool {
    let (Ok(one), Ok(other)) = (one.parse::<SocketAddr>(), other.parse::<SocketAddr>()) else { return false };
    let overlap = one.ip().is_unspecified() || other.ip().is_unspecified() || one.ip() == other.ip();
    one.port() != 0 && one.port() == other.port() && one.is_ipv4() == other.is_ipv4() && overlap
}

fn is_url(text: &str) -> bool {
    let rest = text.strip_prefix("http://").or_else(|| text.strip_prefix("https://"));
    rest.is_some_and(|authority| {
        !authority.is_empty()
            && !authority.contains(['/', '?', '#', '@'])
            && authority.parse::<http::uri::Authority>().is_ok()
    })
}

#[cfg(test)]
mod tests;

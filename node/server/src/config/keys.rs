//! The table of all configuration keys. The example file, the reference page and the names of the
//! environment variables are made from it.

/// One key of the configuration file.
#[derive(Clone, Copy, Debug)]
pub struct Key {
    /// The TOML table that holds the key.
    pub section: &'static str,
    pub name: &'static str,
    /// The default, written as TOML.
    pub default: &'static str,
    /// Meaning, unit and bounds, for operators.
    pub about: &'static str,
}

impl Key {
    /// The environment variable that overrides the key.
    pub fn variable(&self) -> String {
        format!("MUCURA_{}_{}", self.section, self.name).to_uppercase()
    }
}

const fn key(section: &'static str, name: &'static str, default: &'static str, about: &'static str) -> Key {
    Key { section, name, default, about }
}

/// Every key, in the order of the example file.
pub const KEYS: [Key; 61] = [
    key(
        "node",
        "dir",
        r#""""#,
        "The node directory, with the node's identity, certificates and metadata. Empty: the directory of \
         this file.",
    ),
    key("node", "threads", "32", "Threads for blocking tasks (disk I/O, hashing), at least 1."),
    key(
        "node",
        "notice_s",
        "5",
        "Seconds for which a stopping node still serves requests but reports that it is not ready, so that \
         load balancers can notice.",
    ),
    key("node", "drain_s", "20", "Seconds that running requests get to finish when the node stops."),
    key(
        "node",
        "extra_ca_file",
        r#""""#,
        "PEM file with CAs that the node trusts for its outbound connections, in addition to those of the \
         operating system. Relative to the node directory.",
    ),
    key(
        "mesh",
        "listen",
        r#""127.0.0.1:7400""#,
        "UDP address on which the node listens for the other nodes of its site.",
    ),
    key(
        "mesh",
        "advertise",
        r#""""#,
        "host:port to advertise to the other nodes. Empty: the same as `listen`, which must then be a \
         specific address.",
    ),
    key(
        "mesh",
        "moved",
        "[]",
        "The new addresses of the other nodes, as \"NAME HOST:PORT\". Only needed after all nodes have \
         changed their addresses at once; set it on every node until all are up again.",
    ),
    key(
        "mesh",
        "shard_transport",
        r#""quic""#,
        "What carries shards within the site: \"quic\", or \"tcp\", which needs less CPU time. TCP uses TLS, \
         and the address and port number of `listen`. Two nodes use QUIC unless both have \"tcp\" and can connect.",
    ),
    key(
        "sites",
        "listen",
        r#""""#,
        "UDP address on which the node listens for nodes of other sites. Empty: the node takes no part in \
         replication. Set it on every node or on none.",
    ),
    key(
        "sites",
        "advertise",
        r#""""#,
        "host:port to advertise to other sites. Empty: the same as `listen`, which must then be a specific \
         address.",
    ),
    key(
        "sites",
        "limits",
        "[]",
        "Bandwidth limits for the object data that this node receives from other sites, as \"8-18 100\": \
         from hour, to hour (UTC), Mbit/s. At other times there is no limit.",
    ),
    key("s3", "listen", r#""127.0.0.1:9000""#, "TCP address of the S3 endpoint."),
    key(
        "s3",
        "url",
        r#""""#,
        "URL of the S3 endpoint for clients. Empty: http:// (https:// with a certificate) followed by \
         `listen`, which must then be a specific address.",
    ),
    key(
        "s3",
        "tls_certificate",
        r#""""#,
        "PEM file with the certificate of the S3 endpoint, followed by its intermediate certificates. \
         Relative to the node directory. With a certificate and its key, the endpoint accepts only HTTPS; \
         empty: plain HTTP. Reloaded when it changes.",
    ),
    key(
        "s3",
        "tls_key",
        r#""""#,
        "PEM file with the private key of the certificate, without a password. Relative to the node directory.",
    ),
    key(
        "s3",
        "region",
        r#""us-east-1""#,
        "Region that clients use in signatures; the same on all nodes of a site.",
    ),
    key(
        "s3",
        "signature_v2",
        "1",
        "Where AWS Signature Version 2 is accepted. 0: nowhere. 1: in presigned URLs and POST forms, as \
         boto3 signs them. 2: also in headers, which some old clients need. These signatures do not cover \
         the body, so use them only with HTTPS.",
    ),
    key(
        "s3",
        "user_directory",
        "0",
        "1: users see the names of other users, as owners and in ACLs, and may grant access by e-mail \
         address. 0: other users are shown only by ID, and such grants are rejected.",
    ),
    key(
        "s3",
        "trusted_proxies",
        "[]",
        "Addresses of proxies in front of the endpoint, such as 10.0.0.5. For policies and limits, their \
         X-Forwarded-For and X-Forwarded-Proto headers give the client's address and protocol. You can list \
         a network (10.0.1.0/28) if it contains only proxies.",
    ),
    key(
        "s3",
        "proxy_protocol",
        "0",
        "1: each connection from a trusted proxy begins with a header of the PROXY protocol, version 1 or \
         2. 0: the protocol is not used.",
    ),
    key(
        "s3",
        "sandbox",
        "0",
        "1: objects are served with `Content-Security-Policy: sandbox`, so that browsers run no scripts in \
         uploaded HTML or SVG. Websites under `website_domains` are exempt. 0: objects are served without \
         this header, as AWS does.",
    ),
    key(
        "s3",
        "domains",
        "[]",
        "Domains under which BUCKET.DOMAIN is a bucket (virtual-hosted style). Path style always works.",
    ),
    key(
        "s3",
        "storage_classes",
        "[]",
        "Storage classes in addition to those of AWS, such as STANDARD_IA; the same on all nodes of a site. \
         Uploads and lifecycle rules set the class of a version, and `mucuractl class` sets where it is stored.",
    ),
    key(
        "s3",
        "website_domains",
        "[]",
        "Domains under which BUCKET.DOMAIN is the website of a bucket, for anonymous, read-only access by \
         browsers. None of them may be in `domains`. If one domain lies within another, the longer one \
         applies.",
    ),
    key(
        "admin",
        "listen",
        r#""127.0.0.1:9400""#,
        "TCP address of the admin API, which uses HTTPS with the node's certificate.",
    ),
    key(
        "admin",
        "url",
        r#""""#,
        "URL of the admin API for operators. Empty: https:// followed by `listen`, which must then be a \
         specific address.",
    ),
    key(
        "console",
        "listen",
        r#""""#,
        "TCP address of the web console and the self-service API. It uses the certificate and the trusted \
         proxies of the S3 endpoint. Empty: they are not served.",
    ),
    key(
        "console",
        "url",
        r#""""#,
        "URL at which browsers reach the console, best with a host name of its own; the same on all nodes \
         behind a load balancer. It must use HTTPS, except on loopback. Empty: derived from `listen`.",
    ),
    key(
        "console",
        "operator_networks",
        r#"["127.0.0.0/8", "10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "::1", "fc00::/7"]"#,
        "Networks from which root, operators and auditors can use the console. Behind a proxy, this needs \
         `s3.trusted_proxies`. Empty: the console is only for users.",
    ),
    key(
        "grid",
        "listen",
        r#""""#,
        "TCP address of the grid port, which serves S3 and WebDAV and accepts client certificates and proxies. \
         Empty: there is none.",
    ),
    key(
        "grid",
        "url",
        r#""""#,
        "https:// URL at which clients reach the grid port. Empty: derived from `listen`.",
    ),
    key(
        "grid",
        "tls_certificate",
        r#""""#,
        "PEM file with the host certificate of the grid port. Empty: that of the S3 endpoint.",
    ),
    key("grid", "tls_key", r#""""#, "PEM file with the private key of that certificate."),
    key(
        "grid",
        "ca_dir",
        r#""""#,
        "The trust directory with CAs, CRLs and signing policies, usually /etc/grid-security/certificates. The \
         grid port needs it, and third-party copies trust its CAs too.",
    ),
    key(
        "grid",
        "voms_dir",
        r#""""#,
        "The directory with the .lsc files of each VO, usually /etc/grid-security/vomsdir. Empty: VOMS \
         attributes are not accepted.",
    ),
    key(
        "grid",
        "reject_expired_crls",
        "0",
        "1: the certificates of a CA are rejected while its CRL has expired. 0: the expired CRL stays in use.",
    ),
    key(
        "grid",
        "proxy_protocol",
        "0",
        "1: the proxies of `s3.trusted_proxies` use the PROXY protocol on the grid port. Unlike \
         `s3.proxy_protocol`, this does not apply to the other ports.",
    ),
    key(
        "grid",
        "allowed_networks",
        "[]",
        "Private, loopback or link-local networks that third-party copies may connect to, such as \
         [\"10.20.0.0/16\"]. Public addresses are always allowed.",
    ),
    key(
        "mail",
        "server",
        r#""""#,
        "host:port of the SMTP server for invitations and approvals. Empty: no mail is sent.",
    ),
    key("mail", "security", r#""starttls""#, "How the connection is encrypted: starttls, tls or none."),
    key("mail", "from", r#""""#, "The sender, such as \"Storage <storage@example.org>\"."),
    key("mail", "user", r#""""#, "The user name at the SMTP server. Empty: no authentication."),
    key(
        "mail",
        "password_file",
        r#""""#,
        "File with the password of that user. Relative to the node directory.",
    ),
    key(
        "mail",
        "host_name",
        r#""""#,
        "The name under which the node greets the SMTP server. Empty: the machine's name. A name without a \
         domain gets that of the sender.",
    ),
    key(
        "health",
        "listen",
        r#""""#,
        "TCP address of /health/live, /health/ready and /metrics, for load balancers and Prometheus: plain \
         HTTP, without authentication. Empty: they are not served.",
    ),
    key(
        "storage",
        "drives",
        "[]",
        "Drive directories, one for each disk. Relative paths are under the node directory. Each must have \
         been formatted by `init`, `join` or `mucuractl drive add`.",
    ),
    key(
        "storage",
        "buffers_mib",
        "0",
        "MiB of memory for transfer buffers, 32 to 65536. 0: an eighth of the machine's or the container's \
         memory, from 128 to 16384. When this memory is used up, new uploads and downloads wait.",
    ),
    key(
        "lifecycle",
        "day_s",
        "86400",
        "Only for tests: the length of a day in lifecycle rules, in seconds, at least 1. The same on all \
         nodes of a site.",
    ),
    key(
        "metadata",
        "engine",
        r#""sled""#,
        "The engine of this node's metadata store: sled, or redb for sites with millions of objects. After a change, the \
         node rebuilds the store at its next start.",
    ),
    key("metadata", "cache_mib", "64", "MiB of memory for the cache of the metadata store, 8 to 65536."),
    key(
        "metadata",
        "snapshot_log_mib",
        "256",
        "MiB of log entries after which the node creates a snapshot of the metadata, at least 1.",
    ),
    key(
        "metadata",
        "election_timeout_ms",
        "800",
        "Milliseconds without a heartbeat from the leader after which a node may start an election, 800 to \
         10000. A longer timeout avoids needless elections on overloaded machines, but requests wait longer \
         when the leader fails. The same on all nodes of a site.",
    ),
    key(
        "encryption",
        "key_file",
        r#""""#,
        "File with additional encryption keys for the site, one per line (docs/formats/encryption.md). \
         Relative to the node directory. Only its owner may have access (chmod 600); the same on all nodes. \
         Reloaded when it changes.",
    ),
    key(
        "encryption",
        "key_command",
        r#""""#,
        "Shell command that prints the contents of such a key file within 30 s and exits with status 0. It \
         runs at the start and on SIGHUP. Set at most one of `key_command` and `key_file`.",
    ),
    key(
        "encryption",
        "kms_keys",
        "[]",
        "Key names that clients may give for aws:kms encryption. The site encrypts with its own keys, and \
         stores the name. The first name is the default. Empty: aws:kms is rejected. The same on all nodes.",
    ),
    key(
        "root",
        "key_file",
        r#""root.key""#,
        "File with the root user's access key and secret key, one per line. Relative to the node directory. \
         The variables MUCURA_ROOT_ACCESS_KEY and MUCURA_ROOT_SECRET_KEY take precedence.",
    ),
    key(
        "audit",
        "max_mib",
        "1024",
        "Maximum size of the audit log in MiB, in the directory `audit` of the node directory. The oldest \
         entries are deleted first. 0: no audit log.",
    ),
    key(
        "audit",
        "requests",
        "0",
        "1: the audit log records every S3 request. 0: only requests that were denied, or that change \
         permissions or protection.",
    ),
    key("log", "format", r#""text""#, "The log format: text or json."),
    key(
        "log",
        "filter",
        r#""info,openraft=off""#,
        "The log level: error, warn, info or debug, for the whole program or for one module.",
    ),
];

/// Writes the example file: every key with its meaning, its environment variable and its default.
pub fn example() -> String {
    let mut text = String::from(
        "# Configuration of one Mucura node. Every key is listed with its default.\n# Site-wide settings \
         are changed with `mucuractl config`.\n# Each key can also be set through the environment variable \
         shown with it;\n# lists are then separated by commas.\n",
    );
    let mut section = "";
    for key in &KEYS {
        if key.section != section {
            section = key.section;
            text.push_str(&format!("\n[{section}]\n"));
        }
        for line in wrap(&format!("{} ({})", key.about, key.variable())) {
            text.push_str(&format!("# {line}\n"));
        }
        text.push_str(&format!("{} = {}\n", key.name, key.default));
    }
    text
}

fn wrap(text: &str) -> Vec<String> {
    const WIDTH: usize = 88;
    let mut lines: Vec<String> = Vec::new();
    for word in text.split_whitespace() {
        match lines.last_mut().filter(|line| line.len() + 1 + word.len() <= WIDTH) {
            Some(line) => {
                line.push(' ');
                line.push_str(word);
            }
            None => lines.push(word.to_owned()),
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::Settings;
    use std::collections::BTreeSet;

    #[test]
    fn the_example_says_the_defaults_and_nothing_else() {
        let parsed: Settings = toml::from_str(&example()).unwrap();
        assert_eq!(parsed, Settings::default());
    }

    #[test]
    fn every_key_of_the_settings_is_documented() {
        let toml::Value::Table(settings) = toml::Value::try_from(Settings::default()).unwrap() else {
            panic!()
        };
        let written: BTreeSet<(String, String)> = settings
            .iter()
            .flat_map(|(section, keys)| {
                keys.as_table().unwrap().keys().map(move |key| (section.clone(), key.clone()))
            })
            .collect();
        let documented: BTreeSet<(String, String)> =
            KEYS.iter().map(|key| (key.section.to_owned(), key.name.to_owned())).collect();
        assert_eq!(documented, written);
    }

    #[test]
    fn the_reference_repeats_the_example() {
        let path = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/reference/configuration.md");
        let reference = std::fs::read_to_string(path).unwrap();
        assert!(reference.contains(&example()), "docs/reference/configuration.md must hold:\n{}", example());
    }
}

//! The command line of `mucura`.

use std::net::IpAddr;
use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Parser, Subcommand};
use mucura_manual::ManualCommand;

use crate::demo::NodeAction;

#[derive(Debug, Parser)]
#[command(name = "mucura", about = "A distributed S3 object store.")]
pub struct Arguments {
    #[command(subcommand)]
    pub command: Command,
}

#[derive(Debug, Subcommand)]
pub enum Command {
    /// Runs a node.
    #[command(
        after_help = "Examples:\n  mucura serve --config /srv/mucura/mucura.toml\n  mucura serve --config /srv/mucura/mucura.toml --check-config"
    )]
    Serve(Serve),
    /// Creates a new site with this machine as its first node.
    Init(Init),
    /// Prints a token with which one machine can ask to join this node's site.
    #[command(after_help = "Example:\n  mucura join-token --config /srv/mucura/mucura.toml")]
    JoinToken(JoinToken),
    /// Prints the fingerprint of this machine, for a token that admits it automatically.
    #[command(after_help = "Example:\n  mucura fingerprint --dir /srv/mucura")]
    Fingerprint(Fingerprint),
    /// Joins this machine to an existing site as a new node.
    Join(Join),
    /// Lists the metadata copies on drives of this machine.
    #[command(after_help = "Example:\n  mucura metadata-copies /mnt/disk1/mucura /mnt/disk2/mucura")]
    MetadataCopies(MetadataCopies),
    /// Rebuilds a site from a metadata copy, after all its nodes have lost their metadata.
    RebuildMetadata(RebuildMetadata),
    /// Writes the users and keys of a site of format version 0 to a file, for `mucuractl import users`.
    #[command(after_help = "Example:\n  mucura export-users --dir /srv/old-mucura --out users.json")]
    ExportUsers(ExportUsers),
    /// Renews the certificate of a stopped node. Running nodes renew their certificates automatically.
    #[command(
        after_help = "Example:\n  mucura renew-certificate --config /srv/mucura/mucura.toml --recovery recovery.pem"
    )]
    RenewCertificate(RenewCertificate),
    /// Runs a whole site on this machine, to try out Mucura.
    #[command(
        after_help = "Examples:\n  mucura demo\n  mucura demo --nodes 4 --drives 2 --dir /tmp/demo --s3-port 9100\n  mucura demo --sites 2 --nodes 1 --wan 250ms"
    )]
    Demo(Demo),
    /// Starts, stops or kills one node of a running demo.
    #[command(after_help = "Example:\n  mucura demo-node 2 start --dir /tmp/demo")]
    DemoNode(DemoNode),
    /// Prints the licences of the libraries in the web console. Fails if this program was built without it.
    #[command(after_help = "Example:\n  mucura console-licences")]
    ConsoleLicences,
    #[command(flatten)]
    Manual(ManualCommand),
}

#[derive(Debug, Args)]
pub struct Serve {
    /// The configuration file.
    #[arg(long, value_name = "FILE", required_unless_present = "print_example_config")]
    pub config: Option<PathBuf>,
    /// Check the configuration, print all errors in it, and exit.
    #[arg(long)]
    pub check_config: bool,
    /// Print the effective configuration, including values from the environment, and exit.
    #[arg(long)]
    pub print_config: bool,
    /// Print an example configuration with the meaning and default of every key, and exit.
    #[arg(long)]
    pub print_example_config: bool,
    /// Exit when standard input ends, so that the node does not outlive its parent process.
    #[arg(long, hide = true)]
    pub until_stdin_ends: bool,
    /// How many drives share one file system, as those of a demo do. The admin API gives each its part of the space.
    #[arg(long, hide = true)]
    pub drives_per_disk: Option<std::num::NonZeroU64>,
}

/// The directory, addresses and drives of a new node.
#[derive(Debug, Args)]
pub struct NewNode {
    /// The node directory; created if it does not exist.
    #[arg(long)]
    pub dir: PathBuf,
    /// The name of the node; by default the host name.
    #[arg(long)]
    pub name: Option<String>,
    /// UDP address at which the other nodes reach this one. With a host name, the node listens on all its addresses.
    #[arg(long, value_name = "HOST:PORT")]
    pub mesh: String,
    /// TCP address of the S3 endpoint.
    #[arg(long, value_name = "HOST:PORT")]
    pub s3: String,
    /// TCP address of the admin API.
    #[arg(long, value_name = "HOST:PORT")]
    pub admin: String,
    /// TCP address of health checks and metrics, for load balancers and Prometheus; by default there is none.
    #[arg(long, value_name = "HOST:PORT")]
    pub health: Option<String>,
    /// The address to advertise to the other nodes, if it differs from --mesh.
    #[arg(long, value_name = "HOST:PORT")]
    pub mesh_advertise: Option<String>,
    /// The URL at which clients reach the S3 endpoint, if it differs from --s3.
    #[arg(long, value_name = "URL")]
    pub s3_url: Option<String>,
    /// The URL at which operators reach the admin API, if it differs from --admin.
    #[arg(long, value_name = "URL")]
    pub admin_url: Option<String>,
    /// Directory for object data, one for each disk; may be given several times.
    #[arg(long = "drive", value_name = "PATH", required = true)]
    pub drives: Vec<PathBuf>,
    /// The metadata engine of the node. Choose redb for a site with more than a million objects.
    #[arg(long, env = "MUCURA_METADATA_ENGINE", default_value = "sled", value_parser = ["sled", "redb"])]
    pub engine: String,
}

#[derive(Debug, Args)]
#[command(after_help = "Example:\n  mucura init --dir /srv/mucura --site lyon --mesh 10.0.0.1:7400 \
    --s3 10.0.0.1:9000 --admin 10.0.0.1:9400 --health 10.0.0.1:9401 --drive /mnt/disk1/mucura --drive /mnt/disk2/mucura")]
pub struct Init {
    /// Name of the new site.
    #[arg(long)]
    pub site: String,
    #[command(flatten)]
    pub new_node: NewNode,
}

#[derive(Debug, Args)]
pub struct JoinToken {
    /// The configuration file of a node that runs on this machine.
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
    /// Fingerprint of the other machine, from `mucura fingerprint` there. It need not be admitted then.
    #[arg(long, value_name = "FINGERPRINT")]
    pub machine: Option<String>,
}

#[derive(Debug, Args)]
pub struct Fingerprint {
    /// The node directory of the new node; created if it does not exist.
    #[arg(long)]
    pub dir: PathBuf,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Example:\n  mucura join --token mucura-join-1.… --dir /srv/mucura --mesh 10.0.0.2:7400 \
    --s3 10.0.0.2:9000 --admin 10.0.0.2:9400 --health 10.0.0.2:9401 --drive /mnt/disk1/mucura"
)]
pub struct Join {
    /// The token that `mucura join-token` printed on a node of the site.
    #[arg(long, env = "MUCURA_JOIN_TOKEN", hide_env_values = true)]
    pub token: String,
    #[command(flatten)]
    pub new_node: NewNode,
}

#[derive(Debug, Args)]
pub struct MetadataCopies {
    /// Drives, or other directories with metadata copies.
    #[arg(value_name = "PATH", required = true)]
    pub dirs: Vec<PathBuf>,
    /// Print the copies as JSON.
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
#[command(
    after_help = "Examples:\n  mucura rebuild-metadata --kept /root/mucura-kept --dir /srv/mucura --mesh 10.0.0.1:7400 \
    --s3 10.0.0.1:9000 --admin 10.0.0.1:9400 --health 10.0.0.1:9401 --drive /mnt/disk1/mucura --drive /mnt/disk2/mucura\n  \
    mucura rebuild-metadata --verify --kept /root/mucura-kept --dir /var/tmp --drive /mnt/disk1/mucura --drive /mnt/disk2/mucura",
    mut_arg("mesh", optional_to_verify),
    mut_arg("s3", optional_to_verify),
    mut_arg("admin", optional_to_verify),
    mut_arg("drives", |drives| drives.required(false).required_unless_present_all(["verify", "copy"])),
)]
pub struct RebuildMetadata {
    /// Only test the rebuild, while the site keeps running, and print what would be lost. This temporarily
    /// needs free space in --dir.
    #[arg(long)]
    pub verify: bool,
    /// Print the result of --verify as JSON.
    #[arg(long, requires = "verify")]
    pub json: bool,
    /// Directory with the files recovery.pem, site.key and root.key that you saved after `mucura init`.
    #[arg(long, value_name = "DIR")]
    pub kept: PathBuf,
    /// Directory of the copy to use; by default the newest copy on the drives.
    #[arg(long, value_name = "DIR")]
    pub copy: Option<PathBuf>,
    #[command(flatten)]
    pub new_node: NewNode,
}

/// A rehearsal makes no node, and so needs no addresses.
fn optional_to_verify(address: clap::Arg) -> clap::Arg {
    address.required(false).required_unless_present("verify").default_value_if("verify", "true", "")
}

#[derive(Debug, Args)]
pub struct RenewCertificate {
    /// The configuration file of the node.
    #[arg(long, value_name = "FILE")]
    pub config: PathBuf,
    /// The file recovery.pem that `mucura init` wrote on the first node of the site.
    #[arg(long, value_name = "FILE")]
    pub recovery: PathBuf,
}

#[derive(Debug, Args)]
pub struct Demo {
    /// Number of nodes, 1 to 9; 3 for a new demo.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=9))]
    pub nodes: Option<u16>,
    /// Number of drives of each node, 1 to 16; 2 for a new demo.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..=16))]
    pub drives: Option<u16>,
    /// The metadata engine of a new demo; sled by default. With a list such as redb,sled, the nodes alternate.
    #[arg(long, value_delimiter = ',', value_parser = ["sled", "redb"])]
    pub engine: Vec<String>,
    /// What carries shards between the nodes of a new demo.
    #[arg(long, env = "MUCURA_MESH_SHARD_TRANSPORT", default_value = "quic", value_parser = ["quic", "tcp"])]
    pub shard_transport: String,
    /// Serve HTTPS, with certificates from the demo's own CA.
    #[arg(long)]
    pub tls: bool,
    /// Directory for data, keys and logs.
    #[arg(long, default_value = ".demo")]
    pub dir: PathBuf,
    /// Name of the site; "demo" by default.
    #[arg(long)]
    pub name: Option<String>,
    /// First port; each node uses five. By default the first free ports from 9000.
    #[arg(long, value_parser = clap::value_parser!(u16).range(1..))]
    pub s3_port: Option<u16>,
    /// The root user's access key; random by default.
    #[arg(long)]
    pub access_key: Option<String>,
    /// The root user's secret key; random by default.
    #[arg(long)]
    pub secret_key: Option<String>,
    /// Print one line of JSON once the site is ready. This implies --no-samples.
    #[arg(long)]
    pub json: bool,
    /// Create a new demo without the two sample researchers and their files.
    #[arg(long)]
    pub no_samples: bool,
    /// Run this many linked sites, each in its own directory.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=4))]
    pub sites: u16,
    /// The round-trip time between sites, such as 250ms.
    #[arg(long, default_value = "0ms", value_name = "TIME", value_parser = milliseconds)]
    pub wan: Duration,
    /// IP address to advertise to other sites, if a WAN emulator listens there. Each node keeps its own port.
    #[arg(long, value_name = "ADDRESS")]
    pub sites_advertise: Option<IpAddr>,
}

fn milliseconds(text: &str) -> Result<Duration, String> {
    match mucura_types::units::parse_duration_in(text, Duration::from_millis(1)) {
        Ok(ms @ ..=10_000) => Ok(Duration::from_millis(ms)),
        Ok(_) => Err("the limit is 10s".to_owned()),
        Err(error) => Err(error.to_string()),
    }
}

#[derive(Debug, Args)]
pub struct DemoNode {
    /// The node's number, from 1.
    pub node: usize,
    pub action: NodeAction,
    /// The demo's directory.
    #[arg(long, default_value = ".demo")]
    pub dir: PathBuf,
    /// Return as soon as the node is started, without waiting until it is ready.
    #[arg(long)]
    pub no_wait: bool,
}

#[derive(Debug, clap::Args)]
pub struct ExportUsers {
    /// Directory of a node that was stopped normally. It is only read.
    #[arg(long)]
    pub dir: PathBuf,
    /// New file, which will contain all secret keys. A temporary copy of the node's metadata is made beside it.
    #[arg(long, value_name = "FILE")]
    pub out: PathBuf,
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::CommandFactory as _;

    #[test]
    fn the_arguments_are_consistent() {
        Arguments::command().debug_assert();
    }

    #[test]
    fn what_the_readme_says_is_understood() {
        let parse = |line: &str| Arguments::try_parse_from(line.split(' '));
        parse("mucura demo").unwrap();
        parse("mucura demo --nodes 3 --drives 2 --dir d --s3-port 9000 --access-key a --secret-key s --json --tls")
            .unwrap();
        parse("mucura demo-node 2 start --dir d").unwrap();
        parse("mucura serve --print-example-config").unwrap();
        parse("mucura serve --config f --check-config").unwrap();
        parse("mucura rebuild-metadata --verify --kept k --dir d --copy c").unwrap();
        assert!(parse("mucura rebuild-metadata --kept k --dir d --drive c").is_err());
        assert!(parse("mucura serve").is_err());
        assert!(parse("mucura demo --nodes 0").is_err());
        assert!(parse("mucura init --dir d --site s --mesh m --s3 s --admin a").is_err());
    }
}

//! `mucuractl client-config`: prints the configuration of an S3 client or a grid tool.

use anyhow::{Context as _, ensure};
use clap::{Args, ValueEnum};
use http::Uri;
use mucura_admin_api::calls::keys::KeyCreated;
use mucura_admin_api::self_service::{Account, CreateOwnKey, GetAccount};
use serde::Serialize;

use super::grid_config;
use super::login_file::{Login, LoginArgument};
use crate::commands::keys::created_text;
use crate::output::Output;
use crate::units::parse_lifetime;

pub(super) const EXAMPLES: &str = "Examples:
  mkdir -p ~/.aws && mucuractl client-config aws >> ~/.aws/config
  mkdir -p ~/.config/rclone && mucuractl client-config rclone >> ~/.config/rclone/rclone.conf
  (umask 077; mucuractl client-config s3cmd > ~/.s3cfg)
  mucuractl client-config cyberduck > mucura.cyberduckprofile
  (umask 077; mucuractl client-config root >> ~/.rootrc)
  mucuractl client-config rucio --name IN2P3_MUCURA --path group-juno/rucio

s3cmd, Cyberduck, ROOT and gfal2 cannot renew temporary credentials, so this command creates an access key for
them. That needs a login within the last ten minutes.";

#[derive(Clone, Copy, Debug, ValueEnum)]
enum ClientKind {
    /// For aws-cli, boto3 and the other AWS SDKs.
    Aws,
    Rclone,
    S3cmd,
    Cyberduck,
    /// Lines for ~/.rootrc, for s3:// URLs.
    Root,
    /// A file for the configuration directory of gfal2, for s3:// URLs.
    Gfal,
    /// The section of a storage element in DIRAC's configuration, for the grid port.
    Dirac,
    /// The commands that add a storage element to Rucio, for the grid port.
    Rucio,
}

#[derive(Debug, Args)]
pub(crate) struct ClientConfigArguments {
    client: ClientKind,
    /// The name under which the client knows this site.
    #[arg(long, default_value = "mucura")]
    name: String,
    /// Time after which the access key expires, if the client needs one.
    #[arg(long, value_name = "DURATION", value_parser = parse_lifetime, default_value = "365d")]
    lifetime: u64,
    /// For DIRAC and Rucio: where the storage element keeps its files.
    #[arg(long, value_name = "BUCKET[/PREFIX]")]
    path: Option<String>,
    #[command(flatten)]
    file: LoginArgument,
}

#[derive(Serialize)]
struct Configuration {
    text: String,
    /// The access key that was created for the client, if it needs one.
    key: Option<KeyCreated>,
}

/// An endpoint of the site, in the parts that clients ask for.
pub(super) struct Endpoint<'a> {
    url: &'a str,
    pub(super) region: &'a str,
    pub(super) host: String,
    pub(super) port: u16,
    is_https: bool,
}

impl<'a> Endpoint<'a> {
    fn of(url: &'a str, account: &'a Account) -> anyhow::Result<Self> {
        // These texts go into files in which a further line could name a command to run.
        let is_plain =
            |text: &str| text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b":/.-_[]".contains(&byte));
        ensure!(is_plain(url) && is_plain(&account.region), "the site sent an invalid endpoint or region");
        let uri: Uri = url.parse().context("read the endpoint of the site")?;
        let is_https = uri.scheme_str() == Some("https");
        let (host, port) = (
            uri.host().unwrap_or_default().to_owned(),
            uri.port_u16().unwrap_or(if is_https { 443 } else { 80 }),
        );
        Ok(Self { url, region: &account.region, host, port, is_https })
    }
}

impl ClientConfigArguments {
    pub(super) async fn run(self, out: &Output) -> anyhow::Result<()> {
        let name = &self.name;
        let is_plain = !name.is_empty()
            && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        ensure!(is_plain, "the name must consist of letters, digits, - and _");
        let login = self.file.load()?;
        let account = login.call(&GetAccount {}).await?;
        let endpoint = Endpoint::of(&account.s3_url, &account)?;
        let create_key = async |client: &str| {
            login
                .call(&CreateOwnKey {
                    name: client.to_owned(),
                    lifetime_s: Some(self.lifetime),
                    scope: Vec::new(),
                })
                .await
        };
        let (text, key) = match self.client {
            ClientKind::Aws => (aws(name, &endpoint, &login)?, None),
            ClientKind::Rclone => (rclone(name, &endpoint, &login), None),
            ClientKind::S3cmd => with_key(create_key("s3cmd").await?, |key| s3cmd(&endpoint, &login, key)),
            ClientKind::Root => with_key(create_key("root").await?, |key| grid_config::root(&endpoint, key)),
            ClientKind::Gfal => with_key(create_key("gfal").await?, |key| grid_config::gfal(&endpoint, key)),
            ClientKind::Dirac => {
                (grid_config::dirac(name, &grid_port(&account)?, &self.area(&account)?), None)
            }
            ClientKind::Rucio => (
                grid_config::rucio(
                    name,
                    &grid_port(&account)?,
                    &self.area(&account)?,
                    &account.token_base_paths,
                ),
                None,
            ),
            ClientKind::Cyberduck => {
                let key = create_key("cyberduck").await?;
                eprint!(
                    "Open the file with Cyberduck, and enter this key when it asks:\n{}",
                    created_text(&key)
                );
                (cyberduck(name, &endpoint, &key), Some(key))
            }
        };
        out.print(&Configuration { text, key }, |configuration| configuration.text.clone())
    }

    /// The path of a storage element, without slashes at its ends.
    fn area(&self, account: &Account) -> anyhow::Result<String> {
        let example = || format!("--path {}", account.user.buckets.last().map_or("BUCKET", String::as_str));
        let path =
            self.path.as_ref().with_context(|| format!("name the bucket to use, as in {}", example()))?;
        let path = path.trim_start_matches("s3://").trim_matches('/');
        let is_plain = path.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"/.-_".contains(&byte));
        ensure!(is_plain && !path.is_empty(), "the path must consist of letters, digits and / . - _");
        Ok(path.to_owned())
    }
}

fn grid_port(account: &Account) -> anyhow::Result<Endpoint<'_>> {
    let url =
        account.grid_url.as_ref().context("this site has no grid port; its operators can set grid.listen")?;
    Endpoint::of(url, account)
}

/// A configuration that contains the secret of a new key.
fn with_key(key: KeyCreated, write: impl FnOnce(&KeyCreated) -> String) -> (String, Option<KeyCreated>) {
    eprintln!("The configuration contains the new access key {}. Keep the file private.", key.access_key);
    (write(&key), Some(key))
}

/// A line that names the site's own CA, if there is one.
fn ca_line(login: &Login, setting: &str) -> String {
    login.ca_path().map(|path| format!("{setting}{}\n", path.display())).unwrap_or_default()
}

fn aws(name: &str, endpoint: &Endpoint<'_>, login: &Login) -> anyhow::Result<String> {
    let section = if name == "default" { name.to_owned() } else { format!("profile {name}") };
    Ok(format!(
        "\n[{section}]\nendpoint_url = {}\nregion = {}\ncredential_process = {}\n{}s3 =\n    addressing_style = path\n",
        endpoint.url,
        endpoint.region,
        login.credential_process()?,
        ca_line(login, "ca_bundle = "),
    ))
}

fn rclone(name: &str, endpoint: &Endpoint<'_>, login: &Login) -> String {
    // Without `no_check_bucket`, rclone tries to create a group's bucket before each upload, and fails.
    format!(
        "\n[{name}]\ntype = s3\nprovider = Other\nendpoint = {}\nregion = {}\nenv_auth = true\n\
         shared_credentials_file = {}\nprofile = default\nacl = bucket-owner-full-control\nbucket_acl = private\n\
         no_check_bucket = true\n{}",
        endpoint.url,
        endpoint.region,
        login.aws_config_path().display(),
        ca_line(login, "# Run rclone with --ca-cert "),
    )
}

fn s3cmd(endpoint: &Endpoint<'_>, login: &Login, key: &KeyCreated) -> String {
    let host = endpoint.url.split_once("://").map_or(endpoint.url, |(_, host)| host);
    format!(
        "[default]\naccess_key = {}\nsecret_key = {}\nhost_base = {host}\nhost_bucket = {host}\nbucket_location = {}\n\
         use_https = {}\n{}",
        key.access_key,
        key.secret_key,
        endpoint.region,
        if endpoint.is_https { "True" } else { "False" },
        ca_line(login, "ca_certs_file = "),
    )
}

fn cyberduck(name: &str, endpoint: &Endpoint<'_>, key: &KeyCreated) -> String {
    let (vendor, port) = (format!("mucura-{name}"), endpoint.port.to_string());
    let settings = [
        ("Protocol", "s3"),
        ("Vendor", &vendor),
        ("Description", name),
        ("Scheme", if endpoint.is_https { "https" } else { "http" }),
        ("Default Hostname", &endpoint.host),
        ("Default Port", &port),
        ("Default Nickname", name),
        ("Region", endpoint.region),
        ("Username Placeholder", &key.access_key),
    ];
    let settings =
        settings.map(|(key, value)| format!("    <key>{key}</key>\n    <string>{value}</string>\n")).concat();
    format!(
        "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n<plist version=\"1.0\">\n  <dict>\n{settings}    <key>Properties</key>\n    \
         <array>\n      <string>s3.bucket.virtualhost.disable=true</string>\n    </array>\n  </dict>\n</plist>\n"
    )
}

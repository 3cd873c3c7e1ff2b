//! `mucuractl credentials`: prints temporary credentials for the `credential_process` of AWS SDKs.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use clap::Args;
use mucura_admin_api::self_service::{
    Credentials, GetAccount, GetCredentials, GridError, ProcessCredentials,
};
use mucura_admin_api::{ClientError, ErrorCode};
use mucura_s3_wire::time::parse_amz_date;
use ring::digest::{SHA256, digest};
use serde::{Deserialize, Serialize};
use serde_json::json;
use tokio::time::timeout;

use super::login_file::{LoginArgument, write_private};
use super::proxy::Proxy;
use crate::clock::now_ms;
use crate::output::Output;
use crate::text_file;
use crate::units::parse_lifetime;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl credentials
  mucuractl credentials --lifetime 12h --env > job.env
  mucuractl credentials --proxy $X509_USER_PROXY --grid-url https://grid.example.org:8443

`mucuractl client-config aws` prints the line of ~/.aws/config that runs this command.";

/// With less than 15 minutes left, boto3 runs this command for every request.
const RENEW_BEFORE_MS: u64 = 20 * 60_000;
const USABLE_MS: u64 = 60_000;
/// The site can end credentials early, as when it rotates its key, and S3 clients do not tell this program. So older
/// credentials are used only while the site does not respond.
const TRUSTED_FOR: Duration = Duration::from_secs(20);
const RENEWAL_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Args)]
pub(crate) struct CredentialsArguments {
    /// Get new credentials that are valid for this long, from 15m to 12h. The default is 1h.
    #[arg(long, value_name = "DURATION", value_parser = parse_lifetime)]
    lifetime: Option<u64>,
    /// Print shell commands that give AWS clients the endpoint and the credentials, for a job.
    #[arg(long)]
    env: bool,
    /// Authenticate with this grid proxy instead of a login. The credentials never outlive it.
    #[arg(long, value_name = "FILE")]
    proxy: Option<PathBuf>,
    /// The grid port of the site, for --proxy. The default is that of the site of the login.
    #[arg(long, value_name = "URL", env = "MUCURA_GRID_URL")]
    grid_url: Option<String>,
    #[command(flatten)]
    file: LoginArgument,
}

#[derive(Serialize, Deserialize)]
struct Cache {
    /// The access key of the login that the credentials came from.
    login: String,
    credentials: Credentials,
}

impl CredentialsArguments {
    pub(super) async fn run(self) -> anyhow::Result<()> {
        let (credentials, endpoint) = match &self.proxy {
            Some(path) => {
                let found = self.get_with_proxy(path).await?;
                let credentials = Credentials {
                    access_key: found.access_key_id,
                    secret_key: found.secret_access_key,
                    session_token: found.session_token,
                    expires: found.expiration,
                };
                (credentials, Some((found.endpoint_url, found.region)))
            }
            None => (self.get().await?, None),
        };
        let Credentials { access_key, secret_key, session_token, expires } = &credentials;
        let document = json!({
            "Version": 1,
            "AccessKeyId": access_key,
            "SecretAccessKey": secret_key,
            "SessionToken": session_token,
            "Expiration": expires,
        });
        if !self.env {
            return Output::new(true).print(&document, |_| String::new());
        }
        let (s3_url, region) = match endpoint {
            Some(endpoint) => endpoint,
            None => self
                .file
                .load()?
                .call(&GetAccount {})
                .await
                .map(|account| (account.s3_url, account.region))?,
        };
        let values = [
            ("AWS_ENDPOINT_URL", &s3_url),
            ("AWS_DEFAULT_REGION", &region),
            ("AWS_ACCESS_KEY_ID", access_key),
            ("AWS_SECRET_ACCESS_KEY", secret_key),
            ("AWS_SESSION_TOKEN", session_token),
        ];
        let export =
            |(name, value): (&str, &String)| format!("export {name}='{}'\n", value.replace('\'', ""));
        Output::new(false).print(&document, |_| values.map(export).concat())
    }

    fn lifetime_s(&self) -> anyhow::Result<Option<u32>> {
        self.lifetime.map(u32::try_from).transpose().context("the lifetime can be at most 12h")
    }

    async fn grid_url(&self) -> anyhow::Result<String> {
        if let Some(url) = &self.grid_url {
            return Ok(url.clone());
        }
        let login = self
            .file
            .load()
            .ok()
            .context("name the grid port of the site with --grid-url or MUCURA_GRID_URL")?;
        login.call(&GetAccount {}).await?.grid_url.context("this site does not accept certificates")
    }

    async fn get_with_proxy(&self, path: &Path) -> anyhow::Result<ProcessCredentials> {
        let (proxy, url) = (Proxy::read(path)?, self.grid_url().await?);
        // A new proxy may have other roles, so the cache counts only for the same file contents.
        let source = digest(&SHA256, format!("{url} {}", proxy.pem).as_bytes()).as_ref().to_vec();
        let cache_path = self.file.path().ok().filter(|_| self.lifetime.is_none());
        let cache_path = cache_path.map(|login| login.with_file_name("proxy.cache"));
        let cache = cache_path.as_ref().and_then(|path| text_file::read(path).ok());
        let cached = cache.and_then(|text| serde_json::from_str::<(Vec<u8>, ProcessCredentials)>(&text).ok());
        let cached = cached.filter(|(from, _)| *from == source).map(|(_, credentials)| credentials);
        let lasting = |ms: u64| cached.clone().filter(|cached| left_ms(&cached.expiration) > ms);
        if let Some(cached) =
            lasting(RENEW_BEFORE_MS).filter(|_| cache_path.as_deref().is_some_and(is_recent))
        {
            return Ok(cached);
        }
        let own_ca = self.file.load().ok().and_then(|login| login.stored.ca);
        let client = proxy.client(&url, own_ca.as_deref())?;
        match renew(client.credentials(self.lifetime_s()?), lasting(RENEW_BEFORE_MS)).await {
            Ok(credentials) => {
                if let Some(path) = &cache_path {
                    write_private(path, &serde_json::to_string(&(source, &credentials))?).ok();
                }
                Ok(credentials)
            }
            Err(error @ GridError::Refused { status, .. }) if status.is_client_error() => Err(error.into()),
            Err(error) => lasting(USABLE_MS).ok_or_else(|| error.into()),
        }
    }

    async fn get(&self) -> anyhow::Result<Credentials> {
        let login = self.file.load()?;
        let login_key = login.stored.token.split('.').next().unwrap_or_default().to_owned();
        let cache = text_file::read(&login.cache_path())
            .ok()
            .and_then(|text| serde_json::from_str::<Cache>(&text).ok());
        let cached = cache
            .filter(|cache| cache.login == login_key && self.lifetime.is_none())
            .map(|cache| cache.credentials);
        let lasting = |ms: u64| cached.clone().filter(|cached| left_ms(&cached.expires) > ms);
        if let Some(cached) = lasting(RENEW_BEFORE_MS).filter(|_| is_recent(&login.cache_path())) {
            return Ok(cached);
        }
        let request = GetCredentials { lifetime_s: self.lifetime_s()? };
        match renew(login.try_call(&request), lasting(RENEW_BEFORE_MS)).await {
            Ok(credentials) => {
                if self.lifetime.is_none() {
                    // Without a cache, as in a read-only home directory, each call asks the site.
                    let cache = Cache { login: login_key, credentials: credentials.clone() };
                    write_private(&login.cache_path(), &serde_json::to_string(&cache)?).ok();
                }
                Ok(credentials)
            }
            Err(ClientError::Refused(refusal))
                if [ErrorCode::NotSignedIn, ErrorCode::AccessDenied].contains(&refusal.code) =>
            {
                Err(login.explain(refusal.into()))
            }
            // A running transfer goes on while the console is unreachable for a moment.
            Err(error) => lasting(USABLE_MS).ok_or_else(|| login.explain(error)),
        }
    }
}

fn is_recent(cache: &Path) -> bool {
    let written = cache.metadata().and_then(|file| file.modified());
    // The clock of a file server can be ahead.
    written.is_ok_and(|time| time.elapsed().unwrap_or_else(|ahead| ahead.duration()) < TRUSTED_FOR)
}

/// Waits only briefly for new credentials if the cached ones would do.
async fn renew<T, E>(request: impl Future<Output = Result<T, E>>, cached: Option<T>) -> Result<T, E> {
    match cached {
        Some(cached) => timeout(RENEWAL_TIMEOUT, request).await.unwrap_or(Ok(cached)),
        None => request.await,
    }
}

fn left_ms(expires: &str) -> u64 {
    parse_amz_date(&expires.replace(['-', ':'], "")).unwrap_or(0).saturating_sub(now_ms())
}

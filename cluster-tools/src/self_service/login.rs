//! `mucuractl login` and `mucuractl logout`.

use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context as _, bail};
use clap::Args;
use mucura_admin_api::self_service::{DeviceCode, DeviceToken, Done, GetAccount, SelfServiceClient, SignOut};
use mucura_admin_api::{ClientError, ErrorCode};
use mucura_types::text::escape;
use tokio::time::{Instant, sleep};

use super::login_file::{Login, LoginArgument, StoredLogin};
use super::proxy::Proxy;
use crate::clock::now_ms;
use crate::commands::accounts::list;
use crate::output::Output;
use crate::text_file;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl login https://console.example.org
  mucuractl login https://console.example.org --proxy $X509_USER_PROXY
  mucuractl login

The command shows a code, which you type into the site's page after signing in there.";

#[derive(Debug, Args)]
pub(crate) struct LoginArguments {
    /// The address of the site's console. The default is that of the last login.
    url: Option<String>,
    /// PEM file with the site's CA, if this computer does not trust it yet.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Sign in with this grid proxy instead of a browser. It must not be a limited one.
    #[arg(long, value_name = "FILE")]
    proxy: Option<PathBuf>,
    #[command(flatten)]
    file: LoginArgument,
}

impl LoginArguments {
    pub(super) async fn run(self, out: &Output) -> anyhow::Result<()> {
        let (path, previous) = (self.file.path()?, self.file.load().ok());
        let url = self.url.or_else(|| Some(previous.as_ref()?.stored.url.clone()));
        let url = url
            .context("name the console of your site, as in `mucuractl login https://console.example.org`")?;
        let url = if url.contains("://") { url } else { format!("https://{url}") };
        let ca = match &self.ca_file {
            Some(path) => Some(text_file::read(path).with_context(|| format!("read {}", path.display()))?),
            None => previous
                .filter(|previous| url.starts_with(&previous.stored.url))
                .and_then(|previous| previous.stored.ca),
        };
        let client = SelfServiceClient::new(&url, ca.as_deref())?;
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        let code = client.begin_login(host.trim()).await?;
        match &self.proxy {
            Some(path) => {
                let url = code.grid_url.as_deref().context("this site does not accept certificates")?;
                Proxy::read(path)?.client(url, ca.as_deref())?.confirm_login(&code.user_code).await?;
            }
            None => eprintln!(
                "Open {} in a browser on any machine, sign in, and type this code:\n\n    {}\n\nWaiting for up to {} minutes...",
                escape(&code.verification_uri),
                escape(&code.user_code),
                code.expires_in / 60
            ),
        }
        let (token, lifetime_s) = wait_for_token(&client, &code).await?;
        let expires_ms = now_ms().saturating_add(lifetime_s.saturating_mul(1000));
        let login =
            Login { path, stored: StoredLogin { url: client.url().to_owned(), token, expires_ms, ca } };
        login.save()?;
        let warnings = login.quota_warnings().await;
        out.print(&login.call(&GetAccount {}).await?, |account| {
            format!(
                "Signed in as {} at {} for {} days. Your buckets: {}\nNext, configure a client: mucuractl client-config --help\n{warnings}",
                account.user.name,
                account.site,
                lifetime_s / 86_400,
                list(&account.user.buckets)
            )
        })
    }
}

/// Returns the login key and its lifetime in seconds.
async fn wait_for_token(client: &SelfServiceClient, code: &DeviceCode) -> anyhow::Result<(String, u64)> {
    let end = Instant::now() + Duration::from_secs(code.expires_in.min(3600));
    let mut problem = "the code was not confirmed in time".to_owned();
    while Instant::now() < end {
        sleep(Duration::from_secs(code.interval.clamp(1, 60))).await;
        match client.poll_login(code).await {
            Ok(DeviceToken::Issued { access_token, expires_in, .. }) => {
                return Ok((access_token, expires_in));
            }
            Ok(DeviceToken::Failed { error, error_description }) => match error.as_str() {
                "authorization_pending" | "slow_down" | "temporarily_unavailable" => {
                    problem = error_description
                }
                _ => bail!("{error_description}; run `mucuractl login` again"),
            },
            // A node may restart while the person signs in.
            Err(error) => problem = error.to_string(),
        }
    }
    bail!("{problem}; run `mucuractl login` again")
}

pub(super) async fn log_out(file: &LoginArgument, out: &Output) -> anyhow::Result<()> {
    let login = file.load()?;
    match login.try_call(&SignOut {}).await {
        Ok(_) => {}
        Err(ClientError::Refused(refusal)) if refusal.code == ErrorCode::NotSignedIn => {}
        Err(error) => {
            return Err(login
                .explain(error)
                .context("the login is still valid, as the site could not revoke it"));
        }
    }
    login.remove()?;
    out.print(&Done {}, |_| "This computer is signed out.\n".to_owned())
}

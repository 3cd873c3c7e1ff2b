//! `mucuractl credentials`: prints temporary credentials for the `credential_process` of AWS SDKs.

use anyhow::Context as _;
use clap::Args;
use mucura_admin_api::self_service::{Credentials, GetAccount, GetCredentials};
use mucura_admin_api::{ClientError, ErrorCode};
use mucura_s3_wire::time::parse_amz_date;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::login_file::{LoginArgument, write_private};
use crate::clock::now_ms;
use crate::output::Output;
use crate::text_file;
use crate::units::parse_lifetime;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl credentials
  mucuractl credentials --lifetime 12h --env > job.env

`mucuractl client-config aws` prints the line of ~/.aws/config that runs this command.";

/// With less than 15 minutes left, boto3 runs this command for every request.
const RENEW_BEFORE_MS: u64 = 20 * 60_000;
const USABLE_MS: u64 = 60_000;

#[derive(Debug, Args)]
pub(crate) struct CredentialsArguments {
    /// Get new credentials that are valid for this long, from 15m to 12h. The default is 1h.
    #[arg(long, value_name = "DURATION", value_parser = parse_lifetime)]
    lifetime: Option<u64>,
    /// Print shell commands that give AWS clients the endpoint and the credentials, for a job.
    #[arg(long)]
    env: bool,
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
        let credentials = self.get().await?;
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
        let account = self.file.load()?.call(&GetAccount {}).await?;
        let values = [
            ("AWS_ENDPOINT_URL", &account.s3_url),
            ("AWS_DEFAULT_REGION", &account.region),
            ("AWS_ACCESS_KEY_ID", access_key),
            ("AWS_SECRET_ACCESS_KEY", secret_key),
            ("AWS_SESSION_TOKEN", session_token),
        ];
        let export =
            |(name, value): (&str, &String)| format!("export {name}='{}'\n", value.replace('\'', ""));
        Output::new(false).print(&document, |_| values.map(export).concat())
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
        let lasting = |ms: u64| cached.clone().filter(|cached| left_ms(cached) > ms);
        if let Some(cached) = lasting(RENEW_BEFORE_MS) {
            return Ok(cached);
        }
        let lifetime_s =
            self.lifetime.map(u32::try_from).transpose().context("the lifetime can be at most 12h")?;
        match login.try_call(&GetCredentials { lifetime_s }).await {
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

fn left_ms(credentials: &Credentials) -> u64 {
    parse_amz_date(&credentials.expires.replace(['-', ':'], "")).unwrap_or(0).saturating_sub(now_ms())
}

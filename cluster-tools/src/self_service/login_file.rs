//! The files of a login, which only their owner can read.

use std::fs::{DirBuilder, OpenOptions};
use std::io::{ErrorKind, Write as _};
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow, bail};
use clap::Args;
use mucura_admin_api::self_service::SelfServiceClient;
use mucura_admin_api::self_service::storage::GetOwnUsage;
use mucura_admin_api::{Call, ClientError, ErrorCode};
use serde::{Deserialize, Serialize};

use crate::access::config_dir;
use crate::clock::now_ms;
use crate::commands::quotas::warnings;
use crate::text_file;

#[derive(Debug, Args)]
pub(crate) struct LoginArgument {
    /// The file of the login, for people with several accounts. The default is ~/.config/mucura/login.json.
    #[arg(long, global = true, value_name = "FILE", env = "MUCURA_LOGIN")]
    login_file: Option<PathBuf>,
}

impl LoginArgument {
    pub(super) fn path(&self) -> anyhow::Result<PathBuf> {
        let path = self.login_file.clone().or_else(|| Some(config_dir()?.join("login.json")));
        Ok(std::path::absolute(path.context("HOME is not set; name a file with --login-file")?)?)
    }

    pub(super) fn load(&self) -> anyhow::Result<Login> {
        let path = self.path()?;
        if !path.exists() {
            bail!("you are not signed in; run `mucuractl login URL` with the address of your site's console");
        }
        let text = text_file::read(&path).with_context(|| format!("read {}", path.display()))?;
        // The parser's own message could quote the key.
        let stored = serde_json::from_str(&text);
        let stored =
            stored.map_err(|_| anyhow!("{} is corrupt; run `mucuractl login URL` again", path.display()))?;
        Ok(Login { path, stored })
    }
}

/// The contents of the login file.
#[derive(Serialize, Deserialize)]
pub(super) struct StoredLogin {
    pub(super) url: String,
    pub(super) token: String,
    pub(super) expires_ms: u64,
    /// The certificate of the site's own CA, if one was given.
    pub(super) ca: Option<String>,
}

pub(super) struct Login {
    pub(super) path: PathBuf,
    pub(super) stored: StoredLogin,
}

impl Login {
    /// The last temporary credentials.
    pub(super) fn cache_path(&self) -> PathBuf {
        self.path.with_added_extension("cache")
    }

    /// An AWS configuration with `credential_process`, to which rclone is pointed.
    pub(super) fn aws_config_path(&self) -> PathBuf {
        self.path.with_added_extension("aws")
    }

    /// The site's CA as a file, for S3 clients.
    pub(super) fn ca_path(&self) -> Option<PathBuf> {
        self.stored.ca.as_ref().map(|_| self.path.with_added_extension("ca.pem"))
    }

    /// The command that prints credentials. Its paths are absolute, because clients run it with any `PATH`.
    pub(super) fn credential_process(&self) -> anyhow::Result<String> {
        let program = std::env::current_exe().context("find this program")?;
        Ok(format!("{} credentials --login-file {}", quoted(&program)?, quoted(&self.path)?))
    }

    pub(super) fn save(&self) -> anyhow::Result<()> {
        remove(&self.cache_path())?;
        if let (Some(path), Some(ca)) = (self.ca_path(), &self.stored.ca) {
            write_private(&path, ca)?;
        }
        write_private(
            &self.aws_config_path(),
            &format!("[default]\ncredential_process = {}\n", self.credential_process()?),
        )?;
        write_private(&self.path, &serde_json::to_string_pretty(&self.stored)?)
    }

    pub(super) fn remove(&self) -> anyhow::Result<()> {
        [self.cache_path(), self.aws_config_path(), self.path.clone()]
            .iter()
            .try_for_each(|path| remove(path))
    }

    pub(super) async fn try_call<C: Call>(&self, request: &C) -> Result<C::Answer, ClientError> {
        let mut client = SelfServiceClient::new(&self.stored.url, self.stored.ca.as_deref())?;
        client.bearer = Some(self.stored.token.clone());
        client.call(request).await
    }

    pub(super) async fn call<C: Call>(&self, request: &C) -> anyhow::Result<C::Answer> {
        self.try_call(request).await.map_err(|error| self.explain(error))
    }

    /// The warnings about quotas that are nearly used up. It is empty if the site cannot tell, as before an upgrade.
    pub(super) async fn quota_warnings(&self) -> String {
        self.try_call(&GetOwnUsage {}).await.map(|own| warnings(&own.quotas)).unwrap_or_default()
    }

    pub(super) fn explain(&self, error: ClientError) -> anyhow::Error {
        match error {
            ClientError::Refused(refusal) if refusal.code == ErrorCode::NotSignedIn => {
                let how = if now_ms() >= self.stored.expires_ms {
                    "has expired"
                } else {
                    "was revoked or disabled"
                };
                anyhow!("your login {how}; run `mucuractl login {}`", self.stored.url)
            }
            ClientError::Refused(refusal) => anyhow!(refusal.message),
            other => other.into(),
        }
    }
}

/// SDKs split the command as a shell does, and some hand it to one.
fn quoted(path: &Path) -> anyhow::Result<String> {
    let text =
        path.to_str().filter(|text| !text.contains(|c: char| c.is_control() || "\"$`\\#;".contains(c)));
    let text = text.with_context(|| {
        format!("the path {} has a character that ~/.aws/config cannot hold", path.display())
    })?;
    let is_plain = text.chars().all(|c| c.is_alphanumeric() || "/._-+".contains(c));
    Ok(if is_plain { text.to_owned() } else { format!("\"{text}\"") })
}

fn remove(path: &Path) -> anyhow::Result<()> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            Err(error).with_context(|| format!("remove {}", path.display()))
        }
        _ => Ok(()),
    }
}

/// Replaces a file as a whole, so that programs which run at the same time never read half of it.
pub(super) fn write_private(path: &Path, text: &str) -> anyhow::Result<()> {
    let temporary = path.with_added_extension(format!("{}-{}.new", std::process::id(), now_ms()));
    let write = || {
        DirBuilder::new().recursive(true).mode(0o700).create(path.parent().unwrap_or(path))?;
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
        file.write_all(text.as_bytes())?;
        file.sync_all()?;
        std::fs::rename(&temporary, path)
    };
    write()
        .inspect_err(|_| drop(std::fs::remove_file(&temporary)))
        .with_context(|| format!("write {}", path.display()))
}

//! `mucuractl webhook`: lists, adds and removes URLs that events of buckets are sent to.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::events::{QueueKind, ShareTarget};
use mucura_admin_api::calls::webhooks::{AddWebhook, ListWebhooks, RemoveWebhook, UpdateWebhook, Webhook};

use crate::commands::events::or_nobody;
use crate::output::Output;
use crate::table::{Table, yes_or_no};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl webhook add audit http://10.0.0.9:8080/events --secret-file /root/audit.secret
  mucuractl webhook share audit alice bob
  mucuractl webhook list
  mucuractl webhook remove audit";

const SECRET_BYTES_MAX: usize = 256;

#[derive(Debug, Subcommand)]
pub(crate) enum WebhookCommand {
    /// Adds a webhook: a URL to which buckets can send notifications.
    Add {
        /// Name of the webhook, which must be unique.
        name: String,
        /// URL to which the site posts events, http or https.
        url: String,
        /// File with the secret with which the site signs its requests.
        #[arg(long, value_name = "FILE")]
        secret_file: Option<PathBuf>,
        /// User whose buckets may send events to the webhook, in addition to the root user. May be repeated;
        /// `*` means all users.
        #[arg(long = "user", value_name = "USER")]
        users: Vec<String>,
    },
    /// Replaces the URL and the secret of a webhook, and keeps its undelivered events.
    Update {
        /// Name of the webhook.
        name: String,
        /// The new URL.
        url: String,
        /// File with the secret with which the site signs its requests.
        #[arg(long, value_name = "FILE", required_unless_present = "unsigned")]
        secret_file: Option<PathBuf>,
        /// Do not sign requests.
        #[arg(long, conflicts_with = "secret_file")]
        unsigned: bool,
    },
    /// Sets the users whose buckets may send events to a webhook, in addition to the root user.
    Share {
        /// Name of the webhook.
        name: String,
        /// Names of all these users; `*` means every user. Without names, only the root user's buckets may.
        users: Vec<String>,
    },
    /// Lists all webhooks.
    List,
    /// Removes a webhook and discards its undelivered events.
    Remove {
        /// Name of the webhook.
        name: String,
    },
}

impl WebhookCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Share { name, users } => {
                let shared = client.call(&ShareTarget { kind: QueueKind::Webhook, name, users }).await?;
                out.print(&shared, |shared| format!("Shared with: {}\n", or_nobody(&shared.users)))
            }
            Self::Add { name, url, secret_file, users } => {
                let secret = secret_file.map(|path| read_secret(&path)).transpose()?;
                let added =
                    client.call(&AddWebhook { name, url, secret, users: Some(users), created: None }).await?;
                out.print(&added, |added| {
                    format!(
                        "Webhook {} is added. Notification configurations refer to it by its ARN:\n{}\n",
                        added.name, added.arn
                    )
                })
            }
            Self::Update { name, url, secret_file, .. } => {
                let secret = secret_file.map(|path| read_secret(&path)).transpose()?;
                out.print(&client.call(&UpdateWebhook { name, url, secret }).await?, |all| {
                    table(&all.webhooks).to_string()
                })
            }
            Self::List => {
                let webhooks = client.call(&ListWebhooks {}).await?;
                out.print(&webhooks, |answer| table(&answer.webhooks).to_string())
            }
            Self::Remove { name } => {
                let removed = client.call(&RemoveWebhook { name }).await?;
                out.print(&removed, |removed| format!("Webhook {} is removed.\n", removed.deleted))
            }
        }
    }
}

fn table(webhooks: &[Webhook]) -> Table {
    let mut table = Table::new(&["NAME", "URL", "SIGNED", "CREATED"]);
    for webhook in webhooks {
        let signed = yes_or_no(webhook.signed);
        table.row([webhook.name.clone(), webhook.url.clone(), signed, webhook.created.clone()]);
    }
    table
}

/// Reads a secret from a file, without the end of its line.
pub(super) fn read_secret(path: &Path) -> anyhow::Result<String> {
    let text = crate::text_file::read(path).with_context(|| format!("read {}", path.display()))?;
    let secret = text.trim_end_matches('\n');
    if !(1..=SECRET_BYTES_MAX).contains(&secret.len()) {
        bail!("{} must contain a secret of 1 to {SECRET_BYTES_MAX} bytes", path.display());
    }
    Ok(secret.to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_one_line_of_a_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("secret");
        for text in ["s3 cret\n", "\u{feff}s3 cret\r\n"] {
            std::fs::write(&path, text).unwrap();
            assert_eq!(read_secret(&path).unwrap(), "s3 cret");
        }
        for text in ["", "\n", &"x".repeat(257)] {
            std::fs::write(&path, text).unwrap();
            assert!(read_secret(&path).is_err(), "{text:?}");
        }
    }
}

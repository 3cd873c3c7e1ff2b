//! `mucuractl key`: lists, creates, disables and deletes access keys of users.

use clap::Subcommand;
use mucura_admin_api::Client;
use mucura_admin_api::calls::keys::{CreateKey, DeleteKey, Key, ListKeys, SetKeyEnabled};

use crate::output::Output;
use crate::table::{Table, yes_or_no};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl key create alice
  mucuractl key list alice
  mucuractl key disable MUCABCDEFGHIJKLMNOPQ";

#[derive(Debug, Subcommand)]
pub(crate) enum KeyCommand {
    /// Creates another access key for a user. The secret key cannot be printed again later.
    Create {
        /// Name or ID of the user.
        user: String,
    },
    /// Lists the access keys of a user.
    List {
        /// Name or ID of the user.
        user: String,
    },
    /// Deletes an access key.
    Delete { access_key: String },
    /// Disables an access key: requests that are signed with it are rejected until it is enabled again.
    Disable { access_key: String },
    /// Enables a disabled access key again.
    Enable { access_key: String },
}

impl KeyCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Create { user } => {
                let created = client.call(&CreateKey { user }).await?;
                out.print(&created, |created| secret_text(&created.access_key, &created.secret_key))
            }
            Self::List { user } => {
                let keys = client.call(&ListKeys { user }).await?;
                out.print(&keys, |answer| table(&answer.keys).to_string())
            }
            Self::Delete { access_key } => {
                let deleted = client.call(&DeleteKey { access_key }).await?;
                out.print(&deleted, |deleted| format!("Key {} is deleted.\n", deleted.deleted))
            }
            Self::Disable { access_key } => set_enabled(client, access_key, false, out).await,
            Self::Enable { access_key } => set_enabled(client, access_key, true, out).await,
        }
    }
}

async fn set_enabled(client: &Client, access_key: String, enabled: bool, out: &Output) -> anyhow::Result<()> {
    let set = client.call(&SetKeyEnabled { access_key, enabled }).await?;
    let state = if enabled { "enabled" } else { "disabled" };
    out.print(&set, |set| format!("Key {} is {state}.\n", set.access_key))
}

fn table(keys: &[Key]) -> Table {
    let mut table = Table::new(&["ACCESS KEY", "ENABLED", "CREATED"]);
    for key in keys {
        table.row([key.access_key.clone(), yes_or_no(key.enabled), key.created.clone()]);
    }
    table
}

/// Writes a new key pair, with the warning that the secret key cannot be had again.
pub(super) fn secret_text(access_key: &str, secret_key: &str) -> String {
    format!("access key  {access_key}\nsecret key  {secret_key}\nThe secret key is not shown again.\n")
}

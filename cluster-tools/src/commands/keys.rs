//! `mucuractl key`: lists, creates, disables and deletes access keys of users.

use clap::{Args, Subcommand};
use mucura_admin_api::Client;
use mucura_admin_api::calls::keys::{
    CreateKey, DeleteKey, Key, KeyCreated, ListKeys, ScopePart, SetKeyEnabled,
};

use crate::output::Output;
use crate::table::{Table, or_dash, yes_or_no};
use crate::units::parse_lifetime;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl key create alice
  mucuractl key create alice --name jobs --lifetime 30d --read runs/2026/ --write user-alice/out/
  mucuractl key list alice
  mucuractl key disable MUCABCDEFGHIJKLMNOPQ";

#[derive(Debug, Subcommand)]
pub(crate) enum KeyCommand {
    /// Creates another access key for a user. The secret key cannot be printed again later.
    Create {
        /// Name or ID of the user.
        user: String,
        /// A name that says what the key is for.
        #[arg(long)]
        name: Option<String>,
        #[command(flatten)]
        limits: KeyLimits,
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

/// The expiry and the scope of a new key.
#[derive(Debug, Args)]
pub(crate) struct KeyLimits {
    /// Time after which the key expires, such as 30d. By default it never does.
    #[arg(long, value_name = "DURATION", value_parser = parse_lifetime)]
    pub(crate) lifetime: Option<u64>,
    /// Limit the key, and let it list and read here; may be given several times. The bucket * means all.
    #[arg(long, value_name = "BUCKET[/PREFIX]")]
    read: Vec<String>,
    /// Limit the key, and let it write and delete here; may be given several times.
    #[arg(long, value_name = "BUCKET[/PREFIX]")]
    write: Vec<String>,
}

impl KeyLimits {
    pub(crate) fn scope(&self) -> Vec<ScopePart> {
        let mut places: Vec<&String> = self.read.iter().chain(&self.write).collect();
        places.sort();
        places.dedup();
        let part = |place: &String| {
            let path = place.strip_prefix("s3://").unwrap_or(place);
            let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
            let (read, write) = (self.read.contains(place), self.write.contains(place));
            ScopePart { bucket: bucket.to_owned(), prefix: prefix.to_owned(), read, write }
        };
        places.into_iter().map(part).collect()
    }
}

impl KeyCommand {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        match self {
            Self::Create { user, name, limits } => {
                let request = CreateKey { user, name, lifetime_s: limits.lifetime, scope: limits.scope() };
                out.print(&client.call(&request).await?, created_text)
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

pub(crate) fn table(keys: &[Key]) -> Table {
    let mut table =
        Table::new(&["ACCESS KEY", "ENABLED", "CREATED", "NAME", "EXPIRES", "LAST USED", "SCOPE"]);
    let day = |time: &Option<String>| or_dash(time.as_ref().and_then(|time| time.get(..10)));
    for key in keys {
        let scope = if key.login { "mucuractl login".to_owned() } else { scope_text(&key.scope) };
        let (access_key, created) = (key.access_key.clone(), key.created.clone());
        table.row([
            access_key,
            yes_or_no(key.enabled),
            created,
            key.name.clone(),
            day(&key.expires),
            day(&key.last_used),
            scope,
        ]);
    }
    table
}

pub(crate) fn scope_text(scope: &[ScopePart]) -> String {
    let part = |part: &ScopePart| {
        let verbs = match (part.read, part.write) {
            (true, true) => "read and write",
            (true, false) => "read",
            (false, _) => "write",
        };
        format!("{verbs} {}/{}", part.bucket, part.prefix)
    };
    if scope.is_empty() { "unlimited".to_owned() } else { Vec::from_iter(scope.iter().map(part)).join(", ") }
}

pub(crate) fn created_text(created: &KeyCreated) -> String {
    let expiry = created.expires.as_ref().map(|expires| format!("The key expires at {expires}.\n"));
    secret_text(&created.access_key, &created.secret_key) + &expiry.unwrap_or_default()
}

/// Writes a new key pair, with the warning that the secret key cannot be had again.
pub(super) fn secret_text(access_key: &str, secret_key: &str) -> String {
    format!("access key  {access_key}\nsecret key  {secret_key}\nThe secret key is not shown again.\n")
}

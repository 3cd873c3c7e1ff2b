//! `mucuractl import users`.

use std::path::PathBuf;

use anyhow::Context as _;
use mucura_admin_api::calls::imports::{ImportEvents, ImportUser};
use mucura_admin_api::calls::webhooks::AddWebhook;
use mucura_admin_api::{Client, ClientError, ErrorCode};
use serde::Serialize;

use super::user_files::Accounts;
use crate::output::Output;
use crate::table::Table;
use crate::text_file;

const FILE_BYTES_MAX: usize = 64 << 20;
const EVENTS_AT_ONCE: usize = 10;

#[derive(Debug, clap::Args)]
pub(crate) struct UsersArguments {
    /// Output of `radosgw-admin user info`, `garage key info --show-secret` or `mucura export-users`, or the files
    /// users.json and svcaccts.json from `mc admin cluster iam export`.
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Give the keys to an existing user of the same name, who must be the same person.
    #[arg(long)]
    merge: bool,
    /// Only show what the files contain.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Serialize)]
struct Report {
    dry_run: bool,
    users: Vec<Row>,
    webhooks: Vec<String>,
    queues: Vec<String>,
}

#[derive(Serialize)]
struct Row {
    name: String,
    former_id: String,
    keys: usize,
    disabled_keys: usize,
    error: Option<String>,
}

impl UsersArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let mut accounts = Accounts::default();
        for path in &self.files {
            text_file::read_up_to(path, FILE_BYTES_MAX)
                .and_then(|text| accounts.add(&text))
                .with_context(|| format!("read {}", path.display()))?;
        }
        accounts.check_names()?;
        let mut report =
            Report { dry_run: self.dry_run, users: Vec::new(), webhooks: Vec::new(), queues: Vec::new() };
        for user in accounts.users.into_values() {
            let user = ImportUser { merge: Some(self.merge), ..user };
            let error = if self.dry_run { None } else { import(&user, client).await? };
            out.verdict(error.is_none());
            let disabled_keys = user.keys.iter().filter(|key| !key.enabled).count();
            report.users.push(Row {
                name: user.name,
                former_id: user.former_id,
                keys: user.keys.len(),
                disabled_keys,
                error,
            });
        }
        for webhook in accounts.webhooks {
            if !self.dry_run {
                add_webhook(&webhook, client).await?;
            }
            report.webhooks.push(webhook.name);
        }
        for (queue, events) in accounts.queues {
            for events in events.chunks(EVENTS_AT_ONCE).filter(|_| !self.dry_run) {
                let request = ImportEvents { queue: queue.clone(), events: events.to_vec() };
                client.call(&request).await.with_context(|| format!("add events to the queue {queue}"))?;
            }
            report.queues.push(queue);
        }
        out.print(&report, text)
    }
}

/// Returns why the site has rejected this user. Other errors would hit all users alike.
async fn import(user: &ImportUser, client: &Client) -> Result<Option<String>, ClientError> {
    let concern_one = [ErrorCode::InvalidRequest, ErrorCode::UserExists, ErrorCode::Conflict];
    match client.call(user).await {
        Err(ClientError::Refused(refusal)) if concern_one.contains(&refusal.code) => {
            Ok(Some(refusal.message))
        }
        other => other.map(|_| None),
    }
}

async fn add_webhook(webhook: &AddWebhook, client: &Client) -> anyhow::Result<()> {
    match client.call(webhook).await {
        Err(ClientError::Refused(refusal)) if refusal.code == ErrorCode::WebhookExists => Ok(()),
        other => other.map(drop).with_context(|| format!("add the webhook {}", webhook.name)),
    }
}

fn text(report: &Report) -> String {
    let mut table = Table::new(&["USER", "FORMER ID", "KEYS", "DISABLED", "RESULT"]);
    for row in &report.users {
        let result = row
            .error
            .clone()
            .unwrap_or_else(|| if report.dry_run { "would be imported" } else { "imported" }.to_owned());
        table.row([
            row.name.clone(),
            row.former_id.clone(),
            row.keys.to_string(),
            row.disabled_keys.to_string(),
            result,
        ]);
    }
    let line = |(title, names): (&str, &Vec<String>)| {
        (!names.is_empty()).then(|| format!("{title}: {}\n", names.join(", ")))
    };
    let targets: String =
        [("Webhooks", &report.webhooks), ("Queues", &report.queues)].into_iter().filter_map(line).collect();
    let disabled = report.users.iter().any(|row| row.disabled_keys > 0);
    let hint = disabled.then_some("Keys that are disabled or restricted at the source arrive disabled.\n");
    format!("{table}{targets}{}", hint.unwrap_or_default())
}

//! `mucuractl audit`: merges the newest records of the audit logs of all nodes.

use futures_util::future::join_all;
use mucura_admin_api::calls::history::{AuditRecords, ReadOperatorLog, ReadRequestLog};
use mucura_admin_api::calls::site::GetStatus;
use mucura_admin_api::{Client, ClientError};
use mucura_types::text::escape;
use serde_json::Value;

use crate::output::Output;

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl audit
  mucuractl audit --requests --contains alice

Each node returns up to 500 records from the last 8 MiB of its log. Older records are in the files of the node.";

#[derive(Debug, clap::Args)]
pub(crate) struct AuditArguments {
    /// Print the log of S3 requests, sign-ins and changes to accounts, instead of that of admin calls.
    #[arg(long)]
    requests: bool,
    /// Print only the records that contain this text, in upper or lower case.
    #[arg(long, value_name = "TEXT")]
    contains: Option<String>,
}

impl AuditArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let nodes = client.call(&GetStatus {}).await?.nodes;
        let logs = join_all(nodes.iter().map(|node| self.read(client.with_url(&node.admin)))).await;
        let mut merged = Vec::new();
        for (node, log) in nodes.iter().zip(logs) {
            let log = match log {
                Ok(log) => log,
                Err(ClientError::Refused(error)) if error.code.status() == 403 => return Err(error.into()),
                Err(error) => {
                    eprintln!(
                        "{}",
                        escape(&format!("The records of node {} are missing: {error}", node.name))
                    );
                    continue;
                }
            };
            if log.truncated {
                eprintln!("Node {} has older records, which were not read.", escape(&node.name));
            }
            for mut record in log.records.into_iter().rev().filter(Value::is_object) {
                record["node"] = node.name.as_str().into();
                merged.push(record);
            }
        }
        merged.sort_by(|a, b| a["time"].as_str().cmp(&b["time"].as_str()));
        merged.iter().try_for_each(|record| out.print(record, line))
    }

    async fn read(&self, node: Client) -> Result<AuditRecords, ClientError> {
        let contains = self.contains.clone();
        match self.requests {
            true => node.call(&ReadRequestLog { contains }).await,
            false => node.call(&ReadOperatorLog { contains }).await,
        }
    }
}

fn line(record: &Value) -> String {
    let fields =
        ["time", "node", "address", "user", "call", "operation", "bucket", "key", "request", "error"];
    let texts = fields.iter().filter_map(|name| match &record[name] {
        Value::Null => (*name == "user").then(|| "anonymous".to_owned()),
        Value::String(text) if *name == "error" => Some(format!("failed: {text}")),
        Value::String(text) => Some(text.clone()),
        other => Some(other.to_string()),
    });
    format!("{}\n", escape(&texts.collect::<Vec<_>>().join(" ")))
}

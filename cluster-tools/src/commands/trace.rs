//! `mucuractl trace`: prints slow and failed requests as they happen.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_admin_api::calls::activity::{ListNotableRequests, NotableRequest};
use mucura_admin_api::calls::site::GetStatus;
use mucura_admin_api::{Client, ClientError};
use mucura_types::text::escape;
use mucura_types::units::parse_duration;
use tokio::time::{sleep, timeout};

use crate::output::Output;
use crate::units::{bytes, duration};

pub(super) const EXAMPLES: &str = "Examples:
  mucuractl trace
  mucuractl trace --user alice --slower-than 200ms
  mucuractl trace --failed --recent

Press Ctrl-C to stop. With --json, each request is one line of JSON.";

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// A node that is down must not hold up the lines of the others for long.
const NODE_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, clap::Args)]
pub(crate) struct TraceArguments {
    /// Show successful requests that took at least this long; 100ms is the minimum.
    #[arg(long, value_name = "DURATION", default_value = "1s", value_parser = parse_threshold)]
    slower_than: Duration,
    /// Show only failed requests. `NoSuchKey` is not a failure.
    #[arg(long, conflicts_with = "slower_than")]
    failed: bool,
    /// Show only the requests of this user.
    #[arg(long, value_name = "NAME")]
    user: Option<String>,
    /// Show only the requests to this bucket.
    #[arg(long, value_name = "NAME")]
    bucket: Option<String>,
    /// Print the requests that the nodes still remember, up to 1,000 each, and exit.
    #[arg(long)]
    recent: bool,
}

fn parse_threshold(text: &str) -> Result<Duration, String> {
    let threshold = parse_duration(text).map_err(|error| error.to_string())?;
    (threshold.as_millis() >= 100)
        .then_some(threshold)
        .ok_or_else(|| "nodes keep only requests of at least 100ms".to_owned())
}

impl TraceArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        tokio::select! {
            followed = self.follow(client, out) => followed,
            _ = tokio::signal::ctrl_c() => Ok(()),
        }
    }

    async fn follow(&self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let nodes = client.call(&GetStatus {}).await?.nodes;
        // For each node, how many requests it had kept at the last poll, and whether that poll failed.
        let mut seen: BTreeMap<&str, (Option<u64>, bool)> = BTreeMap::new();
        let mut is_first_poll = true;
        while !out.is_closed() {
            let poll = async |admin: &str| {
                timeout(NODE_TIMEOUT, client.with_url(admin).call(&ListNotableRequests {})).await.ok()
            };
            let mut new = Vec::new();
            for (node, polled) in nodes.iter().zip(join_all(nodes.iter().map(|node| poll(&node.admin))).await)
            {
                let (count, is_unreachable) = seen.entry(&node.name).or_default();
                let kept = match polled {
                    Some(Ok(kept)) => kept,
                    Some(Err(ClientError::Refused(refusal))) if refusal.code.status().is_client_error() => {
                        return Err(refusal.into());
                    }
                    _ => {
                        if !std::mem::replace(is_unreachable, true) {
                            eprintln!(
                                "Node {} does not respond, so its requests are missing.",
                                escape(&node.name)
                            );
                        }
                        continue;
                    }
                };
                // A node that has restarted counts from 0 again.
                let before = count.map_or(if self.recent { 0 } else { kept.count }, |count| {
                    if count <= kept.count { count } else { 0 }
                });
                let wanted = usize::try_from(kept.count - before).unwrap_or(usize::MAX);
                if wanted > kept.requests.len() && !self.recent {
                    eprintln!(
                        "{} requests at node {} were skipped.",
                        wanted - kept.requests.len(),
                        escape(&node.name)
                    );
                }
                (*count, *is_unreachable) = (Some(kept.count), false);
                new.extend(
                    kept.requests.into_iter().rev().take(wanted).rev().filter(|request| self.shows(request)),
                );
            }
            new.sort_by(|a, b| a.time.cmp(&b.time));
            new.iter().try_for_each(|request| out.print(request, line))?;
            if self.recent {
                break;
            }
            if std::mem::take(&mut is_first_poll) {
                eprintln!("Waiting for slow or failed requests. Press Ctrl-C to stop.");
            }
            sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }

    fn shows(&self, request: &NotableRequest) -> bool {
        let is_slow = !self.failed && Duration::from_millis(request.duration_ms) >= self.slower_than;
        (request.failed || is_slow)
            && (self.user.is_none() || self.user == request.user)
            && (self.bucket.is_none() || self.bucket == request.bucket)
    }
}

fn line(request: &NotableRequest) -> String {
    let NotableRequest { time, node, request_id, operation, path, status, .. } = request;
    let (user, error) =
        (request.user.as_deref().unwrap_or("anonymous"), request.error.as_deref().unwrap_or("-"));
    let took = match request.duration_ms {
        0 => "<1 ms".to_owned(),
        ms @ ..1000 => format!("{ms} ms"),
        ms => duration(Duration::from_millis(ms)),
    };
    let size = bytes(request.received_bytes.max(request.sent_bytes));
    let text = format!("{time} {node} {status} {error} {took} {size} {user} {operation} {path} {request_id}");
    format!("{}\n", escape(&text))
}

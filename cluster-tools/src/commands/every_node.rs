//! Asks every node for something that only it knows.

use std::time::Duration;

use futures_util::future::join_all;
use mucura_admin_api::calls::site::Node;
use mucura_admin_api::{Call, Client, ClientError, ErrorCode};
use mucura_types::text::escape;
use tokio::time::timeout;

const NODE_TIMEOUT: Duration = Duration::from_secs(5);

/// A node that does not respond is reported and left out. So is one of an earlier release, unless all nodes refuse.
pub(super) async fn call<C: Call>(
    client: &Client,
    nodes: &[Node],
    request: &C,
) -> anyhow::Result<Vec<C::Answer>> {
    let ask = async |admin: &str| timeout(NODE_TIMEOUT, client.with_url(admin).call(request)).await;
    let results = join_all(nodes.iter().map(|node| ask(&node.admin))).await;
    let (has_response, mut responses) = (results.iter().any(|it| matches!(it, Ok(Ok(_)))), Vec::new());
    for (node, result) in nodes.iter().zip(results) {
        match result {
            Ok(Ok(response)) => responses.push(response),
            Ok(Err(ClientError::Refused(refusal)))
                if !has_response && refusal.code != ErrorCode::ServiceUnavailable =>
            {
                return Err(refusal.into());
            }
            _ => eprintln!("Node {} does not respond, so it is not included.", escape(&node.name)),
        }
    }
    anyhow::ensure!(has_response, "no node responds at its own admin address");
    Ok(responses)
}

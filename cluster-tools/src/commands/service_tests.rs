//! Tests an outside service from every node, because nodes can differ in their CAs, proxies and routes.

use std::time::Duration;

use anyhow::ensure;
use futures_util::future::join_all;
use mucura_admin_api::calls::doctor::TestService;
use mucura_admin_api::calls::imports::StartImport;
use mucura_admin_api::calls::site::GetStatus;
use mucura_admin_api::{Client, ClientError, ErrorCode};
use mucura_types::text::escape;
use tokio::time::timeout;

const NODE_TIMEOUT: Duration = Duration::from_secs(15);

pub(super) async fn test_issuer(client: &Client, url: &str) -> anyhow::Result<()> {
    test(client, &TestService { issuer_url: Some(url.to_owned()), import: None }).await
}

pub(super) async fn test_import(client: &Client, import: &StartImport) -> anyhow::Result<()> {
    test(client, &TestService { issuer_url: None, import: Some(import.clone()) }).await
}

/// Fails if only some nodes can use the service. What is wrong for all of them is left to the call that follows.
async fn test(client: &Client, request: &TestService) -> anyhow::Result<()> {
    let nodes = client.call(&GetStatus {}).await?.nodes;
    if nodes.len() < 2 {
        return Ok(());
    }
    let tests = nodes
        .iter()
        .map(|node| async { timeout(NODE_TIMEOUT, client.with_url(&node.admin).call(request)).await });
    let mut failures = Vec::new();
    for (node, result) in nodes.iter().zip(join_all(tests).await) {
        match result {
            Ok(Ok(tested)) => {
                failures.extend(tested.failure.map(|reason| format!("\n  {}: {reason}", node.name)))
            }
            Ok(Err(ClientError::Refused(error))) if error.code != ErrorCode::NotFound => {
                failures.push(format!("\n  {}: {}", node.name, error.message));
            }
            _ => eprintln!("Warning: {} could not be asked to test the service.", escape(&node.name)),
        }
    }
    ensure!(
        failures.is_empty() || failures.len() == nodes.len(),
        "nothing was changed, because these nodes cannot use the service:{}",
        failures.concat()
    );
    Ok(())
}

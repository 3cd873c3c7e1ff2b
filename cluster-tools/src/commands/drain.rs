//! What `drive drain` and `node drain` share: drives are emptied after a look at what that means.

use mucura_admin_api::calls::drives::{DrainDrives, UndrainDrives};
use mucura_admin_api::calls::site::GetStatus;
use mucura_admin_api::{Client, ClientError, ErrorCode};
use mucura_types::{DriveId, NodeId};

use crate::commands::drives::find_node;
use crate::commands::nodes::confirm;
use crate::commands::plans;
use crate::output::Output;

/// The number of a node that is given by number or name.
pub(super) async fn node_named(client: &Client, wanted: &str) -> anyhow::Result<NodeId> {
    Ok(find_node(&client.call(&GetStatus {}).await?.nodes, wanted)?.id)
}

/// The numbers of nodes that are given by number or name.
pub(super) async fn nodes_named(client: &Client, wanted: &[String]) -> anyhow::Result<Vec<NodeId>> {
    let nodes = client.call(&GetStatus {}).await?.nodes;
    wanted.iter().map(|wanted| Ok(find_node(&nodes, wanted)?.id)).collect()
}

/// Has drives emptied. What is unsafe is done only if `force`, and after the operator has typed `words`.
pub(super) async fn drain(
    client: &Client,
    out: &Output,
    (drives, nodes): (Vec<u32>, Vec<NodeId>),
    force: bool,
    words: &str,
) -> anyhow::Result<()> {
    let drives = drives.into_iter().map(DriveId).collect();
    let request = DrainDrives { drives: Some(drives), nodes: Some(nodes), accept_risk: None };
    let plan = match client.call(&request).await {
        Err(ClientError::Refused(refusal)) if force && refusal.code == ErrorCode::Unsafe => {
            confirm(&refusal.message, words)?;
            client.call(&DrainDrives { accept_risk: Some(true), ..request }).await?
        }
        other => other?,
    };
    out.print(&plan, |plan| {
        format!("Draining has started. `mucuractl status` shows the progress.\n{}", plans::text(plan))
    })
}

/// Has drives take new data again.
pub(super) async fn undrain(
    client: &Client,
    out: &Output,
    drives: Vec<u32>,
    nodes: Vec<NodeId>,
) -> anyhow::Result<()> {
    let drives = drives.into_iter().map(DriveId).collect();
    let kept = client.call(&UndrainDrives { drives: Some(drives), nodes: Some(nodes) }).await?;
    out.print(&kept, |_| {
        "The drives accept new data again, and the data that was moved returns to them.\n".to_owned()
    })
}

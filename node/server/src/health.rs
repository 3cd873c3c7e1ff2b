//! `/health/live`, `/health/ready` and `/metrics`, on a listener of their own that speaks plain HTTP.
//!
//! Invariant: anybody may ask, so no answer has a secret, or the name of a user, bucket, key or machine.

mod dependencies;
mod metrics;

use std::time::Duration;

use axum::Router;
use axum::extract::State;
use axum::response::Response;
use axum::routing::get;
use http::StatusCode;
use mucura_admin_api::{Liveness, Readiness};
use tokio::time::Instant;

use crate::admin::json;
use crate::serve::{Node, RunningNode};

/// How long reading the metadata may take before the node counts as not ready.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) fn router(node: RunningNode) -> Router {
    Router::new()
        .route("/health/live", get(live))
        .route("/health/ready", get(ready))
        .route("/metrics", get(metrics::metrics))
        .with_state(node)
}

async fn live() -> Response {
    json(StatusCode::OK, &Liveness { live: true })
}

async fn ready(State(node): State<RunningNode>) -> Response {
    let reasons = match node.get() {
        Some(node) => obstacles(node).await,
        None => vec!["the node is starting".to_owned()],
    };
    let status = if reasons.is_empty() { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    json(status, &Readiness { ready: reasons.is_empty(), reasons })
}

/// The reasons why the node cannot serve clients now; empty if it can.
async fn obstacles(node: &Node) -> Vec<String> {
    if node.is_ending() {
        return vec!["the node is stopping".to_owned()];
    }
    node.store.obstacles(Instant::now() + READ_TIMEOUT).await
}

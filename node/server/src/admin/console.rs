//! Makes the admin calls of operators who have signed in to the console.
//!
//! A load balancer decides which node a browser reaches. So a call that is about the called node can name another
//! node, and is then passed on to it with the root key.

use std::sync::Arc;

use axum::response::{IntoResponse as _, Response};
use futures_util::future::BoxFuture;
use http::{Method, StatusCode};
use mucura_admin_api::calls::activity::{GetActivity, ListNotableRequests};
use mucura_admin_api::calls::doctor::ExamineNode;
use mucura_admin_api::calls::drives::{AddDrive, ListDisks};
use mucura_admin_api::calls::help_desk::ListUserRefusals;
use mucura_admin_api::calls::history::{GetTrafficHistory, ReadOperatorLog, ReadRequestLog};
use mucura_admin_api::calls::nodes::{AdmitNode, CreateJoinToken, TransferLeader};
use mucura_admin_api::{Call, Client, ClientError, DescribedObject as _, ErrorCode};
use mucura_console::{AdminApi, AdminRequest};
use mucura_types::NodeId;
use tokio::time::{Instant, timeout};

use crate::admin::authority::Caller;
use crate::admin::error::AdminError;
use crate::admin::handler::{CALL_TIMEOUT, FRESH_TIMEOUT, find, json, parse};
use crate::admin_client::admin_client;
use crate::audit::{Act, Signed};
use crate::config::RootKey;
use crate::serve::Node;

/// The admin API of a node, as the console calls it.
pub(crate) struct ConsoleCalls(pub(crate) Arc<Node>);

impl AdminApi for ConsoleCalls {
    fn call(&self, request: AdminRequest) -> BoxFuture<'_, Response> {
        Box::pin(async move {
            let (node, at_ms) = (&*self.0, self.0.runtime.clock.now_ms());
            let result = run(node, &request).await;
            let error = result.as_ref().err().map(AdminError::refusal);
            if request.method != Method::GET
                || error.is_some_and(|error| error.code == ErrorCode::AccessDenied)
            {
                let signed = Some(Signed { user: &request.user, role: request.role, request: &request.body });
                let error = error.map(|error| error.message.as_str());
                node.note(&Act { at_ms, address: request.address, call: &request.name, signed, error });
            }
            result.into_response()
        })
    }
}

async fn run(node: &Node, request: &AdminRequest) -> Result<Response, AdminError> {
    let route = find(&request.method, &request.name)?;
    let caller = Caller { name: request.user.clone(), role: request.role, keys: None };
    route.check_role(&caller)?;
    if request.method != Method::GET {
        node.store.fresh(Instant::now() + FRESH_TIMEOUT).await?;
    }
    match request.node.filter(|other| *other != node.membership.node) {
        Some(other) => pass_on(&client_of(node, other).await?, &request.name, &request.body).await,
        None => route.run(node, &caller, request.body.clone()).await,
    }
}

async fn client_of(node: &Node, other: NodeId) -> Result<Client, AdminError> {
    let record =
        node.store.read_accounts(move |accounts| mucura_metadata::node(accounts.view, other)).await?;
    let record = record.map_err(mucura_identity::AccountError::from)?;
    let url = record.ok_or_else(|| AdminError::not_found(format!("there is no node {other}")))?.admin;
    let root = node.store.root_key().await?;
    Ok(admin_client(vec![url], &RootKey { access_key: root.access_key, secret_key: root.secret_key }))
}

async fn pass_on(client: &Client, name: &str, body: &[u8]) -> Result<Response, AdminError> {
    match name {
        AddDrive::NAME => send::<AddDrive>(client, body).await,
        AdmitNode::NAME => send::<AdmitNode>(client, body).await,
        CreateJoinToken::NAME => send::<CreateJoinToken>(client, body).await,
        ExamineNode::NAME => send::<ExamineNode>(client, body).await,
        GetActivity::NAME => send::<GetActivity>(client, body).await,
        GetTrafficHistory::NAME => send::<GetTrafficHistory>(client, body).await,
        ListDisks::NAME => send::<ListDisks>(client, body).await,
        ListNotableRequests::NAME => send::<ListNotableRequests>(client, body).await,
        ListUserRefusals::NAME => send::<ListUserRefusals>(client, body).await,
        ReadOperatorLog::NAME => send::<ReadOperatorLog>(client, body).await,
        ReadRequestLog::NAME => send::<ReadRequestLog>(client, body).await,
        TransferLeader::NAME => send::<TransferLeader>(client, body).await,
        _ => Err(AdminError::invalid(format!("{name} is about the whole site, and takes no node"))),
    }
}

async fn send<C: Call>(client: &Client, body: &[u8]) -> Result<Response, AdminError> {
    let request: C = parse(body)?;
    let late =
        |_| AdminError::new(ErrorCode::TimedOut, "the node did not respond in time; the outcome is unknown");
    match timeout(2 * CALL_TIMEOUT, Box::pin(client.call(&request))).await.map_err(late)? {
        Ok(response) => Ok(json(StatusCode::OK, &response)),
        Err(ClientError::Refused(error)) => Err(AdminError::new(error.code, error.message)),
        Err(error @ (ClientError::TimedOut { .. } | ClientError::Broken { .. })) => {
            Err(AdminError::new(ErrorCode::TimedOut, error.to_string()))
        }
        Err(error) => Err(AdminError::unavailable(error.to_string())),
    }
}

//! Verifies the signature of an admin request, then finds and runs the handler of the call.

use std::pin::Pin;
use std::time::Duration;

use axum::body::Body;
use axum::extract::State;
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use http::request::Parts;
use http::{Method, Request, StatusCode};
use http_body_util::{BodyExt as _, LengthLimitError, Limited};
use mucura_admin_api::calls::backups::ConfirmBackup;
use mucura_admin_api::calls::metadata::ReadMetadataCopy;
use mucura_admin_api::calls::nonces::GetNonce;
use mucura_admin_api::calls::settings_file::PlanSettings;
use mucura_admin_api::{Call, DescribedObject as _, ErrorCode, PATH_PREFIX, Role};
use mucura_s3::Connection;
use serde::Serialize;
use tokio::time::{Instant, timeout};

use crate::admin::GROUPS;
use crate::admin::authority::{Caller, authenticate};
use crate::admin::error::AdminError;
use crate::admin::nonces::give_nonce;
use crate::audit::{Act, Signed};
use crate::serve::{Node, RunningNode};

const BODY_BYTES_MAX: usize = 64 << 10;
const SETTINGS_FILE_BYTES_MAX: usize = 2 << 20;
const BODY_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a node may take to read who the root user is now.
pub(super) const FRESH_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a handler may take. It gets the end of this time as its deadline.
pub(super) const CALL_TIMEOUT: Duration = Duration::from_secs(10);

/// Carries out a call on this node. The request types of the calls implement it.
pub(super) trait Handler: Call {
    fn handle(
        self,
        node: &Node,
        deadline: Instant,
    ) -> impl Future<Output = Result<Self::Answer, AdminError>> + Send;
}

/// A call with its handler.
pub(super) struct Route {
    name: &'static str,
    method: Method,
    role: Role,
    run: for<'a> fn(&'a Node, &'a Caller, Bytes, Instant) -> ResponseFuture<'a>,
}

type ResponseFuture<'a> = Pin<Box<dyn Future<Output = Result<Response, AdminError>> + Send + 'a>>;

impl Route {
    pub(super) const fn to<C: Handler>() -> Self {
        Self { name: C::NAME, method: C::METHOD, role: C::ROLE, run: run::<C> }
    }

    pub(super) fn check_role(&self, caller: &Caller) -> Result<(), AdminError> {
        // Every key needs nonces.
        if caller.role.includes(self.role) || self.name == GetNonce::NAME {
            return Ok(());
        }
        let message = format!(
            "{} needs the role {}, but {} has the role {}",
            self.name, self.role, caller.name, caller.role
        );
        Err(AdminError::new(ErrorCode::AccessDenied, message))
    }

    pub(super) async fn run(
        &self,
        node: &Node,
        caller: &Caller,
        body: Bytes,
    ) -> Result<Response, AdminError> {
        let begun = Instant::now();
        node.admin_calls.ended(self.name, begun, (self.run)(node, caller, body, begun + CALL_TIMEOUT).await)
    }

    /// The route of `GetNonce`, whose proof is made with the caller's secret.
    pub(super) const NONCE: Self = Self {
        name: GetNonce::NAME,
        method: GetNonce::METHOD,
        role: GetNonce::ROLE,
        run: |node, caller, body, _| {
            Box::pin(async move { Ok(json(StatusCode::OK, &give_nonce(parse(&body)?, node, caller)?)) })
        },
    };
}

fn run<'a, C: Handler>(node: &'a Node, _: &'a Caller, body: Bytes, deadline: Instant) -> ResponseFuture<'a> {
    Box::pin(async move {
        let request: C = parse(&body)?;
        let answer = request.handle(node, deadline).await.map_err(|error| error.naming_item(&body))?;
        Ok(json(StatusCode::OK, &answer))
    })
}

/// Answers every request under `/admin/v1/`.
pub(super) async fn answer(State(node): State<RunningNode>, request: Request<Body>) -> Response {
    let Some(node) = node.get() else {
        return AdminError::unavailable("the node is starting").into_response();
    };
    match authorise_and_run(node, request).await {
        Ok(response) => response,
        Err(error) => error.into_response(),
    }
}

async fn authorise_and_run(node: &Node, request: Request<Body>) -> Result<Response, AdminError> {
    let (parts, body) = request.into_parts();
    let address = parts.extensions.get::<Connection>().map(|connection| connection.peer.ip());
    let call = parts.uri.path().strip_prefix(PATH_PREFIX).unwrap_or_default();
    let limit = if call == PlanSettings::NAME { SETTINGS_FILE_BYTES_MAX } else { BODY_BYTES_MAX };
    let body = timeout(BODY_TIMEOUT, Limited::new(body, limit).collect()).await;
    let body = body.map_err(|_| AdminError::invalid("timed out while reading the request body"))?;
    let body = body.map_err(|error| match error.is::<LengthLimitError>() {
        true => AdminError::invalid(format!("the body is longer than the limit of {limit} bytes")),
        false => AdminError::invalid("the connection was closed before the end of the body"),
    });
    let body = body?.to_bytes();
    let at_ms = node.runtime.clock.now_ms();
    let only_reads = parts.method == Method::GET || call == GetNonce::NAME;
    if !only_reads {
        // Else a node that was off would take a root key that was replaced meanwhile.
        node.store.fresh(Instant::now() + FRESH_TIMEOUT).await?;
    }
    let (caller, result) = match authenticate(node, &parts, &body).await {
        Ok(caller) => {
            let result = run_call(node, &parts, body.clone(), &caller).await;
            (Some(caller), result)
        }
        Err(error) => (None, Err(error)),
    };
    let error = result.as_ref().err().map(AdminError::refusal);
    // Calls that only read are made every few seconds by whatever watches the site.
    let is_routine = only_reads || continues_backup(call, &body, error.is_some());
    if !is_routine || error.is_some_and(|error| error.code == ErrorCode::AccessDenied) {
        let signed =
            caller.as_ref().map(|caller| Signed { user: &caller.name, role: caller.role, request: &body });
        node.note(&Act { at_ms, address, call, signed, error: error.map(|error| error.message.as_str()) });
    }
    result
}

/// A backup has thousands of pieces, which would push everything else out of the audit log.
fn continues_backup(call: &str, body: &[u8], has_failed: bool) -> bool {
    match (call, has_failed) {
        (ReadMetadataCopy::NAME, false) => {
            parse::<ReadMetadataCopy>(body).is_ok_and(|piece| piece.copy.is_some() && piece.offset > 0)
        }
        // A continuous backup keeps asking each node for the size of its copy, also one that has none.
        (ReadMetadataCopy::NAME, true) => {
            parse::<ReadMetadataCopy>(body).is_ok_and(|piece| piece.offset == u64::MAX)
        }
        (ConfirmBackup::NAME, false) => {
            parse::<ConfirmBackup>(body).is_ok_and(|backup| backup.appended == Some(true))
        }
        _ => false,
    }
}

async fn run_call(node: &Node, parts: &Parts, body: Bytes, caller: &Caller) -> Result<Response, AdminError> {
    let route = find(&parts.method, parts.uri.path().strip_prefix(PATH_PREFIX).unwrap_or_default())?;
    if route.method != Method::GET && route.name != GetNonce::NAME {
        node.nonces.take(&parts.uri)?;
    }
    route.check_role(caller)?;
    route.run(node, caller, body).await
}

pub(super) fn find(method: &Method, name: &str) -> Result<&'static Route, AdminError> {
    let routes: &'static [&[Route]] = const { &GROUPS };
    let route = routes.iter().copied().flatten().find(|route| route.name == name);
    let route = route.ok_or_else(|| AdminError::not_found(format!("there is no call {name:?}")))?;
    if route.method != *method {
        return Err(AdminError::invalid(format!("{name} needs the method {}, not {method}", route.method)));
    }
    Ok(route)
}

/// Parses the body of a request. An empty body means a request without fields.
pub(super) fn parse<C: Call>(body: &[u8]) -> Result<C, AdminError> {
    let body = if body.is_empty() { b"{}" } else { body };
    serde_json::from_slice(body).map_err(|error| AdminError::invalid(format!("{}: {error}", C::NAME)))
}

/// Builds a JSON response. It ends with a line feed, for people who read it in a terminal.
pub(crate) fn json(status: StatusCode, body: &impl Serialize) -> Response {
    match serde_json::to_string(body) {
        Ok(text) => (status, [(http::header::CONTENT_TYPE, "application/json")], text + "\n").into_response(),
        Err(error) => {
            tracing::error!(%error, "a response of the admin API could not be written as JSON");
            StatusCode::INTERNAL_SERVER_ERROR.into_response()
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use mucura_admin_api::calls::site::StartScrub;
    use mucura_admin_api::calls::users::CreateUser;
    use mucura_admin_api::{ErrorCode, calls};

    use super::*;

    #[test]
    fn every_declared_call_has_a_handler_and_every_handler_a_declaration() {
        let declared = calls::groups().iter().flat_map(|(_, calls)| calls.iter().map(|call| call.name));
        let handled = GROUPS.into_iter().flatten().map(|route| route.name);
        assert_eq!(handled.collect::<BTreeSet<_>>(), declared.collect::<BTreeSet<_>>());
    }

    #[test]
    fn a_call_is_found_by_its_name_and_method() {
        assert_eq!(find(&Method::POST, "CreateUser").unwrap().name, "CreateUser");
        let code = |method, path| find(method, path).err().unwrap().refusal().code;
        assert_eq!(code(&Method::GET, "CreateUser"), ErrorCode::InvalidRequest);
        assert_eq!(code(&Method::GET, "createuser"), ErrorCode::NotFound);
        assert_eq!(code(&Method::GET, "GetStatus/x"), ErrorCode::NotFound);
    }

    #[test]
    fn the_refusal_of_a_request_names_the_field_that_is_wrong() {
        let message = |body: &[u8]| parse::<CreateUser>(body).unwrap_err().refusal().message.clone();
        let unknown = message(br#"{"name":"alice","emial":"a@example.org"}"#);
        assert!(unknown.contains("CreateUser: unknown field `emial`"), "{unknown}");
        assert!(message(b"").contains("missing field `name`"));
        assert_eq!(parse::<StartScrub>(b"").unwrap(), StartScrub {});
    }
}

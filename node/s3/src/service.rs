//! The S3 service of a node, and the way of each request through it.

use std::sync::Arc;

use axum::extract::Request;
use axum::response::Response;
use futures_util::future::BoxFuture;
use http::{HeaderMap, HeaderValue, Method, header};
use mucura_people::AccountService;
use mucura_runtime::Runtime;
use mucura_s3_wire::dav::DirectCredential;
use mucura_s3_wire::request::{OperationName, Route, WebsiteHost, route, with_hoisted};
use mucura_s3_wire::{ErrorCode, RequestHead, without_empty_headers};
use mucura_store::Store;
use mucura_telemetry::Metrics;
use tokio::time::Instant;
use tracing::Instrument;
use tracing::field::Empty;

use crate::access::grant::Target;
use crate::answer::headers::VERSION_ID;
use crate::answer::{Answer, set};
use crate::body::payload::Payload;
use crate::bucket::cors;
use crate::config::S3Config;
use crate::errors::Failure;
use crate::forward::{Forwardable, ForwardedCaller};
use crate::front_end::FrontEnd;
use crate::object::post_object;
use crate::request::account::Account;
use crate::request::audit::AuditNote;
use crate::request::call::Call;
use crate::request::connection::Connection;
use crate::request::fair_use::ActivityNote;
use crate::request::incoming::Incoming;
use crate::request::proof::{Authenticated, Proof};
use crate::request::sender::Sender;
use crate::request::shared::Shared;
use crate::{sts, website};

/// The S3 front end of a node. Clones share everything.
#[derive(Clone)]
pub struct S3(Arc<Shared>);

impl S3 {
    /// `metrics` should have been made with [`crate::operation_names`].
    ///
    /// # Errors
    /// The machine gave no randomness.
    pub fn new(
        config: S3Config,
        store: Store,
        accounts: AccountService,
        runtime: Runtime,
        metrics: Arc<Metrics>,
    ) -> std::io::Result<Self> {
        Ok(Self(Arc::new(Shared::new(config, store, accounts, runtime, metrics)?)))
    }

    /// Serves one request. Its path must be as it was received: signatures cover it, and keys may contain `//` and `..`.
    pub fn serve(&self, request: Request, front_end: Arc<dyn FrontEnd>) -> BoxFuture<'static, Response> {
        Box::pin(take(self.0.clone(), request, front_end))
    }

    pub fn config(&self) -> &S3Config {
        &self.0.config
    }

    pub fn shared(&self) -> &Shared {
        &self.0
    }

    /// Waits for the requests that change something, and cancels those that run
    /// at the deadline. The listener must accept no more connections.
    pub async fn shutdown(&self, deadline: Instant) {
        self.0.tasks.end(deadline).await;
    }
}

async fn take(shared: Arc<Shared>, request: Request, front_end: Arc<dyn FrontEnd>) -> Response {
    let forwarded: Option<&ForwardedCaller> = request.extensions().get();
    let id =
        forwarded.and_then(|caller| caller.request_id.clone()).unwrap_or_else(|| shared.new_request_id());
    let span = tracing::info_span!("s3", request_id = %id, operation = Empty, bucket = Empty);
    let mut account = Account::begin(shared.metrics.clone(), span.clone());
    let sender = Arc::<Sender>::default();
    let connection: Option<&Connection> = request.extensions().get();
    account.audit(shared.config.audit.clone().map(|audit| AuditNote {
        audit,
        clock: shared.runtime.clock.clone(),
        request_id: id.clone(),
        address: connection.map(|connection| connection.peer.ip().to_canonical()),
        forwarded_by: forwarded.map(|caller| caller.site.clone()),
        sender: sender.clone(),
        operation: None,
        bucket: None,
        key: None,
        error: None,
    }));
    account.observe(ActivityNote {
        shared: shared.clone(),
        sender: sender.clone(),
        request_id: id.clone(),
        uri: request.uri().clone(),
        error: None,
    });
    let reads = matches!(*request.method(), Method::GET | Method::HEAD);
    let serving: BoxFuture<'static, Response> =
        Box::pin(serve(shared.clone(), request, front_end, id.clone(), sender, account).instrument(span));
    if reads {
        return serving.await;
    }
    // When a client disconnects, its future is dropped. In a task of its own a
    // change runs to its end and is not cut off between storing and committing.
    let Some(task) = shared.tasks.spawn(serving) else {
        return shared.empty_response(ErrorCode::SlowDown, &id);
    };
    match task.await {
        Ok(Some(response)) => response,
        Ok(None) => shared.empty_response(ErrorCode::ServiceUnavailable, &id),
        Err(error) => {
            tracing::error!(%error, request_id = %id, "a request panicked; this is a bug");
            shared.empty_response(ErrorCode::InternalError, &id)
        }
    }
}

async fn serve(
    shared: Arc<Shared>,
    request: Request,
    front_end: Arc<dyn FrontEnd>,
    id: String,
    sender: Arc<Sender>,
    mut account: Account,
) -> Response {
    let (parts, body) = request.into_parts();
    let mut payload = Payload::new(body, &parts.headers);
    let incoming = Incoming::new(&shared, &id, RequestHead::from(&parts), parts.extensions.get(), &sender);
    let options = front_end.options(&incoming.head);
    let incoming = Incoming {
        chain: parts.extensions.get(),
        user: parts.extensions.get(),
        forwarded: parts.extensions.get(),
        options,
        ..incoming
    };
    let config = &shared.config;
    let mut answer = if let Some(own) = front_end.serve_instead(&incoming, &mut payload, &mut account) {
        own.await
    } else if let Some(site) = WebsiteHost::of(&incoming.head, &config.domains, &config.website_domains) {
        Box::pin(website::answer(&incoming, &site, &mut account)).await
    } else {
        let result = Box::pin(answer(&incoming, &*front_end, &mut payload, &mut account)).await;
        let cors = match &result {
            // Nothing could be read of the site.
            Ok(_) | Err(Failure::Store(_)) => HeaderMap::new(),
            // These headers would allow a browser the request that was refused to its preflight.
            Err(_) if incoming.head.method == Method::OPTIONS => HeaderMap::new(),
            Err(_) => cors_of_refusal(&incoming).await,
        };
        let mut answer = incoming.answer(result, cors);
        // In path style all buckets share one origin, so an upload must not become a script of that origin.
        answer.headers.insert(header::X_CONTENT_TYPE_OPTIONS, HeaderValue::from_static("nosniff"));
        if config.sandbox || has_remembered_credential(&incoming) || shares_cookies(&incoming, &answer) {
            answer.headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox"));
        }
        answer
    };
    shared.set_common_headers(&mut answer.headers, &id);
    answer.send(payload, account, &shared.tasks)
}

/// Whether the request has a credential that a browser would also add to the requests of a stored page.
fn has_remembered_credential(incoming: &Incoming<'_>) -> bool {
    incoming.chain.is_some()
        || matches!(DirectCredential::of(&incoming.head), Ok(Some(DirectCredential::Basic { .. })))
}

/// Whether a stored page would be served under the console's host name, whose cookies reach every port. PDF is
/// exempt, because Chrome's viewer does not work in a sandbox, and it runs no script as the page.
fn shares_cookies(incoming: &Incoming<'_>, answer: &Answer) -> bool {
    let Some(console) = &incoming.shared.config.console_host else { return false };
    let host = incoming.head.host().unwrap_or_default();
    let name = host.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')).map_or(host, |(name, _)| name);
    name.eq_ignore_ascii_case(console)
        && answer.headers.get(header::CONTENT_TYPE).is_none_or(|kind| kind != "application/pdf")
}

/// The headers by which the page of another origin may read why a request was refused, such as that its link has expired.
async fn cors_of_refusal(incoming: &Incoming<'_>) -> HeaderMap {
    let head = &incoming.head;
    let bucket = match route(head, &incoming.shared.config.domains) {
        Ok(Route { bucket: Some(bucket), .. }) if head.headers.contains_key(header::ORIGIN) => bucket,
        _ => return HeaderMap::new(),
    };
    let Ok(fresh) = incoming.fresh().await else { return HeaderMap::new() };
    cors::headers_for(&fresh, head, Some(&bucket)).await.unwrap_or_default()
}

async fn answer(
    incoming: &Incoming<'_>,
    front_end: &dyn FrontEnd,
    payload: &mut Payload,
    account: &mut Account,
) -> Result<Answer, Failure> {
    let (shared, head) = (incoming.shared, incoming.head);
    incoming.check_size()?;
    if let Some(own) = front_end.serve_other_method(incoming, payload, account) {
        return own.await;
    }
    // STS and forms authenticate a request in their own ways, so they are not for one whose user is known already.
    let is_direct = incoming.user.is_none() && incoming.forwarded.is_none();
    let routed = route(&head, &shared.config.domains);
    // FTS asks here whether the storage has tapes.
    if routed.is_err() && head.uri.path() == "/.well-known/wlcg-tape-rest-api" {
        return Err(mucura_s3_wire::S3Error::with_message(
            ErrorCode::NoSuchKey,
            "This site has no tape storage.",
        )
        .into());
    }
    if is_direct && sts::is_sts(&head, routed.as_ref().ok()) {
        return Ok(Box::pin(sts::serve(incoming, payload, account)).await);
    }
    if let Ok(route) = &routed {
        account.asks_for(route);
    }
    if let Ok(Route { name: OperationName::PostObject, bucket: Some(bucket), .. }) = &routed {
        if !is_direct {
            return Err(ErrorCode::MethodNotAllowed.into());
        }
        note_operation(account, OperationName::PostObject.as_str(), Some(bucket));
        return post_object::post(incoming, bucket, payload).await;
    }
    let proof = Proof::of(incoming)?;
    let mut fresh = incoming.fresh().await?;
    let sender = proof.authenticate(incoming, &mut fresh, routed.as_ref().ok()).await?;
    let spaced = sender.respaced(head.uri);
    let Authenticated { signer, verified } = sender;
    let (head, route) = match &spaced {
        None => (head, routed?),
        Some(uri) => {
            let head = RequestHead { uri, ..head };
            let route = route(&head, &shared.config.domains)?;
            account.asks_for(&route);
            (head, route)
        }
    };
    let incoming = &Incoming { head, ..*incoming };
    note_operation(account, route.name.as_str(), route.bucket.as_deref());
    let (bucket, key) = (route.bucket.clone(), route.key.clone());
    if route.name == OperationName::CorsPreflight {
        return cors::preflight(&fresh, &head, bucket.as_deref(), key.is_some()).await;
    }
    let merged = with_hoisted(&head)?;
    let merged = merged.as_ref().unwrap_or(head.headers);
    let filled = without_empty_headers(merged);
    let merged = RequestHead { headers: filled.as_ref().unwrap_or(merged), ..head };
    let mut call = Call::new(*incoming, fresh, signer, merged);
    let mut request = call.parse(route)?;
    call.verified = verified;
    call.expected_owner = request.expected_bucket_owner.take();
    call.admit(bucket.as_deref()).await?;
    payload.pace(incoming.sender.pacer());
    let cors = cors::headers_for(&call.fresh, &head, bucket.as_deref()).await?;
    let mut target = Target {
        bucket: bucket.unwrap_or_default(),
        key: key.unwrap_or_default(),
        version: request.version.take(),
        upload_id: request.upload_id.take(),
    };
    let former_id = call.translate_version(&target.bucket, &target.key, &mut target.version).await?;
    let forwardable = Forwardable::of(&call, &request, &target, payload);
    let result = match (front_end.perform(&call, request, target, payload).await, forwardable) {
        (Err(failure), Some(request)) => Box::pin(request.instead_of(failure, &call, payload)).await,
        (result, _) => result,
    };
    let mut answer = incoming.answer(result, cors);
    if let Some(id) = former_id.filter(|_| answer.headers.contains_key(VERSION_ID)) {
        set(&mut answer.headers, VERSION_ID, &id);
    }
    Ok(answer)
}

/// Notes in metrics and log which operation is served.
pub fn note_operation(account: &mut Account, name: &'static str, bucket: Option<&str>) {
    account.operation(name);
    let span = tracing::Span::current();
    span.record("operation", name);
    span.record("bucket", bucket);
}

//! What all requests to a node's S3 front end share.

use std::sync::Arc;

use axum::response::Response;
use http::{HeaderMap, HeaderName, HeaderValue, header};
use mucura_access::policy::Policy;
use mucura_people::AccountService;
use mucura_runtime::Runtime;
use mucura_s3_wire::auth::SignatureForm;
use mucura_s3_wire::config::lifecycle::LifecycleConfiguration;
use mucura_s3_wire::sigv4::Expected;
use mucura_s3_wire::time::http_date;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{Store, StoreError};
use mucura_telemetry::Metrics;

use crate::answer::set;
use crate::body::document::DocumentMemory;
use crate::bucket::parsed::Parsed;
use crate::config::{OldSignatures, S3Config};
use crate::errors::Failure;
use crate::object::torrent::PieceCache;
use crate::request::request_id::RequestIds;
use crate::request::tasks::Tasks;

const REQUEST_ID: HeaderName = HeaderName::from_static("x-amz-request-id");
const HOST_ID: HeaderName = HeaderName::from_static("x-amz-id-2");

pub struct Shared {
    pub config: S3Config,
    pub store: Store,
    pub accounts: AccountService,
    pub runtime: Runtime,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) ids: RequestIds,
    pub(crate) documents: DocumentMemory,
    pub(crate) policies: Parsed<Policy>,
    pub(crate) lifecycles: Parsed<LifecycleConfiguration>,
    pub tasks: Tasks,
    pub(crate) pieces: PieceCache,
}

impl Shared {
    /// # Errors
    /// The machine gave no randomness.
    pub(crate) fn new(
        config: S3Config,
        store: Store,
        accounts: AccountService,
        runtime: Runtime,
        metrics: Arc<Metrics>,
    ) -> std::io::Result<Self> {
        Ok(Self {
            ids: RequestIds::new(&*runtime.entropy)?,
            documents: DocumentMemory::default(),
            policies: Parsed::default(),
            lifecycles: Parsed::default(),
            tasks: Tasks::default(),
            pieces: PieceCache::default(),
            config,
            store,
            accounts,
            runtime,
            metrics,
        })
    }

    /// The region and the service that signatures must be made for.
    pub(crate) fn expected(&self) -> Expected<'_> {
        Expected { region: &self.config.region, service: "s3" }
    }

    /// Refuses a signature of version 2, unless the operator allows it there.
    pub(crate) fn check_version(&self, signature: SignatureForm) -> Result<(), S3Error> {
        match self.config.signature_v2 {
            OldSignatures::Everywhere => Ok(()),
            OldSignatures::InLinks if !signature.is_in_header() => Ok(()),
            OldSignatures::InLinks | OldSignatures::Nowhere => signature.require_version_4(),
        }
    }

    /// Runs work on a worker thread that may take the processor longer than a
    /// request should.
    pub async fn compute<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, Failure> {
        let done = self.runtime.blocking.run(work).await;
        done.map_err(|error| StoreError::Unavailable { reason: error.to_string() }.into())
    }

    pub fn new_request_id(&self) -> String {
        self.ids.next().to_string()
    }

    /// A random text to separate the parts of a multipart answer: no object
    /// contains it by chance. It is in lower case, because some clients (ROOT)
    /// compare it so.
    pub(crate) fn boundary(&self) -> String {
        format!("{}{}", self.ids.next(), self.ids.next()).to_ascii_lowercase()
    }

    /// Sets the headers that every answer has.
    pub(crate) fn set_common_headers(&self, headers: &mut HeaderMap, request_id: &str) {
        set(headers, REQUEST_ID, request_id);
        set(headers, HOST_ID, &self.config.host_id);
        headers.insert(header::SERVER, HeaderValue::from_static("Mucura"));
        set(headers, header::DATE, &http_date(self.runtime.clock.now_ms()));
    }

    /// The response when the handler panicked or was cancelled: status and
    /// request id, no body.
    pub(crate) fn empty_response(&self, code: ErrorCode, request_id: &str) -> Response {
        let mut response = Response::new(axum::body::Body::empty());
        *response.status_mut() = code.status();
        self.set_common_headers(response.headers_mut(), request_id);
        response
    }
}

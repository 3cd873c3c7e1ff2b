//! The WebDAV front ends of a node.

use std::sync::Arc;

use axum::Router;
use axum::extract::{Request, State};
use axum::response::Response;
use futures_util::future::BoxFuture;
use mucura_files::Files;
use mucura_s3_wire::dav::DavMethod;

use crate::drive::{Drive, trim_leading_slashes};
use crate::sync::{self, SyncEndpoint};
use crate::transfer::remote::Remote;
use crate::transfer::{PULL, PUSH, Transfers};

/// Clones share everything.
#[derive(Clone)]
pub struct Dav {
    drive: Arc<Drive>,
    sync: Arc<SyncEndpoint>,
}

/// The names that requests of S3 and WebDAV are counted under in the metrics.
pub fn operation_names() -> Vec<&'static str> {
    let own = DavMethod::ALL.map(DavMethod::as_str).into_iter().chain([PULL, PUSH]);
    mucura_s3::operation_names().into_iter().chain(own).collect()
}

impl Dav {
    /// `remote` is the client for third-party copies.
    pub fn new(files: Files, remote: Arc<dyn Remote>) -> Self {
        Self {
            sync: Arc::new(SyncEndpoint(files.clone())),
            drive: Arc::new(Drive { files, transfers: Transfers::new(remote) }),
        }
    }

    pub fn files(&self) -> &Files {
        &self.drive.files
    }

    /// A router that answers every request with S3 or WebDAV. Paths must reach it as they were received.
    pub fn router(&self) -> Router {
        Router::new().fallback(serve).with_state(self.drive.clone())
    }

    /// Serves a request as the S3 endpoint does.
    pub fn serve_s3(&self, request: Request) -> BoxFuture<'static, Response> {
        self.files().s3().serve(request, self.drive.clone())
    }

    /// Serves a request to the sync endpoint.
    pub fn serve_sync(&self, request: Request) -> BoxFuture<'static, Response> {
        Box::pin(sync::serve(self.sync.clone(), request))
    }
}

async fn serve(State(drive): State<Arc<Drive>>, request: Request) -> Response {
    let (s3, (mut parts, body)) = (drive.files.s3(), request.into_parts());
    trim_leading_slashes(&mut parts, &s3.config().domains);
    s3.serve(Request::from_parts(parts, body), drive.clone()).await
}

//! A client of S3 and WebDAV with one access key.

use axum::Router;
use mucura_s3_wire::sigv4::{Credentials, Expected};

use super::request::Request;

const SIGNED_FOR: Expected<'static> = Expected { region: "us-east-1", service: "s3" };

/// Paths have the form `/BUCKET/KEY?QUERY`, and must be percent-encoded already.
pub(crate) struct Client {
    pub(super) router: Router,
    pub(super) url: String,
    pub(crate) key: Credentials,
}

impl Client {
    /// A request with Signature Version 4.
    pub(crate) fn s3(&self, method: &str, path: &str) -> Request {
        self.anonymous(method, path).signed(&self.key, SIGNED_FOR)
    }

    /// A request with Basic authentication, as WebDAV clients send it.
    pub(crate) fn dav(&self, method: &str, path: &str) -> Request {
        self.anonymous(method, path).basic(&self.key)
    }

    pub(crate) fn anonymous(&self, method: &str, path: &str) -> Request {
        Request::new(&self.router, method, &format!("{}{path}", self.url))
    }

    pub(crate) async fn create_bucket(&self, bucket: &str) {
        self.s3("PUT", &format!("/{bucket}")).await.expect(200);
    }

    pub(crate) async fn enable_versioning(&self, bucket: &str) {
        let enabled = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";
        self.s3("PUT", &format!("/{bucket}?versioning")).body(enabled).await.expect(200);
    }

    pub(crate) async fn put(&self, path: &str, body: impl AsRef<[u8]>) {
        self.s3("PUT", path).body(body).await.expect(200);
    }

    pub(crate) async fn get(&self, path: &str) -> Vec<u8> {
        self.s3("GET", path).await.expect(200).bytes().to_vec()
    }

    /// The first thousand keys of a bucket.
    pub(crate) async fn keys(&self, bucket: &str) -> Vec<String> {
        self.s3("GET", &format!("/{bucket}?list-type=2")).await.expect(200).elements("Key")
    }
}

//! The driver for a bucket of another S3 store.

use std::ops::Range;

use bytes::Bytes;
use http::{Method, StatusCode};
use mucura_runtime::BoxFuture;

use mucura_s3_wire::xml::foreign::{parse_listing, parse_versioning, rule_that_removes};

use crate::backend::{Backend, BackendError, NamePage};
use crate::http_client::Reply;
use crate::s3_client::{S3Client, S3Request};

/// A 404 without this code comes from a missing bucket or from a proxy, and says nothing about the blob.
fn is_missing(reply: &Reply) -> bool {
    reply.status == StatusCode::NOT_FOUND && reply.code().as_deref() == Some("NoSuchKey")
}

impl Backend for S3Client {
    fn put<'a>(&'a self, name: &'a str, pieces: Vec<Bytes>) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            self.exchange(S3Request::object(Method::PUT, name).body(pieces)).await?.success().map(drop)
        })
    }

    fn get<'a>(&'a self, name: &'a str, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, BackendError>> {
        Box::pin(async move {
            let reply = self.exchange(S3Request::object(Method::GET, name).range(&range)).await?;
            if is_missing(&reply) { Err(BackendError::NotFound) } else { reply.into_range(&range) }
        })
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            let reply = self.exchange(S3Request::object(Method::DELETE, name)).await?;
            if is_missing(&reply) { Ok(()) } else { reply.success().map(drop) }
        })
    }

    /// Uses the first version of `ListObjects`, which every store has.
    fn list<'a>(
        &'a self,
        folder: &'a str,
        after: Option<&'a str>,
        max: usize,
    ) -> BoxFuture<'a, Result<NamePage, BackendError>> {
        Box::pin(async move {
            let request = S3Request::get_bucket()
                .query("prefix", &format!("{folder}/"))
                .query("max-keys", &max.to_string());
            let request = after.into_iter().fold(request, |request, after| request.query("marker", after));
            let listing = parse_listing(&self.exchange(request).await?.success()?.body)
                .map_err(|_| BackendError::failed("the response is not a listing of S3"))?;
            Ok(NamePage {
                has_more: listing.next.is_some(),
                names: listing.entries.into_iter().map(|entry| entry.key).collect(),
            })
        })
    }

    fn check_suitable<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            self.check_versioning().await?;
            self.check_lifecycle(folder).await
        })
    }
}

impl S3Client {
    async fn check_versioning(&self) -> Result<(), BackendError> {
        let reply = self.exchange(S3Request::get_bucket().query("versioning", "")).await?;
        if reply.status == StatusCode::NOT_IMPLEMENTED {
            return Ok(());
        }
        match parse_versioning(&reply.success()?.body).map(|versioning| versioning.is_enabled) {
            Ok(None) => Ok(()),
            Ok(Some(_)) => Err(BackendError::unsuitable(
                "the bucket has versioning, so deletions would free no space: use a bucket that never had it",
            )),
            Err(_) => Err(BackendError::failed("the server does not respond like an S3 store")),
        }
    }

    /// Passes if the store has no lifecycle rules, or does not show them to this key.
    async fn check_lifecycle(&self, folder: &str) -> Result<(), BackendError> {
        let reply = self.exchange(S3Request::get_bucket().query("lifecycle", "")).await?;
        if reply.is_transient_failure() {
            return Err(reply.to_error());
        }
        match rule_that_removes(&reply.body, &format!("{folder}/")) {
            None => Ok(()),
            Some(rule) => Err(BackendError::unsuitable(format_args!(
                "the bucket's lifecycle rule {rule:?} would expire or archive the blobs: remove the rule, or limit it to \
                 another prefix"
            ))),
        }
    }
}

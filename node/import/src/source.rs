//! Reads the source of an import, with time limits and retries.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use http::{Method, StatusCode};
use mucura_backends::{Reply, ResponseBody, S3Client, S3Request};
use mucura_s3_wire::xml::foreign::{ListedEntry, Listing, is_object_listing, parse_acl, parse_listing};
use mucura_store::StoreError;
use mucura_types::Backoff;
use tokio::time::{Instant, sleep, sleep_until, timeout};

use crate::error::ImportError;

/// How long the source may take for a document, or for the next bytes of an object.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(60);
const BACKOFF: Backoff = Backoff::new(Duration::from_millis(500), Duration::from_secs(30));
/// A request that fails is repeated for 3.5 s, and one that is throttled for two minutes.
const RETRIES: u32 = 3;
const THROTTLED_RETRIES: u32 = 9;

/// A key marker and a version marker.
pub(crate) type Marker = (String, Option<String>);

pub(crate) struct Source {
    pub(crate) client: S3Client,
    /// The subresources to which the source has responded with `NotImplemented`.
    unsupported: Mutex<BTreeSet<&'static str>>,
    /// No request is sent before this time, because the source has throttled one.
    paused_until: Mutex<Instant>,
}

/// The error for a response that is no success.
pub(crate) fn failure(reply: &Reply) -> ImportError {
    let reason = reply.to_error().to_string();
    match (reply.status.as_u16(), reply.code().as_deref()) {
        // This is MinIO's response for an object that it has lost.
        (503, Some("SlowDownRead")) => ImportError::Source { reason },
        (429 | 503, _) => ImportError::Throttled { reason },
        _ if reply.is_transient_failure() => ImportError::Source { reason },
        (_, Some("InvalidObjectState")) => {
            ImportError::refused("it is archived: restore it at the source, and run another pass")
        }
        _ => ImportError::refused(format_args!("the source responds with {reason}")),
    }
}

pub(crate) fn malformed(what: &str) -> ImportError {
    ImportError::refused(format_args!("the source sent {what} that cannot be read"))
}

/// A request for exactly the listed version.
pub(crate) fn request_for(method: Method, entry: &ListedEntry, is_versioned: bool) -> S3Request {
    let request = S3Request::object(method, &entry.key);
    if is_versioned { request.query("versionId", &entry.version) } else { request }
}

impl Source {
    pub(crate) fn new(client: S3Client) -> Self {
        Self { client, unsupported: Mutex::default(), paused_until: Mutex::new(Instant::now()) }
    }

    /// Repeats an attempt while the source fails or this site is busy. If the source throttles it, all other requests to the
    /// source wait too.
    pub(crate) async fn with_retries<T, F: Future<Output = Result<T, ImportError>>>(
        &self,
        attempt: impl Fn() -> F,
    ) -> Result<T, ImportError> {
        let (mut failed, mut throttled) = (BACKOFF.retries(RETRIES), BACKOFF.retries(THROTTLED_RETRIES));
        loop {
            match attempt().await {
                Err(error @ ImportError::Throttled { .. }) => {
                    let until = Instant::now() + throttled.next().ok_or(error)?;
                    let mut paused = self.paused_until.lock().unwrap_or_else(PoisonError::into_inner);
                    *paused = until.max(*paused);
                }
                Err(error @ (ImportError::Source { .. } | ImportError::Store(StoreError::Busy))) => {
                    sleep(failed.next().ok_or(error)?).await;
                }
                done => return done,
            }
        }
    }

    async fn wait_for_turn(&self) {
        let until = *self.paused_until.lock().unwrap_or_else(PoisonError::into_inner);
        if until > Instant::now() {
            sleep_until(until).await;
        }
    }

    /// Sends a request once, and returns its response if that is a success.
    pub(crate) async fn open(&self, request: S3Request) -> Result<Reply<ResponseBody>, ImportError> {
        let open = async {
            let reply = self.client.send(request).await.map_err(ImportError::of_source)?;
            match reply.status.is_success() {
                true => Ok(reply),
                false => Err(failure(&reply.collect().await.map_err(ImportError::of_source)?)),
            }
        };
        self.wait_for_turn().await;
        timeout(TIMEOUT, open).await.map_err(|_| timed_out())?
    }

    /// Returns the whole response, whatever its status, unless the source keeps failing.
    pub(crate) async fn exchange(&self, request: S3Request) -> Result<Reply, ImportError> {
        let attempt = || async {
            self.wait_for_turn().await;
            let reply =
                timeout(TIMEOUT, self.client.exchange(request.clone())).await.map_err(|_| timed_out())?;
            match reply.map_err(ImportError::of_source)? {
                reply if reply.is_transient_failure() => Err(failure(&reply)),
                reply => Ok(reply),
            }
        };
        self.with_retries(attempt).await
    }

    /// Reads a subresource such as `tagging`. `None` if it is not set, or if the source has no such feature.
    pub(crate) async fn subresource(
        &self,
        request: S3Request,
        name: &'static str,
    ) -> Result<Option<Reply>, ImportError> {
        if self.lacks(name) {
            return Ok(None);
        }
        let is_for_object = request.is_for_object();
        let reply = self.exchange(request.query(name, "")).await?;
        let code = reply.code().unwrap_or_default();
        match reply.status {
            StatusCode::NO_CONTENT => Ok(None),
            // Ceph ignores a subresource that it does not know, and lists the bucket instead.
            StatusCode::OK if !is_for_object && name != "versions" && is_object_listing(&reply.body) => {
                Ok(None)
            }
            status if status.is_success() => Ok(Some(reply)),
            // MinIO has no ACLs. It ignores the version, and fails if the newest one is a delete marker.
            _ if name == "acl" && is_for_object && ["NoSuchKey", "MethodNotAllowed"].contains(&&*code) => {
                Ok(None)
            }
            // Garage sends no error document for these.
            StatusCode::NOT_FOUND if reply.body.is_empty() && ["cors", "lifecycle"].contains(&name) => {
                Ok(None)
            }
            // This concerns one version, which may have become a delete marker.
            StatusCode::METHOD_NOT_ALLOWED if is_for_object => Err(failure(&reply)),
            StatusCode::NOT_IMPLEMENTED | StatusCode::METHOD_NOT_ALLOWED => {
                self.unsupported.lock().unwrap_or_else(PoisonError::into_inner).insert(name);
                Ok(None)
            }
            // MinIO uses the status 400 for a version without a lock.
            _ if code == "NoSuchObjectLockConfiguration" => Ok(None),
            StatusCode::NOT_FOUND
                if !["", "NoSuchBucket", "NoSuchKey", "NoSuchVersion"].contains(&&*code) =>
            {
                Ok(None)
            }
            _ => Err(failure(&reply)),
        }
    }

    /// The id of the bucket's owner, if the source tells it.
    pub(crate) async fn owner(&self) -> Result<Option<String>, ImportError> {
        match self.subresource(S3Request::get_bucket(), "acl").await {
            Err(error) if !error.is_permanent() => Err(error),
            reply => Ok(reply.ok().flatten().and_then(|reply| parse_acl(&reply.body).ok()?.owner)),
        }
    }

    fn lacks(&self, name: &str) -> bool {
        self.unsupported.lock().unwrap_or_else(PoisonError::into_inner).contains(name)
    }

    /// Lists a page of versions, or of objects if the source has no versioning at all.
    pub(crate) async fn list(
        &self,
        prefix: &str,
        marker: Option<&Marker>,
        max: usize,
    ) -> Result<Listing, ImportError> {
        let mut request =
            S3Request::get_bucket().query("encoding-type", "url").query("max-keys", &max.to_string());
        if !prefix.is_empty() {
            request = request.query("prefix", prefix);
        }
        let mut of_versions = request.clone();
        if let Some((key, version)) = marker {
            request = request.query("marker", key);
            of_versions = version.iter().fold(of_versions.query("key-marker", key), |request, id| {
                request.query("version-id-marker", id)
            });
        }
        let reply = match self.subresource(of_versions, "versions").await? {
            Some(reply) => reply,
            None if self.lacks("versions") => self.exchange(request).await?,
            None => return Err(malformed("a listing")),
        };
        if !reply.status.is_success() {
            return Err(failure(&reply));
        }
        let listing = parse_listing(&reply.body).map_err(|_| malformed("a listing"))?;
        match listing.next.is_some() && listing.next.as_ref() == marker {
            true => Err(ImportError::refused("the listing of the source does not advance")),
            false => Ok(listing),
        }
    }

    /// Whether the source has any version of this key. The key itself sorts before all others with this prefix.
    pub(crate) async fn has_key(&self, key: &str) -> Result<bool, ImportError> {
        let listing = self.list(key, None, 2).await?;
        Ok(listing.entries.iter().any(|entry| entry.key == key)
            || (listing.entries.is_empty() && listing.next.is_some()))
    }
}

pub(crate) fn timed_out() -> ImportError {
    ImportError::of_source(format_args!("no response within {} s", TIMEOUT.as_secs()))
}

//! A stand-in for another S3 store with one bucket, `old`. It checks no signatures, and a test can answer requests in its place.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard};

use axum::Router;
use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::response::Response;
use bytes::Bytes;
use mucura_s3_wire::checksum::{BodyHasher, BodyPlan};
use mucura_s3_wire::time::iso8601;

use super::world::World;

/// A request, with its query decoded as far as the tests need it.
pub(crate) struct Call {
    pub(crate) method: String,
    /// The key, or the whole path outside the bucket.
    pub(crate) key: String,
    pub(crate) query: BTreeMap<String, String>,
    range: Option<(usize, usize)>,
    body: Bytes,
}

pub(crate) enum Reply {
    Send(u16, Vec<(&'static str, String)>, Bytes),
    Hang,
}

impl Reply {
    pub(crate) fn ok(body: impl Into<Bytes>) -> Self {
        Self::Send(200, Vec::new(), body.into())
    }

    pub(crate) fn error(status: u16, code: &str) -> Self {
        Self::Send(status, Vec::new(), format!("<Error><Code>{code}</Code></Error>").into())
    }
}

pub(crate) struct Version {
    /// Its ID, and the minute in which it was written.
    pub(crate) number: u64,
    /// `None` for a delete marker.
    pub(crate) data: Option<Bytes>,
    pub(crate) etag: String,
    pub(crate) headers: Vec<(&'static str, String)>,
}

type Intercept = Box<dyn FnMut(&Call) -> Option<Reply> + Send>;

#[derive(Default)]
pub(crate) struct Contents {
    /// The versions of each key, oldest first.
    pub(crate) keys: BTreeMap<String, Vec<Version>>,
    /// The documents of the bucket, such as `lifecycle`. With one for `versioning`, versions have IDs.
    pub(crate) documents: BTreeMap<&'static str, String>,
    /// The most entries in a page of a listing.
    pub(crate) page_max: Option<usize>,
    pub(crate) lists_markers_last: bool,
    last_number: u64,
    intercept: Option<Intercept>,
}

#[derive(Clone, Default)]
pub(crate) struct OtherStore(Arc<Mutex<Contents>>);

impl OtherStore {
    /// Serves the store at `http://HOST`. If the host begins with `old.`, paths have no bucket.
    pub(crate) fn serve(&self, world: &World, host: &str) -> &Self {
        let (store, bucket) = (self.clone(), if host.starts_with("old.") { "" } else { "/old" });
        world.add_host(
            host,
            Router::new().fallback(move |request: Request| store.clone().respond(bucket, request)),
        );
        self
    }

    pub(crate) fn contents(&self) -> MutexGuard<'_, Contents> {
        self.0.lock().unwrap()
    }

    /// Lets `answer` see each request first. It replaces the previous one.
    pub(crate) fn intercept(&self, answer: impl FnMut(&Call) -> Option<Reply> + Send + 'static) {
        self.contents().intercept = Some(Box::new(answer));
    }

    async fn respond(self, bucket: &str, request: Request) -> Response {
        let (head, body) = request.into_parts();
        let pairs = head.uri.query().unwrap_or_default().split('&').filter_map(|pair| pair.split_once('='));
        let range = head.headers.get("range").and_then(|range| {
            let (first, last) = range.to_str().ok()?.strip_prefix("bytes=")?.split_once('-')?;
            Some((first.parse().ok()?, last.parse().ok()?))
        });
        let path = head.uri.path();
        let call = Call {
            method: head.method.to_string(),
            key: path.strip_prefix(bucket).map_or(path, |key| key.trim_start_matches('/')).to_owned(),
            query: pairs.map(|(name, value)| (name.to_owned(), value.replace("%2F", "/"))).collect(),
            range,
            body: to_bytes(body, usize::MAX).await.unwrap(),
        };
        let reply = self.contents().answer(&call);
        let Reply::Send(status, headers, body) = reply else { return std::future::pending().await };
        let response = Response::builder().status(status);
        let response =
            headers.into_iter().fold(response, |response, (name, value)| response.header(name, value));
        response.body(Body::from(body)).unwrap()
    }
}

impl Contents {
    /// Adds a version, or a delete marker.
    pub(crate) fn add(&mut self, key: &str, data: Option<&[u8]>) -> &mut Version {
        let mut hasher = BodyHasher::new(BodyPlan::default());
        hasher.update(data.unwrap_or_default());
        self.last_number += 1;
        let (etag, data) = (hex::encode(hasher.finish().md5.unwrap()), data.map(Bytes::copy_from_slice));
        let versions = self.keys.entry(key.to_owned()).or_default();
        versions.push(Version { number: self.last_number, data, etag, headers: Vec::new() });
        versions.last_mut().unwrap()
    }

    fn answer(&mut self, call: &Call) -> Reply {
        if let Some(reply) = self.intercept.as_mut().and_then(|intercept| intercept(call)) {
            return reply;
        }
        let has = |name: &str| call.query.contains_key(name);
        match (call.method.as_str(), call.key.as_str()) {
            ("GET", "") if has("max-keys") => Reply::ok(self.listing(call)),
            ("GET", "") => match self.documents.iter().find(|(name, _)| has(name)) {
                Some((_, document)) => Reply::ok(document.clone()),
                None if has("versioning") => Reply::ok("<VersioningConfiguration/>"),
                None => Reply::error(404, "NoSuchConfiguration"),
            },
            _ if has("acl") || has("tagging") || has("attributes") => Reply::error(501, "NotImplemented"),
            ("PUT", key) => {
                self.keys.remove(key);
                self.add(key, Some(&call.body));
                Reply::ok("")
            }
            ("DELETE", key) => {
                self.keys.remove(key);
                Reply::ok("")
            }
            _ => self.object(call),
        }
    }

    fn object(&self, call: &Call) -> Reply {
        let is_meant = |version: &&Version| {
            call.query.get("versionId").is_none_or(|id| *id == version.number.to_string())
        };
        let found = self.keys.get(&call.key).and_then(|versions| versions.iter().rfind(is_meant));
        let Some(Version { data: Some(data), headers, .. }) = found else {
            return Reply::error(404, "NoSuchKey");
        };
        match call.range {
            None => Reply::Send(200, headers.clone(), data.clone()),
            Some((first, _)) if first >= data.len() => Reply::error(416, "InvalidRange"),
            Some((first, last)) => {
                Reply::Send(206, headers.clone(), data.slice(first..data.len().min(last + 1)))
            }
        }
    }

    fn listing(&self, call: &Call) -> String {
        let text = |name: &str| call.query.get(name).map_or("", String::as_str);
        let (after, after_number) =
            (text("key-marker").max(text("marker")), text("version-id-marker").parse().unwrap_or(0));
        let keys = self.keys.iter().filter(|(key, _)| key.starts_with(text("prefix")));
        let mut page: Vec<_> = keys
            .flat_map(|(key, versions)| {
                versions.iter().rev().enumerate().map(move |(age, version)| (key, age, version))
            })
            .filter(|(key, _, version)| {
                key.as_str() > after || (*key == after && version.number < after_number)
            })
            .collect();
        let max = text("max-keys").parse::<usize>().unwrap().min(self.page_max.unwrap_or(usize::MAX));
        let mut xml = match page.get(max).and(page.get(max - 1)) {
            None => "<IsTruncated>false</IsTruncated>".to_owned(),
            Some((key, _, Version { number, .. })) => format!(
                "<IsTruncated>true</IsTruncated><NextKeyMarker>{key}</NextKeyMarker>\
                 <NextVersionIdMarker>{number}</NextVersionIdMarker>"
            ),
        };
        page.truncate(max);
        // Like Versity Gateway, it lists the delete markers as a group.
        page.sort_by_key(|(_, _, version)| version.data.is_none() == self.lists_markers_last);
        for (key, age, Version { number, data, etag, .. }) in page {
            let element = if data.is_some() { "Version" } else { "DeleteMarker" };
            let id = if self.documents.contains_key("versioning") {
                number.to_string()
            } else {
                "null".to_owned()
            };
            let (date, size) =
                (iso8601(1_700_000_000_000 + number * 60_000), data.as_ref().map_or(0, Bytes::len));
            xml += &format!(
                "<{element}><Key>{key}</Key><VersionId>{id}</VersionId><IsLatest>{}</IsLatest>\
                 <LastModified>{date}</LastModified><Size>{size}</Size><ETag>{etag}</ETag></{element}>",
                age == 0
            );
        }
        format!("<ListVersionsResult>{xml}</ListVersionsResult>")
    }
}

//! A client that always uses the same node, and records every request with its outcome.

use std::ops::Range;

use http::Method;
use serde::Deserialize;

use super::Workload;
use super::body::{self, Body, PART_BYTES};
use super::s3::{Answer, Call, Failure};
use crate::deployment::Machine;
use crate::request::{Bucket, Entry, Outcome, Phase, Request, Verb};

const ALL: Range<usize> = 0..usize::MAX;
const PAGES_MAX: usize = 10_000;

#[derive(Clone, Copy)]
pub(crate) struct Client<'a> {
    pub(super) workload: &'a Workload<'a>,
    pub(super) site: usize,
    pub(super) machine: &'a Machine,
    pub(super) bucket: Bucket,
    pub(super) phase: Phase,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "PascalCase")]
struct Page {
    contents: Vec<Listed>,
    version: Vec<Listed>,
    delete_marker: Vec<Listed>,
    is_truncated: bool,
    next_continuation_token: Option<String>,
    next_key_marker: Option<String>,
    next_version_id_marker: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Listed {
    key: String,
    e_tag: Option<String>,
    version_id: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Upload {
    upload_id: String,
}

impl Client<'_> {
    pub(crate) async fn put(self, key: &str, size: usize) -> Request {
        let mut request = self.begin(Verb::Put, key);
        let bytes = self.new_body(&mut request, size, body::etag);
        self.write(request, self.call(Method::PUT, key).body(bytes)).await
    }

    /// Stores only if the key has this ETag, or with None only if it is not there.
    pub(super) async fn put_if(self, key: &str, size: usize, expected: Option<String>) -> Request {
        let call = match &expected {
            Some(etag) => self.call(Method::PUT, key).header("if-match", format!("\"{etag}\"")),
            None => self.call(Method::PUT, key).header("if-none-match", "*"),
        };
        let mut request = Request { target: expected, ..self.begin(Verb::PutIf, key) };
        let bytes = self.new_body(&mut request, size, body::etag);
        self.write(request, call.body(bytes)).await
    }

    pub(super) async fn copy(self, source: &Request, key: &str) -> Request {
        let request = Request { etag: source.etag.clone(), ..self.begin(Verb::Copy, key) };
        self.write(request, self.call(Method::PUT, key).header("x-amz-copy-source", self.path(&source.key)))
            .await
    }

    pub(super) async fn multipart(self, key: &str, size: usize) -> Request {
        let mut request = self.begin(Verb::Multipart, key);
        let bytes = self.new_body(&mut request, size, body::multipart_etag);
        match self.upload_parts(&mut request, &bytes).await {
            Ok(completion) => self.write(request, completion).await,
            Err(failure) => self.finish(request, Err(failure), Outcome::Failed),
        }
    }

    /// Gives the call that completes the upload.
    async fn upload_parts(self, request: &mut Request, bytes: &[u8]) -> Result<Call, Failure> {
        let key = request.key.clone();
        let Upload { upload_id } =
            self.send(request, self.call(Method::POST, &key).query("uploads", "")).await?.xml()?;
        let call = |method| self.call(method, &key).query("uploadId", &upload_id);
        let mut parts = String::new();
        for (number, part) in (1..).zip(bytes.chunks(PART_BYTES)) {
            self.send(
                request,
                call(Method::PUT).query("partNumber", &format!("{number}")).body(part.to_vec()),
            )
            .await?;
            parts +=
                &format!("<Part><PartNumber>{number}</PartNumber><ETag>{}</ETag></Part>", body::etag(part));
        }
        Ok(call(Method::POST).body(format!("<CompleteMultipartUpload>{parts}</CompleteMultipartUpload>")))
    }

    pub(crate) async fn delete(self, key: &str) -> Request {
        self.write(self.begin(Verb::Delete, key), self.call(Method::DELETE, key)).await
    }

    pub(crate) async fn delete_version(self, entry: &Entry) -> Request {
        let request = Request { target: entry.etag.clone(), ..self.begin(Verb::DeleteVersion, &entry.key) };
        self.write(request, self.call_version(Method::DELETE, entry)).await
    }

    pub(crate) async fn hold(self, entry: &Entry) -> Request {
        let request = Request { target: entry.etag.clone(), ..self.begin(Verb::Hold, &entry.key) };
        self.write(request, self.call_hold(entry, "ON")).await
    }

    /// Gives an object nearly as many bytes of tags as S3 allows. The request is no part of the history.
    pub(super) async fn set_largest_tags(self, key: &str, filler: char) -> Result<(), Failure> {
        let text = filler.to_string();
        let tag = |number| {
            format!("<Tag><Key>{number}{}</Key><Value>{}</Value></Tag>", text.repeat(127), text.repeat(256))
        };
        let xml = format!("<Tagging><TagSet>{}</TagSet></Tagging>", (0..10).map(tag).collect::<String>());
        self.send(&mut Request::default(), self.call(Method::PUT, key).setting("tagging", &xml))
            .await
            .map(drop)
    }

    pub(super) async fn get(self, key: &str) -> Request {
        self.read(self.begin(Verb::Get, key), self.call(Method::GET, key), ALL).await
    }

    pub(super) async fn get_range(self, key: &str, range: Range<usize>) -> Request {
        let call =
            self.call(Method::GET, key).header("range", format!("bytes={}-{}", range.start, range.end - 1));
        self.read(self.begin(Verb::GetRange, key), call, range).await
    }

    pub(crate) async fn head(self, key: &str) -> Request {
        self.read(self.begin(Verb::Head, key), self.call(Method::HEAD, key), ALL).await
    }

    pub(super) async fn get_version(self, entry: &Entry) -> Request {
        let request = Request { target: entry.etag.clone(), ..self.begin(Verb::GetVersion, &entry.key) };
        self.read(request, self.call_version(Method::GET, entry), ALL).await
    }

    pub(crate) async fn list(self, verb: Verb, prefix: &str, page_keys: usize) -> Request {
        let mut request = self.begin(verb, prefix);
        let result = self.list_pages(&mut request, page_keys).await;
        self.finish(request, result, Outcome::Failed)
    }

    pub(super) async fn list_pages(self, request: &mut Request, page_keys: usize) -> Result<(), Failure> {
        let (name, value) = if request.verb == Verb::List { ("list-type", "2") } else { ("versions", "") };
        let mut markers = [None, None, None];
        for _ in 0..PAGES_MAX {
            let mut call = self
                .call(Method::GET, "")
                .query(name, value)
                .query("prefix", &request.key)
                .query("max-keys", &page_keys.to_string());
            for (name, marker) in
                ["continuation-token", "key-marker", "version-id-marker"].into_iter().zip(markers)
            {
                call = marker.into_iter().fold(call, |call, marker: String| call.query(name, &marker));
            }
            let mut page: Page = self.send(request, call).await?.xml()?;
            if !page.delete_marker.is_empty() {
                // The parser has taken versions and markers apart, and so lost their common order.
                page.version.append(&mut page.delete_marker);
                page.version.sort_by(|one, other| one.key.cmp(&other.key));
            }
            let entry = |listed: Listed| Entry {
                key: listed.key,
                etag: listed.e_tag.as_deref().map(unquoted),
                version: listed.version_id,
            };
            request.listing.extend(page.contents.into_iter().chain(page.version).map(entry));
            if !page.is_truncated {
                return Ok(());
            }
            markers = [page.next_continuation_token, page.next_key_marker, page.next_version_id_marker];
        }
        Err(Failure::Flaw("the listing has no last page".to_owned()))
    }

    /// Records a write that was due, and that this client did not send as too many others wait for an answer.
    pub(super) fn skip(self) {
        let failure = Failure::NotSent(anyhow::anyhow!("too many requests are waiting for this node"));
        self.finish(self.begin(Verb::Put, "skipped"), Err(failure), Outcome::Failed);
    }

    async fn write(self, mut request: Request, call: Call) -> Request {
        let result = self.send(&mut request, call).await.map(|answer| {
            if matches!(request.verb, Verb::Put | Verb::PutIf)
                && answer.header("etag").map(unquoted) != request.etag
            {
                request.flaw = Some("the ETag in the response is not the MD5 of the data".to_owned());
            }
        });
        // `docs/CONSISTENCY.md`, section 5, says which failures leave the outcome open.
        let outcome = match &result {
            Err(Failure::NoAnswer(_) | Failure::Error { status: 503, .. }) => Outcome::Unknown,
            Err(Failure::Error { status: 412, .. }) if request.verb == Verb::PutIf => Outcome::Refused,
            _ => Outcome::Failed,
        };
        self.finish(request, result, outcome)
    }

    async fn read(self, mut request: Request, call: Call, range: Range<usize>) -> Request {
        let result = match self.send(&mut request, call).await {
            Err(Failure::Error { status: 404, code, .. }) if code != "NoSuchBucket" => Ok(()),
            Err(failure) => Err(failure),
            Ok(answer) => {
                request.etag = answer.header("etag").map(unquoted);
                request.is_replicated = answer.header("x-amz-replication-status") == Some("COMPLETED");
                self.flaw(&request, &answer, &range).map_or(Ok(()), |flaw| Err(Failure::Flaw(flaw)))
            }
        };
        self.finish(request, result, Outcome::Failed)
    }

    fn flaw(self, request: &Request, answer: &Answer, range: &Range<usize>) -> Option<String> {
        let bodies = self.workload.bodies.borrow();
        let Some(body) = request.etag.as_ref().and_then(|etag| bodies.get(etag)) else {
            return Some("no client has stored an object with this ETag".to_owned());
        };
        match request.verb {
            Verb::Head => (answer.header("content-length") != Some(&body.size.to_string()))
                .then(|| "the length is wrong".to_owned()),
            Verb::GetVersion if request.etag != request.target => {
                Some("another version was returned".to_owned())
            }
            _ => body.difference(range, answer.body()),
        }
    }

    fn new_body(self, request: &mut Request, size: usize, etag: fn(&[u8]) -> String) -> Vec<u8> {
        let first_line =
            format!("request {} of {}, through {}", request.id, self.workload.prefix, request.node);
        let body = Body { first_line, size };
        let bytes = body.bytes();
        self.workload.bodies.borrow_mut().insert(request.etag.insert(etag(&bytes)).clone(), body);
        bytes
    }

    fn path(self, key: &str) -> String {
        format!("/{}/{key}", self.workload.bucket_name(self.bucket))
    }

    pub(super) fn call(self, method: Method, key: &str) -> Call {
        Call::new(method, self.path(key).trim_end_matches('/'))
    }

    pub(super) fn call_version(self, method: Method, entry: &Entry) -> Call {
        self.call(method, &entry.key).query("versionId", entry.version.as_deref().unwrap_or("null"))
    }

    pub(super) fn call_hold(self, entry: &Entry, status: &str) -> Call {
        let hold = format!("<LegalHold><Status>{status}</Status></LegalHold>");
        self.call_version(Method::PUT, entry).setting("legal-hold", &hold)
    }

    pub(super) async fn send(self, request: &mut Request, call: Call) -> Result<Answer, Failure> {
        (request.status, request.request_id) = (None, None);
        let answer =
            self.workload.s3.send(&self.workload.deployment.sites[self.site], self.machine, call).await?;
        request.status = Some(answer.status());
        request.request_id = answer.header("x-amz-request-id").map(str::to_owned);
        answer.successful()
    }

    pub(super) fn begin(self, verb: Verb, key: &str) -> Request {
        let Self { workload, site, machine, bucket, phase } = self;
        let (id, node, key) = (workload.next_id(), machine.name.clone(), key.to_owned());
        let (began_s, is_excused) = (workload.clock.now_s(), machine.is_hit.get());
        Request { id, phase, site, node, is_excused, verb, bucket, key, began_s, ..Request::default() }
    }

    fn finish(self, mut request: Request, result: Result<(), Failure>, if_failed: Outcome) -> Request {
        request.ended_s = self.workload.clock.now_s();
        request.is_excused |= self.machine.is_hit.get();
        if let Err(failure) = result {
            (request.outcome, request.error) = (if_failed, Some(failure.to_string()));
            match failure {
                Failure::Flaw(flaw) => request.flaw = Some(flaw),
                Failure::Error { status, .. } => request.status = Some(status),
                Failure::NotSent(_) | Failure::NoAnswer(_) => {}
            }
        }
        self.workload.record(&request);
        request
    }
}

fn unquoted(etag: &str) -> String {
    etag.trim_matches('"').to_owned()
}

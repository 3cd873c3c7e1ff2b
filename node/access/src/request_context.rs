//! Works out the values of condition keys, such as `aws:SourceIp`, from a request.

use std::net::IpAddr;

use http::Method;
use mucura_s3_wire::Query;
use mucura_s3_wire::RequestHead;
use mucura_s3_wire::S3Error;
use mucura_s3_wire::auth::SignatureForm;
use mucura_s3_wire::config::tagging::TagSet;
use mucura_s3_wire::request::SourcePath;
use mucura_s3_wire::time::iso8601;
use mucura_types::Retention;

use crate::policy::{Context, Requester};

/// Headers whose condition key is `s3:` and their name. If the header is repeated, only its first line takes
/// effect, so that is the value.
const HEADERS: &[&str] = &[
    "x-amz-acl",
    "x-amz-content-sha256",
    "x-amz-metadata-directive",
    "x-amz-server-side-encryption",
    "x-amz-server-side-encryption-aws-kms-key-id",
    "x-amz-server-side-encryption-customer-algorithm",
    "x-amz-storage-class",
    "x-amz-website-redirect-location",
    "x-amz-object-ownership",
];

/// More headers whose condition key is `s3:` and their name. All lines of these take effect, so the value is
/// all of them, joined by commas.
const LISTS: &[&str] = &[
    "x-amz-grant-full-control",
    "x-amz-grant-read",
    "x-amz-grant-read-acp",
    "x-amz-grant-write",
    "x-amz-grant-write-acp",
];

/// Headers whose condition key has another name.
const RENAMED: &[(&str, &str)] = &[
    ("if-match", "s3:if-match"),
    ("if-none-match", "s3:if-none-match"),
    ("referer", "aws:Referer"),
    ("user-agent", "aws:UserAgent"),
    ("x-amz-object-lock-legal-hold", "s3:object-lock-legal-hold"),
    ("x-amz-object-lock-mode", "s3:object-lock-mode"),
    ("x-amz-object-lock-retain-until-date", "s3:object-lock-retain-until-date"),
];

/// Query parameters and their condition keys.
const PARAMETERS: &[(&str, &str)] = &[
    ("delimiter", "s3:delimiter"),
    ("max-keys", "s3:max-keys"),
    ("prefix", "s3:prefix"),
    ("versionId", "s3:VersionId"),
];

/// What is known about a request besides its head.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RequestFacts {
    /// The address of the client.
    pub source_ip: Option<IpAddr>,
    /// Whether the request came over TLS.
    pub secure: bool,
    /// `None` for an anonymous request.
    pub signed: Option<SignatureForm>,
    /// When the request came, in milliseconds since 1970.
    pub now_ms: u64,
}

/// Works out the values of condition keys for a request. `head` must include the headers that the query
/// carries ([`mucura_s3_wire::request::with_hoisted`]), so that conditions see what takes effect.
pub fn context_of(
    head: &RequestHead<'_>,
    requester: Requester<'_>,
    facts: &RequestFacts,
) -> Result<Context, S3Error> {
    let query = Query::parse(head.query())?;
    let headers = head.headers;
    let mut context = Context::of(requester);
    context.set("aws:CurrentTime", iso8601(facts.now_ms));
    context.set("aws:EpochTime", (facts.now_ms / 1_000).to_string());
    context.set("aws:SecureTransport", if facts.secure { "true" } else { "false" });
    if let Some(ip) = facts.source_ip {
        context.set("aws:SourceIp", ip.to_string());
    }
    if let Some(form) = facts.signed {
        context.set("s3:signatureversion", form.version);
        context.set("s3:authType", form.way);
        // Presigned URLs of Signature Version 2 do not say when they were signed, so they count as older than
        // any limit.
        let age_ms = form.signed_ms.map_or(u64::MAX, |signed_ms| facts.now_ms.saturating_sub(signed_ms));
        context.set("s3:signatureAge", age_ms.to_string());
    }
    let lines = |name: &str| {
        headers
            .get_all(name)
            .iter()
            .filter_map(|value| std::str::from_utf8(value.as_bytes()).ok().map(str::trim))
    };
    let header = |name: &str| lines(name).next();
    for name in HEADERS {
        if let Some(value) = header(name) {
            context.set(&format!("s3:{name}"), value);
        }
    }
    for name in LISTS {
        let values: Vec<&str> = lines(name).collect();
        if !values.is_empty() {
            context.set(&format!("s3:{name}"), values.join(","));
        }
    }
    // Clients can write the same source in several encodings. The value has one form for all of them, so that
    // none can be used to get round a statement about a source.
    if let Some(source) = header("x-amz-copy-source").and_then(|text| SourcePath::parse(text).ok()) {
        context.set("s3:x-amz-copy-source", format!("{}/{}", source.bucket, source.key));
    }
    // Headers that have no effect set no condition key. Those for retention, legal hold and tags have none if
    // the body has the new value, and those for tags also have none if a copy takes the tags of its source.
    let sets = |name: &str| query.get(name).is_some();
    let lock_counts = !sets("retention") && !sets("legal-hold");
    let tags_count = !sets("tagging")
        && (header("x-amz-copy-source").is_none()
            || header("x-amz-tagging-directive").is_some_and(|value| value.eq_ignore_ascii_case("REPLACE")));
    for (name, key) in RENAMED {
        if let Some(value) = header(name).filter(|_| lock_counts || !key.starts_with("s3:object-lock-")) {
            context.set(key, value);
        }
    }
    for (name, key) in PARAMETERS {
        if let Some(value) = query.get(name) {
            context.set(key, value);
        }
    }
    // Only the request that completes a multipart upload can have a condition. Any other write counts as a creation.
    let prepares_upload = (head.method == Method::POST && sets("uploads") && !sets("uploadId"))
        || (head.method == Method::PUT && sets("uploadId") && sets("partNumber"));
    context.set("s3:ObjectCreationOperation", if prepares_upload { "false" } else { "true" });
    // A listing without a prefix counts as one with the empty prefix.
    if head.method == Method::GET && query.get("prefix").is_none() {
        context.set("s3:prefix", "");
    }
    if let Some(tags) =
        header("x-amz-tagging").filter(|_| tags_count).and_then(|text| TagSet::parse_header(text).ok())
    {
        set_request_tags(&mut context, &tags);
    }
    Ok(context)
}

/// Adds the condition keys for the tags that a request sets.
pub fn set_request_tags(context: &mut Context, tags: &TagSet) {
    for (key, value) in tags.iter() {
        context.set(&format!("s3:RequestObjectTag/{key}"), value);
        context.push("s3:RequestObjectTagKeys", key);
    }
}

/// Adds the condition keys for a retention that the body of a request sets.
pub fn set_request_retention(context: &mut Context, retention: Retention) {
    context.set("s3:object-lock-mode", retention.mode.as_str());
    context.set("s3:object-lock-retain-until-date", iso8601(retention.until.0));
}

#[cfg(test)]
#[path = "request_context_tests.rs"]
mod tests;

//! Serves `/s3/BUCKET/KEY`: hands a browser's request to the S3 front end, with its session in place of a signature.
//!
//! Whatever a user has stored leaves as a download. Only the types in [`INLINE_TYPES`] are ever shown by the browser.

use std::sync::Arc;

use axum::body::{Body, to_bytes};
use axum::extract::Request;
use axum::response::Response;
use http::{HeaderMap, HeaderName, HeaderValue, Method, StatusCode, Uri, header};
use mucura_files::FolderPage;
use mucura_identity::{AccountError, Principal, authenticate};
use mucura_people::ServiceError;
use mucura_s3::{BrowserUser, Connection};
use mucura_s3_wire::Query;
use mucura_s3_wire::dav::encode_path;

use crate::api::failure;
use crate::files::{BROWSE_PARAMETER, BrowserFiles};
use crate::visit::Visit;
use crate::zip;

pub(crate) const S3_PATH: &str = "/s3/";
/// The page of a drop box sends the token of its visit in this header.
const VISIT_TOKEN: HeaderName = HeaderName::from_static("x-mucura-visit");
/// The headers that an object was stored with reach the script under other names, so that the browser ignores them.
const RENAMED: [(HeaderName, &str); 6] = [
    (header::CACHE_CONTROL, "x-mucura-cache-control"),
    (header::CONTENT_DISPOSITION, "x-mucura-content-disposition"),
    (header::CONTENT_ENCODING, "x-mucura-content-encoding"),
    (header::CONTENT_LANGUAGE, "x-mucura-content-language"),
    (header::CONTENT_TYPE, "x-mucura-content-type"),
    (header::EXPIRES, "x-mucura-expires"),
];
/// No bucket and no web site has this host name, so the path alone names the object.
const HOST: &str = "console.invalid";
const PAGE_BYTES_MAX: usize = 16 << 20;
const PDF: &str = "application/pdf";
/// The endings of keys that can be shown inline, with their types. None of these runs a script as the page.
const INLINE_TYPES: [(&str, &str); 10] = [
    ("avif", "image/avif"),
    ("bmp", "image/bmp"),
    ("gif", "image/gif"),
    ("jpeg", "image/jpeg"),
    ("jpg", "image/jpeg"),
    ("png", "image/png"),
    ("webp", "image/webp"),
    ("mp4", "video/mp4"),
    ("webm", "video/webm"),
    ("pdf", PDF),
];
/// The headers of S3 that reach the browser, besides those that begin with `x-amz-` or `x-mucura-`.
const PASSED: [HeaderName; 9] = [
    header::ACCEPT_RANGES,
    header::CONNECTION,
    header::CONTENT_LENGTH,
    header::CONTENT_RANGE,
    header::DATE,
    header::ETAG,
    header::LAST_MODIFIED,
    header::RETRY_AFTER,
    HeaderName::from_static("oc-checksum"),
];

/// Makes S3 requests for one browser. Each of them verifies the session again.
pub(crate) struct Gateway {
    visit: Visit,
    /// The token of an opened link; `None` if the cookies count.
    token: Option<String>,
}

impl Gateway {
    pub(crate) fn of_visitor(visit: &Visit, token: &str) -> Self {
        Self { visit: visit.clone(), token: Some(token.to_owned()) }
    }

    pub(crate) fn visit(&self) -> &Visit {
        &self.visit
    }

    async fn principal(&self) -> Result<Principal, ServiceError> {
        let Some(token) = &self.token else {
            return Ok(self.visit.owner_of_files().await?.ok_or(AccountError::NotSignedIn)?);
        };
        let service = self.visit.service();
        let issued = service.link_visit(token.clone()).await?.credentials;
        let read = service.read(move |accounts| {
            Ok(authenticate::signer(accounts, &issued.access_key, Some(&issued.token))?.verified()?)
        });
        read.await
    }

    /// Makes a GET request with this path and query, and without the browser's ranges and conditions.
    pub(crate) async fn get(&self, target: &str) -> Result<Response, ServiceError> {
        self.send(Method::GET, target, self.visit.client_headers(), Body::empty()).await
    }

    /// Like [`Gateway::get`], for the headers of an object.
    pub(crate) async fn head(&self, bucket: &str, key: &str) -> Result<Response, ServiceError> {
        self.send(
            Method::HEAD,
            &encode_path(&format!("/{bucket}/{key}")),
            self.visit.client_headers(),
            Body::empty(),
        )
        .await
    }

    /// Lists the keys after `after` in one folder, or in its whole tree. The inner error is the status of a refusal.
    pub(crate) async fn list(
        &self,
        bucket: &str,
        (prefix, after): (&str, &str),
        is_deep: bool,
    ) -> Result<Result<FolderPage, StatusCode>, ServiceError> {
        let (mode, [bucket, prefix, after]) =
            (if is_deep { "tree" } else { "folder" }, [bucket, prefix, after].map(encode_path));
        let response =
            self.get(&format!("/{bucket}?{BROWSE_PARAMETER}={mode}&prefix={prefix}&marker={after}")).await?;
        if response.status() != StatusCode::OK {
            return Ok(Err(response.status()));
        }
        let body = to_bytes(response.into_body(), PAGE_BYTES_MAX)
            .await
            .map_err(|error| AccountError::Internal(error.to_string()))?;
        Ok(Ok(serde_json::from_slice(&body).map_err(|error| AccountError::Internal(error.to_string()))?))
    }

    async fn send(
        &self,
        method: Method,
        target: &str,
        mut headers: HeaderMap,
        body: Body,
    ) -> Result<Response, ServiceError> {
        let uri: Uri = target.parse().map_err(|_| AccountError::Invalid("the URL is invalid".into()))?;
        for name in [header::AUTHORIZATION, header::COOKIE, header::ORIGIN, VISIT_TOKEN] {
            headers.remove(name);
        }
        headers.insert(header::HOST, HeaderValue::from_static(HOST));
        let mut request = Request::new(body);
        (*request.method_mut(), *request.uri_mut(), *request.headers_mut()) = (method, uri, headers);
        request.extensions_mut().insert(BrowserUser(Arc::new(self.principal().await?)));
        if let Some(connection) = self.visit.parts.extensions.get::<Connection>() {
            request.extensions_mut().insert(*connection);
        }
        let files = self.visit.console.dav.files();
        Ok(files.s3().serve(request, Arc::new(BrowserFiles(files.clone()))).await)
    }
}

pub(crate) async fn serve(visit: Visit, body: Body) -> Response {
    let token = visit.header(VISIT_TOKEN).map(str::to_owned);
    pass(Gateway { visit, token }, body).await.unwrap_or_else(|error| failure(&error))
}

async fn pass(gateway: Gateway, body: Body) -> Result<Response, ServiceError> {
    let (visit, method) = (&gateway.visit, gateway.visit.parts.method.clone());
    match method {
        Method::GET | Method::HEAD => {}
        Method::PUT | Method::POST | Method::DELETE => visit.check_script()?,
        _ => {
            return Err(
                AccountError::Forbidden(format!("the console does not accept {method} here").into()).into()
            );
        }
    }
    let path = visit.parts.uri.path().strip_prefix(S3_PATH).unwrap_or_default();
    // A browser would resolve the keys `.` and `..`, so the slash after the bucket may be escaped too.
    let path = if path.contains('/') { path.to_owned() } else { path.replacen("%2F", "/", 1) };
    let query = visit.parts.uri.query().unwrap_or_default();
    if method == Method::GET && visit.query("x-mucura-zip").is_some() {
        let names = query
            .split('&')
            .filter_map(|pair| Some(Query::parse(pair).ok()?.get("name")?.to_owned()))
            .collect();
        let prefix = visit.query("prefix").unwrap_or_default();
        return Ok(zip::download(gateway, path, prefix, names).await);
    }
    let is_inline = visit.query("x-mucura-inline").is_some();
    let target = format!("/{path}?{query}");
    let mut response =
        gateway.send(method, target.trim_end_matches('?'), visit.parts.headers.clone(), body).await?;
    let key = decode(path.split_once('/').unwrap_or_default().1);
    let name = key.rsplit('/').next().filter(|_| response.status().is_success()).unwrap_or_default();
    let kind = inline_type(name).filter(|_| is_inline);
    protect(&mut response, name, kind);
    Ok(response)
}

pub(crate) fn decode(path: &str) -> String {
    let query = Query::parse(&format!("path={}", path.replace('+', "%2B").replace('&', "%26")));
    query.ok().and_then(|query| Some(query.get("path")?.to_owned())).unwrap_or_default()
}

fn inline_type(name: &str) -> Option<&'static str> {
    let ending = name.rsplit_once('.')?.1;
    INLINE_TYPES.iter().find(|(known, _)| known.eq_ignore_ascii_case(ending)).map(|(_, kind)| *kind)
}

/// Replaces all headers that a user can choose with those of a download under this name, or of an inline type.
pub(crate) fn protect(response: &mut Response, name: &str, inline: Option<&'static str>) {
    let stored = std::mem::take(response.headers_mut());
    let headers = response.headers_mut();
    let is_passed = |name: &HeaderName| {
        PASSED.contains(name)
            || ["x-amz-", "x-mucura-"].iter().any(|prefix| name.as_str().starts_with(prefix))
    };
    headers.extend(
        stored.iter().filter(|(name, _)| is_passed(name)).map(|(name, value)| (name.clone(), value.clone())),
    );
    for (name, renamed) in RENAMED {
        headers.extend(stored.get(name).map(|value| (HeaderName::from_static(renamed), value.clone())));
    }
    headers
        .insert(header::CONTENT_TYPE, HeaderValue::from_static(inline.unwrap_or("application/octet-stream")));
    let how = if inline.is_some() { "inline" } else { "attachment" };
    let disposition =
        HeaderValue::from_bytes(format!("{how}; filename*=UTF-8''{}", encode_path(name)).as_bytes());
    headers
        .insert(header::CONTENT_DISPOSITION, disposition.unwrap_or(HeaderValue::from_static("attachment")));
    // Chrome's viewer of PDF does not work in a sandbox.
    let policy =
        if inline == Some(PDF) { "frame-ancestors 'none'" } else { "sandbox; frame-ancestors 'none'" };
    headers.insert(header::CONTENT_SECURITY_POLICY, HeaderValue::from_static(policy));
}

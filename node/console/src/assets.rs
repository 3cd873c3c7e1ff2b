//! Serves the files of the web application, which `build.rs` has embedded.

use axum::response::{IntoResponse as _, Response};
use http::{HeaderValue, StatusCode, header};

use crate::visit::Visit;

pub(crate) const ASSET_PATH: &str = "/assets/";
const LICENCES: &str = "licences.txt";

struct Asset {
    /// It contains a hash of the contents, except that of the licences.
    name: &'static str,
    plain: &'static [u8],
    gzip: &'static [u8],
}

/// The files, or why there are none.
static BUNDLE: Result<&[Asset], &str> = include!(concat!(env!("OUT_DIR"), "/bundle.rs"));

fn find(is_wanted: impl Fn(&str) -> bool) -> Result<Option<&'static Asset>, &'static str> {
    Ok(BUNDLE?.iter().find(|asset| is_wanted(asset.name)))
}

/// The licences of the libraries in the web application.
///
/// # Errors
/// A sentence that says why this program has no web application.
pub fn licences() -> Result<&'static str, &'static str> {
    let found = find(|name| name == LICENCES)?;
    Ok(found.and_then(|asset| std::str::from_utf8(asset.plain).ok()).unwrap_or_default())
}

/// The path of the script or style sheet of an entry point, such as `main` and `js`.
pub(crate) fn entry(entry: &str, extension: &str) -> Option<String> {
    let is_entry =
        |name: &str| name.split('.').next() == Some(entry) && name.rsplit('.').next() == Some(extension);
    Some(format!("{ASSET_PATH}{}", find(is_entry).ok()??.name))
}

pub(crate) fn serve(visit: &Visit, name: &str) -> Response {
    let Ok(Some(asset)) = find(|known| known == name) else { return StatusCode::NOT_FOUND.into_response() };
    let kind = match name.rsplit('.').next() {
        Some("js") => "text/javascript; charset=utf-8",
        Some("css") => "text/css; charset=utf-8",
        Some("woff2") => "font/woff2",
        _ => "text/plain; charset=utf-8",
    };
    let headers = [
        ("content-type", kind),
        ("cache-control", if name == LICENCES { "no-cache" } else { "public, max-age=31536000, immutable" }),
        ("vary", "Accept-Encoding"),
        // The frame of the viewers has no origin of its own.
        ("access-control-allow-origin", "*"),
        ("cross-origin-resource-policy", "cross-origin"),
        // A worker has the policy of its script. It computes MD5 with WebAssembly.
        ("content-security-policy", "default-src 'none'; script-src 'wasm-unsafe-eval'"),
    ];
    if !visit.header(header::ACCEPT_ENCODING).is_some_and(|accepted| accepted.contains("gzip")) {
        return (headers, asset.plain).into_response();
    }
    let mut response = (headers, asset.gzip).into_response();
    response.headers_mut().insert(header::CONTENT_ENCODING, HeaderValue::from_static("gzip"));
    response
}

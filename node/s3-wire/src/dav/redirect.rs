//! Resolves the `Location` of a redirect in a third-party copy.
//!
//! An absolute path is not normalised, because a signature may cover a key with `//` or `..` in it.

use http::{HeaderMap, Uri, header};

use super::copy::{as_https, is_same};

/// The URL that a response to `from` redirects to, if it is one of HTTPS. Also says whether it is on the same server.
pub fn redirected(from: &Uri, response: &HeaderMap) -> Option<(Uri, bool)> {
    let (location, here) = (encode(response.get(header::LOCATION)?.as_bytes()), from.authority()?.as_str());
    let (path, query) = location.split_at(location.find(['?', '#']).unwrap_or(location.len()));
    let absolute = match path.as_bytes() {
        [b'/', b'/', ..] => format!("https:{location}"),
        [b'/', ..] => format!("https://{here}{location}"),
        [] => format!("https://{here}{}{query}", from.path()),
        _ if path.split('/').next()?.contains(':') => location.clone(),
        _ => format!("https://{here}/{}{query}", merge(from.path(), path)),
    };
    let url = as_https(absolute.parse().ok()?)?;
    let is_same_server = is_same(here, url.authority()?.as_str());
    Some((url, is_same_server))
}

/// Percent-encodes what a URL must not contain. The redirector of XRootD sends the names of files as they are.
fn encode(location: &[u8]) -> String {
    let is_escape = |at: usize| {
        location.get(at + 1..at + 3).is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    let encoded = location.iter().enumerate().map(|(at, byte)| {
        let is_allowed =
            byte.is_ascii_graphic() && !b"\"<>\\^`{|}".contains(byte) && (*byte != b'%' || is_escape(at));
        if is_allowed { char::from(*byte).to_string() } else { format!("%{byte:02X}") }
    });
    encoded.collect()
}

/// Resolves a relative path (RFC 3986, section 5.2). The result has no slash at its beginning.
fn merge(base: &str, relative: &str) -> String {
    let mut names: Vec<&str> = base.split('/').skip(1).collect();
    names.pop();
    for name in relative.split('/') {
        match name {
            "." => {}
            ".." => names.truncate(names.len().saturating_sub(1)),
            _ => names.push(name),
        }
    }
    names.join("/")
}

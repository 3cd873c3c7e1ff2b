//! The paths, headers and error bodies of the sync endpoint, which speaks the protocol of the Nextcloud clients.

use http::{HeaderMap, header};
use mucura_types::Adler32;

use super::elements::escaped;
use crate::error::{ErrorCode, S3Error};
use crate::uri::decode_utf8;
use crate::xml::PROLOG;

const UPLOAD_NAME_BYTES_MAX: usize = 200;

/// The kind of program that has sent a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ClientKind {
    /// The desktop sync client, or `nextcloudcmd`.
    Desktop,
    /// A phone app, or the virtual files of macOS.
    App,
    /// A network drive, or any other WebDAV client.
    Drive,
}

impl ClientKind {
    pub fn of(headers: &HeaderMap) -> Self {
        let is_app = || {
            ["Nextcloud-android", "Nextcloud-iOS", "Nextcloud-macOS"]
                .iter()
                .any(|name| agent_has(headers, name))
        };
        match agent_has(headers, "mirall") {
            true => Self::Desktop,
            false if is_app() => Self::App,
            false => Self::Drive,
        }
    }

    /// Whether the client deletes its local files when a listing lacks them.
    pub fn keeps_copies(self) -> bool {
        self != Self::Drive
    }
}

/// Whether the `User-Agent` contains this text.
pub fn agent_has(headers: &HeaderMap, text: &str) -> bool {
    let agent = headers.get(header::USER_AGENT).map(|agent| agent.as_bytes()).unwrap_or_default();
    agent.windows(text.len().max(1)).any(|word| word == text.as_bytes())
}

/// Whether the request comes from the desktop sync client.
pub fn is_sync_client(headers: &HeaderMap) -> bool {
    ClientKind::of(headers) == ClientKind::Desktop
}

/// The major, minor and patch version of the desktop sync client. A suffix such as `-1` or `daily` is ignored.
pub fn client_version(headers: &HeaderMap) -> Option<[u32; 3]> {
    let agent = String::from_utf8_lossy(headers.get(header::USER_AGENT)?.as_bytes());
    let mut numbers = agent.split_once("mirall/")?.1.split(|letter: char| !letter.is_ascii_digit());
    let mut next = || numbers.next()?.parse().ok();
    Some([next()?, next()?, next()?])
}

/// What a URL of the sync endpoint names. The user in the URL is ignored, as each caller has only one tree.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum SyncUrl {
    Files {
        /// The decoded path of the tree's root, with a slash at its end.
        root: String,
        /// The path in the tree, without empty names or a slash at either end.
        path: String,
    },
    Upload {
        /// The decoded path of the upload, with a slash at its end.
        folder: String,
        name: String,
        chunk: Option<String>,
    },
}

impl SyncUrl {
    /// Reads a path or an absolute URL. Its host is ignored, because a proxy may have changed that of the request.
    pub fn parse(url: &str) -> Result<Self, S3Error> {
        let after_scheme = url.split_once("://").filter(|_| !url.starts_with('/'));
        let path = after_scheme.map_or(url, |(_, rest)| rest.split_once('/').unwrap_or_default().1);
        let path = decode_utf8(path, false)?;
        let names: Vec<&str> = path.split('/').filter(|name| !name.is_empty()).collect();
        let files = |root, names: &[&str]| Ok(Self::Files { root, path: names.join("/") });
        match &names[..] {
            _ if names.contains(&".") || names.contains(&"..") => {
                Err(S3Error::with_message(ErrorCode::BadRequest, "A file or folder cannot be named . or .."))
            }
            ["remote.php", "webdav", rest @ ..] => files("/remote.php/webdav/".to_owned(), rest),
            ["remote.php", "dav", "files", user, rest @ ..] => {
                files(format!("/remote.php/dav/files/{user}/"), rest)
            }
            ["remote.php", "dav", "uploads", user, name, rest @ ..]
                if rest.len() < 2 && name.len() <= UPLOAD_NAME_BYTES_MAX =>
            {
                let (folder, chunk) = (format!("/remote.php/dav/uploads/{user}/{name}/"), rest.first());
                Ok(Self::Upload { folder, name: (*name).to_owned(), chunk: chunk.map(|it| (*it).to_owned()) })
            }
            _ => Err(S3Error::with_message(ErrorCode::NoSuchKey, "The files are at /remote.php/webdav/.")),
        }
    }
}

/// The client compares the strongest of these with its own, which has this spelling and no leading zeros. It computes no
/// checksum for an empty file.
pub fn checksum_text(md5: Option<[u8; 16]>, adler32: Adler32, size: u64) -> Option<String> {
    let md5 = md5.map(|md5| format!("MD5:{} ", hex::encode(md5))).unwrap_or_default();
    (size > 0).then(|| format!("{md5}Adler32:{:x}", adler32.0))
}

/// An error in the form whose message the clients show to the user.
pub fn error_body(error: &S3Error) -> String {
    format!(
        "{PROLOG}<d:error xmlns:d=\"DAV:\" xmlns:s=\"http://sabredav.org/ns\"><s:exception>{}</s:exception>\
         <s:message>{}</s:message></d:error>\n",
        error.code.as_str(),
        escaped(&error.message)
    )
}

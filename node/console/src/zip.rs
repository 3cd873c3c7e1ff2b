//! Streams a folder, or some of its entries, as a zip archive.
//!
//! Every listing and every file is an S3 request of its own, with its permissions, limits and audit record. An error
//! breaks the connection, so that an incomplete archive never looks whole.

mod format;
mod names;

use std::collections::VecDeque;

use axum::body::{Body, BodyDataStream};
use axum::response::{IntoResponse as _, Response};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::{HeaderName, StatusCode, header};
use maud::html;
use mucura_identity::{AccountError, Message};
use mucura_metadata::parse_mtime;

use mucura_s3_wire::dav::encode_path;
use mucura_s3_wire::time::parse_http_date;
use tokio::sync::OwnedSemaphorePermit;

use self::format::Archive;
use self::names::Names;
use crate::gateway::{Gateway, protect};

/// The directory of an archive stays in memory until its end. All downloads of a node share this many bytes, which
/// is enough for about 1.5 million files.
pub(crate) const DIRECTORY_BYTES_MAX: usize = 256 << 20;

struct Download {
    gateway: Gateway,
    bucket: String,
    /// The names in the archive are the keys without this prefix.
    prefix: String,
    /// The keys that come next.
    files: VecDeque<String>,
    /// The prefixes that are still to be listed, each with the key after which its listing goes on.
    folders: VecDeque<(String, String)>,
    current: Option<BodyDataStream>,
    archive: Archive,
    names: Names,
    memory: Option<OwnedSemaphorePermit>,
    is_ending: bool,
}

/// Responds with the archive of the entries of `prefix` that have these names, or of all if there are no names.
/// The name of a folder ends with a slash.
pub(crate) async fn download(
    gateway: Gateway,
    bucket: String,
    prefix: String,
    names: Vec<String>,
) -> Response {
    let folder = prefix.trim_end_matches('/').rsplit('/').next().filter(|name| !name.is_empty());
    let name = format!("{}.zip", folder.unwrap_or(&bucket));
    let names = if names.is_empty() { vec![String::new()] } else { names };
    let keys = names.iter().map(|name| format!("{prefix}{name}"));
    let (folders, files): (Vec<_>, _) = keys.partition(|key| key.is_empty() || key.ends_with('/'));
    let mut download = Download {
        gateway,
        bucket,
        prefix,
        files: files.into(),
        folders: folders.into_iter().map(|folder| (folder, String::new())).collect(),
        current: None,
        archive: Archive::default(),
        names: Names::default(),
        memory: None,
        is_ending: false,
    };
    // An error before the first byte can still be shown.
    let first = match download.next().await {
        Ok(first) => first,
        Err(why) => {
            let visit = download.gateway.visit();
            let title = visit.say("The download has failed", "Le téléchargement a échoué", "下载失败");
            return visit.page(
                title,
                Some(&AccountError::Forbidden(Message::because("ZipFailed", why)).into()),
                html! {},
            );
        }
    };
    let rest = stream::try_unfold(download, async |mut download| {
        let piece =
            download.next().await.inspect_err(|why| tracing::info!(why, "a zip download was aborted"))?;
        Ok::<_, String>(piece.map(|piece| (piece, download)))
    });
    let mut response = Body::from_stream(stream::iter(first.map(Ok)).chain(rest)).into_response();
    protect(&mut response, &name, None);
    response
}

impl Download {
    /// The next piece of the archive, or why there is none.
    async fn next(&mut self) -> Result<Option<Bytes>, String> {
        loop {
            if let Some(body) = &mut self.current {
                let Some(piece) = body.next().await else {
                    self.current = None;
                    return Ok(Some(self.archive.end_file()));
                };
                let piece = piece.map_err(|error| format!("a file cannot be read: {error}"))?;
                self.archive.add_bytes(&piece);
                return Ok(Some(piece));
            } else if let Some(key) = self.files.pop_front() {
                if let Some(header) = Box::pin(self.open(&key)).await? {
                    return Ok(Some(header));
                }
            } else if let Some((folder, after)) = self.folders.pop_front() {
                Box::pin(self.list(folder, &after)).await?;
            } else if std::mem::replace(&mut self.is_ending, true) {
                return Ok(self.archive.next_of_directory());
            } else {
                self.archive.finish();
            }
        }
    }

    async fn get(&mut self, target: &str) -> Result<Response, String> {
        let target = format!("/{}{target}", encode_path(&self.bucket));
        self.gateway.get(&target).await.map_err(|error| crate::to_api_error(&error).message)
    }

    async fn list(&mut self, folder: String, after: &str) -> Result<(), String> {
        let listed = self.gateway.list(&self.bucket, (&folder, after), true).await;
        let page = listed
            .map_err(|error| crate::to_api_error(&error).message)?
            .map_err(|status| format!("the folder {folder} cannot be listed ({status})"))?;
        self.files.extend(page.files.into_iter().map(|file| file.key));
        if let Some(next) = page.next {
            self.folders.push_front((folder, next));
        }
        Ok(())
    }

    /// Begins a file, and returns its header. Returns `None` if it was deleted after it was listed.
    async fn open(&mut self, key: &str) -> Result<Option<Bytes>, String> {
        let response = self.get(&format!("/{}", encode_path(key))).await?;
        match response.status() {
            StatusCode::OK => {}
            StatusCode::NOT_FOUND => return Ok(None),
            status => return Err(format!("the file {key} cannot be read ({status})")),
        }
        let text = |name| response.headers().get(name).and_then(|value| value.to_str().ok());
        let is_folder = key.ends_with('/') && text(header::CONTENT_LENGTH) == Some("0");
        let name = key.strip_prefix(&self.prefix).unwrap_or(key);
        if is_folder && name.is_empty() {
            return Ok(None);
        }
        let before = self.names.memory_bytes();
        let name = self.names.assign(name, is_folder);
        self.reserve(format::directory_bytes(&name) + self.names.memory_bytes() - before)?;
        let mtime =
            text(HeaderName::from_static("x-amz-meta-mtime")).and_then(parse_mtime).map(|time| time.0);
        let modified_ms =
            mtime.or_else(|| text(header::LAST_MODIFIED).and_then(parse_http_date)).unwrap_or_default();
        self.current = Some(response.into_body().into_data_stream());
        Ok(Some(self.archive.begin_file(name, modified_ms)))
    }

    fn reserve(&mut self, bytes: usize) -> Result<(), String> {
        let memory = self.gateway.visit().console.zip_memory.clone();
        let permit = u32::try_from(bytes).ok().and_then(|bytes| memory.try_acquire_many_owned(bytes).ok());
        let permit =
            permit.ok_or("this node is sending too many files in zip archives; download a smaller folder")?;
        match &mut self.memory {
            Some(held) => held.merge(permit),
            None => self.memory = Some(permit),
        }
        Ok(())
    }
}

//! Gets a copy of the metadata from a site, piece by piece.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use crate::calls::metadata::{CopyPart, ReadMetadataCopy};
use crate::client::{Client, ClientError};
use crate::refusal::ErrorCode;

#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    #[error(transparent)]
    Call(#[from] ClientError),
    #[error("the metadata copy that the node sent {0}")]
    Malformed(&'static str),
}

impl DownloadError {
    /// Whether the node does not have the copy any more, so that another try cannot succeed.
    pub fn is_copy_gone(&self) -> bool {
        matches!(self, Self::Call(ClientError::Refused(error)) if error.code == ErrorCode::NotFound)
    }
}

/// A copy with all that the site had acknowledged when the download began.
pub struct CopyDownload<'a> {
    /// The name that its file must have, without any directory.
    pub name: String,
    pub bytes: u64,
    /// The name of the site; `None` from a node that does not take `ConfirmBackup` yet.
    pub site: Option<String>,
    pub keep_backups: bool,
    client: &'a Client,
    first: Option<CopyPart>,
    offset: u64,
}

impl<'a> CopyDownload<'a> {
    /// # Errors
    /// [`DownloadError`].
    pub async fn begin(client: &'a Client) -> Result<Self, DownloadError> {
        Self::start(client, ReadMetadataCopy { copy: None, offset: 0, current: None }).await
    }

    /// Downloads what the copy of this name has after `offset`. Another copy may have the same name, so the caller must verify
    /// that the bytes continue its own.
    pub async fn resume(client: &'a Client, name: &str, offset: u64) -> Result<Self, DownloadError> {
        Self::start(client, ReadMetadataCopy { copy: Some(name.to_owned()), offset, current: Some(true) })
            .await
    }

    /// Downloads from the named copy without waiting for the latest changes. Beyond its end, this gives only name and size.
    pub async fn peek(client: &'a Client, name: Option<String>, offset: u64) -> Result<Self, DownloadError> {
        Self::start(client, ReadMetadataCopy { copy: name, offset, current: None }).await
    }

    async fn start(client: &'a Client, request: ReadMetadataCopy) -> Result<Self, DownloadError> {
        let first = client.call(&request).await?;
        // The name comes from the node: it must not lead out of the caller's directory.
        if first.copy.is_empty() || first.copy.contains(['/', '\\']) {
            return Err(DownloadError::Malformed("has an invalid name"));
        }
        Ok(Self {
            name: first.copy.clone(),
            bytes: first.copy_bytes,
            site: first.site.clone(),
            client,
            keep_backups: first.keep_backups,
            first: Some(first),
            offset: request.offset,
        })
    }

    /// The next piece and its offset in the file; none after the last.
    ///
    /// # Errors
    /// [`DownloadError`].
    pub async fn next(&mut self) -> Result<Option<(u64, Vec<u8>)>, DownloadError> {
        let offset = self.offset;
        let piece = match self.first.take() {
            _ if offset >= self.bytes => return Ok(None),
            Some(first) => first,
            None => {
                self.client
                    .call(&ReadMetadataCopy { copy: Some(self.name.clone()), offset, current: None })
                    .await?
            }
        };
        let mut bytes =
            BASE64_STANDARD.decode(&piece.part).map_err(|_| DownloadError::Malformed("is not base64"))?;
        // The file on the node goes on growing.
        bytes.truncate(usize::try_from(self.bytes - offset).unwrap_or(usize::MAX));
        if bytes.is_empty() {
            return Err(DownloadError::Malformed("is incomplete; try again"));
        }
        self.offset += bytes.len() as u64;
        Ok(Some((offset, bytes)))
    }
}

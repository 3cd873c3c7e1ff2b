//! Gets a copy of the metadata from a site, piece by piece.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;

use crate::calls::metadata::{CopyPart, ReadMetadataCopy};
use crate::client::{Client, ClientError};

#[derive(Debug, thiserror::Error)]
pub enum DownloadError {
    #[error(transparent)]
    Call(#[from] ClientError),
    #[error("the metadata copy that the node sent {0}")]
    Malformed(&'static str),
}

/// A copy with all that the site had acknowledged when the download began.
pub struct CopyDownload<'a> {
    /// The name that its file must have, without any directory.
    pub name: String,
    pub bytes: u64,
    /// The name of the site; `None` from a node that does not take `ConfirmBackup` yet.
    pub site: Option<String>,
    client: &'a Client,
    first: Option<CopyPart>,
    offset: u64,
}

impl<'a> CopyDownload<'a> {
    /// # Errors
    /// [`DownloadError`].
    pub async fn begin(client: &'a Client) -> Result<Self, DownloadError> {
        let first = client.call(&ReadMetadataCopy { copy: None, offset: 0 }).await?;
        // The name comes from the node: it must not lead out of the caller's directory.
        if first.copy.is_empty() || first.copy.contains(['/', '\\']) {
            return Err(DownloadError::Malformed("has an invalid name"));
        }
        Ok(Self {
            name: first.copy.clone(),
            bytes: first.copy_bytes,
            site: first.site.clone(),
            client,
            first: Some(first),
            offset: 0,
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
            None => self.client.call(&ReadMetadataCopy { copy: Some(self.name.clone()), offset }).await?,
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

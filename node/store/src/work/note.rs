//! What a work notes in the metadata, so that it goes on from there after a restart or on another node.

use std::time::Duration;

use bytes::Bytes;
use mucura_metadata::{NoteProgress, Record, decode, encode_single_version, progress};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;

const TIMEOUT: Duration = Duration::from_secs(10);

impl SiteMetadata {
    /// Returns what was last noted for a work, as far as this node has applied the metadata log.
    ///
    /// # Errors
    /// `Internal`: the note is damaged, or another version of Mucura wrote it in a form that this one cannot
    /// read. `Unavailable`.
    pub(crate) async fn noted<T: Record>(&self, work: &str) -> Result<Option<T>, StoreError> {
        let bytes = self.noted_bytes(work).await?;
        bytes.map(|bytes| read_note(work, &bytes)).transpose()
    }

    /// The same for a work that loses little when it begins anew: a note that cannot be read is logged, and
    /// counts as none.
    pub(crate) async fn noted_or_anew<T: Record>(&self, work: &str) -> Result<Option<T>, StoreError> {
        let bytes = self.noted_bytes(work).await?;
        let read = |bytes: Bytes| {
            let note = read_note(work, &bytes);
            note.inspect_err(|error| tracing::warn!(work, %error, "background job starts from the beginning"))
                .ok()
        };
        Ok(bytes.and_then(read))
    }

    async fn noted_bytes(&self, work: &str) -> Result<Option<Bytes>, StoreError> {
        let name = work.to_owned();
        self.read(move |view| progress(view, &name)).await
    }

    /// Notes how far a work is. The encoded `place` may have 2 KiB.
    pub(crate) async fn note(&self, work: &str, place: &impl Record) -> Result<(), StoreError> {
        let command = NoteProgress { work: work.to_owned(), place: encode_single_version(place).into() };
        self.gateway.repeatable(command, Instant::now() + TIMEOUT).await
    }
}

fn read_note<T: Record>(work: &str, bytes: &[u8]) -> Result<T, StoreError> {
    decode(bytes).map_err(|error| {
        StoreError::internal(format_args!("the saved progress of {work} cannot be read: {error}"))
    })
}

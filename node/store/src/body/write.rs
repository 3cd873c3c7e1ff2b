//! Writes bodies: small ones into the metadata, others in chunks whose shards go to a write quorum of drives.

use futures_util::future::BoxFuture;
use mucura_metadata::keeping::keeping;
use mucura_metadata::search::{self, KeyState};
use mucura_metadata::{ExecuteError, View, Written, bucket_by_id, format_version, hold, site_clock};
use mucura_s3_wire::checksum::BodyHasher;
use mucura_types::{BucketId, INLINE_BYTES_MAX, Timestamp};

use crate::body::note::{BodyNote, BodyOf};
use crate::body::request_body::{Body, BodyFailed, BodySize};
use crate::body::source::Source;
use crate::chunk_io::write::{Label, StoredBody};
use crate::chunk_io::written_shards::WrittenShards;
use crate::error::StoreError;
use crate::objects::Objects;

impl From<BodyFailed> for StoreError {
    fn from(BodyFailed: BodyFailed) -> Self {
        Self::Body
    }
}

impl Objects {
    /// What the shards of a body that begins now say of it.
    pub(crate) fn body_note(&self, size: BodySize, of: BodyOf) -> BodyNote {
        let size = match size {
            BodySize::Exact(size) => Some(size),
            BodySize::AtMost(_) => None,
        };
        BodyNote::new(Timestamp(self.metadata.consensus.clock().now_ms()), size, of)
    }

    /// Whether a rebuild needs to find a part, however small it is.
    async fn must_be_on_drives(&self, label: &Label) -> Result<bool, StoreError> {
        let bucket = label.bucket;
        match &label.note.part {
            None => Ok(label.note.replica.as_ref().is_some_and(|it| it.of.part.is_some())),
            // Without the short end of a large file, its other parts are of no use.
            Some(part) if part.number > 1 => Ok(true),
            // Unlike a small object, a part does not reach other sites with its record. Any replicated bucket may get a keeper.
            Some(_) => {
                let may_be_only_copy = move |view: &dyn View| {
                    let is_replicated =
                        bucket_by_id(view, bucket)?.is_some_and(|it| it.replication.is_some());
                    Ok(is_replicated || keeping(view, bucket)?.is_some())
                };
                self.metadata.look_up(may_be_only_copy).await
            }
        }
    }

    /// Stores a body. A small one will be part of the metadata command; others are in chunks, which are
    /// durable when this returns.
    pub(crate) fn write_body<'a>(
        &'a self,
        body: &'a mut dyn Body,
        size: BodySize,
        mut label: Label,
    ) -> BoxFuture<'a, Result<StoredBody, StoreError>> {
        Box::pin(async move {
            // The commit would be refused, but only after all bytes have been stored.
            self.metadata.room.check()?;
            let plan = body.plan();
            let mut source = Source::new(body, size.most());
            let inline_bytes_max = if self.must_be_on_drives(&label).await? { 0 } else { INLINE_BYTES_MAX };
            if let Some(memory) = read_small(&mut source, size, inline_bytes_max).await? {
                let mut hashing = BodyHasher::new(plan);
                hashing.update(&memory);
                let sealed = self.keys.site_keys().seal(BODY_PURPOSE, &memory, &*self.keys.entropy)?;
                let shards = WrittenShards::none();
                let (written, size) = (Written::Inline(sealed.into()), memory.len() as u64);
                return Ok(StoredBody { written, size, digests: hashing.finish(), shards, session: None });
            }
            let (bucket, key) = (label.bucket, label.key.clone());
            let read = move |view: &dyn View| Ok((last_change(view)?, key_state(view, bucket, &key)?));
            (label.note.after, label.note.key_state) = self.metadata.look_up(read).await?;
            self.chunks.write(source, size, plan, &label).await
        })
    }
}

/// The state of a key, if all nodes can read a note that has it.
pub(crate) fn key_state(
    view: &dyn View,
    bucket: BucketId,
    key: &str,
) -> Result<Option<KeyState>, ExecuteError> {
    (format_version(view)? >= search::FORMAT_VERSION)
        .then(|| KeyState::read(view, bucket, key.as_bytes()))
        .transpose()
}

/// The site's last change, if all its nodes can read a note that has it.
fn last_change(view: &dyn View) -> Result<Option<u64>, ExecuteError> {
    let last = site_clock(view)?.sequence;
    Ok((format_version(view)? >= hold::FORMAT_VERSION).then_some(last))
}

/// Reads all of a body that is small enough to be stored in the metadata. Returns `None` if it is larger;
/// `source` then still supplies all of it.
async fn read_small(
    source: &mut Source<'_>,
    size: BodySize,
    max: usize,
) -> Result<Option<Vec<u8>>, BodyFailed> {
    let wanted = match size {
        BodySize::Exact(size) => match usize::try_from(size) {
            Ok(size) if size <= max => size,
            _ => return Ok(None),
        },
        BodySize::AtMost(_) => max + 1,
    };
    let mut memory = Vec::with_capacity(wanted);
    let read = source.append_to(&mut memory, wanted).await?;
    if read > max {
        source.put_back(&memory);
        return Ok(None);
    }
    if matches!(size, BodySize::Exact(_)) && read < wanted {
        return Err(BodyFailed);
    }
    source.end().await?;
    Ok(Some(memory))
}

/// The purpose for which the site key encrypts inline bodies.
pub(crate) const BODY_PURPOSE: &[u8] = b"body";

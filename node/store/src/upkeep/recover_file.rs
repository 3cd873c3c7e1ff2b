//! Gives a found file its name again, or puts it into a lost-and-found bucket.

use bytes::Bytes;
use mucura_metadata::rename::renamed_without_data;
use mucura_metadata::search::{Doubt, date_above_recovered, lost_and_found_key, versions_since};
use mucura_metadata::{
    Attributes, Checksum, ETag, Encryption, ExecuteError, FoundData, KeyClaim, OpenLostAndFound, RecoverFile,
    Rejection, VersionRecord, VersionSummary, View, missing_bodies, version_at,
};
use mucura_types::{Adler32, BucketId, Order, SiteId, Timestamp};
use tokio::time::Instant;

use crate::chunk_io::write::Label;
use crate::error::StoreError;
use crate::upkeep::find_shards::{PROPOSE_TIMEOUT, ShardFinder};
use crate::upkeep::recover_body::{lost_changes, versions_like};

/// A file of unknown name is compared with at most this many versions that wait for their data.
const MISSING_COMPARED_MAX: usize = 10_000;

#[derive(Clone)]
pub(super) struct FoundFile {
    pub(super) label: Label,
    /// Their data key is wrapped for the name in the label.
    pub(super) attributes: Attributes,
    pub(super) data: FoundData,
    pub(super) size: u64,
    pub(super) etag: ETag,
    pub(super) checksum: Option<Checksum>,
    pub(super) adler32: Adler32,
    pub(super) written: Timestamp,
    /// `None` if it is certainly complete.
    pub(super) doubt: Option<Doubt>,
}

type Name = (BucketId, Bytes);

impl FoundFile {
    /// The name under which a linked site has sent the file's version without its data, if that differs from the label.
    /// The file may have been renamed, or a sync client may have named it only after its last chunk.
    fn name_at_other_site(&self, view: &dyn View, own: SiteId) -> Result<Option<Name>, ExecuteError> {
        let (label, lost) = (&self.label, lost_changes(view, &self.label.note)?);
        let has_same_data = |it: &VersionRecord| {
            (it.summary.size, it.summary.etag, it.seal) == (self.size, self.etag, self.data.seal())
        };
        if lost.is_empty()
            || versions_like(view, own, label)?.iter().any(|(_, version)| has_same_data(version))
        {
            return Ok(None);
        }
        for (bucket, missing) in missing_bodies(view, None, self.doubt.map_or(0, |_| MISSING_COMPARED_MAX))? {
            if (missing.order.site, missing.bytes) == (own, self.size)
                && version_at(view, bucket, &missing.key, missing.order)?.as_ref().is_some_and(has_same_data)
            {
                return Ok(Some((bucket, missing.key)));
            }
        }
        Ok(renamed_without_data(view, (label.bucket, own), lost, has_same_data)?
            .map(|key| (label.bucket, key)))
    }
}

impl ShardFinder {
    pub(super) async fn store_file(&self, file: FoundFile) -> Result<(), StoreError> {
        let (Label { bucket, key, owner, note, .. }, own, found) =
            (file.label.clone(), self.metadata.site, file.clone());
        let other_name = self.metadata.scan(move |view| found.name_at_other_site(view, own)).await?;
        let claim = match file.doubt.is_some() || other_name.is_some() {
            true => KeyClaim::SameData,
            false => KeyClaim::Uncontested(note.key_state),
        };
        let obstacle = match self
            .propose(&file, other_name.unwrap_or((bucket, key.clone().into())), claim)
            .await
        {
            Err(StoreError::Rejected(Rejection::PreconditionFailed)) => Doubt::NameTaken,
            Err(StoreError::Rejected(Rejection::NoSuchBucket)) => Doubt::NoBucket,
            Err(StoreError::Rejected(Rejection::NoObjectLock | Rejection::Detached)) => Doubt::NotWritable,
            result => return result,
        };
        let (doubt, write) = (file.doubt.unwrap_or(obstacle), file.data.write());
        let target = self
            .metadata
            .gateway
            .repeatable(OpenLostAndFound { bucket, owner }, Instant::now() + PROPOSE_TIMEOUT)
            .await?;
        let claim = KeyClaim::LostAndFound { doubt, bucket, key: key.clone().into() };
        let free = self
            .metadata
            .read(move |view| lost_and_found_key(view, target, (bucket, &key), (doubt, write)))
            .await?;
        self.propose(&file, (target, free), claim).await
    }

    async fn propose(
        &self,
        file: &FoundFile,
        (bucket, key): Name,
        claim: KeyClaim,
    ) -> Result<(), StoreError> {
        let FoundFile { label, mut attributes, mut data, size, etag, checksum, adler32, written, .. } =
            file.clone();
        if let Some(encryption) = &mut attributes.encryption {
            // This also wraps it with the active key. The job that retires old keys may have passed this name.
            encryption.wrapped_key = self
                .objects
                .keys
                .wrap_between(encryption, [(label.bucket, label.key.as_bytes()), (bucket, &key)])?;
            if let FoundData::Upload { same_key, .. } = &mut data {
                *same_key =
                    self.versions_encrypted_like(encryption, (bucket, key.clone()), label.note.begun).await?;
            }
        }
        let summary = VersionSummary {
            delete_marker: false,
            null: false,
            size,
            etag,
            modified: label.note.begun,
            owner: label.owner,
            checksum,
            adler32,
            storage_class: attributes.storage_class.clone(),
        };
        let name = key.clone();
        let written =
            self.metadata.scan(move |view| date_above_recovered(view, bucket, &name, written)).await?;
        let command =
            RecoverFile { bucket, key, data, summary, attributes, written, after: label.note.after, claim };
        self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await
    }

    /// Two uploads of one file have the same ETag, but different data keys.
    async fn versions_encrypted_like(
        &self,
        encryption: &Encryption,
        (bucket, key): Name,
        since: Timestamp,
    ) -> Result<Vec<Order>, StoreError> {
        let text = String::from_utf8_lossy(&key).into_owned();
        let versions = self.metadata.scan(move |view| versions_since(view, bucket, &key, since)).await?;
        let data_key = |encryption: &Encryption| self.objects.keys.data_key(encryption, bucket, &text, None);
        let own = data_key(encryption)?;
        let is_same = |other: &Encryption| data_key(other).is_ok_and(|other| other.expose() == own.expose());
        Ok(versions
            .iter()
            .filter(|(_, it)| it.attributes.encryption.as_ref().is_some_and(is_same))
            .map(|(order, _)| *order)
            .collect())
    }
}

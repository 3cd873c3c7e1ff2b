//! Gives a found file its name again, or puts it into a lost-and-found bucket.

use bytes::Bytes;
use mucura_metadata::rename::renamed_without_data;
use mucura_metadata::search::{Doubt, date_above_recovered, lost_and_found_key, versions_since};
use mucura_metadata::{
    Attributes, Checksum, ETag, Encryption, ExecuteError, FoundData, KeyClaim, OpenLostAndFound,
    OverwrittenFile, RecoverFile, Rejection, VersionRecord, VersionSummary, View, chunks_of_write,
    current_version, missing_bodies, unended_rebuild, version_at,
};
use mucura_types::{Adler32, BucketId, Order, SiteId, Timestamp};
use tokio::time::Instant;

use crate::body::read::copies_read;
use crate::body::remote::Location;
use crate::chunk_io::write::Label;
use crate::error::StoreError;
use crate::site::topology::Topology;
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
    fn name(&self) -> Name {
        (self.label.bucket, self.label.key.clone().into())
    }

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

/// The current version of a key, unless the search has found that its shards are gone.
fn current_with_data(
    view: &dyn View,
    topology: &Topology,
    (bucket, key): &Name,
) -> Result<Option<(Order, VersionRecord)>, ExecuteError> {
    let current = current_version(view, *bucket, key)?.filter(|(_, it)| Location::of(&it.body).is_held());
    let Some((order, version)) = current else { return Ok(None) };
    let Some(copies) = copies_read(view, topology, &version)? else { return Ok(None) };
    for copy in copies {
        for (_, chunk) in chunks_of_write(view, copy.write)? {
            let missing = chunk.exceptions.iter().filter(|exception| exception.at.is_none()).count();
            if missing > usize::from(chunk.profile.parity) {
                return Ok(None);
            }
        }
    }
    Ok(Some((order, version)))
}

impl ShardFinder {
    pub(super) async fn store_file(&self, file: FoundFile) -> Result<(), StoreError> {
        let (own, found) = (self.metadata.site, file.clone());
        let is_rollback = self.metadata.read(unended_rebuild).await?.is_some_and(|it| it.is_rollback());
        let result = match self.metadata.scan(move |view| found.name_at_other_site(view, own)).await? {
            None if file.doubt.is_none() && !is_rollback => self.claim_name(&file).await,
            name => self.propose(&file, name.unwrap_or_else(|| file.name()), KeyClaim::SameData).await,
        };
        let obstacle = match result {
            Err(StoreError::Rejected(Rejection::PreconditionFailed)) if is_rollback => Doubt::RolledBack,
            Err(StoreError::Rejected(Rejection::PreconditionFailed | Rejection::NotRenamable)) => {
                Doubt::NameTaken
            }
            Err(StoreError::Rejected(Rejection::NoSuchBucket)) => Doubt::NoBucket,
            Err(StoreError::Rejected(Rejection::NoObjectLock | Rejection::Detached)) => Doubt::NotWritable,
            result => return result,
        };
        let (doubt, (bucket, key)) = (file.doubt.unwrap_or(obstacle), file.name());
        let name = self.lost_and_found_name(&file, doubt).await?;
        self.propose(&file, name, KeyClaim::LostAndFound { doubt, bucket, key }).await
    }

    /// Stores a complete file under its name. The file that it has overwritten moves to a lost-and-found bucket.
    async fn claim_name(&self, file: &FoundFile) -> Result<(), StoreError> {
        let state = file.label.note.key_state;
        // Most files replace nothing, and their owners need no lost-and-found bucket.
        match self.propose(file, file.name(), KeyClaim::KeepingEarlier { state, earlier: None }).await {
            Err(StoreError::Rejected(Rejection::PreconditionFailed)) => {}
            result => return result,
        }
        let (name, topology) = (file.name(), self.metadata.topology().await?);
        let read = move |view: &dyn View| current_with_data(view, &topology, &name);
        let Some((order, version)) = self.metadata.scan(read).await? else {
            return self.propose(file, file.name(), KeyClaim::Uncontested(state)).await;
        };
        let (bucket, key) = self.lost_and_found_name(file, Doubt::Overwritten).await?;
        let names = [(file.label.bucket, file.label.key.as_bytes()), (bucket, &key)];
        // Without its key, such as a customer's, the version cannot move and the claim is rejected.
        let wrapped_key =
            version.attributes.encryption.and_then(|it| self.objects.keys.wrap_between(&it, names).ok());
        let earlier = Some(OverwrittenFile { order, bucket, key, wrapped_key });
        self.propose(file, file.name(), KeyClaim::KeepingEarlier { state, earlier }).await
    }

    async fn lost_and_found_name(&self, file: &FoundFile, doubt: Doubt) -> Result<Name, StoreError> {
        let (Label { bucket, key, owner, .. }, write) = (file.label.clone(), file.data.write());
        let open = OpenLostAndFound { bucket, owner };
        let target = self.metadata.gateway.repeatable(open, Instant::now() + PROPOSE_TIMEOUT).await?;
        let read = move |view: &dyn View| lost_and_found_key(view, target, (bucket, &key), (doubt, write));
        Ok((target, self.metadata.read(read).await?))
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

//! Finds the version that needs a body which this site had fetched from another one, and gives it the body.
//!
//! In a bucket with a keeper this may be the last copy, so the data of a removed version goes to the trash.

use bytes::Bytes;
use futures_util::StreamExt as _;
use mucura_metadata::rename::BodyOwner;
use mucura_metadata::search::{ReplicaDetails, ReplicaOf};
use mucura_metadata::{Attributes, RecoverReplica, RecoverTrashEntry, View};
use mucura_types::BucketId;
use tokio::time::Instant;

use crate::body::note::Replica;
use crate::body::remote::Location;
use crate::error::StoreError;
use crate::upkeep::find_shards::{PROPOSE_TIMEOUT, ShardFinder};
use crate::upkeep::found_bodies::FoundBody;
use crate::upkeep::recover_body::needs_customer_key;

/// The version that gets a found body.
pub(super) struct ReplicaUse {
    key: Bytes,
    of: ReplicaOf,
    state: VersionState,
}

enum VersionState {
    WithoutData,
    /// Its record names a copy that the site may have dropped.
    InDoubt,
    Removed(Box<ReplicaDetails>),
}

impl ShardFinder {
    pub(super) async fn replica_use(&self, found: &FoundBody) -> Result<Option<ReplicaUse>, StoreError> {
        let Some(replica) = found.label.note.replica.clone().filter(|_| found.is_whole()) else {
            return Ok(None);
        };
        let Replica { of, details } = *replica;
        let (bucket, key) = (found.label.bucket, Bytes::from(found.label.key.clone()));
        let (sought, name, file) = (of.clone(), key.clone(), details.as_ref().map(|it| it.file(&of)));
        let read = move |view: &dyn View| {
            let name = (bucket, &name);
            let later = file.map(|file| sought.later_versions(view, name, file)).transpose()?;
            Ok((
                sought.waiting_version(view, name)?,
                later.unwrap_or_default(),
                sought.is_removed(view, name)?,
            ))
        };
        let (waiting, later, is_removed) = self.metadata.scan(read).await?;
        let is_live = matches!(waiting, Some((BodyOwner::Version(_), _)));
        // A restored file comes before its own entry in the trash.
        if let Some(details) = details.as_ref().filter(|_| !is_live) {
            for (place, version) in later {
                if self.have_same_data_key(
                    bucket,
                    [(&key, &details.attributes), (&place.key, &version.attributes)],
                ) {
                    let of = ReplicaOf::new((place.order, &version), of.part);
                    return Ok(Some(ReplicaUse { key: place.key, of, state: VersionState::WithoutData }));
                }
            }
        }
        let state = match (waiting, details) {
            (Some((_, version)), _) if !Location::of(&version.body).is_held() => VersionState::WithoutData,
            (Some(_), _) => VersionState::InDoubt,
            (None, Some(details)) if is_removed => VersionState::Removed(Box::new(details)),
            (None, _) => return Ok(None),
        };
        Ok(Some(ReplicaUse { key, of, state }))
    }

    /// Also true if neither version is encrypted.
    fn have_same_data_key(&self, bucket: BucketId, versions: [(&Bytes, &Attributes); 2]) -> bool {
        if versions[0].1.encryption == versions[1].1.encryption {
            return true;
        }
        let [first, second] = versions.map(|(key, attributes)| {
            let key = String::from_utf8_lossy(key);
            self.objects.keys.data_key(attributes.encryption.as_ref()?, bucket, &key, None).ok()
        });
        first.zip(second).is_some_and(|(first, second)| first.expose() == second.expose())
    }

    pub(super) async fn store_replica(
        &self,
        found: &FoundBody,
        replica: ReplicaUse,
    ) -> Result<(), StoreError> {
        let (ReplicaUse { key, of, state }, bucket, body) = (replica, found.label.bucket, found.origin());
        let gateway = &self.metadata.gateway;
        match state {
            VersionState::WithoutData => {}
            // The named copy may be intact, so only a verified one replaces it.
            VersionState::InDoubt => {
                let mut stored = self.open_stored(found).await?;
                while stored.next().await.transpose()?.is_some() {}
            }
            VersionState::Removed(mut details) => {
                // The job that retires old keys may have passed this name.
                if !needs_customer_key(&details.attributes)
                    && let Some(encryption) = &mut details.attributes.encryption
                {
                    encryption.wrapped_key =
                        self.objects.keys.wrap_between(encryption, [(bucket, &key[..]); 2])?;
                }
                let entry =
                    RecoverTrashEntry { bucket, key: key.clone(), of: of.clone(), details: *details, body };
                gateway.repeatable(entry, Instant::now() + PROPOSE_TIMEOUT).await?;
            }
        }
        let copy = self.copy_in_place(found).await?;
        let deadline = Instant::now() + PROPOSE_TIMEOUT;
        let upload = gateway.session(deadline).await?.next_write();
        gateway.repeatable(RecoverReplica { bucket, key, of, body, copy, upload }, deadline).await
    }
}

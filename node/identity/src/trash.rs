//! Reads the trash of a bucket for those who may use it, and decides which versions they may restore.

use bytes::Bytes;
use mucura_access::Action;
use mucura_metadata::{
    EncryptionMethod, TrashPlace, TrashedVersion, VersionId, VersionRecord, Versioning, current_version,
    hiding_markers, last_removed, list_trash, newest_version,
};
use mucura_types::{BucketId, Timestamp};

use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::grant::{BucketGrant, Caller};
use crate::plan::Plan;
use crate::quotas::{self, Target};

/// The proof that a caller may list the trash of a bucket under a prefix.
#[derive(Clone, Debug)]
pub struct TrashGrant(BucketGrant);

/// A version in the trash, and whether its key has a current version.
pub struct ListedTrash {
    pub place: TrashPlace,
    pub trashed: TrashedVersion,
    pub is_replaced: bool,
}

/// A key without a current version, and what would bring it back.
pub struct Restorable {
    pub key: Bytes,
    pub size: u64,
    pub removed: Timestamp,
    /// The delete markers that hide its last version, if that is not in the trash.
    pub markers: Vec<VersionId>,
    pub place: Option<TrashPlace>,
}

/// Some restorable keys, and the key after which the listing goes on.
pub type RestorablePage = (Vec<Restorable>, Option<Bytes>);

impl TrashGrant {
    pub fn new(
        accounts: &Accounts<'_>,
        caller: &Caller,
        bucket: &str,
        prefix: &str,
    ) -> Result<Self, AccountError> {
        BucketGrant::new(accounts, caller, Action::ListTrash, (bucket, prefix)).map(Self)
    }

    pub fn bucket(&self) -> BucketId {
        self.0.bucket().id
    }

    pub fn prefix(&self) -> &str {
        self.0.path()
    }

    /// Up to `max` versions, by key and then the last removed first.
    pub fn list(
        &self,
        accounts: &Accounts<'_>,
        after: Option<&TrashPlace>,
        max: usize,
    ) -> Result<Vec<ListedTrash>, AccountError> {
        let mut listed = Vec::new();
        for (place, trashed) in
            list_trash(accounts.view, self.bucket(), self.prefix().as_bytes(), after, max)?
        {
            let is_replaced = current_version(accounts.view, self.bucket(), &place.key)?.is_some();
            listed.push(ListedTrash { place, trashed, is_replaced });
        }
        Ok(listed)
    }

    /// The keys that delete markers hide, among about `max` versions. Those that a rename has left are not listed.
    pub fn hidden(
        &self,
        accounts: &Accounts<'_>,
        after: Option<&[u8]>,
        max: usize,
    ) -> Result<RestorablePage, AccountError> {
        let (view, bucket, mut found) = (accounts.view, self.bucket(), Vec::new());
        if self.0.bucket().versioning == Versioning::Never {
            return Ok((found, None));
        }
        let (hidden, last) =
            hiding_markers(view, bucket, self.prefix().as_bytes(), after, Timestamp(0), max)?;
        for file in hidden {
            let marker = newest_version(view, bucket, &file.key)?;
            let removed = marker.map(|(_, marker)| marker.summary.modified).unwrap_or_default();
            let size = file.version.summary.size;
            found.push(Restorable { key: file.key, size, removed, markers: file.markers, place: None });
        }
        Ok((found, last))
    }

    /// The keys without a current version, among `max` keys of the trash.
    pub fn deleted(
        &self,
        accounts: &Accounts<'_>,
        after: Option<&[u8]>,
        max: usize,
    ) -> Result<RestorablePage, AccountError> {
        let (view, bucket, mut found) = (accounts.view, self.bucket(), Vec::new());
        let page = last_removed(view, bucket, self.prefix().as_bytes(), after, max)?;
        let last = page.last().filter(|_| page.len() == max).map(|(place, _)| place.key.clone());
        for (place, TrashedVersion { removed, version }) in page {
            if current_version(view, bucket, &place.key)?.is_none() {
                let (key, size) = (place.key.clone(), version.summary.size);
                found.push(Restorable { key, size, removed, markers: Vec::new(), place: Some(place) });
            }
        }
        Ok((found, last))
    }

    /// Fails unless the caller may make this version the current one. The policy sees the PUT that would store it.
    pub fn check_restore(
        &self,
        key: &[u8],
        version: &VersionRecord,
        is_replaced: bool,
    ) -> Result<(), AccountError> {
        let (mut context, attributes) = (self.0.caller().context.clone(), &version.attributes);
        match attributes.encryption.as_ref().map(|encryption| &encryption.method) {
            None => {}
            Some(EncryptionMethod::SseS3) => context.set("s3:x-amz-server-side-encryption", "AES256"),
            Some(EncryptionMethod::SseKms { key_id }) => {
                context.set("s3:x-amz-server-side-encryption", "aws:kms");
                context.set("s3:x-amz-server-side-encryption-aws-kms-key-id", key_id.as_str());
            }
            Some(EncryptionMethod::SseC { .. }) => {
                context.set("s3:x-amz-server-side-encryption-customer-algorithm", "AES256")
            }
        }
        for (name, value) in &attributes.tags {
            context.set(&format!("s3:RequestObjectTag/{name}"), value.as_str());
            context.push("s3:RequestObjectTagKeys", name.as_str());
        }
        if let Some(class) = &version.summary.storage_class {
            context.set("s3:x-amz-storage-class", class.as_str());
        }
        if !is_replaced {
            context.set("s3:if-none-match", "*");
        }
        self.0.require(Action::RestoreFromTrash, &String::from_utf8_lossy(key), context)
    }
}

/// Sets for how many days the trash of a bucket keeps a version.
pub fn set_period(plan: &mut Plan<'_>, caller: &Caller, bucket: &str, days: u32) -> Result<(), AccountError> {
    let bucket = BucketGrant::new(plan, caller, Action::PutTrashPeriod, (bucket, ""))?.bucket().id;
    quotas::change(plan, Target::Bucket(bucket), |settings| settings.trash_days = days)
}

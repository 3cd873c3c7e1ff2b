//! Reads the trash of a bucket for those who may use it, and decides which versions they may restore.

use mucura_access::Action;
use mucura_metadata::{
    EncryptionMethod, TrashPlace, TrashedVersion, VersionRecord, current_version, list_trash,
};
use mucura_types::BucketId;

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

//! A bucket as requests see it: its record, and what decides who may do what.

pub(crate) mod absent_settings;
pub(crate) mod acl;
pub(crate) mod bucket_setting_list;
pub(crate) mod bucket_settings;
pub mod buckets;
pub(crate) mod cors;
pub(crate) mod lifecycle;
pub(crate) mod listing;
pub(crate) mod notification;
pub(crate) mod parsed;
pub(crate) mod policy;
pub(crate) mod replication;
pub(crate) mod versions;

use std::sync::Arc;

use http::HeaderMap;
use mucura_access::policy::Policy;
use mucura_access::{
    BucketFacts, SharedFolder, bucket_is_public, check_acl_supported, check_public_acl, check_public_policy,
    is_on_the_way,
};
use mucura_identity::buckets::acts_for;
use mucura_identity::{Principal, shares};
use mucura_metadata::shares::Opening;
use mucura_metadata::{BucketRecord, VersionId, Versioning};
use mucura_s3_wire::acl::AclRequest;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{ROOT_USER, StoreError};
use mucura_types::{Acl, GroupRole, Ownership, PublicAccessBlock};

use crate::answer::headers::VERSION_ID;
use crate::answer::set;
use crate::errors::{Failure, no_object_lock};
use crate::request::call::Call;
use mucura_access::policy::for_bucket;

#[derive(Clone)]
pub struct Bucket {
    pub name: String,
    pub record: BucketRecord,
    pub(crate) acl: Acl,
    pub policy: Option<Arc<Policy>>,
    /// The folders that are shared with the caller.
    pub shares: Vec<SharedFolder>,
    /// For each of these shares, since when it has its path.
    pub(crate) openings: Vec<Opening>,
    /// The caller, if it has shares here or visits a link.
    pub(crate) recipient: Option<Arc<Principal>>,
    /// Set if the caller may list only these folders, and those that lead to them.
    pub only_folders: Option<Vec<String>>,
}

/// A site with a later release can replicate a policy that this one cannot evaluate.
const UNREADABLE_POLICY: &str = "This site cannot evaluate the policy of the bucket. Use its home site.";

/// This costs a read, but not for those who have all that a share could give them.
async fn shared_with_caller(
    call: &Call<'_>,
    bucket: &BucketRecord,
) -> Result<Vec<(SharedFolder, Opening)>, StoreError> {
    let needs_share = |caller: &&Principal| {
        caller.user != ROOT_USER
            && caller.limits.link.is_none()
            && !acts_for(caller, bucket.owner, GroupRole::Writer)
    };
    let Some(caller) = call.principal().filter(needs_share) else { return Ok(Vec::new()) };
    let (recipients, id) = (caller.ids(), bucket.id);
    call.fresh.read_accounts(move |accounts| shares::folders(accounts, &recipients, id)).await
}

/// Tells a caller who has an account which linked site has a bucket that this one lacks.
async fn location(call: &Call<'_>, name: &str) -> Result<Option<String>, StoreError> {
    let (name, is_known) = (name.to_owned(), call.principal().is_some());
    if !is_known || call.fresh.bucket(&name).await?.is_some() {
        return Ok(None);
    }
    call.fresh.read_accounts(move |accounts| mucura_identity::buckets::location(accounts, &name)).await
}

impl Bucket {
    /// Finds a bucket. `expected_owner` is whose it must be, if the client
    /// insists on one.
    pub async fn find(call: &Call<'_>, name: &str, expected_owner: Option<&str>) -> Result<Self, Failure> {
        let Some(record) = call.fresh.bucket(name).await? else {
            let mut error = S3Error::new(ErrorCode::NoSuchBucket).field("BucketName", name);
            if let Some(location) = location(call, name).await? {
                error.message = location.into();
            }
            return Err(error.into());
        };
        if expected_owner.is_some_and(|expected| expected != call.canonical(record.owner).to_string()) {
            return Err(ErrorCode::AccessDenied.into());
        }
        let policy = match call.fresh.policy(&record).await? {
            None => None,
            Some(text) => {
                let parse = |text: &[u8]| {
                    Policy::parse(&for_bucket(std::str::from_utf8(text).ok()?, name).ok()?, name).ok()
                };
                let policy = call.shared.policies.get(record.id, &text, parse);
                // Without it, those whom it denies access would get in.
                Some(policy.ok_or_else(|| {
                    tracing::error!(bucket = name, "the stored policy of a bucket cannot be read");
                    match record.replication {
                        Some(_) => S3Error::with_message(ErrorCode::AccessDenied, UNREADABLE_POLICY)
                            .because("OnlyACopy", ""),
                        None => ErrorCode::InternalError.into(),
                    }
                })?)
            }
        };
        let acl = record.acl.clone().unwrap_or_else(|| Acl::private(record.owner));
        call.incoming.sender.uses(record.id, call.acts_for(record.owner));
        let (shares, openings): (Vec<_>, _) = shared_with_caller(call, &record).await?.into_iter().unzip();
        let recipient = call
            .principal()
            .filter(|it| !shares.is_empty() || it.limits.link.is_some())
            .cloned()
            .map(Arc::new);
        Ok(Self {
            name: name.to_owned(),
            record,
            acl,
            policy,
            shares,
            openings,
            recipient,
            only_folders: None,
        })
    }

    /// Whether the key is the name of a shared folder, or of a folder above one.
    pub fn leads_to_share(&self, key: &str) -> bool {
        self.shares.iter().any(|share| is_on_the_way(key, &share.prefix))
    }

    /// Fails if the rename of a folder or shared file would take keys out of a `Deny`.
    pub fn check_keeps_denials(&self, [from, to]: [&str; 2]) -> Result<(), S3Error> {
        let lifted =
            self.policy.as_ref().and_then(|policy| policy.deny_lifted_by_rename(&self.name, [from, to]));
        let Some(number) = lifted else { return Ok(()) };
        let message = format!(
            "Statement {number} of the bucket policy denies access under {from}, but not under {to}. \
             Add the new name to that statement first."
        );
        Err(S3Error::with_message(ErrorCode::InvalidBucketState, message).because("RenameLiftsDeny", ""))
    }

    /// What the decision about access looks at.
    pub fn facts(&self) -> BucketFacts<'_> {
        BucketFacts {
            id: self.record.id,
            owner: self.record.owner,
            acl: &self.acl,
            ownership: self.ownership(),
            block: self.block(),
            policy: self.policy.as_deref(),
        }
    }

    pub(crate) fn ownership(&self) -> Ownership {
        self.record.ownership.unwrap_or(Ownership::ObjectWriter)
    }

    pub(crate) fn block(&self) -> PublicAccessBlock {
        self.record.public_access.unwrap_or_default()
    }

    /// Whether all objects in it belong to its owner, whoever wrote them.
    pub(crate) fn enforces_ownership(&self) -> bool {
        self.ownership() == Ownership::BucketOwnerEnforced
    }

    /// Whether everybody may do something with it.
    pub(crate) fn is_public(&self) -> bool {
        bucket_is_public(&self.acl, self.policy.as_deref())
    }

    /// Whether clients see the ids of its versions.
    pub fn keeps_versions(&self) -> bool {
        self.record.versioning != Versioning::Never
    }

    /// Sets the header for the version that a write made. While versioning is
    /// suspended, S3 does not tell that the id is `null`.
    pub(crate) fn show_new_version(&self, version: VersionId, headers: &mut HeaderMap) {
        if self.record.versioning == Versioning::Enabled {
            set(headers, VERSION_ID, &version.to_string());
        }
    }

    /// Sets the header for the version that was read or deleted.
    pub(crate) fn show_version(&self, version: VersionId, headers: &mut HeaderMap) {
        if self.keeps_versions() {
            set(headers, VERSION_ID, &version.to_string());
        }
    }

    /// `InvalidRequest` if versions in it cannot be locked.
    pub(crate) fn check_lock(&self) -> Result<(), S3Error> {
        match self.record.lock {
            Some(_) => Ok(()),
            None => Err(no_object_lock()),
        }
    }

    /// Whether a new access control list of the bucket, or of an object in it,
    /// may be stored.
    pub(crate) fn check_new_acl(&self, request: &AclRequest, list: &Acl) -> Result<(), S3Error> {
        check_acl_supported(self.ownership(), request, list, self.record.owner)?;
        check_public_acl(self.block(), list)
    }

    /// Whether a new policy may be stored.
    pub(crate) fn check_new_policy(&self, policy: &Policy) -> Result<(), S3Error> {
        policy.check_has_effect()?;
        check_public_policy(self.block(), policy)
    }
}

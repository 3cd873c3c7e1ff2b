//! A new object without its bytes: owner, attributes and encryption, as the
//! headers of its upload ask for them.

use mucura_access::policy::Action;
use mucura_metadata::{Attributes, Ownership};
use mucura_s3_wire::acl::AclRequest;
use mucura_s3_wire::config::lock::LockHeaders;
use mucura_s3_wire::request::{ObjectAttributes, UploadSettings};
use mucura_store::{ANONYMOUS_USER, SealWith};
use mucura_types::{CannedAcl, UserId};

use crate::access::grant::{Granted, Key};
use crate::bucket::Bucket;
use crate::bucket::acl;
use crate::errors::Failure;
use crate::object::{attributes, conditions, encryption, settings, storage_class, writer};
use crate::request::call::Call;

/// The name under which an object's redirect of a website is stored.
pub(crate) const REDIRECT: &str = "x-amz-website-redirect-location";

pub struct NewObject {
    pub owner: UserId,
    pub attributes: Attributes,
    /// The key that encrypts it; none: it is stored in the clear.
    pub seal: Option<SealWith>,
}

impl NewObject {
    /// What an upload to `key` asks for. To bring an access control list, tags or
    /// a lock needs the right to set each (`PutObject` of the S3 API reference).
    /// `attributes` are none for a copy that takes those of its source.
    pub async fn prepare(
        call: &Call<'_>,
        key: &Granted<Key>,
        attributes: Option<&ObjectAttributes>,
        request: &UploadSettings,
    ) -> Result<Self, Failure> {
        let bucket = &key.bucket;
        let must_be_new = !call.limits().allows_overwriting(key.bucket.record.id, &key.name);
        if must_be_new && key.find(&call.fresh, None).await?.is_some() {
            return Err(conditions::may_not_overwrite());
        }
        call.fresh.check_write(&bucket.record, must_be_new).await?;
        check_lock(call, key, &request.lock)?;
        let is_shared = bucket.shares.iter().any(|share| share.may_write && share.covers(&key.name));
        let requested_acl = effective_acl(call, is_shared, bucket, &request.acl);
        let owner = if is_shared { bucket.record.owner } else { owner_of_new(call, bucket, requested_acl) };
        let mut new = attributes.cloned().map(attributes::to_record).unwrap_or_default();
        if let Some(redirect) = &request.website_redirect {
            new.headers.push((REDIRECT.to_owned(), redirect.clone()));
        }
        writer::note(&mut new, call.user, owner);
        // To give the object to the owner of the bucket takes no right but to write.
        if *requested_acl != AclRequest::None && !acl::gives_to_bucket_owner(requested_acl) {
            call.require_on_new_object(key, Action::PutObjectAcl, owner)?;
        }
        if let Some(list) = acl::requested(call, requested_acl, owner, bucket.record.owner).await? {
            bucket.check_new_acl(requested_acl, &list)?;
            new.acl = acl::to_record(&list, owner).filter(|_| !bucket.enforces_ownership());
        }
        new.tags = request.tags.as_ref().map(settings::tag_records).unwrap_or_default();
        if !new.tags.is_empty() {
            call.require_on_new_object(key, Action::PutObjectTagging, owner)?;
        }
        new.lock = settings::lock_record(&request.lock);
        new.storage_class = storage_class::requested(&call.shared.config, request.storage_class.as_deref())?;
        let seal = encryption::of_new(call, bucket).await?;
        Ok(Self { owner, attributes: new, seal })
    }
}

fn check_lock(call: &Call<'_>, key: &Key, lock: &LockHeaders) -> Result<(), Failure> {
    if *lock != LockHeaders::default() {
        key.bucket.check_lock()?;
    }
    if lock.retention.is_some() {
        call.require_on_key(key, Action::PutObjectRetention)?;
    }
    if lock.legal_hold.is_some() {
        call.require_on_key(key, Action::PutObjectLegalHold)?;
    }
    Ok(())
}

/// The owner of an object that the caller writes (S3, object ownership).
fn owner_of_new(call: &Call<'_>, bucket: &Bucket, acl: &AclRequest) -> UserId {
    let is_given_to_bucket_owner = match bucket.record.ownership {
        Some(Ownership::BucketOwnerEnforced) => true,
        Some(Ownership::BucketOwnerPreferred) => acl::gives_to_bucket_owner(acl),
        Some(Ownership::ObjectWriter) | None => false,
    };
    if is_given_to_bucket_owner || call.user == ANONYMOUS_USER { bucket.record.owner } else { call.user }
}

/// Clients such as rclone send the ACL `private` with every upload. It grants nothing, so the members of a
/// group, the recipients of shares, keys with a scope and tokens need no permission for it.
fn effective_acl<'a>(
    call: &Call<'_>,
    is_shared: bool,
    bucket: &Bucket,
    requested: &'a AclRequest,
) -> &'a AclRequest {
    let is_exempt = is_shared
        || call.is_link_visitor()
        || call.requester().role_in(bucket.record.owner).is_some()
        || !call.limits().scope.is_empty()
        || !call.limits().capabilities.is_empty();
    if is_exempt && *requested == AclRequest::Canned(CannedAcl::Private) {
        &AclRequest::None
    } else {
        requested
    }
}

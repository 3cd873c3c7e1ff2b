//! Decides whether a caller may give objects other names in their bucket.
//!
//! A rename needs the permissions of the copy and the deletion that it stands for, so that it evades no `Deny`.

use std::sync::Arc;

use mucura_access::policy::Action;
use mucura_access::{Context, Intent};
use mucura_metadata::rename::Obstacle;
use mucura_metadata::{EncryptionMethod, VersionRecord};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{NameClash, ObjectInfo, Verdict};
use mucura_types::Timestamp;

use crate::access::actions::READ;
use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;

/// A file that the caller may move, and what is at its destination.
pub(crate) struct GrantedMove {
    pub(crate) source: ObjectInfo,
    pub(crate) replaced: Option<ObjectInfo>,
    pub(crate) verdict: Verdict,
}

impl Call<'_> {
    /// Finds the source and the destination of a rename, and checks the permissions. The call's intent must name `to`.
    pub(crate) async fn grant_move(
        &self,
        bucket: &Arc<Bucket>,
        from: &str,
        to: &str,
    ) -> Result<GrantedMove, Failure> {
        let source = self.grant_object(bucket, READ, from.to_owned(), None).await?.into_inner().info;
        let verdict = self.decide_on_move(bucket, (from, &source), to)?;
        if verdict == Verdict::Denied {
            return Err(ErrorCode::AccessDenied.into());
        }
        let replaced = self.destination_of_move(bucket, to).await?;
        Ok(GrantedMove { source, replaced, verdict })
    }

    /// The current version at the destination of a move, to recognise what an earlier attempt has put there. Nothing of
    /// it may be shown to the caller.
    pub async fn destination_of_move(
        &self,
        bucket: &Bucket,
        key: &str,
    ) -> Result<Option<ObjectInfo>, Failure> {
        Ok(self.fresh.object(bucket.record.id, key, None).await?.filter(|it| !it.is_delete_marker()))
    }

    /// What a new object at this key would hide. The caller must be allowed to write the key.
    pub async fn name_clash(&self, bucket: &Bucket, key: &str) -> Result<Option<NameClash>, Failure> {
        Ok(self.fresh.name_clash(bucket.record.id, key).await?)
    }

    /// How the caller may move one object. What a copy would drop or keep in the history needs more permissions to be
    /// renamed; without them the object is copied.
    pub fn decide_on_move(
        &self,
        bucket: &Bucket,
        (from, object): (&str, &ObjectInfo),
        to: &str,
    ) -> Result<Verdict, S3Error> {
        let (record, intent) = (&object.record, Intent::Move { to });
        let (plain, of_object) =
            (self.context_of(bucket, None, None)?, self.context_of(bucket, Some(object), None)?);
        let mut of_copy = plain.clone();
        if bucket.policy.is_some() || !self.limits().policies.is_empty() {
            describe_copy(of_copy.to_mut(), format!("{}/{from}", bucket.name), record);
        }
        let on_source = |action| self.allows(bucket, (action, intent), (from, Some(object)), &of_object);
        let on_copy = |action| self.allows(bucket, (action, intent), (to, None), &of_copy);
        let may_set = |action| self.decide_on_new_object(bucket, action, to, self.user).map(|it| it.allowed);
        let may_keep_tags = record.attributes.tags.is_empty()
            || (on_source(Action::GetObjectTagging)
                && (on_copy(Action::PutObjectTagging) || may_set(Action::PutObjectTagging)?));
        if !(on_source(Action::GetObject)
            && self.allows(bucket, (Action::DeleteObject, intent), (from, None), &plain)
            && on_copy(Action::PutObject)
            && may_keep_tags)
        {
            return Ok(Verdict::Denied);
        }
        let may_remove_version = !bucket.keeps_versions() || {
            let of_version = self.context_of(bucket, None, Some(object.version_id()))?;
            self.allows(bucket, (Action::DeleteObjectVersion, intent), (from, None), &of_version)
        };
        // A policy may restrict ACLs by the headers that set them, which a rename does not have.
        let may_keep_acl = record.attributes.acl.is_none()
            || (bucket.policy.is_none()
                && self.allows(bucket, (Action::PutObjectAcl, intent), (to, Some(object)), &of_copy));
        Ok(match Obstacle::of(record, Timestamp(self.facts.request.now_ms)) {
            _ if !may_remove_version || !may_keep_acl => Verdict::Copy,
            None => Verdict::Rename,
            Some(Obstacle::DataElsewhere) => Verdict::RenameElsewhere,
            Some(Obstacle::Locked | Obstacle::CustomerKey) => Verdict::Copy,
        })
    }

    /// Whether the caller may do this with the key, whatever is there, as a step of a move to `to`.
    pub fn may_for_move(
        &self,
        bucket: &Bucket,
        action: Action,
        key: &str,
        to: &str,
    ) -> Result<bool, S3Error> {
        Ok(self.allows(
            bucket,
            (action, Intent::Move { to }),
            (key, None),
            &*self.context_of(bucket, None, None)?,
        ))
    }
}

/// Sets the condition keys that a copy of this version would have.
fn describe_copy(context: &mut Context, source: String, version: &VersionRecord) {
    context.set("s3:x-amz-copy-source", source);
    if let Some(class) = &version.summary.storage_class {
        context.set("s3:x-amz-storage-class", class.as_str());
    }
    match version.attributes.encryption.as_ref().map(|encryption| &encryption.method) {
        Some(EncryptionMethod::SseS3) => context.set("s3:x-amz-server-side-encryption", "AES256"),
        Some(EncryptionMethod::SseKms { key_id }) => {
            context.set("s3:x-amz-server-side-encryption", "aws:kms");
            context.set("s3:x-amz-server-side-encryption-aws-kms-key-id", key_id.as_str());
        }
        Some(EncryptionMethod::SseC { .. }) | None => {}
    }
}

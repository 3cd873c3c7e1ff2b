//! Whether the caller may do something, and why: gathers what the decision
//! rests on. The decision itself is pure (`mucura_access`).

use std::borrow::Cow;

use mucura_access::policy::{Action, PolicyQuestion, Verdict};
use mucura_access::{
    AclOf, Context, Decision, Intent, Limits, ObjectFacts, Question, Reason, Requester, Resource, decide,
    decide_missing, reaches,
};
use mucura_identity::Principal;
use mucura_metadata::{UploadRecord, VersionId};
use mucura_s3_wire::S3Error;
use mucura_store::ObjectInfo;
use mucura_types::{Acl, Grant, UserId};

use crate::access::grant::Object;
use crate::bucket::Bucket;
use crate::bucket::acl;
use crate::errors::Failure;
use crate::request::call::Call;

/// Owner and access control list of an object.
pub(super) struct ObjectAccess {
    owner: UserId,
    acl: Acl,
}

impl ObjectAccess {
    fn of(object: &ObjectInfo) -> Self {
        let owner = object.record.summary.owner;
        Self { owner, acl: acl::of_record(object.record.attributes.acl.as_ref(), owner) }
    }

    /// Those of an object that `owner` uploads without an access control list.
    fn of_new(owner: UserId) -> Self {
        Self { owner, acl: acl::of_record(None, owner) }
    }
}

impl Call<'_> {
    pub(crate) fn requester(&self) -> Requester<'_> {
        self.principal().map_or(Requester::Anonymous, Principal::requester)
    }

    pub fn limits(&self) -> &Limits {
        self.principal().map_or(Limits::NONE, |principal| &principal.limits)
    }

    /// Why the caller's credential may not list buckets, or create this one. Every user may do both.
    pub(crate) fn objection_on_account(
        &self,
        action: Action,
        bucket: &str,
    ) -> Result<Option<Reason>, S3Error> {
        if self.limits().is_empty() {
            return Ok(None);
        }
        let (requester, resource) = (self.requester(), Resource { bucket, key: None });
        let question =
            PolicyQuestion { requester, action, resource, context: self.facts.context(requester)? };
        Ok(self.limits().objection(&question, None))
    }

    pub(crate) fn decide_on_bucket(&self, bucket: &Bucket, action: Action) -> Result<Decision, S3Error> {
        let context = self.context_of(bucket, None, None)?;
        Ok(decide(&self.question(bucket, action, None, None, &context)))
    }

    /// Decides about a key, or about `object`, which is there under it.
    /// `version` is the one that the request names by its id.
    pub fn decide_on_key(
        &self,
        bucket: &Bucket,
        action: Action,
        key: &str,
        version: Option<VersionId>,
        object: Option<&ObjectInfo>,
    ) -> Result<Decision, S3Error> {
        let access = object.map(ObjectAccess::of);
        let context = self.context_of(bucket, object, version)?;
        Ok(decide(&self.question(bucket, action, Some(key), access.as_ref(), &context)))
    }

    /// Whether a client without any credential may do the action with this object.
    pub(crate) fn is_open_to_all(&self, object: &Object, action: Action) -> Result<bool, S3Error> {
        let fresh = self.fresh.fork(self.deadline());
        let anybody = Call::new(self.incoming, fresh, None, self.facts.head);
        Ok(anybody.decide_on_key(&object.bucket, action, &object.key, None, Some(&object.info))?.allowed)
    }

    /// Whether the caller may be allowed to do the action with some key of the bucket. What the policy says of a
    /// single key may still refuse it.
    pub(crate) fn may_act_on_some_key(&self, bucket: &Bucket, action: Action) -> Result<bool, S3Error> {
        let by_policy =
            bucket.policy.as_ref().is_some_and(|policy| policy.may_allow(self.requester(), action));
        // Ownership and access control lists are the same for every key that is not named.
        Ok(by_policy || self.decide_on_key(bucket, action, "", None, None)?.allowed)
    }

    /// Decides about an object that is to be `owner`'s, as if it were there
    /// already. Who may write to the bucket by an access control list may also
    /// say what they write.
    pub(crate) fn decide_on_new_object(
        &self,
        bucket: &Bucket,
        action: Action,
        key: &str,
        owner: UserId,
    ) -> Result<Decision, S3Error> {
        let new = ObjectAccess::of_new(owner);
        let context = self.context_of(bucket, None, None)?;
        let decision = decide(&self.question(bucket, action, Some(key), Some(&new), &context));
        if !decision.allowed && !decision.reason.is_final() {
            let write = decide(&self.question(bucket, Action::PutObject, Some(key), None, &context));
            if matches!(write.reason, Reason::AclGrants { .. }) {
                return Ok(write);
            }
        }
        Ok(decision)
    }

    /// Decides whether the caller, who wants to do `action` with an object
    /// that does not exist, may know that it does not.
    pub(crate) fn decide_on_missing(
        &self,
        bucket: &Bucket,
        action: Action,
        key: &str,
        version: Option<VersionId>,
    ) -> Result<Decision, S3Error> {
        let context = self.context_of(bucket, None, version)?;
        Ok(decide_missing(&self.question(bucket, action, Some(key), None, &context)))
    }

    /// Decides about a multipart upload: who began it may do more than others.
    pub(crate) fn decide_on_upload(
        &self,
        bucket: &Bucket,
        action: Action,
        key: &str,
        upload: Option<&UploadRecord>,
    ) -> Result<Decision, S3Error> {
        let upload_initiator = upload.map(|upload| upload.initiator);
        let context = self.context_of(bucket, None, None)?;
        let question = self.question(bucket, action, Some(key), None, &context);
        Ok(decide(&Question { upload_initiator, ..question }))
    }

    /// What the policy of the bucket says, if it has one.
    pub(crate) fn policy_verdict(
        &self,
        bucket: &Bucket,
        action: Action,
        key: Option<&str>,
        object: Option<&ObjectInfo>,
    ) -> Result<Option<Verdict>, S3Error> {
        let Some(policy) = &bucket.policy else { return Ok(None) };
        let context = self.context_of(bucket, object, None)?;
        let resource = Resource { bucket: &bucket.name, key };
        let question = PolicyQuestion { requester: self.requester(), action, resource, context: &context };
        Ok(Some(policy.evaluate(&question)))
    }

    /// The grants to the caller in the access control lists of bucket and
    /// object, also those that have no effect.
    pub(crate) fn grants_to_caller(
        &self,
        bucket: &Bucket,
        object: Option<&ObjectInfo>,
    ) -> Vec<(AclOf, Grant)> {
        let of_object = object.map(|object| (AclOf::Object, ObjectAccess::of(object).acl));
        let lists = [(AclOf::Bucket, bucket.acl.clone())].into_iter().chain(of_object);
        let mut grants = Vec::new();
        for (of, acl) in lists {
            let to_caller = acl.grants.into_iter().filter(|grant| reaches(grant.grantee, self.requester()));
            grants.extend(to_caller.map(|grant| (of, grant)));
        }
        grants
    }

    /// Whether the caller may do an action with a key and the object there, for this intent and in this context.
    pub(super) fn allows(
        &self,
        bucket: &Bucket,
        (action, intent): (Action, Intent<'_>),
        (key, object): (&str, Option<&ObjectInfo>),
        context: &Context,
    ) -> bool {
        let access = object.map(ObjectAccess::of);
        decide(&Question { intent, ..self.question(bucket, action, Some(key), access.as_ref(), context) })
            .allowed
    }

    /// Fails if the folder is one of the caller's shares or contains one, and nothing else lets the caller move it.
    pub fn refuse_moving_share(&self, bucket: &Bucket, folder: &str) -> Result<(), Failure> {
        let context = self.context_of(bucket, None, None)?;
        let question = self.question(bucket, Action::DeleteObject, Some(folder), None, &context);
        let decision = decide(&Question { intent: Intent::Vacate, limits: Limits::NONE, ..question });
        if decision.reason == Reason::SharedItself { super::grant::require(decision) } else { Ok(()) }
    }

    pub(super) fn question<'q>(
        &'q self,
        bucket: &'q Bucket,
        action: Action,
        key: Option<&'q str>,
        object: Option<&'q ObjectAccess>,
        context: &'q Context,
    ) -> Question<'q> {
        Question {
            requester: self.requester(),
            limits: self.limits(),
            has_login: self.principal().is_some_and(|caller| caller.has_login_at(self.store().site())),
            intent: self.intent,
            action,
            resource: Resource { bucket: &bucket.name, key },
            bucket: bucket.facts(),
            shares: &bucket.shares,
            object: object.map(|access| ObjectFacts { owner: access.owner, acl: &access.acl }),
            upload_initiator: None,
            context,
        }
    }

    /// What conditions of the bucket's policy may ask about, with the tags of
    /// the object and the version that is named. Empty if there is no policy or share, and
    /// the credential has no limits.
    pub(super) fn context_of(
        &self,
        bucket: &Bucket,
        object: Option<&ObjectInfo>,
        version: Option<VersionId>,
    ) -> Result<Cow<'_, Context>, S3Error> {
        if bucket.policy.is_none() && bucket.shares.is_empty() && self.limits().is_empty() {
            return Ok(Cow::Borrowed(&self.facts.empty));
        }
        let context = self.facts.context(self.requester())?;
        let tags = object.map(|object| &object.record.attributes.tags[..]).unwrap_or_default();
        if tags.is_empty() && version.is_none() {
            return Ok(Cow::Borrowed(context));
        }
        let mut context = context.clone();
        for (key, value) in tags {
            context.set(&format!("s3:ExistingObjectTag/{key}"), value.as_str());
        }
        if let Some(version) = version {
            context.set("s3:VersionId", version.to_string());
        }
        Ok(Cow::Owned(context))
    }
}

//! Finds what a request names, and checks that the caller may do with it what
//! the operation does. Handlers take a [`Granted`], which only this file makes:
//! one that forgot its check would not compile.

use std::ops::Deref;
use std::sync::Arc;

use futures_util::future::BoxFuture;
use mucura_access::policy::Action;
use mucura_access::{Decision, Reason};
use mucura_metadata::{UploadRecord, VersionId};
use mucura_s3_wire::request::OperationName;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::ObjectInfo;
use mucura_types::{UserId, WriteId};

use crate::access::actions::{Actions, READ};
use crate::access::rights::{Right, right_of};
use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;
use crate::request::ids::{parse_upload_id, parse_version};

/// Something that the caller may do with what the operation does.
pub struct Granted<T>(T);

impl<T> Granted<T> {
    pub fn into_inner(self) -> T {
        self.0
    }
}

impl<T> Deref for Granted<T> {
    type Target = T;

    fn deref(&self) -> &T {
        &self.0
    }
}

/// The user who signed the request.
pub struct Caller {
    pub user: UserId,
}

/// A key in a bucket, whatever object is there, if any.
pub struct Key {
    pub bucket: Arc<Bucket>,
    pub name: String,
    /// The version that the request names by its id.
    pub(crate) version: Option<VersionId>,
}

/// An object that exists.
pub struct Object {
    pub bucket: Arc<Bucket>,
    pub(crate) key: String,
    /// The version, if the request names it by its id.
    pub(crate) version: Option<VersionId>,
    pub info: ObjectInfo,
}

/// A multipart upload. It may be over: then nothing is known of it.
pub struct Upload {
    pub(crate) bucket: Arc<Bucket>,
    pub(crate) key: String,
    pub(crate) id: WriteId,
    pub(crate) record: Option<UploadRecord>,
}

/// An object that the handler finds and checks itself, each time it tries to
/// change it.
pub struct ObjectToChange {
    actions: Actions,
    bucket: String,
    key: String,
    version: Option<VersionId>,
}

/// What a request names: empty where it names nothing.
pub struct Target {
    pub bucket: String,
    pub key: String,
    pub(crate) version: Option<String>,
    pub(crate) upload_id: Option<String>,
}

impl Target {
    pub fn key(bucket: &str, key: &str) -> Self {
        Self { bucket: bucket.to_owned(), key: key.to_owned(), version: None, upload_id: None }
    }
}

/// What an operation works on, as its [`Right`] has it.
pub enum Subject {
    Caller(Granted<Caller>),
    Bucket(Granted<Bucket>),
    Key(Granted<Key>),
    /// The body names the keys, and the handler checks each.
    Keys(KeysToCheck),
    Object(Box<Granted<Object>>),
    ObjectToChange(ObjectToChange),
    Upload(Granted<Upload>),
}

impl Call<'_> {
    /// [`Call::grant`] for other crates, which would each compile an unboxed future again.
    pub fn authorise(
        &self,
        operation: OperationName,
        target: Target,
    ) -> BoxFuture<'_, Result<Subject, Failure>> {
        Box::pin(self.grant(operation, target))
    }

    /// Finds what the request names and checks the right that its operation
    /// needs. `NotImplemented` for an operation that is not served.
    pub(crate) async fn grant(&self, operation: OperationName, target: Target) -> Result<Subject, Failure> {
        let right = right_of(operation).ok_or(ErrorCode::NotImplemented)?;
        let Target { bucket, key, version, upload_id } = target;
        let find = || Bucket::find(self, &bucket, self.expected_owner.as_deref());
        Ok(match right {
            Right::AnyUser => {
                let user = self.principal().ok_or(ErrorCode::AccessDenied)?.user;
                let action = match operation {
                    OperationName::CreateBucket => Action::CreateBucket,
                    _ => Action::ListAllMyBuckets,
                };
                if let Some(reason) = self.objection_on_account(action, &bucket)? {
                    require(Decision { allowed: false, reason })?;
                }
                Subject::Caller(Granted(Caller { user }))
            }
            Right::Bucket(action) => {
                let mut bucket = find().await?;
                let decision = self.decide_on_bucket(&bucket, action)?;
                if decision.reason == Reason::LeadsToShare {
                    bucket.only_folders =
                        Some(bucket.shares.iter().map(|share| share.prefix.clone()).collect());
                }
                require(decision)?;
                Subject::Bucket(Granted(bucket))
            }
            Right::Key(actions) => {
                let version = parse_version(version.as_deref())?;
                let keys = KeysToCheck { bucket: Arc::new(find().await?), actions };
                Subject::Key(keys.grant(self, key, version)?)
            }
            Right::EachKey(actions) => {
                Subject::Keys(KeysToCheck { bucket: Arc::new(find().await?), actions })
            }
            Right::Object(actions) => {
                let version = parse_version(version.as_deref())?;
                let object = self.grant_object(&Arc::new(find().await?), actions, key, version).await?;
                Subject::Object(Box::new(object))
            }
            Right::ObjectChange(actions) => {
                let version = parse_version(version.as_deref())?;
                Subject::ObjectToChange(ObjectToChange { actions, bucket, key, version })
            }
            Right::Upload(action) => {
                let bucket = Arc::new(find().await?);
                let id = parse_upload_id(upload_id.as_deref().unwrap_or_default())?;
                let record = self.fresh.upload(bucket.record.id, &key, id).await?;
                require(self.decide_on_upload(&bucket, action, &key, record.as_ref())?)?;
                Subject::Upload(Granted(Upload { bucket, key, id, record }))
            }
            // A preflight is answered before anybody is authenticated.
            Right::Nothing => return Err(ErrorCode::InternalError.into()),
        })
    }

    /// Finds an object and checks the right to it. A caller who may not list the
    /// bucket gets `AccessDenied` if there is no such object, so that the answer
    /// does not tell.
    pub(crate) async fn grant_object(
        &self,
        bucket: &Arc<Bucket>,
        actions: Actions,
        key: String,
        version: Option<VersionId>,
    ) -> Result<Granted<Object>, Failure> {
        let action = actions.for_version(version);
        let found = self.fresh.object(bucket.record.id, &key, version).await?;
        bucket.confirm_shares(&self.fresh, key.as_bytes()).await?;
        let bucket = &match &found {
            Some(info) if version.is_some() && !bucket.shares.is_empty() => {
                Arc::new(Box::pin(self.with_shares_of(bucket, &key, &[info.order])).await?)
            }
            _ => bucket.clone(),
        };
        // Clients ask whether a folder is a file before they list it. On the way to a share the response is always no.
        let require = |decision: Decision| match !decision.allowed
            && decision.reason != Reason::ShareWaits
            && bucket.leads_to_share(&key)
        {
            true => Err(no_such_object(key.clone(), version, None)),
            false => require(decision),
        };
        let newest = found.as_ref().map(|info| info.order);
        match found {
            Some(info) if !info.is_delete_marker() => {
                require(self.decide_on_key(bucket, action, &key, version, Some(&info))?)?;
                Box::pin(self.fresh.check_is_in_order(&bucket.record, &key, newest)).await?;
                Ok(Granted(Object { bucket: bucket.clone(), key, version, info }))
            }
            marker => {
                require(self.decide_on_missing(bucket, action, &key, version)?)?;
                Box::pin(self.fresh.check_is_in_order(&bucket.record, &key, newest)).await?;
                if marker.is_none() {
                    let order = match version {
                        Some(VersionId::At(order)) => Some(order),
                        Some(VersionId::Null) | None => None,
                    };
                    self.fresh.check_has_come(&bucket.record, order).await?;
                }
                match (
                    no_such_object(key, version, marker.as_ref()),
                    self.fresh.peer_lag_s(&bucket.record).await?,
                ) {
                    (Failure::S3(error), Some(lag_s)) if version.is_none() => {
                        Err(Failure::MissingHere { error, lag_s })
                    }
                    (failure, _) => Err(failure),
                }
            }
        }
    }

    /// A share allows the deletion of a version only if it opens that one, and the one that becomes current.
    pub(crate) async fn require_shared_version(
        &self,
        Key { bucket, name, .. }: &Key,
        id: VersionId,
    ) -> Result<(), Failure> {
        let orders = self.fresh.affected_by_deletion(bucket.record.id, name, id).await?;
        let bucket = self.with_shares_of(bucket, name, &orders).await?;
        require(self.decide_on_key(&bucket, Action::DeleteObjectVersion, name, Some(id), None)?)
    }

    /// Asks for a right to a key besides the one of the operation.
    pub(crate) fn require_on_key(&self, key: &Key, action: Action) -> Result<(), Failure> {
        require(self.decide_on_key(&key.bucket, action, &key.name, key.version, None)?)
    }

    /// Asks for a right to an object besides the one of the operation.
    pub(crate) fn require_on_object(&self, object: &Object, action: Action) -> Result<(), Failure> {
        require(self.decide_on_key(
            &object.bucket,
            action,
            &object.key,
            object.version,
            Some(&object.info),
        )?)
    }

    /// Asks for a right to the object that is about to be written for `owner`.
    pub(crate) fn require_on_new_object(
        &self,
        key: &Key,
        action: Action,
        owner: UserId,
    ) -> Result<(), Failure> {
        require(self.decide_on_new_object(&key.bucket, action, &key.name, owner)?)
    }

    /// Asks for the right to read what is there under the key (`object`; none:
    /// nothing), or to know that nothing is. A condition on an ETag needs it,
    /// as its outcome tells what the object is.
    pub(crate) fn require_read(&self, key: &Key, object: Option<&ObjectInfo>) -> Result<(), Failure> {
        let Key { bucket, name, version } = key;
        let action = READ.for_version(*version);
        let read = self.decide_on_key(bucket, action, name, *version, object)?;
        if read.allowed || object.is_some() {
            return require(read);
        }
        require(self.decide_on_missing(bucket, action, name, *version)?)
    }
}

/// The bucket of an operation that names its keys in the body.
pub struct KeysToCheck {
    bucket: Arc<Bucket>,
    actions: Actions,
}

impl KeysToCheck {
    pub(crate) fn bucket_name(&self) -> &str {
        &self.bucket.name
    }

    /// Refuses a caller without a signature who may do nothing with any key, before the body is read for them.
    pub(crate) fn refuse_strangers(&self, call: &Call<'_>) -> Result<(), Failure> {
        if call.signer.is_some() {
            return Ok(());
        }
        for action in self.actions.both() {
            if call.may_act_on_some_key(&self.bucket, action)? {
                return Ok(());
            }
        }
        Err(ErrorCode::AccessDenied.into())
    }

    pub(crate) fn grant(
        &self,
        call: &Call<'_>,
        name: String,
        version: Option<VersionId>,
    ) -> Result<Granted<Key>, Failure> {
        let action = self.actions.for_version(version);
        require(call.decide_on_key(&self.bucket, action, &name, version, None)?)?;
        Ok(Granted(Key { bucket: self.bucket.clone(), name, version }))
    }
}

impl ObjectToChange {
    pub(crate) async fn grant(&self, call: &Call<'_>) -> Result<Granted<Object>, Failure> {
        let bucket = Bucket::find(call, &self.bucket, call.expected_owner.as_deref()).await?;
        call.grant_object(&Arc::new(bucket), self.actions, self.key.clone(), self.version).await
    }
}

impl Subject {
    pub fn caller(self) -> Result<Granted<Caller>, Failure> {
        if let Self::Caller(caller) = self { Ok(caller) } else { Err(wrong_subject()) }
    }

    pub fn bucket(self) -> Result<Granted<Bucket>, Failure> {
        if let Self::Bucket(bucket) = self { Ok(bucket) } else { Err(wrong_subject()) }
    }

    pub fn key(self) -> Result<Granted<Key>, Failure> {
        if let Self::Key(key) = self { Ok(key) } else { Err(wrong_subject()) }
    }

    pub(crate) fn keys(self) -> Result<KeysToCheck, Failure> {
        if let Self::Keys(keys) = self { Ok(keys) } else { Err(wrong_subject()) }
    }

    pub fn object(self) -> Result<Granted<Object>, Failure> {
        if let Self::Object(object) = self { Ok(*object) } else { Err(wrong_subject()) }
    }

    pub(crate) fn object_to_change(self) -> Result<ObjectToChange, Failure> {
        if let Self::ObjectToChange(object) = self { Ok(object) } else { Err(wrong_subject()) }
    }

    pub(crate) fn upload(self) -> Result<Granted<Upload>, Failure> {
        if let Self::Upload(upload) = self { Ok(upload) } else { Err(wrong_subject()) }
    }
}

/// The table of rights and the handler disagree about what an operation works
/// on: every request of the operation fails, so no test of it passes.
fn wrong_subject() -> Failure {
    ErrorCode::InternalError.into()
}

pub(super) fn require(decision: Decision) -> Result<(), Failure> {
    if decision.allowed {
        return Ok(());
    }
    tracing::debug!(reason = %decision.reason, "deny");
    Err(match decision.reason {
        Reason::ShareWaits => S3Error::with_message(
            ErrorCode::ServiceUnavailable,
            "The share is waiting for changes from another site. Try again later.",
        )
        .because("AwaitingOtherSite", "")
        .into(),
        Reason::SharedItself => {
            S3Error::with_message(ErrorCode::AccessDenied, format!("Access Denied: {}.", decision.reason))
                .into()
        }
        _ => ErrorCode::AccessDenied.into(),
    })
}

/// The error for an object that does not exist, or whose place a delete marker
/// (`marker`) has taken.
fn no_such_object(key: String, version: Option<VersionId>, marker: Option<&ObjectInfo>) -> Failure {
    let code = match (version, marker) {
        (None, _) => ErrorCode::NoSuchKey,
        (Some(_), None) => ErrorCode::NoSuchVersion,
        (Some(_), Some(_)) => ErrorCode::MethodNotAllowed,
    };
    let error = S3Error::new(code).field("Key", key);
    match (version, marker) {
        (_, Some(marker)) => {
            let modified_ms = marker.record.summary.modified.0;
            Failure::DeleteMarker { error, version: marker.version_id(), modified_ms }
        }
        (Some(version), None) => error.field("VersionId", version.to_string()).into(),
        (None, None) => error.into(),
    }
}

//! Explains to operators why a user may do something or may not, by the same
//! decision as for requests.

use std::net::IpAddr;

use http::{HeaderMap, Method, Uri};
use mucura_access::policy::{Action, Level, Verdict};
use mucura_access::{AclOf, Decision};
use mucura_identity::Principal;
use mucura_s3_wire::auth::SignatureForm;
use mucura_s3_wire::request::{check_bucket_name, check_key};
use mucura_s3_wire::xml::Owner;
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error, encode_listed};
use mucura_store::{ObjectInfo, StoreError};
use mucura_types::{Grant, Ownership, PublicAccessBlock};
use tokio::time::Instant;

use crate::access::rights::ignores_object;
use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::front_end::Options;
use crate::request::call::Call;
use crate::request::incoming::Incoming;
use crate::request::sender::Sender;
use crate::request::signer::Signer;
use crate::service::S3;

/// How the explained request is signed, as conditions of policies see it.
const SIGNED: SignatureForm =
    SignatureForm { version: "AWS4-HMAC-SHA256", way: "REST-HEADER", signed_ms: None };

/// Whether a user may do an action on a bucket or an object.
#[derive(Clone, Debug)]
pub struct AccessQuestion {
    /// `None` for a request that is not signed.
    pub principal: Option<Principal>,
    pub action: Action,
    pub bucket: String,
    /// The object; none if the action is one on buckets.
    pub key: Option<String>,
    pub source_ip: Option<IpAddr>,
    /// Whether it comes over TLS.
    pub secure: bool,
    pub headers: HeaderMap,
    /// The prefix of a listing.
    pub prefix: Option<String>,
}

/// The decision on a request, and what it rests on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AccessAnswer {
    pub decision: Decision,
    pub user: Owner,
    pub bucket_owner: Owner,
    pub ownership: Ownership,
    pub block: PublicAccessBlock,
    pub object: ObjectPart,
    /// The grants to the user, also those that have no effect.
    pub grants: Vec<(AclOf, Grant)>,
    /// What the policy says; none if the bucket has none.
    pub policy: Option<Verdict>,
}

/// How the object counts in a decision.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ObjectPart {
    /// Not at all: the action is one on the bucket, or on a key whatever is there.
    None,
    /// Its owner and its list count; it is this owner's.
    OwnedBy(Owner),
    /// There is no such object: a user who may know that gets `NoSuchKey`, others
    /// `AccessDenied`.
    Missing,
}

#[derive(Debug, thiserror::Error)]
pub enum ExplainError {
    #[error("there is no bucket {0}")]
    NoSuchBucket(String),
    #[error("{0}")]
    Malformed(String),
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl From<Failure> for ExplainError {
    fn from(failure: Failure) -> Self {
        match failure {
            Failure::Store(error) => Self::Store(error),
            Failure::S3(error)
            | Failure::DeleteMarker { error, .. }
            | Failure::MissingHere { error, .. }
            | Failure::Challenge { error, .. } => error.into(),
        }
    }
}

impl From<S3Error> for ExplainError {
    fn from(error: S3Error) -> Self {
        match error.code {
            ErrorCode::NoSuchBucket => {
                let name = error.fields.into_iter().find(|(name, _)| *name == "BucketName");
                Self::NoSuchBucket(name.map(|(_, name)| name).unwrap_or_default())
            }
            ErrorCode::InternalError => Self::Store(StoreError::Internal { detail: error.to_string() }),
            _ => Self::Malformed(error.message.into_owned()),
        }
    }
}

impl S3 {
    /// Decides as for a request that came now.
    ///
    /// # Errors
    /// [`ExplainError`].
    pub async fn explain(
        &self,
        question: AccessQuestion,
        deadline: Instant,
    ) -> Result<AccessAnswer, ExplainError> {
        // A whole bucket can be shared too.
        let is_sharing = matches!(question.action, Action::CreateShare | Action::CreateLink);
        let question = AccessQuestion { key: question.key.or(is_sharing.then(String::new)), ..question };
        check(&question)?;
        let shared = self.shared();
        let fresh = shared.store.fresh(deadline).await?;
        let now_ms = shared.runtime.clock.now_ms();
        let signer = question.principal.clone().map(|principal| Signer {
            principal: principal.into(),
            form: Some(SignatureForm { signed_ms: Some(now_ms), ..SIGNED }),
        });
        let (method, uri) = (method_of(question.action), uri_of(&question)?);
        let head = RequestHead { method: &method, uri: &uri, headers: &question.headers };
        let (source_ip, secure) = (question.source_ip, question.secure);
        let sender = Sender::default();
        let incoming = Incoming {
            shared,
            request_id: "",
            head,
            source_ip,
            secure,
            chain: None,
            user: None,
            forwarded: None,
            options: Options::default(),
            sender: &sender,
        };
        let call = Call::new(incoming, fresh, signer, head);
        Ok(explain(&call, &question).await?)
    }
}

async fn explain(call: &Call<'_>, question: &AccessQuestion) -> Result<AccessAnswer, Failure> {
    let bucket = Bucket::find(call, &question.bucket, None).await?;
    let (action, key) = (question.action, question.key.as_deref());
    let (decision, part, object) = decide(call, &bucket, action, key).await?;
    Ok(AccessAnswer {
        decision,
        user: call.named_owner(call.user).await?,
        bucket_owner: call.named_owner(bucket.record.owner).await?,
        ownership: bucket.ownership(),
        block: bucket.block(),
        object: part,
        grants: call.grants_to_caller(&bucket, object.as_ref()),
        policy: call.policy_verdict(&bucket, action, key, object.as_ref())?,
    })
}

/// Decides as for a request whose operation needs the action.
async fn decide(
    call: &Call<'_>,
    bucket: &Bucket,
    action: Action,
    key: Option<&str>,
) -> Result<(Decision, ObjectPart, Option<ObjectInfo>), Failure> {
    let Some(key) = key else {
        return Ok((call.decide_on_bucket(bucket, action)?, ObjectPart::None, None));
    };
    if ignores_object(action) {
        return Ok((call.decide_on_key(bucket, action, key, None, None)?, ObjectPart::None, None));
    }
    let object = call.fresh.object(bucket.record.id, key, None).await?;
    let Some(object) = object.filter(|object| !object.is_delete_marker()) else {
        return Ok((call.decide_on_missing(bucket, action, key, None)?, ObjectPart::Missing, None));
    };
    let decision = call.decide_on_key(bucket, action, key, None, Some(&object))?;
    let owner = call.named_owner(object.record.summary.owner).await?;
    Ok((decision, ObjectPart::OwnedBy(owner), Some(object)))
}

fn check(question: &AccessQuestion) -> Result<(), ExplainError> {
    let action = question.action;
    let malformed = |text: String| Err(ExplainError::Malformed(text));
    match (action.level(), &question.key) {
        (Level::Service, _) => {
            return malformed(format!("{action} does not apply to a bucket, and is allowed for every user"));
        }
        _ if action == Action::CreateBucket => {
            return malformed(format!(
                "{action} does not apply to an existing bucket, and is allowed for every user"
            ));
        }
        (Level::Bucket, Some(_)) => {
            return malformed(format!("{action} applies to a bucket: leave out the key"));
        }
        (Level::Object, None) => return malformed(format!("{action} applies to an object: add a key")),
        (Level::Bucket, None) => {}
        (Level::Object, Some(key)) if key.is_empty() && action.is_self_service() => {}
        (Level::Object, Some(key)) => check_key(key)?,
    }
    Ok(check_bucket_name(&question.bucket)?)
}

/// The method of requests that need the action, as far as conditions see it.
fn method_of(action: Action) -> Method {
    let reads = ["s3:Get", "s3:List"].iter().any(|verb| action.as_str().starts_with(verb));
    if reads { Method::GET } else { Method::PUT }
}

fn uri_of(question: &AccessQuestion) -> Result<Uri, ExplainError> {
    let Some(prefix) = &question.prefix else { return Ok(Uri::from_static("/")) };
    let uri = format!("/?prefix={}", encode_listed(prefix));
    uri.parse().map_err(|_| ExplainError::Malformed("the prefix is too long".to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn question(action: Action, bucket: &str, key: Option<&str>) -> AccessQuestion {
        AccessQuestion {
            principal: None,
            action,
            bucket: bucket.to_owned(),
            key: key.map(str::to_owned),
            source_ip: None,
            secure: false,
            headers: HeaderMap::new(),
            prefix: None,
        }
    }

    #[test]
    fn an_action_on_objects_needs_a_key_and_others_none() {
        for (action, bucket, key, fine) in [
            (Action::GetObject, "photos", Some("k"), true),
            (Action::ListBucket, "photos", None, true),
            (Action::GetObject, "photos", None, false),
            (Action::ListBucket, "photos", Some("k"), false),
            (Action::ListAllMyBuckets, "photos", None, false),
            (Action::CreateBucket, "photos", None, false),
            (Action::GetObject, "Photos/x", Some("k"), false),
            (Action::GetObject, "photos", Some(&"k".repeat(1_025) as &str), false),
        ] {
            assert_eq!(check(&question(action, bucket, key)).is_ok(), fine, "{action} {bucket} {key:?}");
        }
    }

    #[test]
    fn a_prefix_reaches_conditions_whole() {
        let question = AccessQuestion {
            prefix: Some("a b&c=d/é".to_owned()),
            ..question(Action::ListBucket, "photos", None)
        };
        let uri = uri_of(&question).unwrap();
        assert_eq!(uri.query(), Some("prefix=a+b%26c%3Dd/%C3%A9"));
    }
}

//! The three operations on the settings of buckets: read, set and delete.

use http::HeaderName;
use mucura_metadata::{BucketChange, BucketDocument};
use mucura_s3_wire::config::lifecycle::{MINIMUM_SIZE_HEADER, MinimumSize, StoredLifecycle};
use mucura_s3_wire::request::{BucketSetting, BucketSettingRequest, PutBucketSetting};
use mucura_s3_wire::{ErrorCode, S3Error};

use crate::access::grant::Granted;
use crate::answer::Answer;
use crate::body::document::read_bytes;
use crate::body::payload::Payload;
use crate::bucket::Bucket;
use crate::bucket::bucket_setting_list::{Absent, Change, NewDocument, Removal, Source, entry};
use crate::bucket::{acl, notification, policy, replication};
use crate::errors::Failure;
use crate::object::encryption;
use crate::request::call::Call;

pub(crate) async fn get(
    call: &Call<'_>,
    bucket: Granted<Bucket>,
    request: BucketSettingRequest,
) -> Result<Answer, Failure> {
    let missing = |code| S3Error::new(code).field("BucketName", bucket.name.as_str());
    let (_, source) = entry(request.setting).get;
    Ok(match source {
        Source::Document(document, absent) => {
            match (call.fresh.document(&bucket.record, document).await?, absent) {
                (Some(text), _) => Answer::document(text),
                (None, Absent::Empty(document)) => Answer::xml(document()),
                (None, Absent::Error(code)) => return Err(missing(code).into()),
            }
        }
        Source::Policy => match call.fresh.policy(&bucket.record).await? {
            Some(text) => policy::answer(call, &bucket, &text).await?,
            None => return Err(missing(ErrorCode::NoSuchBucketPolicy).into()),
        },
        Source::Lifecycle => {
            let stored = call.fresh.document(&bucket.record, BucketDocument::Lifecycle).await?;
            let stored = stored.ok_or_else(|| missing(ErrorCode::NoSuchLifecycleConfiguration))?;
            let decode = move || {
                StoredLifecycle::decode(&stored).map(|rules| (rules.xml.into_owned(), rules.minimum_size))
            };
            let (xml, minimum_size) = call.shared.compute(decode).await??;
            with_minimum_size(Answer::document(xml.into()), minimum_size)
        }
        Source::Bucket(document) => Answer::xml(document(&bucket, &call.shared.config).map_err(missing)?),
        Source::Encryption => Answer::xml(
            encryption::of_bucket(call, &bucket)
                .await?
                .ok_or_else(|| missing(ErrorCode::ServerSideEncryptionConfigurationNotFound))?
                .to_xml(),
        ),
        Source::Replication => Answer::xml(
            replication::document(call, &bucket)
                .await?
                .ok_or_else(|| missing(ErrorCode::ReplicationConfigurationNotFound))?,
        ),
        Source::Acl => Answer::xml(call.acl_document(bucket.record.owner, &bucket.acl).await?),
    })
}

pub(crate) async fn put(
    call: &Call<'_>,
    bucket: Granted<Bucket>,
    request: PutBucketSetting,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let Some((_, change)) = entry(request.setting).put else {
        return Err(ErrorCode::MethodNotAllowed.into());
    };
    let text = read_bytes(call, request.body, payload).await?;
    let id = bucket.record.id;
    let change = match change {
        Change::Acl => {
            let owner = bucket.record.owner;
            Some(BucketChange::Acl(acl::replacement(call, &bucket, &request.acl, &text, owner).await?))
        }
        Change::Policy => Some(policy::requested(call, bucket.into_inner(), text).await?),
        Change::Notification => Some(notification::requested(call, &text).await?),
        Change::Replication => {
            replication::set(call, &bucket, text).await?;
            None
        }
        Change::Document(read) => {
            let storage_classes = call.shared.config.storage_classes.clone();
            let new = NewDocument { text, storage_classes, minimum_size: request.minimum_size };
            call.shared.compute(move || read(&new)).await??
        }
    };
    if let Some(change) = change {
        call.store().change_bucket(id, change, call.origin(), call.deadline()).await?;
    }
    Ok(match request.setting {
        BucketSetting::Policy | BucketSetting::Tagging => Answer::no_content(),
        _ => with_minimum_size(Answer::ok(), request.minimum_size),
    })
}

fn with_minimum_size(answer: Answer, size: Option<MinimumSize>) -> Answer {
    match size {
        Some(size) => answer.with(HeaderName::from_static(MINIMUM_SIZE_HEADER), size.as_str()),
        None => answer,
    }
}

pub(crate) async fn delete(
    call: &Call<'_>,
    bucket: Granted<Bucket>,
    request: BucketSettingRequest,
) -> Result<Answer, Failure> {
    match entry(request.setting).delete {
        None => return Err(ErrorCode::MethodNotAllowed.into()),
        Some((_, Removal::Replication)) => replication::remove(call, &bucket).await?,
        Some((_, Removal::Change(change))) => {
            call.store().change_bucket(bucket.record.id, change, call.origin(), call.deadline()).await?;
        }
    }
    Ok(Answer::no_content())
}

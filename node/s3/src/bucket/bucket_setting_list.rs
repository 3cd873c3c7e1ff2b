//! The settings that a bucket can have, one entry each: who may read, set and
//! delete it, where it is stored, and how its document is read.

use bytes::Bytes;
use mucura_access::policy::Action;
use mucura_metadata::{BucketChange, BucketDocument, Versioning};
use mucura_s3_wire::config::cors::CorsConfiguration;
use mucura_s3_wire::config::encryption::EncryptionConfiguration;
use mucura_s3_wire::config::lifecycle::{LifecycleConfiguration, MinimumSize, StoredLifecycle};
use mucura_s3_wire::config::lock::ObjectLockConfiguration;
use mucura_s3_wire::config::logging::{logging_off_xml, parse_logging_off};
use mucura_s3_wire::config::notification::NotificationConfiguration;
use mucura_s3_wire::config::ownership::OwnershipControls;
use mucura_s3_wire::config::policy_status::PolicyStatus;
use mucura_s3_wire::config::public_access::{parse_public_access_block, public_access_block_xml};
use mucura_s3_wire::config::request_payment::{Payer, RequestPayment};
use mucura_s3_wire::config::tagging::{TagSet, Tagged};
use mucura_s3_wire::config::versioning::{VersioningConfiguration, VersioningStatus};
use mucura_s3_wire::config::website::WebsiteConfiguration;
use mucura_s3_wire::request::BucketSetting;
use mucura_s3_wire::xml;
use mucura_s3_wire::{ErrorCode, S3Error};

use crate::bucket::Bucket;
use crate::config::S3Config;
use crate::object::storage_class;

/// A setting of buckets: for each operation that S3 has on it, the action that
/// the caller must be allowed, and what the operation does.
pub(crate) struct Setting {
    pub(crate) get: (Action, Source),
    pub(crate) put: Option<(Action, Change)>,
    pub(crate) delete: Option<(Action, Removal)>,
}

/// What a setting is read from.
pub(crate) enum Source {
    /// A document that is stored as it is answered.
    Document(BucketDocument, Absent),
    /// The policy, which is JSON, and is stored with ids in place of names.
    Policy,
    /// The lifecycle rules, which may be compressed.
    Lifecycle,
    /// The record of the bucket; the error is for one that lacks the setting.
    Bucket(fn(&Bucket, &S3Config) -> Result<String, ErrorCode>),
    /// The access control list, whose grantees are looked up for their names.
    Acl,
    /// The other sites that have the bucket.
    Replication,
    /// The document of the bucket, or else what the site does with all objects.
    Encryption,
}

/// The answer for a bucket that has no such document.
pub(crate) enum Absent {
    Error(ErrorCode),
    Empty(fn() -> String),
}

/// How a setting is changed by the document that a client sends.
pub(crate) enum Change {
    /// Read on a worker thread; none if there is nothing to store.
    Document(fn(&NewDocument) -> Result<Option<BucketChange>, S3Error>),
    /// The list may also come in headers, and names users who are looked up.
    Acl,
    /// Webhooks that the document names are looked up.
    Notification,
    /// Users whom the policy names are looked up.
    Policy,
    /// Other sites are asked.
    Replication,
}

/// How a setting is deleted.
pub(crate) enum Removal {
    Change(BucketChange),
    /// Other sites first hand over what was written there.
    Replication,
}

pub(crate) struct NewDocument {
    pub(crate) text: Bytes,
    /// The storage classes that the operator named.
    pub(crate) storage_classes: Vec<String>,
    pub(crate) minimum_size: Option<MinimumSize>,
}

pub(crate) fn entry(setting: BucketSetting) -> Setting {
    match setting {
        BucketSetting::Acl => Setting {
            get: (Action::GetBucketAcl, Source::Acl),
            put: Some((Action::PutBucketAcl, Change::Acl)),
            delete: None,
        },
        BucketSetting::Cors => Setting {
            get: document(Action::GetBucketCORS, BucketDocument::Cors, ErrorCode::NoSuchCorsConfiguration),
            put: Some((
                Action::PutBucketCORS,
                Change::Document(|new| {
                    store(BucketDocument::Cors, CorsConfiguration::parse(&new.text)?.to_xml())
                }),
            )),
            delete: Some((Action::PutBucketCORS, remove(BucketDocument::Cors))),
        },
        BucketSetting::Encryption => Setting {
            get: (Action::GetEncryptionConfiguration, Source::Encryption),
            put: Some((
                Action::PutEncryptionConfiguration,
                Change::Document(|new| {
                    store(BucketDocument::Encryption, EncryptionConfiguration::parse(&new.text)?.to_xml())
                }),
            )),
            delete: Some((Action::PutEncryptionConfiguration, remove(BucketDocument::Encryption))),
        },
        BucketSetting::Lifecycle => Setting {
            get: (Action::GetLifecycleConfiguration, Source::Lifecycle),
            put: Some((Action::PutLifecycleConfiguration, Change::Document(read_lifecycle))),
            delete: Some((Action::PutLifecycleConfiguration, remove(BucketDocument::Lifecycle))),
        },
        BucketSetting::Location => Setting {
            get: (
                Action::GetBucketLocation,
                Source::Bucket(|_, config| Ok(xml::location_constraint(&config.region))),
            ),
            put: None,
            delete: None,
        },
        BucketSetting::Logging => Setting {
            get: (
                Action::GetBucketLogging,
                Source::Document(BucketDocument::Logging, Absent::Empty(logging_off_xml)),
            ),
            put: Some((Action::PutBucketLogging, Change::Document(read_logging))),
            delete: None,
        },
        BucketSetting::Notification => Setting {
            get: (
                Action::GetBucketNotification,
                Source::Document(
                    BucketDocument::Notification,
                    Absent::Empty(|| NotificationConfiguration::default().to_xml()),
                ),
            ),
            put: Some((Action::PutBucketNotification, Change::Notification)),
            delete: None,
        },
        BucketSetting::ObjectLock => Setting {
            get: (Action::GetBucketObjectLockConfiguration, Source::Bucket(object_lock)),
            put: Some((
                Action::PutBucketObjectLockConfiguration,
                Change::Document(|new| {
                    let lock = ObjectLockConfiguration::parse(&new.text)?;
                    Ok(Some(BucketChange::Lock(lock.default)))
                }),
            )),
            delete: None,
        },
        BucketSetting::OwnershipControls => Setting {
            get: (Action::GetBucketOwnershipControls, Source::Bucket(ownership_controls)),
            put: Some((
                Action::PutBucketOwnershipControls,
                Change::Document(|new| {
                    let ownership = OwnershipControls::parse(&new.text)?.ownership;
                    Ok(Some(BucketChange::Ownership(Some(ownership))))
                }),
            )),
            delete: Some((
                Action::PutBucketOwnershipControls,
                Removal::Change(BucketChange::Ownership(None)),
            )),
        },
        BucketSetting::Policy => Setting {
            get: (Action::GetBucketPolicy, Source::Policy),
            put: Some((Action::PutBucketPolicy, Change::Policy)),
            delete: Some((Action::DeleteBucketPolicy, remove(BucketDocument::Policy))),
        },
        BucketSetting::PolicyStatus => Setting {
            get: (
                Action::GetBucketPolicyStatus,
                Source::Bucket(|bucket, _| Ok(PolicyStatus { is_public: bucket.is_public() }.to_xml())),
            ),
            put: None,
            delete: None,
        },
        BucketSetting::PublicAccessBlock => Setting {
            get: (Action::GetBucketPublicAccessBlock, Source::Bucket(public_access_block)),
            put: Some((
                Action::PutBucketPublicAccessBlock,
                Change::Document(|new| {
                    let block = parse_public_access_block(&new.text)?;
                    Ok(Some(BucketChange::PublicAccess(Some(block))))
                }),
            )),
            delete: Some((
                Action::PutBucketPublicAccessBlock,
                Removal::Change(BucketChange::PublicAccess(None)),
            )),
        },
        BucketSetting::Replication => Setting {
            get: (Action::GetReplicationConfiguration, Source::Replication),
            put: Some((Action::PutReplicationConfiguration, Change::Replication)),
            delete: Some((Action::PutReplicationConfiguration, Removal::Replication)),
        },
        BucketSetting::RequestPayment => Setting {
            get: (
                Action::GetBucketRequestPayment,
                Source::Bucket(|_, _| Ok(RequestPayment { payer: Payer::BucketOwner }.to_xml())),
            ),
            // The owner pays: there is no other choice, and nothing to store.
            put: Some((
                Action::PutBucketRequestPayment,
                Change::Document(|new| RequestPayment::parse(&new.text).map(|_| None)),
            )),
            delete: None,
        },
        BucketSetting::Tagging => Setting {
            get: document(Action::GetBucketTagging, BucketDocument::Tagging, ErrorCode::NoSuchTagSet),
            put: Some((
                Action::PutBucketTagging,
                Change::Document(|new| {
                    store(BucketDocument::Tagging, TagSet::parse(&new.text, Tagged::Bucket)?.to_xml())
                }),
            )),
            delete: Some((Action::PutBucketTagging, remove(BucketDocument::Tagging))),
        },
        BucketSetting::Versioning => Setting {
            get: (Action::GetBucketVersioning, Source::Bucket(|bucket, _| Ok(versioning(bucket)))),
            put: Some((Action::PutBucketVersioning, Change::Document(read_versioning))),
            delete: None,
        },
        BucketSetting::Website => Setting {
            get: document(
                Action::GetBucketWebsite,
                BucketDocument::Website,
                ErrorCode::NoSuchWebsiteConfiguration,
            ),
            put: Some((
                Action::PutBucketWebsite,
                Change::Document(|new| {
                    store(BucketDocument::Website, WebsiteConfiguration::parse(&new.text)?.to_xml())
                }),
            )),
            delete: Some((Action::DeleteBucketWebsite, remove(BucketDocument::Website))),
        },
    }
}

fn document(action: Action, document: BucketDocument, missing: ErrorCode) -> (Action, Source) {
    (action, Source::Document(document, Absent::Error(missing)))
}

fn store(document: BucketDocument, text: impl Into<Bytes>) -> Result<Option<BucketChange>, S3Error> {
    Ok(Some(BucketChange::Document { document, text: Some(text.into()) }))
}

fn remove(document: BucketDocument) -> Removal {
    Removal::Change(without(document))
}

fn without(document: BucketDocument) -> BucketChange {
    BucketChange::Document { document, text: None }
}

fn read_lifecycle(new: &NewDocument) -> Result<Option<BucketChange>, S3Error> {
    let mut lifecycle = LifecycleConfiguration::parse(&new.text)?;
    lifecycle.check_storage_classes(&storage_class::known(&new.storage_classes))?;
    let mut number = 0;
    lifecycle.fill_ids(|| {
        number += 1;
        format!("rule-{number}")
    });
    store(BucketDocument::Lifecycle, StoredLifecycle::encode(&lifecycle, new.minimum_size)?)
}

fn read_logging(new: &NewDocument) -> Result<Option<BucketChange>, S3Error> {
    parse_logging_off(&new.text)?;
    Ok(Some(without(BucketDocument::Logging)))
}

fn read_versioning(new: &NewDocument) -> Result<Option<BucketChange>, S3Error> {
    Ok(Some(BucketChange::Versioning(match VersioningConfiguration::parse(&new.text)?.status {
        Some(VersioningStatus::Suspended) => Versioning::Suspended,
        Some(VersioningStatus::Enabled) | None => Versioning::Enabled,
    })))
}

fn versioning(bucket: &Bucket) -> String {
    let status = match bucket.record.versioning {
        Versioning::Never => None,
        Versioning::Enabled => Some(VersioningStatus::Enabled),
        Versioning::Suspended => Some(VersioningStatus::Suspended),
    };
    VersioningConfiguration { status }.to_xml()
}

fn object_lock(bucket: &Bucket, _: &S3Config) -> Result<String, ErrorCode> {
    let lock = bucket.record.lock.ok_or(ErrorCode::ObjectLockConfigurationNotFound)?;
    Ok(ObjectLockConfiguration { default: lock.default }.to_xml())
}

fn ownership_controls(bucket: &Bucket, _: &S3Config) -> Result<String, ErrorCode> {
    let ownership = bucket.record.ownership.ok_or(ErrorCode::OwnershipControlsNotFound)?;
    Ok(OwnershipControls { ownership }.to_xml())
}

fn public_access_block(bucket: &Bucket, _: &S3Config) -> Result<String, ErrorCode> {
    let block = bucket.record.public_access.ok_or(ErrorCode::NoSuchPublicAccessBlockConfiguration)?;
    Ok(public_access_block_xml(block))
}

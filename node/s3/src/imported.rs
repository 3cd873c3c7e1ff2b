//! Converts what another store says about a bucket or an object, by the rules that apply to the requests of clients.

use std::collections::BTreeSet;

use bytes::Bytes;
use http::{HeaderMap, Method, Uri};
use mucura_metadata::{Attributes, BucketChange, Checksum, PartRecord};
use mucura_s3_wire::config::lifecycle::MinimumSize;
use mucura_s3_wire::request::{BucketSetting, ObjectAttributes};
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};
use mucura_types::{ChecksumAlgorithm, ChecksumType};

use crate::bucket::bucket_setting_list::{Change, NewDocument, entry};
use crate::bucket::notification;
use crate::object::new_object::REDIRECT;
use crate::object::{attributes, checksums, storage_class};

/// The storage classes that a node accepts, given those that its configuration names.
pub fn known_classes(configured: &[String]) -> Vec<&str> {
    storage_class::known(configured)
}

/// The change that a `PUT` of this document would make. Policies, ACLs and notifications are not such settings.
pub fn bucket_change(
    setting: BucketSetting,
    text: Bytes,
    minimum_size: Option<MinimumSize>,
    storage_classes: &[String],
) -> Result<Option<BucketChange>, S3Error> {
    match entry(setting).put {
        Some((_, Change::Document(read))) => {
            read(&NewDocument { text, storage_classes: storage_classes.to_vec(), minimum_size })
        }
        _ => Err(ErrorCode::NotImplemented.into()),
    }
}

pub fn notification_change(text: &[u8], webhooks: &BTreeSet<String>) -> Result<BucketChange, S3Error> {
    notification::change(
        mucura_s3_wire::config::notification::NotificationConfiguration::parse(text)?,
        "rule",
        |name| webhooks.contains(name),
    )
}

/// The content headers and user metadata in a response to `GetObject` or `HeadObject`.
pub fn object_attributes(headers: &HeaderMap) -> Result<Attributes, S3Error> {
    let head = RequestHead { method: &Method::GET, uri: &Uri::default(), headers };
    let mut attributes = attributes::to_record(ObjectAttributes::from_head(&head)?);
    let redirect = headers.get(REDIRECT).and_then(|value| value.to_str().ok());
    attributes.headers.extend(redirect.map(|location| (REDIRECT.to_owned(), location.to_owned())));
    Ok(attributes)
}

/// The checksum of an object that consists of these parts.
pub fn checksum_of_parts(
    kind: Option<(ChecksumAlgorithm, ChecksumType)>,
    parts: &[PartRecord],
) -> Option<Checksum> {
    checksums::of_parts(kind, parts)
}

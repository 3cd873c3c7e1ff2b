//! The keys of rows about the copies of buckets at other sites, and about what was lost with them.

use mucura_types::{BucketId, Order, SiteId, Timestamp};

use super::{COPY_NOTE, INCOMING_BUCKET, LOCK_IN_COPY, LOSS, LOST_VERSION, REPLICATION_DOCUMENT, key};
use crate::merge::Dot;

pub(crate) const ALL_INCOMING_BUCKETS: &[u8] = &[INCOMING_BUCKET];
pub(crate) const ALL_LOSSES: &[u8] = &[LOSS];
pub(crate) const ALL_LOST_VERSIONS: &[u8] = &[LOST_VERSION];

pub(crate) fn incoming_bucket(bucket: BucketId) -> Vec<u8> {
    key(INCOMING_BUCKET, &[&bucket.0.to_be_bytes()])
}

/// The prefix of the notes of a site. An empty row with just this key shows that the site sends notes.
pub(crate) fn copy_notes_of(site: SiteId) -> Vec<u8> {
    key(COPY_NOTE, &[&site.0.to_be_bytes()])
}

pub(crate) fn copy_note(site: SiteId, bucket: BucketId) -> Vec<u8> {
    key(COPY_NOTE, &[&site.0.to_be_bytes(), &bucket.0.to_be_bytes()])
}

pub(crate) fn locks_in_copy(bucket: BucketId) -> Vec<u8> {
    key(LOCK_IN_COPY, &[&bucket.0.to_be_bytes()])
}

pub(crate) fn lock_in_copy(bucket: BucketId, order: Order) -> Vec<u8> {
    [&locks_in_copy(bucket)[..], &order.to_inverted_bytes()].concat()
}

pub(crate) fn replication_document(bucket: BucketId) -> Vec<u8> {
    key(REPLICATION_DOCUMENT, &[&bucket.0.to_be_bytes()])
}

/// `change` is a change number that this site assigns to the record, which makes the key unique.
pub(crate) fn loss(at: Timestamp, change: u64) -> Vec<u8> {
    key(LOSS, &[&at.0.to_be_bytes(), &change.to_be_bytes()])
}

pub(crate) fn lost_versions_of(bucket: BucketId) -> Vec<u8> {
    key(LOST_VERSION, &[&bucket.0.to_be_bytes()])
}

pub(crate) fn lost_version(bucket: BucketId, made_by: Dot) -> Vec<u8> {
    let (site, sequence) = (made_by.site.0.to_be_bytes(), made_by.sequence.to_be_bytes());
    key(LOST_VERSION, &[&bucket.0.to_be_bytes(), &site, &sequence])
}

//! The keys of the records about kept folders.

use mucura_types::{BucketId, SiteId};

use crate::keys::{ABSENT_SUMS, KEEPING, KEEPING_SCAN, KEPT_AT_PEER, key};

pub(super) fn keeping(bucket: BucketId) -> Vec<u8> {
    key(KEEPING, &[&bucket.0.to_be_bytes()])
}

pub(super) fn scan(bucket: BucketId) -> Vec<u8> {
    key(KEEPING_SCAN, &[&bucket.0.to_be_bytes()])
}

pub(super) fn absent(bucket: BucketId) -> Vec<u8> {
    key(ABSENT_SUMS, &[&bucket.0.to_be_bytes()])
}

pub(super) fn confirmed(bucket: BucketId, peer: SiteId) -> Vec<u8> {
    key(KEPT_AT_PEER, &[&bucket.0.to_be_bytes(), &peer.0.to_be_bytes(), &[0]])
}

pub(super) fn gaps(bucket: BucketId, peer: SiteId) -> Vec<u8> {
    key(KEPT_AT_PEER, &[&bucket.0.to_be_bytes(), &peer.0.to_be_bytes(), &[1]])
}

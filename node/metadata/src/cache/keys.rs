//! The keys of the records about spare copies.

use mucura_types::{BucketId, Order, Timestamp, WriteId};

use crate::keys::{CACHE_FILL, CACHE_SUMS, SPARE_BY_TIME, SPARE_COPY, WATCHED_REMOVAL, key};

pub(super) const SIZE: &[u8] = &[CACHE_SUMS, 0];
pub(super) const READS: &[u8] = &[CACHE_SUMS, 1];

pub(super) fn sums(bucket: BucketId) -> Vec<u8> {
    key(CACHE_SUMS, &[&[2], &bucket.0.to_be_bytes()])
}

pub(super) fn copy(body: WriteId) -> Vec<u8> {
    key(SPARE_COPY, &[&body.to_bytes()])
}

pub(super) fn at_time(is_cached: bool, time: Timestamp) -> Vec<u8> {
    key(SPARE_BY_TIME, &[&[is_cached.into()], &time.0.to_be_bytes()])
}

pub(super) fn fill(bucket: BucketId, order: Order) -> Vec<u8> {
    key(CACHE_FILL, &[&bucket.0.to_be_bytes(), &order.to_inverted_bytes()])
}

pub(super) fn removal(body: WriteId) -> Vec<u8> {
    key(WATCHED_REMOVAL, &[&body.to_bytes()])
}

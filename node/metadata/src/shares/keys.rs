//! The keys of the records about shares and departures.

use mucura_types::{BucketId, SiteId};

use crate::command::ClientId;
use crate::keys::{
    AWAITED_UPLOAD, DEPARTURE, DEPARTURE_COUNT, IDLE_RANGE, PATH_CURSOR, PATH_LOG, SHARE_CHECK, SHARE_REVIEW,
    key,
};
use crate::merge::Dot;

/// The logs by which peers find new records, in the order in which they are sent.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Log {
    Anchors,
    Dropped,
    Folders,
    Files,
}

impl Log {
    pub(super) const ALL: [Self; 4] = [Self::Anchors, Self::Dropped, Self::Folders, Self::Files];

    pub(super) fn prefix(self, bucket: BucketId) -> Vec<u8> {
        key(PATH_LOG, &[&bucket.0.to_be_bytes(), &[self as u8]])
    }

    /// The value under this key is the key of the record.
    pub(super) fn key(self, bucket: BucketId, position: u64) -> Vec<u8> {
        [self.prefix(bucket), position.to_be_bytes().to_vec()].concat()
    }
}

pub(super) fn of_bucket(table: u8, bucket: BucketId) -> Vec<u8> {
    key(table, &[&bucket.0.to_be_bytes()])
}

pub(super) fn check(bucket: BucketId, name: &str) -> Vec<u8> {
    key(SHARE_CHECK, &[&bucket.0.to_be_bytes(), name.as_bytes()])
}

pub(super) fn cursor(bucket: BucketId, peer: SiteId) -> Vec<u8> {
    key(PATH_CURSOR, &[&bucket.0.to_be_bytes(), &peer.0.to_be_bytes()])
}

pub(super) fn idle_range(bucket: BucketId, peer: SiteId) -> Vec<u8> {
    key(IDLE_RANGE, &[&bucket.0.to_be_bytes(), &peer.0.to_be_bytes()])
}

/// No UTF-8 text has the byte that ends the path.
pub(super) fn departures_at(bucket: BucketId, path: &[u8]) -> Vec<u8> {
    key(DEPARTURE, &[&bucket.0.to_be_bytes(), path, &[0xff]])
}

pub(super) fn awaited_upload(bucket: BucketId, client: ClientId, path: &[u8]) -> Vec<u8> {
    key(AWAITED_UPLOAD, &[&bucket.0.to_be_bytes(), &client.0, path, &[0xff]])
}

pub(super) fn departure(bucket: BucketId, path: &[u8], dot: Dot) -> Vec<u8> {
    [&departures_at(bucket, path)[..], &dot.site.0.to_be_bytes(), &dot.sequence.to_be_bytes()].concat()
}

/// The prefixes of the records that are removed with a bucket. The log of anchors goes with the account entries.
pub(crate) fn prefixes_of(bucket: BucketId) -> impl Iterator<Item = Vec<u8>> {
    let logs = [Log::Dropped, Log::Folders, Log::Files].map(|log| log.prefix(bucket));
    let tables =
        [AWAITED_UPLOAD, SHARE_REVIEW, SHARE_CHECK, PATH_CURSOR, IDLE_RANGE, DEPARTURE_COUNT, DEPARTURE];
    logs.into_iter().chain(tables.map(|table| of_bucket(table, bucket)))
}

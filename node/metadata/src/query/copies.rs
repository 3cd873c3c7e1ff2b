//! Reads how sites treat their copies of each other's buckets.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, SiteId};

use super::{Found, bucket_name, each, get, number};
use crate::codec::decode;
use crate::execute::ExecuteError;
use crate::keys;
use crate::record::{Admission, BucketRecord, CopyNote, IncomingBucket, ReplicationDocument};
use crate::view::View;

/// The most notes that one site sends another, so that they fit into one command.
pub const COPY_NOTES_MAX: usize = 2000;

pub(crate) fn incoming_bucket(view: &dyn View, bucket: BucketId) -> Found<Option<IncomingBucket>> {
    get(view, &keys::incoming_bucket(bucket))
}

/// The buckets of other sites that wait for approval here, were refused, or have another name here.
///
/// # Errors
/// Rows cannot be read.
pub fn incoming_buckets(view: &dyn View) -> Found<Vec<(BucketId, IncomingBucket)>> {
    let mut found = Vec::new();
    each(view, keys::all(keys::ALL_INCOMING_BUCKETS), |key, value| {
        found.push((BucketId(u64::from_be_bytes(number("incoming bucket", key)?)), decode(value)?));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// What this site has to report to the site `home` about its buckets. Refusals come first if there is too much.
///
/// # Errors
/// Rows cannot be read.
pub fn copy_notes_for(view: &dyn View, home: SiteId) -> Found<BTreeMap<BucketId, CopyNote>> {
    let mut notes = Vec::new();
    for (bucket, incoming) in incoming_buckets(view)? {
        if incoming.from != home || !incoming.is_offered {
            continue;
        }
        let note = match incoming.admission {
            Admission::Waiting => Some(CopyNote::Waiting),
            Admission::Refused => Some(CopyNote::Refused),
            Admission::Accepted => {
                bucket_name(view, bucket)?.filter(|name| *name != incoming.name).map(CopyNote::Renamed)
            }
        };
        notes.extend(note.map(|note| (bucket, note)));
    }
    notes.sort_by_key(|(_, note)| *note != CopyNote::Refused);
    Ok(notes.into_iter().take(COPY_NOTES_MAX).collect())
}

/// What another site has reported about its copies of this site's buckets; none if it has never sent notes.
///
/// # Errors
/// Rows cannot be read.
pub fn copy_notes_from(view: &dyn View, site: SiteId) -> Found<Option<BTreeMap<BucketId, CopyNote>>> {
    let (prefix, mut found) = (keys::copy_notes_of(site), None);
    each(view, keys::all(&prefix), |key, value| {
        let notes: &mut BTreeMap<_, _> = found.get_or_insert_default();
        if let Some(bucket) = key.get(prefix.len()..).filter(|bucket| !bucket.is_empty()) {
            let bucket = bucket.try_into().map_err(|_| ExecuteError::Key { what: "copy note" })?;
            notes.insert(BucketId(u64::from_be_bytes(bucket)), decode(value)?);
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// What another site has reported about its copy of one bucket.
///
/// # Errors
/// Rows cannot be read.
pub fn copy_note(view: &dyn View, site: SiteId, bucket: BucketId) -> Found<Option<CopyNote>> {
    get(view, &keys::copy_note(site, bucket))
}

/// Whether another site takes the changes of a bucket that is replicated to it, as far as this site knows. It does not
/// while the bucket waits for approval there, or is refused.
///
/// # Errors
/// Rows cannot be read.
pub fn is_accepted_by(view: &dyn View, site: SiteId, bucket: BucketId) -> Found<bool> {
    Ok(!matches!(copy_note(view, site, bucket)?, Some(CopyNote::Waiting | CopyNote::Refused)))
}

/// The sites of a bucket, including this one, without those that do not accept it.
pub(crate) fn accepting_sites(view: &dyn View, bucket: &BucketRecord) -> Found<Vec<SiteId>> {
    let mut found = Vec::new();
    for &site in bucket.replication.iter().flat_map(|replication| &replication.sites) {
        found.extend(is_accepted_by(view, site, bucket.id)?.then_some(site));
    }
    Ok(found)
}

/// The replication configuration that a client has put, if it still names the sites that have the bucket.
///
/// # Errors
/// Rows cannot be read.
pub fn replication_document(view: &dyn View, bucket: &BucketRecord) -> Found<Option<Bytes>> {
    let stored: Option<ReplicationDocument> = get(view, &keys::replication_document(bucket.id))?;
    let sites = bucket.replication.as_ref().map(|replication| &replication.sites);
    Ok(stored.filter(|stored| sites == Some(&stored.sites)).map(|stored| stored.text))
}

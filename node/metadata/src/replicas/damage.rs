//! Lists the bodies in replicated buckets that this site has lost, until it has fetched them from a peer.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use mucura_types::{BucketId, WriteId};
use serde::{Deserialize, Serialize};

use crate::command::NoteDamage;
use crate::keys::{DAMAGED_BODY, after, all, key};
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::placement::{BodyCopy, current_copy};
use crate::query::{self, Found, each, get, records};
use crate::view::View;

/// The body of a version or of a part, of which this site has too little left to read it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedBody {
    pub bucket: BucketId,
    /// The change that first stored the version's data. All sites know it, and it survives a rename.
    pub body_of: Dot,
    pub body: WriteId,
    pub copy: BodyCopy,
}

impl DamagedBody {
    fn key(&self) -> Vec<u8> {
        [version_prefix(self.bucket, self.body_of), self.body.to_bytes().to_vec()].concat()
    }
}

pub(crate) fn damage_prefix(bucket: BucketId) -> Vec<u8> {
    key(DAMAGED_BODY, &[&bucket.0.to_be_bytes()])
}

fn version_prefix(bucket: BucketId, Dot { site, sequence }: Dot) -> Vec<u8> {
    key(DAMAGED_BODY, &[&bucket.0.to_be_bytes(), &site.0.to_be_bytes(), &sequence.to_be_bytes()])
}

/// Whether a bucket, or one version in it, has a damaged body.
pub(crate) fn exists(view: &dyn View, bucket: BucketId, body_of: Option<Dot>) -> Found<bool> {
    let prefix = body_of.map_or_else(|| damage_prefix(bucket), |dot| version_prefix(bucket, dot));
    let mut is_found = false;
    each(view, all(&prefix), |_, _| {
        is_found = true;
        Ok(ControlFlow::Break(()))
    })?;
    Ok(is_found)
}

/// Whether exactly this copy of the body is listed.
pub fn is_damaged(view: &dyn View, body: &DamagedBody) -> Found<bool> {
    Ok(get::<DamagedBody>(view, &body.key())? == Some(*body))
}

/// Up to `max` damaged bodies of all buckets after `last`.
pub fn damaged_bodies(view: &dyn View, last: Option<&DamagedBody>, max: usize) -> Found<Vec<DamagedBody>> {
    let (first, end) = all(&[DAMAGED_BODY]);
    list(view, (last.map_or(first, |last| after(&last.key())), end), max)
}

pub(super) fn list(view: &dyn View, range: (Vec<u8>, Vec<u8>), max: usize) -> Found<Vec<DamagedBody>> {
    Ok(records(view, range, max, |_| Some(()))?.into_iter().map(|((), body)| body).collect())
}

pub(crate) fn note_damage(NoteDamage { found, ended }: &NoteDamage, rows: &Overlay<'_>) -> Found<()> {
    for body in ended {
        if is_damaged(rows, body)? {
            rows.delete(body.key());
        }
    }
    for body in found {
        if current_copy(rows, body.body)? == body.copy && query::bucket_name(rows, body.bucket)?.is_some() {
            rows.put(body.key(), body);
        }
    }
    let buckets = BTreeSet::from_iter(found.iter().chain(ended).map(|body| body.bucket));
    buckets.into_iter().try_for_each(|bucket| super::summary::update_all(bucket, rows))
}

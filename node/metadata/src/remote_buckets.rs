//! The names and owners of the buckets that linked sites have, and of which this site has no replica.

use std::ops::ControlFlow;

use mucura_types::{BucketId, SiteId, UserId};
use serde::{Deserialize, Serialize};

use crate::codec::decode;
use crate::keys::{REMOTE_BUCKET, REMOTE_BUCKET_NAME, all, key};
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get};
use crate::stewards::FORMAT_VERSION;
use crate::view::View;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RemoteBucket {
    pub id: BucketId,
    pub name: String,
    pub owner: UserId,
    /// Its home site. The record stays after that site is declared lost, for the report.
    pub site: SiteId,
}

fn id_key(id: BucketId) -> Vec<u8> {
    key(REMOTE_BUCKET, &[&id.0.to_be_bytes()])
}

fn name_prefix(name: &str) -> Vec<u8> {
    key(REMOTE_BUCKET_NAME, &[name.as_bytes(), &[0]])
}

fn name_key(bucket: &RemoteBucket) -> Vec<u8> {
    [name_prefix(&bucket.name), bucket.id.0.to_be_bytes().to_vec()].concat()
}

fn read(view: &dyn View, prefix: &[u8]) -> Found<Vec<RemoteBucket>> {
    let mut found = Vec::new();
    each(view, all(prefix), |_, value| {
        found.push(decode(value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

fn linked(view: &dyn View, mut buckets: Vec<RemoteBucket>) -> Found<Vec<RemoteBucket>> {
    if !buckets.is_empty() {
        let peers = query::peers(view)?;
        buckets.retain(|bucket| peers.contains_key(&bucket.site));
    }
    Ok(buckets)
}

pub fn by_id(view: &dyn View, id: BucketId) -> Found<Option<RemoteBucket>> {
    Ok(linked(view, Vec::from_iter(get(view, &id_key(id))?))?.pop())
}

/// Several sites may have a bucket of one name.
pub fn named(view: &dyn View, name: &str) -> Found<Vec<RemoteBucket>> {
    linked(view, read(view, &name_prefix(name))?)
}

/// Reads all remote buckets.
pub fn of_owner(view: &dyn View, owner: UserId) -> Found<Vec<RemoteBucket>> {
    linked(view, read(view, &[REMOTE_BUCKET])?.into_iter().filter(|bucket| bucket.owner == owner).collect())
}

/// The buckets whose home was declared lost.
pub fn lost(view: &dyn View) -> Found<Vec<RemoteBucket>> {
    let lost = query::lost_sites(view)?;
    Ok(read(view, &[REMOTE_BUCKET_NAME])?
        .into_iter()
        .filter(|bucket| lost.contains_key(&bucket.site))
        .collect())
}

pub(crate) fn of_site(view: &dyn View, site: SiteId) -> Found<Vec<BucketId>> {
    Ok(read(view, &[REMOTE_BUCKET])?.into_iter().filter(|it| it.site == site).map(|it| it.id).collect())
}

/// Records the name and owner that the site `from` has sent for a bucket, or with `None` that it is not its home any more.
pub(crate) fn note(
    id: BucketId,
    from: SiteId,
    sent: Option<(&str, UserId)>,
    rows: &Overlay<'_>,
) -> Found<()> {
    if rows.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let has_replica = query::bucket_by_id(rows, id)?.is_some_and(|bucket| !bucket.is_detached());
    let old = get::<RemoteBucket>(rows, &id_key(id))?;
    if let Some(old) = old.filter(|old| old.site == from || sent.is_some() || has_replica) {
        rows.delete(id_key(id));
        rows.delete(name_key(&old));
    }
    let is_valid = |name: &str| crate::decide::check_text(name).is_ok() && !name.contains('\0');
    if let Some((name, owner)) = sent.filter(|(name, _)| !has_replica && is_valid(name)) {
        // Each site has a root user of its own.
        let owner = if owner.site() == SiteId(0) { crate::accounts::site_subject(from) } else { owner };
        let bucket = RemoteBucket { id, name: name.to_owned(), owner, site: from };
        rows.put(id_key(id), &bucket);
        rows.put(name_key(&bucket), &bucket);
    }
    Ok(())
}

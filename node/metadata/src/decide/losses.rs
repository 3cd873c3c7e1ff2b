//! Records what is lost with another site or by a takeover, and keeps the affected keys readable.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Order, SiteId};

use crate::changes;
use crate::decide::version::Slot;
use crate::decide::{Decided, missing, trash};
use crate::execute::ExecuteError;
use crate::keys;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query;
use crate::record::{BucketDocument, BucketRecord, Loss, LossRecord, LostVersion, SentItem, VersionRecord};
use crate::reply::Rejection;
use crate::reply_type::Completion;
use crate::shares::ShareSet;
use crate::site_clock::Stamps;
use crate::view::View;

/// The most [`LossRecord`]s that are kept. The oldest go first.
const LOSSES_MAX: usize = 1000;
/// The longest previous value of a setting that is recorded, in bytes. It has to fit into one row.
const PREVIOUS_BYTES_MAX: usize = 24 << 10;
/// The most versions that one command puts back.
const RECALLED_MAX: usize = 256;

/// Removes a version whose data no reachable site has, and makes the version that it had replaced current again.
pub(crate) fn remove_version(
    bucket: &BucketRecord,
    key: &Bytes,
    (order, version): (Order, VersionRecord),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let is_told = bucket.replication.as_ref().is_some_and(|replication| replication.has_peers());
    let slot = Slot::open(bucket, key, rows)?;
    match is_told {
        true => slot.remove((order, &version), stamps, rows)?,
        false => slot.remove_locally((order, &version), stamps, rows)?,
    }
    let uncovered = slot.promote_after(order, rows)?;
    slot.reopened(rows)?.settle_null(rows)?;
    if uncovered.is_some() {
        ShareSet::load(bucket, rows)?.check_fallback(key, (order, &version), stamps, rows)?;
    }
    trash::fall_back(bucket, key, &version, stamps, rows)?;
    trash::fall_back_at_old_key(bucket, (order, &version), stamps, rows)?;
    if !is_told {
        changes::forget(stamps.site(), rows);
    }
    // The home site of a detached copy still has the version.
    if !bucket.is_detached() {
        let has_fallback = query::current_version(rows, bucket.id, key)?.is_some();
        let (key, at) = (key.clone(), stamps.timestamp());
        let lost = LostVersion { key, order, version, at, has_fallback, is_recallable: !is_told };
        rows.put(keys::lost_version(bucket.id, Dot::of(order)), &lost);
    }
    Ok(())
}

/// Puts back lost versions that `site` wrote. If they stayed away, that site would take them for deleted when it compares
/// the bucket, and remove the only copy of their data.
pub(crate) fn recall(
    bucket: BucketId,
    site: SiteId,
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided<Completion> {
    let bucket = query::bucket_by_id(rows, bucket)?.ok_or(Rejection::NoSuchBucket)?;
    let lost = query::recallable_versions(rows, bucket.id, site, RECALLED_MAX)?;
    let completion = if lost.len() == RECALLED_MAX { Completion::More } else { Completion::Done };
    for LostVersion { key, order, version, .. } in lost {
        rows.delete(keys::lost_version(bucket.id, Dot::of(order)));
        if query::version_at(rows, bucket.id, &key, order)?.is_none() {
            missing::note(bucket.id, &key, (order, version.summary.size), stamps, rows)?;
            Slot::open(&bucket, &key, rows)?.add(order, version, rows)?;
        }
    }
    changes::forget(stamps.site(), rows);
    Ok(completion)
}

/// Records the settings that this site is about to lose, because `from` has taken over buckets whose home it was.
pub(super) fn note_replaced_settings(
    items: &[SentItem],
    from: SiteId,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    for item in items {
        let SentItem::Bucket { bucket, record: Some(named) } = item else { continue };
        let Some(name) = query::bucket_name(rows, *bucket)? else { continue };
        let Some(here) = query::bucket(rows, &name)? else { continue };
        let (Some(old), Some(new)) = (&here.replication, &named.record.replication) else { continue };
        if old.home != stamps.site() || !new.is_later_than(old) {
            continue;
        }
        let mut replaced = replaced_fields(&here, &named.record);
        if here.owner != named.record.owner && rows.format_version() >= crate::stewards::FORMAT_VERSION {
            replaced.push(("owner", None));
        }
        replaced.extend(replaced_documents(&here, &named.record, items, rows)?);
        for (setting, previous) in replaced {
            let previous = previous.filter(|previous| previous.len() <= PREVIOUS_BYTES_MAX);
            let loss = Loss::Setting { bucket: name.clone(), setting: setting.to_owned(), previous };
            note(from, loss, stamps, rows)?;
        }
    }
    Ok(())
}

fn replaced_fields(here: &BucketRecord, there: &BucketRecord) -> Vec<(&'static str, Option<Bytes>)> {
    let sites =
        |record: &BucketRecord| record.replication.as_ref().map(|replication| replication.sites.clone());
    let differences = [
        ("versioning", here.versioning != there.versioning),
        ("Object Lock configuration", here.lock != there.lock),
        ("ACL", here.acl != there.acl),
        ("object ownership", here.ownership != there.ownership),
        ("public access block", here.public_access != there.public_access),
        ("list of sites", sites(here) != sites(there)),
    ];
    differences.into_iter().filter(|(_, differs)| *differs).map(|(name, _)| (name, None)).collect()
}

fn replaced_documents(
    here: &BucketRecord,
    there: &BucketRecord,
    items: &[SentItem],
    rows: &Overlay<'_>,
) -> Result<Vec<(&'static str, Option<Bytes>)>, ExecuteError> {
    let sent = |wanted: BucketDocument| {
        items.iter().find_map(|item| match item {
            SentItem::Document { bucket, document, text } if (*bucket, *document) == (here.id, wanted) => {
                text.as_ref()
            }
            SentItem::Notification { bucket, settings }
                if (*bucket, BucketDocument::Notification) == (here.id, wanted) =>
            {
                Some(&settings.text)
            }
            _ => None,
        })
    };
    let mut found = Vec::new();
    for &document in here.documents.iter().chain(there.documents.iter().filter(|other| !here.has(**other))) {
        let previous = query::bucket_document(rows, here.id, document)?;
        // A site keeps its notification rules if the new home site has none.
        let is_removed = !there.has(document) && document != BucketDocument::Notification;
        if is_removed || sent(document).is_some_and(|text| previous.as_ref() != Some(text)) {
            found.push((document.name(), previous));
        }
    }
    Ok(found)
}

/// Records a loss that concerns another site.
pub(crate) fn note(
    site: SiteId,
    loss: Loss,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let (first, end) = keys::all(keys::ALL_LOSSES);
    let mut known = Vec::new();
    rows.scan(&first, &end, &mut |key, _| {
        known.push(key.to_vec());
        ControlFlow::Continue(())
    })?;
    let surplus = (known.len() + 1).saturating_sub(LOSSES_MAX);
    known.into_iter().take(surplus).for_each(|key| rows.delete(key));
    let record = LossRecord { at: stamps.timestamp(), site: query::site_name(rows, site)?, loss };
    rows.put(keys::loss(record.at, stamps.end_change()), &record);
    Ok(())
}

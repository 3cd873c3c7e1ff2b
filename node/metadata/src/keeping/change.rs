//! Changes the marks, the keeper and the sites of a bucket, and merges what other sites have changed.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::consent::{SiteChoice, agreed_sites, site_choice};
use super::marks::{Keeping, MARKS_MAX, PREFIX_BYTES_MAX};
use super::{keeping, keys, reports, scan};
use crate::command::BucketChange;
use crate::decide::{Decided, bucket};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{BucketRecord, Origin, Replication, WritingSites};
use crate::rename::FolderRename;
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::view::View;
use crate::{imports, stewards};

const KEY_BYTES_MAX: usize = 1024;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeepingChange {
    Mark {
        prefix: Bytes,
        is_kept: bool,
    },
    /// Replaces all marks.
    Only(Vec<Bytes>),
    Keeper(SiteId),
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
pub enum KeepingRefusal {
    #[error(
        "the operators of this site and of {site} have not both enabled one space, so a bucket goes there whole or not at all"
    )]
    NotAgreed { site: String },
    #[error(
        "a Prefix or a marked folder needs one space with another site; this site's operator can enable that with `mucuractl site one-space`"
    )]
    NoAgreement,
    #[error("the site {site} needs format version 15 for a bucket that has a keeper")]
    OlderSite { site: String },
    #[error("an operator has restricted the bucket to this site")]
    Restricted,
    #[error(
        "{site} is the keeper of the bucket and may have the only copy of its files: choose another with `mucuractl bucket keeper`"
    )]
    KeeperLeaves { site: String },
    #[error(
        "a bucket can have {MARKS_MAX} marked folders and exceptions, whose paths have at most {KEY_BYTES_MAX} bytes each and {PREFIX_BYTES_MAX} together"
    )]
    TooManyMarks,
}

impl From<KeepingRefusal> for crate::decide::Refused {
    fn from(refusal: KeepingRefusal) -> Self {
        Rejection::Keeping(refusal).into()
    }
}

fn sites_of(bucket: &BucketRecord) -> &[SiteId] {
    bucket.replication.as_ref().map_or(&[], |replication| &replication.sites)
}

/// Stores a new state, has the affected versions looked at again, and tells the other sites.
fn store(
    bucket: BucketId,
    old: Option<&Keeping>,
    mut new: Keeping,
    own: SiteId,
    rows: &Overlay<'_>,
) -> Found<()> {
    new.trim();
    if old == Some(&new) {
        return Ok(());
    }
    rows.put(keys::keeping(bucket), &new);
    rows.note_bucket(bucket);
    match old {
        Some(old) => scan::add(bucket, old.differences(&new, own), own, rows),
        None => {
            crate::replicas::update_summaries(bucket, rows)?;
            scan::add(bucket, BTreeSet::from_iter((new.keeper != own).then(Bytes::new)), own, rows)
        }
    }
}

pub(crate) fn change(id: BucketId, change: &KeepingChange, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let record = query::bucket_by_id(rows, id)?.ok_or(Rejection::NoSuchBucket)?;
    let (old, own, now) = (keeping(rows, id)?, stamps.site(), stamps.timestamp());
    if record.is_detached() {
        return Err(Rejection::Detached.into());
    }
    let mut new = match (&old, change) {
        (Some(old), _) => old.clone(),
        (None, KeepingChange::Mark { is_kept: true, .. }) if sites_of(&record).len() > 1 => return Ok(()),
        (None, _) => first_state(&record, stamps, rows)?,
    };
    match change {
        KeepingChange::Mark { prefix, is_kept } => new.set(prefix, *is_kept, now),
        KeepingChange::Only(prefixes) if prefixes.len() > MARKS_MAX => {
            return Err(KeepingRefusal::TooManyMarks.into());
        }
        KeepingChange::Only(prefixes) => new.set_only(prefixes, now),
        KeepingChange::Keeper(site) => {
            bucket::check_home(&record, stamps, rows)?;
            if *site != own && !(sites_of(&record).contains(site) && query::is_accepted_by(rows, *site, id)?)
            {
                return Err(Rejection::NotShared.into());
            }
            (new.epoch, new.keeper) = (new.epoch + u64::from(*site != new.keeper), *site);
        }
    }
    // A bucket that renames or merges have taken beyond the limits can still lose marks.
    let has_grown = new.marks().count() > old.as_ref().map_or(0, |old| old.marks().count());
    let may_exceed = !has_grown && !matches!(change, KeepingChange::Only(_));
    if !may_exceed && (!new.is_within_limits() || new.marks().any(|(prefix, _)| prefix.len() > KEY_BYTES_MAX))
    {
        return Err(KeepingRefusal::TooManyMarks.into());
    }
    Ok(store(id, old.as_ref(), new, own, rows)?)
}

/// The state that describes a bucket as it is: stored whole at all its sites, if it has others.
fn first_state(record: &BucketRecord, stamps: &Stamps, rows: &Overlay<'_>) -> Decided<Keeping> {
    bucket::check_home(record, stamps, rows)?;
    let (own, agreed) = (stamps.site(), agreed_sites(rows, stamps.site())?);
    if let Some(site) = sites_of(record).iter().find(|site| **site != own && !agreed.contains(site)) {
        return Err(KeepingRefusal::NotAgreed { site: query::site_name(rows, *site)? }.into());
    }
    if agreed.is_empty() {
        return Err(KeepingRefusal::NoAgreement.into());
    }
    let mut first = Keeping::new(own);
    first.set(&Bytes::new(), sites_of(record).len() > 1, stamps.timestamp());
    Ok(first)
}

/// Those of the `agreed` sites to which the site `own` has yet to send a bucket by itself.
pub fn sites_to_add(
    view: &dyn View,
    own: SiteId,
    bucket: &BucketRecord,
    agreed: &[SiteId],
) -> Found<Vec<SiteId>> {
    let lacking = Vec::from_iter(agreed.iter().copied().filter(|site| !sites_of(bucket).contains(site)));
    let is_settled =
        bucket.replication.as_ref().is_none_or(|it| it.home == own && it.writes == it.writes.without_move());
    if lacking.is_empty() || !is_settled {
        return Ok(Vec::new());
    }
    let is_meant = match keeping(view, bucket.id)? {
        Some(keeping) => keeping.keeper == own,
        // The buckets of root belong to one site, and a bucket that was replicated whole has the sites that somebody chose.
        None => bucket.replication.is_none() && bucket.owner.site() != SiteId(0),
    };
    let is_due = is_meant
        && site_choice(view, own, bucket.id)? == SiteChoice::Automatic
        && !imports::is_importing(view, bucket.id)?;
    Ok(if is_due { lacking } else { Vec::new() })
}

/// Sends the names of a bucket to the sites that [`sites_to_add`] returns.
pub(crate) fn spread(id: BucketId, deletions_max: u64, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let (record, own) = (query::bucket_by_id(rows, id)?.ok_or(Rejection::NoSuchBucket)?, stamps.site());
    let added = sites_to_add(rows, own, &record, &agreed_sites(rows, own)?)?;
    if added.is_empty() {
        return Ok(());
    }
    if keeping(rows, id)?.is_none() {
        store(id, None, Keeping::new(own), own, rows)?;
    }
    let first =
        Replication { sites: vec![own], home: own, epoch: 0, writes: WritingSites::Any, deletions_max };
    let mut new = record.replication.unwrap_or(first);
    new.sites.extend(added);
    new.sites.sort_unstable();
    bucket::apply_change(id, &BucketChange::Replication(new), &Origin::default(), stamps, rows)
}

/// Checks the sites that the home site gives a bucket.
pub(crate) fn check_sites(
    bucket: &BucketRecord,
    new: &Replication,
    own: SiteId,
    rows: &Overlay<'_>,
) -> Decided {
    let added =
        Vec::from_iter(new.sites.iter().filter(|site| **site != own && !sites_of(bucket).contains(site)));
    if !added.is_empty() && site_choice(rows, own, bucket.id)? == SiteChoice::Restricted {
        return Err(KeepingRefusal::Restricted.into());
    }
    let Some(keeping) = keeping(rows, bucket.id)? else { return Ok(()) };
    if sites_of(bucket).contains(&keeping.keeper) && !new.sites.contains(&keeping.keeper) {
        return Err(KeepingRefusal::KeeperLeaves { site: query::site_name(rows, keeping.keeper)? }.into());
    }
    let agreed = agreed_sites(rows, own)?;
    for &site in added.into_iter().filter(|site| !agreed.contains(site)) {
        if !keeping.is_whole() {
            return Err(KeepingRefusal::NotAgreed { site: query::site_name(rows, site)? }.into());
        }
        if stewards::statement_of(rows, site)?.is_none() {
            return Err(KeepingRefusal::OlderSite { site: query::site_name(rows, site)? }.into());
        }
    }
    Ok(())
}

/// Follows every change of a bucket's sites. The home site takes the place of a keeper that is lost.
pub(crate) fn note_sites(bucket: BucketId, new: &Replication, own: SiteId, rows: &Overlay<'_>) -> Found<()> {
    let Some(old) = keeping(rows, bucket)? else { return Ok(()) };
    if new.home == own && !new.sites.contains(&old.keeper) {
        let mut taken = old.clone();
        (taken.keeper, taken.epoch) = (own, old.epoch + 1);
        store(bucket, Some(&old), taken, own, rows)?;
    }
    scan::add(bucket, [Bytes::new()].into(), own, rows)
}

/// Merges the state that the site `from` has. Returns whether it differed, so that other sites must hear of the result.
pub(crate) fn take(
    bucket: BucketId,
    from: SiteId,
    sent: &Keeping,
    own: SiteId,
    rows: &Overlay<'_>,
) -> Found<bool> {
    if !query::is_shared(rows, bucket, from)? {
        return Ok(false);
    }
    let old = keeping(rows, bucket)?;
    let mut new = sent.clone();
    old.iter().for_each(|old| new.merge(old));
    store(bucket, old.as_ref(), new, own, rows)?;
    Ok(old.as_ref() != Some(sent))
}

fn update(bucket: BucketId, own: SiteId, rows: &Overlay<'_>, change: impl FnOnce(&mut Keeping)) -> Found<()> {
    let Some(old) = keeping(rows, bucket)? else { return Ok(()) };
    let mut new = old.clone();
    change(&mut new);
    store(bucket, Some(&old), new, own, rows)
}

/// While a folder is renamed, both of its names have its marks.
pub(crate) fn note_rename_begun(rename: &FolderRename, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    update(rename.bucket, stamps.site(), rows, |it| {
        it.copy_folder(&rename.from, &rename.to, stamps.timestamp())
    })
}

/// Follows a rename that has left no file under the old name.
pub(crate) fn note_rename_done(rename: &FolderRename, stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    update(rename.bucket, stamps.site(), rows, |it| it.clear_folder(&rename.from, stamps.timestamp()))
}

/// Removes the records of a bucket that is removed.
pub(crate) fn forget(bucket: &BucketRecord, rows: &Overlay<'_>) -> Found<()> {
    if keeping(rows, bucket.id)?.is_some() {
        [keys::keeping, keys::scan, keys::absent].into_iter().for_each(|key| rows.delete(key(bucket.id)));
        sites_of(bucket).iter().for_each(|site| reports::forget_peer(bucket.id, *site, rows));
    }
    Ok(())
}

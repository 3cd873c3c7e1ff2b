//! Reads what sites tell each other of the versions of a bucket.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, Order, PlantedBug, SiteId, Timestamp, is_planted};

use super::sharing::is_shared;
use super::version_rows::{each_version, version_row};
use super::{Found, each, get, last_directory_change, site_clock};
use crate::codec::{decode, encoded_len};
use crate::command::{SentPage, SiteChanges};
use crate::decide::merger::COMPARED_VERSIONS_MAX;
use crate::execute::ExecuteError;
use crate::keys::{self, VersionTable};
use crate::merge::{Context, Dot};
use crate::record::{
    Acknowledged, Body, ChangeRecord, Invitation, LostSites, MissingBody, PeerRecord, Scope, ScopeRecord,
    SentVersion, TouchedKey, VersionPlace, VersionRecord,
};
use crate::rename;
use crate::view::View;

/// All other sites that this one knows.
///
/// # Errors
/// Rows cannot be read.
pub fn peers(view: &dyn View) -> Found<BTreeMap<SiteId, PeerRecord>> {
    let mut found = BTreeMap::new();
    each(view, keys::all(keys::ALL_PEERS), |key, value| {
        let site = SiteId(u16::from_be_bytes(super::number("peer", key)?));
        found.insert(site, decode(value)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// The invitations of other sites, with the time at which each is over, and the site that has used it.
pub(crate) fn invitations(view: &dyn View) -> Found<BTreeMap<[u8; 32], (Timestamp, Option<SiteId>)>> {
    let mut found = BTreeMap::new();
    each(view, keys::all(keys::ALL_INVITATIONS), |key, value| {
        let Invitation(until, used_by) = decode(value)?;
        found.insert(super::number("invitation", key)?, (until, used_by));
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// Whether an invitation of another site holds, as far as this node knows. The site that has used it may ask again.
///
/// # Errors
/// Rows cannot be read.
pub fn is_invited(view: &dyn View, invitation: [u8; 32]) -> Found<bool> {
    Ok(view.get(&keys::invitation(invitation))?.is_some())
}

pub(crate) fn count_changes(view: &dyn View, scope: Scope, after: u64, max: u64) -> Found<u64> {
    let mut count = 0;
    let range = (keys::change(scope, after.saturating_add(1)), keys::after(&keys::change(scope, u64::MAX)));
    each(view, range, |_, _| {
        count += 1;
        Ok(if count < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(count)
}

/// The feeds that hold more than `max` changes, each with the last change that is too much. What no other site follows any
/// more is too much altogether.
///
/// # Errors
/// Rows cannot be read.
pub fn overlong_feeds(view: &dyn View, max: u64) -> Found<Vec<(Scope, u64)>> {
    let last = site_clock(view)?.sequence;
    let mut scopes = vec![(Scope::Directory, has_peers(view)?)];
    for (bucket, _) in bucket_scopes(view)? {
        let record = super::bucket_by_id(view, bucket)?;
        let sites = record.map(|record| super::accepting_sites(view, &record)).transpose()?;
        scopes.push((Scope::Bucket(bucket), sites.is_some_and(|sites| sites.len() > 1)));
    }
    let mut found = Vec::new();
    for (scope, is_followed) in scopes {
        let wanted = if is_followed { max } else { 0 };
        // Counting takes time, and each row has a number of its own.
        let Some(first) = changes_through(view, scope, u64::MAX, 1)?.first().copied() else { continue };
        if last.saturating_sub(first) < wanted {
            continue;
        }
        let surplus = count_changes(view, scope, 0, u64::MAX)?.saturating_sub(wanted);
        let surplus = usize::try_from(surplus).unwrap_or(usize::MAX);
        if surplus > 0 {
            found.extend(changes_through(view, scope, u64::MAX, surplus)?.last().map(|last| (scope, *last)));
        }
    }
    Ok(found)
}

/// The buckets that this site shares with another, and what it has taken of each.
///
/// # Errors
/// Rows cannot be read.
pub fn shared_with(view: &dyn View, peer: SiteId) -> Found<Vec<(BucketId, ScopeRecord)>> {
    let mut found = Vec::new();
    for (bucket, record) in bucket_scopes(view)? {
        if is_shared(view, bucket, peer)? {
            found.push((bucket, record));
        }
    }
    Ok(found)
}

/// All buckets that were shared, and what this site has taken of each.
pub(crate) fn bucket_scopes(view: &dyn View) -> Found<Vec<(BucketId, ScopeRecord)>> {
    let mut found = Vec::new();
    each(view, keys::all(keys::ALL_SCOPES), |key, value| {
        let scope = key.get(1..).map(<[u8; 8]>::try_from);
        // The longer keys are of directories, and so is the number 0.
        if let Some(Ok(bucket)) = scope
            && bucket != [0; 8]
        {
            found.push((BucketId(u64::from_be_bytes(bucket)), decode(value)?));
        }
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// Shortens a page of another site, so that it covers no more versions of this one than a command may compare.
///
/// # Errors
/// Rows cannot be read.
pub fn shortened(view: &dyn View, bucket: BucketId, mut page: SentPage) -> Found<SentPage> {
    let mut count = 0;
    let mut cut = None;
    visit_between(view, bucket, page.start.as_ref(), page.end.as_ref(), |place, _| {
        count += 1;
        if count <= COMPARED_VERSIONS_MAX / 2 {
            return ControlFlow::Continue(());
        }
        cut = Some(place);
        ControlFlow::Break(())
    })?;
    if let Some(cut) = cut {
        page.versions.retain(|sent| {
            (&sent.key, std::cmp::Reverse(sent.order)) < (&cut.key, std::cmp::Reverse(cut.order))
        });
        page.end = Some(cut);
    }
    Ok(page)
}

/// The sites that are lost for good. This one decides over their users by now. If one came back after all, it tells nothing until it
/// has taken over how they were managed, which is noted here.
///
/// # Errors
/// Rows cannot be read.
pub fn lost_sites(view: &dyn View) -> Found<BTreeMap<SiteId, bool>> {
    Ok(get(view, keys::LOST_SITES)?.map(|LostSites(sites)| sites).unwrap_or_default())
}

/// The name of a site, or its number if it is not known.
pub fn site_name(view: &dyn View, site: SiteId) -> Found<String> {
    let peer: Option<PeerRecord> = get(view, &keys::peer(site))?;
    let name = match (peer, super::site(view)?) {
        (Some(peer), _) => Some(peer.name),
        (None, Some(own)) if own.site == site => Some(own.name),
        (None, _) => crate::stewards::steward(view, site)?.map(|steward| steward.origin_name),
    };
    Ok(name.unwrap_or_else(|| site.to_string()))
}

/// Whether any other site follows the changes of this one.
pub(crate) fn has_peers(view: &dyn View) -> Found<bool> {
    let mut found = false;
    each(view, keys::all(keys::ALL_PEERS), |_, _| {
        found = true;
        Ok(ControlFlow::Break(()))
    })?;
    Ok(found)
}

/// What the site has taken of a scope.
///
/// # Errors
/// Rows cannot be read.
pub fn scope(view: &dyn View, scope: Scope) -> Found<ScopeRecord> {
    Ok(get(view, &keys::scope(scope))?.unwrap_or_default())
}

/// What a peer said last that it has of a scope.
///
/// # Errors
/// Rows cannot be read.
pub fn acknowledged(view: &dyn View, scope: Scope, peer: SiteId) -> Found<Acknowledged> {
    Ok(get(view, &keys::acknowledged(scope, peer))?.unwrap_or_default())
}

/// The numbers of the first changes in the feed of a scope, up to `through`.
pub(crate) fn changes_through(view: &dyn View, scope: Scope, through: u64, max: usize) -> Found<Vec<u64>> {
    let mut found = Vec::new();
    let range = (keys::change(scope, 0), keys::after(&keys::change(scope, through)));
    each(view, range, |key, _| {
        found.push(keys::parse_change(key).ok_or(ExecuteError::Key { what: "change" })?);
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// The early removals of a scope that a context covers.
pub(crate) fn early_removals_covered(view: &dyn View, scope: Scope, context: &Context) -> Found<Vec<Dot>> {
    let mut found = Vec::new();
    for (site, sequence) in context.iter() {
        let first = keys::early_removal(scope, Dot { site, sequence: 0 });
        let last = keys::early_removal(scope, Dot { site, sequence });
        each(view, (first, keys::after(&last)), |key, _| {
            found.push(keys::parse_early_removal(key).ok_or(ExecuteError::Key { what: "early removal" })?);
            Ok(ControlFlow::Continue(()))
        })?;
    }
    Ok(found)
}

fn early_removals(view: &dyn View, scope: Scope) -> Found<Vec<Dot>> {
    let mut found = Vec::new();
    each(view, keys::all(&keys::early_removals_of(scope)), |key, _| {
        found.push(keys::parse_early_removal(key).ok_or(ExecuteError::Key { what: "early removal" })?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// What is known of a version whose bytes are at another site; none if they are here, or the version is gone.
///
/// # Errors
/// Rows cannot be read.
pub fn missing_body(view: &dyn View, bucket: BucketId, order: Order) -> Found<Option<MissingBody>> {
    get(view, &keys::missing_body(bucket, Dot::of(order)))
}

/// Whether this site has a version without its data, whether it fetches that or not.
pub fn lacks_data(view: &dyn View, bucket: BucketId, key: &[u8], order: Order) -> Found<bool> {
    Ok(version_at(view, bucket, key, order)?.is_some_and(|version| version.body == Body::Elsewhere))
}

/// Up to `max` versions whose bytes are at another site, behind the one of this bucket and order.
///
/// # Errors
/// Rows cannot be read.
pub fn missing_bodies(
    view: &dyn View,
    after: Option<(BucketId, Order)>,
    max: usize,
) -> Found<Vec<(BucketId, MissingBody)>> {
    let (first, end) = keys::all(keys::ALL_MISSING_BODIES);
    let from =
        after.map_or(first, |(bucket, order)| keys::after(&keys::missing_body(bucket, Dot::of(order))));
    let mut found = Vec::new();
    if max == 0 {
        return Ok(found);
    }
    each(view, (from, end), |key, value| {
        let bucket = keys::parse_missing_body(key).ok_or(ExecuteError::Key { what: "missing body" })?;
        found.push((bucket, decode(value)?));
        Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    Ok(found)
}

/// Up to which change of another site this one has all bytes of a bucket, of those that it has taken.
///
/// # Errors
/// Rows cannot be read.
pub fn whole_through(view: &dyn View, bucket: BucketId, of: SiteId) -> Found<u64> {
    let mut through = scope(view, Scope::Bucket(bucket))?.context.last(of);
    if is_planted(PlantedBug::WholeWithoutBytes) {
        return Ok(through);
    }
    let first = keys::missing_body(bucket, Dot { site: of, sequence: 0 });
    let last = keys::missing_body(bucket, Dot { site: of, sequence: u64::MAX });
    each(view, (first, last), |_, value| {
        let missing: MissingBody = decode(value)?;
        if missing.is_given_up {
            return Ok(ControlFlow::Continue(()));
        }
        through = through.min(missing.order.sequence.saturating_sub(1));
        Ok(ControlFlow::Break(()))
    })?;
    Ok(through)
}

/// The version of this order, however clients know it.
///
/// # Errors
/// Rows cannot be read.
pub fn version_at(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
    order: Order,
) -> Found<Option<VersionRecord>> {
    match version_row(view, bucket, key, order)? {
        Some(row) => Ok(Some(decode(&row)?)),
        None => Ok(None),
    }
}

/// The versions of a key that lost the id `null` to a newer one, newest first.
pub(crate) fn conflicts_of(
    view: &dyn View,
    bucket: BucketId,
    key: &[u8],
) -> Found<Vec<(Order, VersionRecord)>> {
    let mut orders = Vec::new();
    each(view, keys::all(&keys::conflicts_of(bucket, key)), |row, _| {
        let (_, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "conflict" })?;
        orders.push(order);
        Ok(ControlFlow::Continue(()))
    })?;
    let mut found = Vec::with_capacity(orders.len());
    for order in orders {
        found.extend(version_at(view, bucket, key, order)?.map(|version| (order, version)));
    }
    Ok(found)
}

/// The places of the versions of a bucket from one place to before another, in order.
pub(crate) fn places_between(
    view: &dyn View,
    bucket: BucketId,
    start: Option<&VersionPlace>,
    end: Option<&VersionPlace>,
) -> Found<Vec<VersionPlace>> {
    let mut found = Vec::new();
    visit_between(view, bucket, start, end, |place, _| {
        found.push(place);
        ControlFlow::Continue(())
    })?;
    Ok(found)
}

pub(crate) fn visit_between(
    view: &dyn View,
    bucket: BucketId,
    start: Option<&VersionPlace>,
    end: Option<&VersionPlace>,
    mut visit: impl FnMut(VersionPlace, VersionRecord) -> ControlFlow<()>,
) -> Found<()> {
    let row =
        |place: &VersionPlace| keys::version(VersionTable::Current, bucket, &place.key, place.order).to_vec();
    let (first, last) = keys::all(&keys::versions_prefix(VersionTable::Current, bucket, &[]));
    each_version(view, (start.map_or(first, row), end.map_or(last, row)), |row, value| {
        let (key, order) = keys::parse_version(row).ok_or(ExecuteError::Key { what: "version" })?;
        Ok(visit(VersionPlace { key: key.into(), order }, decode(value)?))
    })
}

/// The changes that this site made in a bucket after the one with this number, for the site `peer`, up to about
/// `max_bytes`. None if the feed does not reach back so far: the peer must then compare the bucket, by [`page`].
///
/// # Errors
/// Rows cannot be read.
pub fn changes_after(
    view: &dyn View,
    peer: SiteId,
    bucket: BucketId,
    after: u64,
    max_bytes: usize,
) -> Found<Option<SiteChanges>> {
    let scope = Scope::Bucket(bucket);
    if after < self::scope(view, scope)?.trimmed || !is_shared(view, bucket, peer)? {
        return Ok(None);
    }
    let mut through = site_clock(view)?.sequence.max(after);
    let mut sent = Sent::default();
    let range = (keys::change(scope, after.saturating_add(1)), keys::after(&keys::change(scope, u64::MAX)));
    each(view, range, |key, value| {
        let number = keys::parse_change(key).ok_or(ExecuteError::Key { what: "change" })?;
        let ChangeRecord { by_rule, keys, renamed, .. } = decode(value)?;
        for TouchedKey { key, versions } in &keys {
            for (order, ended) in versions {
                sent.add(view, bucket, key, (*order, ended.clone()), by_rule)?;
                sent.add_renamed_elsewhere(view, bucket, key, *order)?;
            }
        }
        if let (Some(body_of), Some(source)) = (renamed, keys.first()) {
            sent.add_rename(view, bucket, body_of, source)?;
        }
        if sent.bytes < max_bytes {
            return Ok(ControlFlow::Continue(()));
        }
        through = number;
        Ok(ControlFlow::Break(()))
    })?;
    let directory = last_directory_change(view)?;
    Ok(Some(SiteChanges { after, through, versions: sent.into_versions(), directory }))
}

/// The versions that changes touched, each once and as it is by now.
#[derive(Default)]
struct Sent {
    versions: BTreeMap<(Bytes, std::cmp::Reverse<Order>), SentVersion>,
    bytes: usize,
}

impl Sent {
    fn add(
        &mut self,
        view: &dyn View,
        bucket: BucketId,
        key: &Bytes,
        (order, ended): (Order, Vec<Dot>),
        by_rule: bool,
    ) -> Found<()> {
        if let Some(sent) = self.versions.get_mut(&(key.clone(), std::cmp::Reverse(order))) {
            sent.ended.extend(ended);
            sent.by_rule &= by_rule;
            return Ok(());
        }
        let version = version_at(view, bucket, key, order)?;
        let is_gone = version.is_none();
        let sent = SentVersion { key: key.clone(), order, ended, version, by_rule };
        self.bytes += encoded_len(&sent);
        self.versions.insert((key.clone(), std::cmp::Reverse(order)), sent);
        // What stands there by now goes along. A later change may have brought it, and until that is sent the other site
        // would find nothing at the key.
        if is_gone && let Some((order, _)) = super::newest_version(view, bucket, key)? {
            self.add(view, bucket, key, (order, Vec::new()), by_rule)?;
        }
        Ok(())
    }

    /// Adds the versions that have the data of a rename by now, so that the other site never lacks the file. The removal
    /// of the source then is no deletion. If the data was deleted since, it counts as one.
    fn add_rename(
        &mut self,
        view: &dyn View,
        bucket: BucketId,
        body_of: Dot,
        source: &TouchedKey,
    ) -> Found<()> {
        let owners = rename::versions_with_body(view, bucket, body_of)?;
        for VersionPlace { key, order } in &owners {
            self.add(view, bucket, key, (*order, Vec::new()), true)?;
        }
        for (order, _) in source.versions.iter().filter(|_| !owners.is_empty()) {
            if let Some(sent) = self.versions.get_mut(&(source.key.clone(), std::cmp::Reverse(*order))) {
                sent.by_rule = true;
            }
        }
        Ok(())
    }

    /// Adds the versions to which other sites have renamed one that is gone. Otherwise the peer would lack the file under both
    /// names until their changes arrive.
    fn add_renamed_elsewhere(
        &mut self,
        view: &dyn View,
        bucket: BucketId,
        key: &Bytes,
        gone: Order,
    ) -> Found<()> {
        if self.versions.get(&(key.clone(), std::cmp::Reverse(gone))).is_some_and(|it| it.version.is_some()) {
            return Ok(());
        }
        for VersionPlace { key, order } in rename::versions_with_body(view, bucket, Dot::of(gone))? {
            if order.site != gone.site {
                self.add(view, bucket, &key, (order, Vec::new()), true)?;
            }
        }
        Ok(())
    }

    fn into_versions(self) -> Vec<SentVersion> {
        self.versions.into_values().collect()
    }
}

/// A range of the versions of a bucket, for the site `peer` that compares it with its own. `since` is the last change of
/// this site that came with the page before; none with the first page. Gives none if the feed does not reach back to it:
/// the comparison must then begin again. Gives none also if the bucket is not shared with the peer, or this site has not
/// compared it itself: the peer would remove what is not here yet.
///
/// # Errors
/// Rows cannot be read.
pub fn page(
    view: &dyn View,
    peer: SiteId,
    bucket: BucketId,
    start: Option<VersionPlace>,
    since: Option<u64>,
    max_bytes: usize,
) -> Found<Option<SentPage>> {
    let record = self::scope(view, Scope::Bucket(bucket))?;
    if record.lost_through > 0 {
        return Ok(None);
    }
    let last = site_clock(view)?.sequence;
    // Both the changes and the range go on with each page.
    let half = max_bytes / 2;
    let Some(changes) = changes_after(view, peer, bucket, since.unwrap_or(last), half)? else {
        return Ok(None);
    };
    let mut bytes = 0;
    let (mut versions, mut end) = (Vec::new(), None);
    visit_between(view, bucket, start.as_ref(), None, |place, version| {
        if bytes >= half.max(1) {
            end = Some(place);
            return ControlFlow::Break(());
        }
        let VersionPlace { key, order } = place;
        let sent = SentVersion { key, order, ended: Vec::new(), version: Some(version), by_rule: false };
        bytes += encoded_len(&sent);
        versions.push(sent);
        ControlFlow::Continue(())
    })?;
    let mut context = record.context;
    if let Some(site) = super::site(view)? {
        context.raise(site.site, last);
    }
    let mut early_removals = early_removals(view, Scope::Bucket(bucket))?;
    early_removals.retain(|dot| !context.covers(*dot));
    Ok(Some(SentPage { start, end, versions, context, early_removals, changes }))
}

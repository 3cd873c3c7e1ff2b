//! What operators have decided about links and buckets. These are account entries, so a rolled-back site gets them back.

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use crate::accounts::{Entry, Kind, Value, entries_named, indexed, put_own, site_subject};
use crate::decide::Decided;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::view::View;

/// How a bucket gets its sites.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SiteChoice {
    /// It goes to every site with which its own has one space.
    #[default]
    Automatic,
    /// Its owner or an operator has listed them.
    Listed,
    /// An operator has forbidden any other site.
    Restricted,
}

/// Whether the operator of `site` has enabled one space with `peer`.
pub fn has_enabled(view: &dyn View, site: SiteId, peer: SiteId) -> Found<bool> {
    let entries = entries_named(view, site_subject(site), Kind::OneSpace, &peer.0.to_string())?;
    Ok(entries.iter().any(|entry| entry.value() == Some(&Value::OneSpace(true))))
}

/// The linked sites for which both operators have enabled one space.
pub fn agreed_sites(view: &dyn View, own: SiteId) -> Found<Vec<SiteId>> {
    let mut found = Vec::new();
    for peer in query::peers(view)?.into_keys() {
        found.extend((has_enabled(view, own, peer)? && has_enabled(view, peer, own)?).then_some(peer));
    }
    Ok(found)
}

/// A site that has made no choice keeps to the list of an earlier home site.
pub fn site_choice(view: &dyn View, own: SiteId, bucket: BucketId) -> Found<SiteChoice> {
    let entries = indexed(view, Kind::SiteChoice, Some(&bucket.0.to_string()))?;
    let choice = |entry: &Entry| match entry.value() {
        Some(Value::SiteChoice(choice)) => *choice,
        _ => SiteChoice::Automatic,
    };
    Ok(match entries.iter().find(|entry| entry.id.author == own) {
        Some(entry) => choice(entry),
        None if entries.iter().any(|entry| choice(entry) != SiteChoice::Automatic) => SiteChoice::Listed,
        None => SiteChoice::Automatic,
    })
}

fn write(name: &str, value: Value, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    let subject = site_subject(stamps.site());
    let old = entries_named(rows, subject, value.kind(), name)?.pop();
    let version = old.map_or(0, |old| old.record.version.saturating_add(1)).max(stamps.timestamp().0);
    put_own(subject, name, (value, version), stamps, rows)
}

pub(crate) fn set_one_space(
    peer: SiteId,
    is_enabled: bool,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    if !query::peers(rows)?.contains_key(&peer) {
        return Err(Rejection::NoSuchPeer.into());
    }
    if has_enabled(rows, stamps.site(), peer)? != is_enabled {
        write(&peer.0.to_string(), Value::OneSpace(is_enabled), stamps, rows)?;
    }
    Ok(())
}

/// A restriction is replaced only if `by_operator`.
pub(crate) fn choose_sites(
    bucket: BucketId,
    (choice, by_operator): (SiteChoice, bool),
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let record = query::bucket_by_id(rows, bucket)?.ok_or(Rejection::NoSuchBucket)?;
    crate::decide::bucket::check_home(&record, stamps, rows)?;
    let old = site_choice(rows, stamps.site(), bucket)?;
    if old != choice && (by_operator || old != SiteChoice::Restricted) {
        write(&bucket.0.to_string(), Value::SiteChoice(choice), stamps, rows)?;
    }
    Ok(())
}

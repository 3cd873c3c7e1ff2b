//! Has a new steward merge each peer's copy of the users and plain keys, which may have changes that never reached it.

use std::collections::{BTreeMap, BTreeSet};

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::decide::update;
use super::versions::{is_disabled, precedence, sent_version, take_version, version_of};
use super::{AccountVersion, CopyRank, Stewardship, moved};
use crate::changes;
use crate::command::{DirectoryRange, MergeAccounts};
use crate::decide::{Decided, directory, losses};
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{DirectoryItem, Loss, SentItem};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::view::View;

/// Keeps a page well below the size of a log entry.
const PAGE_ITEMS: usize = 500;
const CHANGED_MAX: usize = 4 * PAGE_ITEMS;

/// One page of a site's copy of the users and plain keys of an origin.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AccountCopy {
    pub rank: CopyRank,
    pub range: DirectoryRange,
    pub items: Vec<SentItem>,
    /// The items in the range that the sender has changed or deleted as an earlier steward. `None` if it only followed
    /// one, or if they are too many.
    pub changed: Option<BTreeSet<DirectoryItem>>,
}

impl Stewardship {
    /// The rank of the most recent copy that the steward has merged.
    pub fn merged(&self) -> CopyRank {
        self.copy
    }
}

/// The page that begins at `start`, for a steward that has merged a copy of the rank `merged`. `None` if the accounts have
/// never moved.
pub fn copy_of(
    view: &dyn View,
    origin: SiteId,
    merged: CopyRank,
    start: Option<DirectoryItem>,
) -> Found<Option<AccountCopy>> {
    let Some(rank) = moved(view)?.get(&origin).map(|it| it.copy) else { return Ok(None) };
    let origins = BTreeSet::from([origin]);
    let mut names = query::accounts_and_tombstones(view, &origins, start.as_ref(), PAGE_ITEMS)?;
    let end = if names.len() > PAGE_ITEMS { names.pop() } else { None };
    let mut changed = None;
    if rank.through == u64::MAX {
        let all = query::directory_changed_since(
            view,
            if rank.epoch == merged.epoch { merged.through } else { 0 },
        )?;
        let last = end.clone().unwrap_or(DirectoryItem::Bucket(BucketId(0)));
        let in_range =
            all.into_iter().filter(|name| start.as_ref().is_none_or(|start| name >= start) && *name < last);
        changed =
            Some(in_range.take(CHANGED_MAX).collect::<BTreeSet<_>>()).filter(|it| it.len() < CHANGED_MAX);
    }
    let mut items = Vec::new();
    for name in names {
        let item = query::account_item(view, name)?;
        let version = sent_version(view, &item, &origins)?;
        items.extend([item].into_iter().chain(version));
    }
    Ok(Some(AccountCopy { rank, range: DirectoryRange { start, end }, items, changed }))
}

pub(crate) fn merge(command: &MergeAccounts, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let MergeAccounts { from, origin, epoch, copy } = command;
    let is_due = |it: &Stewardship| it.steward.epoch == *epoch && it.unmerged.contains(from);
    let stewardship = moved(rows)?.remove(origin).filter(is_due).ok_or(Rejection::OutOfTurn)?;
    let copy = copy.as_ref();
    if let Some(copy) = copy {
        merge_page((*from, *origin), &stewardship, copy, stamps, rows)?;
    }
    if copy.is_none_or(|copy| copy.range.end.is_none()) {
        update(rows, |moved| {
            moved.entry(*origin).and_modify(|it| {
                it.unmerged.remove(from);
                it.copy =
                    copy.filter(|copy| supersedes(copy, &stewardship)).map_or(it.copy, |copy| copy.rank);
            });
        })?;
    }
    Ok(())
}

/// Whether a copy is more recent in the items without a version. That of a second steward of the same epoch is not.
fn supersedes(copy: &AccountCopy, stewardship: &Stewardship) -> bool {
    stewardship.copy < copy.rank
        && copy.rank < CopyRank { epoch: stewardship.steward.epoch, through: u64::MAX }
}

fn merge_page(
    (from, origin): (SiteId, SiteId),
    stewardship: &Stewardship,
    copy: &AccountCopy,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let (origins, DirectoryRange { start, end }) = (BTreeSet::from([origin]), &copy.range);
    let mut here = query::accounts_from(rows, &origins, start.as_ref(), usize::MAX)?;
    here.retain(|name| end.as_ref().is_none_or(|end| name < end));
    let mut theirs = BTreeMap::from_iter(here.into_iter().map(|name| (name.clone(), SentItem::gone(name))));
    let is_account = |item: &&SentItem| matches!(item, SentItem::User { .. } | SentItem::AccessKey { .. });
    theirs.extend(copy.items.iter().filter(is_account).map(|item| (item.item(), item.clone())));
    let their_versions = versions_in(copy, origin);
    for (name, their) in theirs {
        if lacks_user(&their, rows)? {
            continue;
        }
        let mine = query::account_item(rows, name.clone())?;
        let (my_version, their_version) = (version_of(rows, &mine)?, their_versions.get(&name).copied());
        let is_changed_there = copy.changed.as_ref().is_some_and(|changed| changed.contains(&name));
        let theirs_wins = if my_version.is_some() || their_version.is_some() {
            precedence(&their, their_version) > precedence(&mine, my_version)
        } else {
            let removes_access = mine.exists() && (!their.exists() || is_disabled(&their));
            supersedes(copy, stewardship) || (is_changed_there && removes_access)
        };
        match (is_equal(&mine, &their), theirs_wins) {
            (false, true) => {
                directory::replace_account(&their, &origins, stamps, rows)?;
                changes::announce(name.clone(), stamps, rows)?;
                let is_changed_here = my_version.is_some_and(|it| it.number > stewardship.since.0);
                if is_changed_here && matches!(their, SentItem::User { record: Some(_), .. }) {
                    note_loss(from, &mine, stamps, rows)?;
                }
            }
            (false, false) if is_changed_there => note_loss(from, &their, stamps, rows)?,
            _ => {}
        }
        if let Some(version) = their_version.filter(|_| theirs_wins) {
            take_version(&name, &version, &origins, rows)?;
        }
    }
    Ok(())
}

fn versions_in(copy: &AccountCopy, origin: SiteId) -> BTreeMap<&DirectoryItem, AccountVersion> {
    let versions = copy.items.iter().filter_map(|sent| match sent {
        SentItem::AccountVersion { item, version } if version.origin == origin => Some((item, *version)),
        _ => None,
    });
    versions.collect()
}

/// Each site encrypts a secret with its own key, and a secret never changes.
fn is_equal(mine: &SentItem, theirs: &SentItem) -> bool {
    match (mine, theirs) {
        (
            SentItem::AccessKey { record: Some(mine), .. },
            SentItem::AccessKey { record: Some(theirs), .. },
        ) => (mine.user, mine.enabled, mine.created) == (theirs.user, theirs.enabled, theirs.created),
        _ => mine == theirs,
    }
}

/// The keys of a deleted user are not in the feed.
fn lacks_user(item: &SentItem, view: &dyn View) -> Found<bool> {
    let SentItem::AccessKey { record: Some(key), .. } = item else { return Ok(false) };
    Ok(!query::account_item(view, DirectoryItem::User(key.user))?.exists())
}

fn note_loss(from: SiteId, lost: &SentItem, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    let (account, setting) = match lost {
        SentItem::User { record: Some(user), .. } => (user.name.clone(), "name and address".to_owned()),
        SentItem::AccessKey { access_key, record: Some(key) } => {
            let user = query::user(rows, key.user)?.map(|user| user.name);
            (user.unwrap_or_default(), format!("access key {access_key}"))
        }
        _ => return Ok(()),
    };
    losses::note(from, Loss::Account { account, setting }, stamps, rows)
}

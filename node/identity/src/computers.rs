//! The tree that one access key sees at the sync endpoint, which depends on what its computers were shown before.
//!
//! Invariants:
//! - Reading a tree writes nothing. A listing saves the tree's entries before it shows anything new.
//! - A mount that a sync client was shown stays listed until the user removes it.

pub mod choices;
pub mod deletions;
mod offers;
pub mod recovery;
pub mod renames;

use std::collections::BTreeSet;

use mucura_metadata::accounts::computer::{Computer, OutdatedIds, RenameChecks, ScopedDeletions};
use mucura_metadata::accounts::{Entry, Kind, Value, entries_by_prefix};
use mucura_metadata::folders::{EMPTY_FOLDER_MS, LocalCopy};
use mucura_metadata::format_version;
use mucura_metadata::sync::computers_since;
use mucura_s3_wire::dav::sync::ClientKind;
use mucura_types::{BucketId, Timestamp, UserId};

use self::offers::Offers;
use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::keys::KeyInfo;
use crate::lapses;
use crate::mounts::{self, Mount, Mounts};
use crate::plan::Plan;
use crate::principal::Principal;
use crate::standing::Standing;

/// The format version from which a site has entries for computers.
pub const FORMAT_VERSION: u32 = 15;
/// Stands for the personal bucket among the closed mounts.
pub const PERSONAL_ID: &str = "personal";
/// All entries of a command must fit one log entry.
const ENTRIES_PER_COMMAND: usize = 200;
const OUTDATED_IDS_MAX: usize = 16;

/// A mount that a computer has, and whose user no longer has access to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClosedMount {
    pub id: String,
    /// Empty for the personal bucket.
    pub name: String,
}

pub struct Tree {
    /// The data fingerprint outside a recovery.
    pub fingerprint: String,
    pub personal: Option<Mount>,
    pub shared: Vec<Mount>,
    /// The mounts that the user has chosen not to have on this computer.
    pub hidden: Vec<Mount>,
    /// Empty for a network drive.
    pub closed: Vec<ClosedMount>,
    /// `None` for the root key, and below [`FORMAT_VERSION`].
    pub computer: Option<Computer>,
    pub deletions: ScopedDeletions,
    /// Empty for a network drive.
    pub renames: RenameChecks,
    offers: Offers,
    /// The entries that differ from the stored ones, with their names.
    unsaved: Vec<(String, Value)>,
}

impl Tree {
    /// Whether a listing may show this tree. Otherwise [`save`] must come first.
    pub fn is_saved(&self) -> bool {
        self.unsaved.is_empty()
    }
}

fn mount_entry_name(access_key: &str, id: &str) -> String {
    format!("{access_key} {id}")
}

fn stored_offers(accounts: &Accounts<'_>, user: UserId, access_key: &str) -> Result<Offers, AccountError> {
    let prefix = mount_entry_name(access_key, "");
    let offer = |entry: Entry| match (entry.id.name.strip_prefix(&prefix), entry.record.value) {
        (Some(id), Some(Value::ComputerMount(offer))) if !id.contains(' ') => Some((id.to_owned(), *offer)),
        _ => None,
    };
    Ok(entries_by_prefix(accounts.view, user, Kind::ComputerMount, &prefix)?
        .into_iter()
        .filter_map(offer)
        .collect())
}

/// The caller's access key with its entry, or with a new one. `None` if the caller cannot have an entry.
fn entry_of<'a>(
    accounts: &Accounts<'_>,
    caller: &'a Principal,
) -> Result<Option<(&'a str, Computer)>, AccountError> {
    let Some(access_key) = caller.parent_key() else { return Ok(None) };
    Ok(match accounts.value(caller.user, Kind::Computer, access_key)? {
        Some(Value::Computer(computer)) => Some((access_key, *computer)),
        _ if format_version(accounts.view)? < FORMAT_VERSION => None,
        _ => {
            let is_older_than_entries = caller.credential.issued < computers_since(accounts.view)?;
            Some((access_key, Computer { is_older_than_entries, ..Computer::default() }))
        }
    })
}

/// Writes the caller's entry, if it is new or `change` has changed it.
fn update(
    plan: &mut Plan<'_>,
    caller: &Principal,
    change: impl FnOnce(&mut Computer),
) -> Result<(), AccountError> {
    if let Some((access_key, mut computer)) = entry_of(plan, caller)? {
        change(&mut computer);
        let value = Value::Computer(Box::new(computer));
        if plan.value(caller.user, Kind::Computer, access_key)?.as_ref() != Some(&value) {
            plan.put(caller.user, access_key, value);
        }
    }
    Ok(())
}

/// Reads the caller's tree. A request below the root of the personal bucket does not need the mounts of `Shared/`.
pub fn tree(
    accounts: &Accounts<'_>,
    caller: &Principal,
    client: ClientKind,
    with_shared: bool,
) -> Result<Tree, AccountError> {
    let Mounts { fingerprint, personal, shared } = mounts::read(accounts, caller, with_shared)?;
    let (entry, (hidden, closed, deletions, renames, offers, unsaved)) =
        (entry_of(accounts, caller)?, Default::default());
    let mut tree = Tree {
        fingerprint,
        personal,
        shared,
        hidden,
        closed,
        computer: None,
        deletions,
        renames,
        offers,
        unsaved,
    };
    match entry {
        Some((access_key, computer)) => {
            if with_shared {
                tree.apply_offers(accounts, (caller, access_key), &computer, client)?;
                deletions::apply(accounts, (caller.user, access_key), &mut tree)?;
            }
            if client.keeps_copies() {
                tree.renames = renames::stored(accounts, caller.user, access_key)?;
            }
            tree.apply_computer(accounts, (caller, access_key), computer, client)?;
        }
        None => drop(offers::settle(&mut tree.shared, Offers::new(), Timestamp::default())),
    }
    if client.keeps_copies() {
        let periods = tree.computer.as_ref().map(|computer| &computer.outdated_ids[..]).unwrap_or_default();
        for mount in tree.personal.iter_mut().chain(&mut tree.shared) {
            let of_bucket = periods.iter().filter(|period| period.bucket == mount.bucket.id);
            mount.copy = Some(LocalCopy {
                client: caller.client_id(),
                since: mount.since,
                top_depth: mount.prefix.matches('/').count(),
                unfollowed: of_bucket
                    .map(|it| (it.moved, it.listed.unwrap_or(Timestamp(u64::MAX))))
                    .collect(),
            });
            renames::apply(&tree.renames, mount);
        }
    }
    Ok(tree)
}

impl Tree {
    fn apply_offers(
        &mut self,
        accounts: &Accounts<'_>,
        (caller, access_key): (&Principal, &str),
        computer: &Computer,
        client: ClientKind,
    ) -> Result<(), AccountError> {
        let (stored, mut known) = (stored_offers(accounts, caller.user, access_key)?, Offers::new());
        // Nothing says what such a computer has, so it gets what it was shown while its memberships counted.
        if computer.is_older_than_entries && computer.fingerprint.is_none() && client.keeps_copies() {
            let member = Principal { groups: lapses::with_lapsed(accounts, caller)?, ..caller.clone() };
            known = offers::settle(
                &mut mounts::read(accounts, &member, true)?.shared,
                known,
                Timestamp::default(),
            );
        }
        known.extend(stored.clone());
        self.offers = offers::settle(&mut self.shared, known, accounts.now);
        if client.keeps_copies() {
            let open = BTreeSet::from_iter(self.shared.iter().map(|mount| &mount.id));
            for (id, offer) in &self.offers {
                if !offer.is_hidden && !open.contains(id) {
                    self.closed.push(ClosedMount { id: id.clone(), name: offer.name.clone() });
                }
                if stored.get(id) != Some(offer) {
                    self.unsaved.push((
                        mount_entry_name(access_key, id),
                        Value::ComputerMount(Box::new(offer.clone())),
                    ));
                }
            }
        }
        let is_hidden = |mount: &mut Mount| self.offers.get(&mount.id).is_some_and(|offer| offer.is_hidden);
        self.hidden = self.shared.extract_if(.., is_hidden).collect();
        Ok(())
    }

    fn apply_computer(
        &mut self,
        accounts: &Accounts<'_>,
        (caller, access_key): (&Principal, &str),
        stored: Computer,
        client: ClientKind,
    ) -> Result<(), AccountError> {
        let mut computer = stored.clone();
        if client.keeps_copies() {
            recovery::show_fingerprint(accounts, caller, &self.fingerprint, &mut computer)?;
            computer.has_personal |= self.personal.is_some();
            for period in &mut computer.outdated_ids {
                period.listed.get_or_insert(accounts.now);
            }
            if computer.has_personal && self.personal.is_none() {
                self.closed.push(ClosedMount { id: PERSONAL_ID.to_owned(), name: String::new() });
            }
        }
        if computer != stored {
            self.unsaved.push((access_key.to_owned(), Value::Computer(Box::new(computer.clone()))));
        }
        self.computer = Some(computer);
        Ok(())
    }
}

/// Saves the next entries of the tree that a listing is about to show.
pub fn save(plan: &mut Plan<'_>, caller: &Principal, client: ClientKind) -> Result<(), AccountError> {
    for (name, value) in tree(plan, caller, client, true)?.unsaved.into_iter().take(ENTRIES_PER_COMMAND) {
        plan.put(caller.user, &name, value);
    }
    Ok(())
}

/// Notes that the caller has used the sync endpoint. `transfer` is set for the desktop client.
pub fn note_activity(
    plan: &mut Plan<'_>,
    caller: &Principal,
    transfer: Option<Timestamp>,
) -> Result<(), AccountError> {
    update(plan, caller, |computer| computer.last_transfer = computer.last_transfer.max(transfer))
}

/// Notes that the caller has moved a folder into this bucket, where it has got other ids.
pub fn note_new_ids(plan: &mut Plan<'_>, caller: &Principal, bucket: BucketId) -> Result<(), AccountError> {
    let now = plan.now;
    update(plan, caller, |Computer { outdated_ids: periods, .. }| {
        if !periods.iter().any(|period| period.bucket == bucket && period.listed.is_none()) {
            periods
                .retain(|period| period.listed.is_none_or(|listed| now.since_ms(listed) <= EMPTY_FOLDER_MS));
            periods.insert(0, OutdatedIds { bucket, moved: now, listed: None });
            periods.truncate(OUTDATED_IDS_MAX);
        }
    })
}

/// Whether this is the entry of a computer whose key is gone. Those of an unfinished login expire by themselves.
pub(crate) fn is_of_removed_key(accounts: &Accounts<'_>, entry: &Entry) -> Result<bool, AccountError> {
    let access_key = match entry.id.kind {
        Kind::Computer | Kind::ComputerDeletions | Kind::ComputerRenames => entry.id.name.as_str(),
        Kind::ComputerMount if entry.record.keep_until.is_none() => {
            entry.id.name.rsplit_once(' ').unwrap_or_default().0
        }
        _ => return Ok(false),
    };
    let Some(standing) = Standing::of(accounts, entry.id.subject)? else { return Ok(false) };
    Ok(KeyInfo::of_user(accounts, &standing, access_key)?.is_none_or(|key| key.is_revoked))
}

//! Works out who gains or loses access by a copy, a move or a deletion.
//!
//! Invariant: only those who may manage the shares of a bucket learn more of them than that they exist.

use std::collections::BTreeMap;

use md5::{Digest as _, Md5};
use mucura_access::Action as Permission;
use mucura_identity::buckets::acts_for;
use mucura_identity::shares::{self, KnownShare};
use mucura_metadata::accounts::Audience;
use mucura_metadata::operations::{Action, Entry};
use mucura_metadata::usage::is_group;
use mucura_s3::front_end::{Bucket, Call, Failure};
use mucura_types::{GroupRole, UserId};

#[derive(Default)]
pub struct AccessChange {
    pub gains: Readers,
    pub losses: Readers,
    /// The shares and links that end, by their IDs.
    pub ending: BTreeMap<String, KnownShare>,
}

/// People who can read something.
#[derive(Default)]
pub struct Readers {
    /// The user who owns the bucket.
    pub user: Option<String>,
    /// The group that owns the bucket.
    pub group: Option<String>,
    /// The shares and links by their IDs, if the caller may know them.
    pub shares: BTreeMap<String, KnownShare>,
    /// Whether there is a link that the caller may not know.
    pub by_link: bool,
    /// Whether a policy or an ACL names some of them.
    pub by_policy: bool,
    /// Whether there are people whose names the caller may not know.
    pub others: bool,
}

/// The source or the destination.
struct Side<'a> {
    bucket: &'a Bucket,
    /// The shares and links through which people can read.
    shares: Vec<KnownShare>,
    /// Whether the caller may know the shares.
    is_member: bool,
    is_of_group: bool,
    /// `None` if the caller may not know it.
    owner_name: Option<String>,
}

fn contains(path: &str, key: &str) -> bool {
    path == key || ((path.is_empty() || path.ends_with('/')) && key.starts_with(path))
}

fn recipient(known: &KnownShare) -> Option<UserId> {
    if let Audience::Account { id, .. } = known.share.audience { Some(id) } else { None }
}

impl<'a> Side<'a> {
    async fn of(call: &Call<'_>, bucket: &'a Bucket) -> Result<Self, Failure> {
        let (id, owner) = (bucket.record.id, bucket.record.owner);
        let read = call.fresh.read_accounts(move |accounts| {
            Ok((shares::of_owner(accounts, owner)?, is_group(accounts.view, owner)?))
        });
        let (mut shares, is_of_group) = read.await?;
        shares.retain(|it| {
            it.bucket.id == id && !matches!(it.share.audience, Audience::Link { is_drop_box: true, .. })
        });
        let owner_name = match call.acts_for(owner) || !bucket.shares.is_empty() {
            true => Some(call.named_owner(owner).await?.display_name),
            false => None,
        };
        let is_member = call.principal().is_some_and(|caller| acts_for(caller, owner, GroupRole::Writer));
        Ok(Self { bucket, shares, is_member, is_of_group, owner_name })
    }

    fn allows(&self, call: &Call<'_>, action: Permission, key: &str) -> Result<bool, Failure> {
        Ok(self.is_member || call.decide_on_key(self.bucket, action, key, None, None)?.allowed)
    }

    /// Whether the caller may know that this account can read the key.
    fn is_known_reader(&self, id: UserId, key: &str) -> bool {
        let has_share = |it: &KnownShare| recipient(it) == Some(id) && contains(&it.share.path, key);
        id == self.bucket.record.owner || (self.is_member && self.shares.iter().any(has_share))
    }
}

impl Readers {
    /// One number for each reader, or kind of readers.
    pub(crate) fn hashes(&self) -> Vec<u64> {
        let flags = [("link", self.by_link), ("policy", self.by_policy), ("others", self.others)];
        let owner = self.user.iter().chain(&self.group).map(|_| "owner");
        let names = flags.into_iter().filter_map(|(name, is_set)| is_set.then_some(name)).chain(owner);
        let hash = |name: &str| Md5::digest(name).first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes));
        names.chain(self.shares.keys().map(String::as_str)).map(hash).collect()
    }

    fn add_share(&mut self, side: &Side<'_>, known: &KnownShare) {
        match recipient(known) {
            _ if side.is_member => drop(self.shares.insert(known.id().to_owned(), known.clone())),
            Some(_) => self.others = true,
            None => self.by_link = true,
        }
    }

    /// Adds those besides the caller who can read the first place, and not the second. Shares at or below the first
    /// place are left out.
    fn add(&mut self, caller: UserId, (side, key): (&Side<'_>, &str), (other, other_key): (&Side<'_>, &str)) {
        let is_same_bucket = side.bucket.record.id == other.bucket.record.id;
        let reads_other = |id| id == caller || other.is_known_reader(id, other_key);
        if !reads_other(side.bucket.record.owner) {
            match (&side.owner_name, side.is_of_group) {
                (None, _) => self.others = true,
                (name, true) => self.group.clone_from(name),
                (name, false) => self.user.clone_from(name),
            }
        }
        for known in side.shares.iter().filter(|it| it.share.path != key && contains(&it.share.path, key)) {
            let covers_other = is_same_bucket && contains(&known.share.path, other_key);
            if !covers_other && !recipient(known).is_some_and(reads_other) {
                self.add_share(side, known);
            }
        }
        if let Some(policy) = side.bucket.policy.as_ref().filter(|_| !self.by_policy) {
            let name = &*side.bucket.name;
            let of_other = other.bucket.policy.as_deref().filter(|_| is_same_bucket || other.is_member);
            self.by_policy = policy.allows_more_readers(
                name,
                of_other.map(|it| (it, &*other.bucket.name)),
                [key, other_key],
            ) || (is_same_bucket
                && policy.deny_lifted_by_rename(name, [other_key, key]).is_some());
        }
    }
}

impl AccessChange {
    /// The caller must have been authorised for the entries.
    pub(crate) async fn of(
        call: &Call<'_>,
        action: Action,
        [from, to]: [&Bucket; 2],
        entries: &[Entry],
    ) -> Result<Self, Failure> {
        let (mut change, source, destination) =
            (Self::default(), Side::of(call, from).await?, Side::of(call, to).await?);
        for entry in entries {
            let (from, to) = ((&source, entry.from.as_str()), (&destination, entry.to.as_str()));
            match action {
                Action::Move | Action::Copy => {
                    change.add_transfer(call, action == Action::Move, [from, to])?
                }
                Action::Delete { .. } => change.add_ending(from),
                Action::Restore { .. } => {}
            }
            tokio::task::coop::consume_budget().await;
        }
        Ok(change)
    }

    /// What identifies the change, for the consent of a plan.
    pub(crate) fn fingerprint(&self) -> String {
        format!("{:?}", (self.gains.hashes(), self.losses.hashes(), self.ending.keys()))
    }

    fn add_transfer(
        &mut self,
        call: &Call<'_>,
        is_move: bool,
        [from, to]: [(&Side<'_>, &str); 2],
    ) -> Result<(), Failure> {
        let ((source, _), (destination, new_key)) = (from, to);
        if destination.allows(call, Permission::PutObject, new_key)? {
            self.gains.add(call.user, to, from);
            let at_new_name = destination.shares.iter().filter(|it| contains(new_key, &it.share.path));
            for known in at_new_name.filter(|it| recipient(it) != Some(call.user)) {
                self.gains.add_share(destination, known);
            }
        } else {
            // A policy allows the copy because of its headers.
            self.gains.others = true;
        }
        if is_move {
            self.losses.add(call.user, from, to);
        }
        if is_move && source.bucket.record.id != destination.bucket.record.id {
            self.add_ending(from);
        }
        Ok(())
    }

    fn add_ending(&mut self, (source, path): (&Side<'_>, &str)) {
        for known in source.shares.iter().filter(|it| contains(path, &it.share.path)) {
            match source.is_member {
                true => drop(self.ending.insert(known.id().to_owned(), known.clone())),
                false => self.losses.add_share(source, known),
            }
        }
    }
}

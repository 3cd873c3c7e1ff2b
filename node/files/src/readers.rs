//! Works out who gains or loses access by a copy or a move, and whether its copies fit the quota. It changes nothing.
//!
//! Invariant: a caller learns nothing about a place that it could not use in the transfer itself.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_access::Action;
use mucura_identity::buckets::acts_for;
use mucura_identity::shares::{self, KnownShare};
use mucura_metadata::ListQuery;
use mucura_metadata::accounts::Audience;
use mucura_metadata::usage::{Amount, is_group};
use mucura_s3::front_end::{BodyFacts, Bucket, Call, Failure, Step};
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::request::{OperationName, check_key};
use mucura_types::{GroupRole, UserId};
use serde::{Deserialize, Serialize};

use crate::files::Files;
use crate::path::invalid;
use crate::tree::PAGE_OBJECTS;

/// The most entries of a plan, and the most objects that it counts for the quota.
const OBJECTS_MAX: u64 = 100_000;

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
pub struct PlannedTransfer {
    pub to_bucket: String,
    /// Otherwise it is a copy, which takes a free name.
    pub is_move: bool,
    /// The old and the new key of each file or folder.
    pub entries: Vec<[String; 2]>,
}

#[derive(Default, Serialize)]
pub struct Plan {
    pub gains: Readers,
    pub losses: Readers,
    /// The IDs of the shares and links that end.
    pub ending: BTreeSet<String>,
}

/// People who can read something.
#[derive(Default, Serialize)]
pub struct Readers {
    /// The user who owns the bucket.
    pub user: Option<String>,
    /// The group that owns the bucket.
    pub group: Option<String>,
    /// The IDs of shares and links, if the caller may know them.
    pub shares: BTreeSet<String>,
    /// Whether there is a link that the caller may not know.
    pub by_link: bool,
    pub by_policy: bool,
    /// Whether there are people whose names the caller may not know.
    pub others: bool,
}

/// The source or the destination.
struct Side {
    bucket: Bucket,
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

impl Side {
    async fn of(call: &Call<'_>, name: &str) -> Result<Self, Failure> {
        let bucket = Bucket::find(call, name, None).await?;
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

    fn allows(&self, call: &Call<'_>, action: Action, key: &str) -> Result<bool, Failure> {
        Ok(self.is_member || call.decide_on_key(&self.bucket, action, key, None, None)?.allowed)
    }

    /// Whether the caller may know that this account can read the key.
    fn is_known_reader(&self, id: UserId, key: &str) -> bool {
        let has_share = |it: &KnownShare| recipient(it) == Some(id) && contains(&it.share.path, key);
        id == self.bucket.record.owner || (self.is_member && self.shares.iter().any(has_share))
    }
}

impl Readers {
    fn add_share(&mut self, side: &Side, known: &KnownShare) {
        match recipient(known) {
            _ if side.is_member => drop(self.shares.insert(known.id().to_owned())),
            Some(_) => self.others = true,
            None => self.by_link = true,
        }
    }

    /// Adds those besides the caller who can read the first place, and not the second. Shares at or below the first
    /// place are left out.
    fn add(&mut self, caller: UserId, (side, key): (&Side, &str), (other, other_key): (&Side, &str)) {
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

impl Plan {
    fn add(&mut self, call: &Call<'_>, is_move: bool, [from, to]: [(&Side, &str); 2]) -> Result<(), Failure> {
        let ((source, old_key), (destination, new_key)) = (from, to);
        let is_leaving = source.bucket.record.id != destination.bucket.record.id;
        if destination.allows(call, Action::PutObject, new_key)? {
            self.gains.add(call.user, to, from);
            let at_new_name =
                destination.shares.iter().filter(|it| is_move && contains(new_key, &it.share.path));
            for known in at_new_name.filter(|it| recipient(it) != Some(call.user)) {
                self.gains.add_share(destination, known);
            }
        } else {
            // A policy may still allow the copy, because of headers that this request lacks.
            self.gains.others = true;
        }
        if is_move && source.allows(call, Action::DeleteObject, old_key)? {
            self.losses.add(call.user, from, to);
            for known in source.shares.iter().filter(|it| is_leaving && contains(old_key, &it.share.path)) {
                match source.is_member {
                    true => drop(self.ending.insert(known.id().to_owned())),
                    false => self.losses.add_share(source, known),
                }
            }
        }
        Ok(())
    }
}

impl Files {
    /// Plans a transfer out of a bucket. `read` is awaited once the node has room for the request. Entries that are
    /// missing or that the caller cannot read are left out, because they would not be transferred either.
    pub async fn plan(
        &self,
        call: &Call<'_>,
        bucket: &str,
        read: impl Future<Output = Result<PlannedTransfer, Failure>>,
    ) -> Result<Plan, Failure> {
        if call.principal().is_none() || call.is_link_visitor() {
            return Err(ErrorCode::AccessDenied.into());
        }
        let _permit = self.tree_permit(call).await?;
        let PlannedTransfer { to_bucket, is_move, entries } = read.await?;
        if entries.len() as u64 > OBJECTS_MAX {
            return Err(invalid(format!("A plan can have at most {OBJECTS_MAX} files and folders.")));
        }
        let call = &call.refreshed(BodyFacts::None).await?;
        let (source, destination) = (Side::of(call, bucket).await?, Side::of(call, &to_bucket).await?);
        // Between the buckets of one owner, each moved file frees the quota for the next.
        let needs_quota = !is_move || source.bucket.record.owner != destination.bucket.record.owner;
        let (mut plan, mut copies) = (Plan::default(), Amount::default());
        for [from, to] in &entries {
            [from, to].into_iter().try_for_each(|key| check_key(key))?;
            let is_counted = needs_quota && destination.allows(call, Action::PutObject, to)?;
            match look_up(call, (bucket, from), is_counted.then_some(&mut copies)).await {
                Ok(()) => plan.add(call, is_move, [(&source, from), (&destination, to)])?,
                Err(failure) if failure.is_missing() || failure.is_denial() => {}
                Err(failure) => return Err(failure),
            }
            tokio::task::yield_now().await;
        }
        if copies.objects > 0 {
            call.fresh.fork(call.deadline()).check_copies(&destination.bucket.record, copies).await?;
        }
        Ok(plan)
    }
}

/// Fails unless the caller may read the file, or list the folder. Adds its objects to `sum`.
async fn look_up(
    call: &Call<'_>,
    (bucket, key): (&str, &str),
    sum: Option<&mut Amount>,
) -> Result<(), Failure> {
    if !key.ends_with('/') {
        let file = Step::new(call, OperationName::HeadObject, bucket, key).authorise().await?.2.object()?;
        if let Some(sum) = sum {
            sum.bytes = sum.bytes.saturating_add(file.info.record.summary.size);
            sum.objects += 1;
        }
        return Ok(());
    }
    let granted = Step::listing(call, bucket, key, true)?.authorise().await?.2.bucket()?;
    if granted.only_folders.is_some() {
        return Err(ErrorCode::AccessDenied.into());
    }
    let (Some(sum), mut next) = (sum, Some(Bytes::new())) else { return Ok(()) };
    while let Some(after) = next.take().filter(|_| sum.objects < OBJECTS_MAX) {
        let query =
            ListQuery { prefix: key.to_owned().into(), after, max: PAGE_OBJECTS, ..ListQuery::default() };
        let page = granted.list(&call.fresh.fork(call.deadline()), query).await?;
        sum.bytes = page.objects.iter().fold(sum.bytes, |bytes, it| bytes.saturating_add(it.summary.size));
        sum.objects += page.objects.len() as u64;
        next = page.truncated.then_some(page.last);
    }
    Ok(())
}

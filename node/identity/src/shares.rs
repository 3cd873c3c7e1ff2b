//! Shares folders and files with users and groups, and lists and revokes shares and links.
//!
//! Each is an entry about the bucket's owner. Any site can make or revoke one, and a revocation always wins.

use std::collections::BTreeMap;

use mucura_access::{Action, SharedFolder};
use mucura_metadata::accounts::{
    Audience, Entry, EntryId, Kind, Share, Value, entries_named, entries_of, indexed_by_prefix,
};
use mucura_metadata::remote_buckets::{self, RemoteBucket};
use mucura_metadata::shares::{End, Opening, Suspension, is_waiting, place_of};
use mucura_metadata::{BucketRecord, bucket_name, current_version, exchange, lost_sites, peers};
use mucura_types::{BucketId, GroupRole, Timestamp, UserId};

use crate::accounts::{Accounts, check_text};
use crate::error::{AccountError, Message};
use crate::grant::{BucketGrant, Caller};
use crate::plan::Plan;
use crate::principal::Principal;
use crate::standing::Standing;
use crate::{DAY_MS, buckets, links, names, quotas, users};

/// How many shares and links one user or group can have at a time.
pub const SHARES_MAX: usize = 1000;
/// How many records of shares and links one user or group can have, including those that were revoked.
pub const RECORDS_MAX: usize = 10_000;
/// For how long a revocation is kept after linked sites have received it, for a site that is restored from a backup.
const REVOKED_MS: u64 = 180 * DAY_MS;
/// For how long a share that has ended with its folder can be reinstated. It is revoked then.
const ENDED_MS: u64 = 90 * DAY_MS;
pub(crate) const PATH_BYTES_MAX: usize = 900;
/// The name of an entry ends with the id that people see, which has this many characters.
const ID_CHARS: usize = 12;
/// Begins the name of the entry that shares a single file. Releases before 0.19.0 would take its key for a prefix, so
/// they must not find it under its recipient.
const OF_FILE: &str = "file ";
const OF_FOLDER: &str = "";
const ALL_KINDS: [&str; 2] = [OF_FOLDER, OF_FILE];

/// A share or link that is neither revoked nor expired, and whose bucket is here and has not changed hands. A detached
/// copy has none, because it no longer learns of changes to the bucket's policy or of its deletion.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KnownShare {
    pub(crate) entry: Entry,
    pub share: Share,
    pub bucket_name: String,
    pub bucket: BucketRecord,
    /// Set if its folder or file was deleted, or if it is suspended. It then allows nothing.
    pub ended: Option<End>,
    pub opening: Opening,
    /// Whether this site has yet to receive or check its files.
    pub is_waiting: bool,
}

impl KnownShare {
    pub fn id(&self) -> &str {
        id_of(&self.entry.id.name)
    }

    /// Whether it names a single file, and not a folder.
    pub fn is_file(&self) -> bool {
        !self.share.path.is_empty() && !self.share.path.ends_with('/')
    }

    pub fn suspension(&self) -> Option<Suspension> {
        self.ended?.suspension
    }

    /// Whether it has ended with its folder or file.
    pub fn was_deleted(&self) -> bool {
        self.ended.is_some_and(|end| end.suspension.is_none())
    }

    pub fn has_password(&self) -> bool {
        !self.entry.record.sealed_secret.is_empty()
    }
}

fn id_of(name: &str) -> &str {
    name.get(name.len().saturating_sub(ID_CHARS)..).unwrap_or(name)
}

/// Combines the entries of all authors into the shares that are in force.
pub(crate) fn in_force(
    accounts: &Accounts<'_>,
    entries: Vec<Entry>,
) -> Result<Vec<KnownShare>, AccountError> {
    let mut found = unrevoked(accounts, entries)?;
    found.retain(|known| known.ended.is_none());
    Ok(found)
}

/// One entry of each share that no site has revoked. A changed link of a lost site has two, of which the later one counts.
fn without_revoked(mut entries: Vec<Entry>) -> impl Iterator<Item = Entry> {
    let created =
        |entry: &Entry| if let Some(Value::Share(it)) = entry.value() { Some(it.created) } else { None };
    entries.sort_by_key(|entry| std::cmp::Reverse(created(entry)));
    let mut by_name = BTreeMap::new();
    for entry in entries {
        let name = (entry.id.subject, entry.id.name.clone());
        match entry.value() {
            Some(Value::ShareRevoked) => drop(by_name.insert(name, None)),
            _ => drop(by_name.entry(name).or_insert(Some(entry))),
        }
    }
    by_name.into_values().flatten()
}

/// As [`in_force`], including the shares that have ended with their folder or file.
pub(crate) fn unrevoked(
    accounts: &Accounts<'_>,
    entries: Vec<Entry>,
) -> Result<Vec<KnownShare>, AccountError> {
    let mut found = Vec::new();
    for entry in without_revoked(entries) {
        let Some(Value::Share(share)) = entry.value().cloned() else { continue };
        let place = place_of(accounts.view, &entry.id, &share)?;
        let share = Share { path: place.path.clone(), expires: place.expires, ..share };
        if share.expires.is_none_or(|expires| accounts.now < expires)
            && let Some(bucket_name) = bucket_name(accounts.view, share.bucket)?
            && let Some(bucket) = mucura_metadata::bucket(accounts.view, &bucket_name)?
            && bucket.owner == entry.id.subject
            && !bucket.is_detached()
        {
            let is_waiting =
                place.end.is_none() && is_waiting(accounts.view, &bucket, &entry.id.name, &place)?;
            found.push(KnownShare {
                entry,
                share,
                bucket_name,
                bucket,
                ended: place.end,
                opening: place.opening,
                is_waiting,
            });
        }
    }
    found.sort_by_key(|known| known.share.created);
    Ok(found)
}

/// The shares and links of the buckets of a user or group, the oldest first.
pub fn of_owner(accounts: &Accounts<'_>, owner: UserId) -> Result<Vec<KnownShare>, AccountError> {
    in_force(accounts, entries_of(accounts.view, owner, Kind::Share)?)
}

/// As [`of_owner`], including those that have ended or are suspended.
pub fn all_of_owner(accounts: &Accounts<'_>, owner: UserId) -> Result<Vec<KnownShare>, AccountError> {
    unrevoked(accounts, entries_of(accounts.view, owner, Kind::Share)?)
}

/// What is shared with these users and groups, in one bucket or in all.
pub fn received(
    accounts: &Accounts<'_>,
    recipients: &[UserId],
    bucket: Option<BucketId>,
) -> Result<Vec<KnownShare>, AccountError> {
    let mut found = in_force(accounts, entries_for(accounts, recipients, bucket, &ALL_KINDS)?)?;
    found.retain(|KnownShare { share, .. }| {
        is_for(share, recipients) && bucket.is_none_or(|bucket| bucket == share.bucket)
    });
    Ok(found)
}

/// As [`received`] for all buckets, without the shares of single files.
pub(crate) fn received_folders(
    accounts: &Accounts<'_>,
    recipients: &[UserId],
) -> Result<Vec<KnownShare>, AccountError> {
    let mut found = in_force(accounts, entries_for(accounts, recipients, None, &[OF_FOLDER])?)?;
    found.retain(|known| is_for(&known.share, recipients) && !known.is_file());
    Ok(found)
}

fn entries_for(
    accounts: &Accounts<'_>,
    recipients: &[UserId],
    bucket: Option<BucketId>,
    kinds: &[&str],
) -> Result<Vec<Entry>, AccountError> {
    let mut entries = Vec::new();
    for recipient in recipients {
        let prefix =
            bucket.map_or_else(|| format!("{recipient} "), |bucket| format!("{recipient} {} ", bucket.0));
        for kind in kinds {
            entries.extend(indexed_by_prefix(accounts.view, Kind::Share, &format!("{kind}{prefix}"))?);
        }
    }
    Ok(entries)
}

/// The name of an entry is only an index, and what counts is its value. A manager's share with himself would only serve to
/// outlast his role.
fn is_for(share: &Share, recipients: &[UserId]) -> bool {
    matches!(share.audience, Audience::Account { id, .. } if recipients.contains(&id) && id != share.maker)
}

/// A share in a bucket that is not replicated to this site. It allows nothing here.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RemoteShare {
    pub id: String,
    pub share: Share,
    pub bucket: RemoteBucket,
}

/// As [`received`], for the buckets that only other sites have.
pub fn received_elsewhere(
    accounts: &Accounts<'_>,
    recipients: &[UserId],
) -> Result<Vec<RemoteShare>, AccountError> {
    let mut found = Vec::new();
    for entry in without_revoked(entries_for(accounts, recipients, None, &ALL_KINDS)?) {
        if let Some(Value::Share(share)) = entry.value()
            && let Some(bucket) = remote_buckets::by_id(accounts.view, share.bucket)?
            && bucket.owner == entry.id.subject
            && is_for(share, recipients)
        {
            let place = place_of(accounts.view, &entry.id, share)?;
            if place.end.is_none() && place.expires.is_none_or(|expires| accounts.now < expires) {
                let share = Share { path: place.path, expires: place.expires, ..share.clone() };
                found.push(RemoteShare { id: id_of(&entry.id.name).to_owned(), share, bucket });
            }
        }
    }
    Ok(found)
}

/// The folders of a bucket that are shared with these users and groups.
pub fn folders(
    accounts: &Accounts<'_>,
    recipients: &[UserId],
    bucket: BucketId,
) -> Result<Vec<(SharedFolder, Opening)>, AccountError> {
    let folder = |KnownShare { share, opening, is_waiting, .. }| {
        let may_write = matches!(share.audience, Audience::Account { may_write: true, .. });
        (SharedFolder { prefix: share.path, may_write, is_waiting }, opening)
    };
    Ok(received(accounts, recipients, Some(bucket))?.into_iter().map(folder).collect())
}

/// The shares and links that the caller may revoke: those of the caller's buckets and managed groups, and those
/// that the caller has made in other groups.
pub fn given(accounts: &Accounts<'_>, caller: &Principal) -> Result<Vec<KnownShare>, AccountError> {
    Ok(revocable(accounts, caller)?.into_iter().filter(|known| known.ended.is_none()).collect())
}

/// As [`given`], for the shares and links that have ended with their folder or file, or are suspended.
pub fn ended(accounts: &Accounts<'_>, caller: &Principal) -> Result<Vec<KnownShare>, AccountError> {
    Ok(revocable(accounts, caller)?.into_iter().filter(|known| known.ended.is_some()).collect())
}

/// All that the caller may revoke, or decline: what is shared with the caller, or with a group that the caller manages.
pub fn removable(accounts: &Accounts<'_>, caller: &Principal) -> Result<Vec<KnownShare>, AccountError> {
    let mut recipients = caller.ids();
    recipients.retain(|id| buckets::acts_for(caller, *id, GroupRole::Manager));
    Ok([revocable(accounts, caller)?, received(accounts, &recipients, None)?].concat())
}

/// As [`given`] and [`ended`] together.
pub fn revocable(accounts: &Accounts<'_>, caller: &Principal) -> Result<Vec<KnownShare>, AccountError> {
    let mut found = Vec::new();
    for owner in caller.ids() {
        let is_manager = buckets::acts_for(caller, owner, GroupRole::Manager);
        found.extend(
            all_of_owner(accounts, owner)?
                .into_iter()
                .filter(|known| is_manager || known.share.maker == caller.user),
        );
    }
    Ok(found)
}

/// What is to be shared, and with whom.
#[derive(Clone, Debug)]
pub struct NewShare {
    pub bucket: String,
    /// A folder, or the key of an existing file.
    pub folder: String,
    /// The name of a user or group, or the mail address of a user.
    pub recipient: String,
    pub may_write: bool,
    pub lifetime_s: Option<u64>,
}

/// Shares a folder or a file, in place of an earlier share of it with the same recipient. Returns the id of the share.
pub fn create(plan: &mut Plan<'_>, caller: &Caller, new: &NewShare) -> Result<String, AccountError> {
    let folder = as_folder(&new.folder);
    let is_file = match mucura_metadata::bucket(plan.view, &new.bucket)?.filter(|_| folder != new.folder) {
        Some(bucket) => current_version(plan.view, bucket.id, new.folder.as_bytes())?.is_some(),
        None => false,
    };
    // The folder is asked about first, so that an error does not reveal whether the file exists.
    let granted = |path: &str| grant(plan, caller, Action::CreateShare, (&new.bucket, path));
    let grant = granted(&folder).and_then(|grant| if is_file { granted(&new.folder) } else { Ok(grant) })?;
    let (bucket, recipient) = (grant.bucket(), names::resolve(plan, &new.recipient)?.id);
    if Standing::of(plan, recipient)?.is_some_and(|it| it.is_closed()) {
        return Err(AccountError::Conflict(format!("the account of {} is closed", new.recipient).into()));
    }
    if recipient == bucket.owner {
        return Err(AccountError::Invalid(Message::because(
            "HasFullAccess",
            format!("{} owns the bucket {}", new.recipient, new.bucket),
        )));
    }
    if recipient == caller.principal.user {
        return Err(AccountError::Invalid(Message::because(
            "HasFullAccess",
            format!("you manage the bucket {}, so you need no share", new.bucket),
        )));
    }
    let path = grant.path();
    let earlier = received(plan, &[recipient], Some(bucket.id))?;
    earlier.iter().filter(|known| known.share.path == path).for_each(|known| end(plan, known));
    let (kind, id) =
        (if is_file { OF_FILE } else { OF_FOLDER }, hex::encode(plan.random::<{ ID_CHARS / 2 }>()?));
    let name = format!("{kind}{recipient} {} {id}", bucket.id.0);
    let audience = Audience::Account { id: recipient, may_write: new.may_write };
    store(plan, &grant, (&name, None), audience, new.lifetime_s)
}

/// The grant to make a share or a link.
pub(crate) fn grant(
    accounts: &Accounts<'_>,
    caller: &Caller,
    action: Action,
    (bucket, path): (&str, &str),
) -> Result<BucketGrant, AccountError> {
    let grant = BucketGrant::new(accounts, caller, action, (bucket, path))?;
    quotas::check_enabled(accounts)?;
    if grant.bucket().is_detached() {
        return Err(AccountError::Conflict(Message::because(
            "OnlyACopy",
            format!("{bucket} is a detached copy, which cannot be shared; use its home site"),
        )));
    }
    Ok(grant)
}

pub(crate) fn as_folder(path: &str) -> String {
    if path.is_empty() || path.ends_with('/') { path.to_owned() } else { format!("{path}/") }
}

/// Writes the entry of a share or link, which may have a secret. Returns its id.
pub(crate) fn store(
    plan: &mut Plan<'_>,
    grant: &BucketGrant,
    (name, secret): (&str, Option<&str>),
    audience: Audience,
    lifetime_s: Option<u64>,
) -> Result<String, AccountError> {
    let (bucket, path) = (grant.bucket(), grant.path().to_owned());
    check_text("a path", &path, PATH_BYTES_MAX)?;
    check_count(plan, bucket.owner)?;
    let expires = lifetime_s.map(|seconds| users::expiry(plan, seconds)).transpose()?;
    let share = Value::Share(Share {
        maker: grant.caller().principal.user,
        bucket: bucket.id,
        path,
        audience,
        created: plan.now,
        expires,
    });
    match secret {
        Some(secret) => plan.put_secret(bucket.owner, name, share, secret.as_bytes(), expires)?,
        None => plan.put_until(bucket.owner, name, share, expires),
    }
    Ok(id_of(name).to_owned())
}

pub(crate) fn check_count(plan: &mut Plan<'_>, owner: UserId) -> Result<(), AccountError> {
    let entries = entries_of(plan.view, owner, Kind::Share)?;
    let records = entries.len();
    if records >= RECORDS_MAX {
        return Err(AccountError::Conflict(Message::because(
            "TooManyShareRecords",
            format!(
                "an owner can have {RECORDS_MAX} records of shares and links, including revoked ones; try again when some have expired"
            ),
        )));
    }
    let count = in_force(plan, entries)?.len();
    if count >= SHARES_MAX {
        return Err(AccountError::Conflict(Message::about(
            "LimitReached",
            &SHARES_MAX,
            format!("an owner can have {SHARES_MAX} shares and links; revoke some first"),
        )));
    }
    // Far from the limit, shares that are made at the same moment need not wait for each other.
    if count >= SHARES_MAX / 2 || records >= RECORDS_MAX - SHARES_MAX {
        plan.depend_on(owner, Kind::Share);
    }
    Ok(())
}

/// Revokes the one of `candidates` that has this id, or the link among them that has this URL. Returns its id.
pub fn revoke(plan: &mut Plan<'_>, candidates: Vec<KnownShare>, text: &str) -> Result<String, AccountError> {
    let (text, link) = (text.trim(), links::with_url(plan, text)?);
    let id = link.as_ref().map_or(text, KnownShare::id);
    let Some(found) = candidates.into_iter().find(|known| known.id() == id) else {
        // Any other text could hold the secret of a link, and errors are logged.
        let shown = if text.len() <= ID_CHARS { text } else { "with this ID or URL" };
        return Err(AccountError::NotFound(format!("there is no share or link {shown}").into()));
    };
    end(plan, &found);
    Ok(id.to_owned())
}

/// Revokes all shares and links of an owner, so that none comes back if a bucket is returned to that owner.
pub(crate) fn revoke_all(plan: &mut Plan<'_>, owner: UserId) -> Result<(), AccountError> {
    all_of_owner(plan, owner)?.iter().for_each(|known| end(plan, known));
    Ok(())
}

fn end(plan: &mut Plan<'_>, known: &KnownShare) {
    let EntryId { subject, name, author, .. } = &known.entry.id;
    // Another site may be extending its link just now, so only `clean_up` drops that revocation.
    let may_be_extended = *author != plan.site && matches!(known.share.audience, Audience::Link { .. });
    plan.put_until(*subject, name, Value::ShareRevoked, known.share.expires.filter(|_| !may_be_extended));
}

/// Bounds the records of revoked shares. If this entry is one of them, returns whether it can be dropped.
///
/// A site confirms another site's revocation of its own share by overwriting its entry. A revocation stays until its
/// share's author has done that, and until linked sites have long had it.
pub(crate) fn clean_up(plan: &mut Plan<'_>, entry: &Entry) -> Result<bool, AccountError> {
    let EntryId { subject, name, author, .. } = &entry.id;
    let of_all_sites = entries_named(plan.view, *subject, Kind::Share, name)?;
    let revoked = of_all_sites.iter().filter(|entry| entry.value() == Some(&Value::ShareRevoked));
    let Some(last) = revoked.clone().map(|entry| Timestamp(entry.record.version)).max() else {
        let known = unrevoked(plan, vec![entry.clone()])?.pop();
        if let Some(known) =
            known.filter(|it| it.ended.is_some_and(|end| plan.now.since_ms(end.at) > ENDED_MS))
        {
            end(plan, &known);
        }
        return Ok(false);
    };
    if entry.value() != Some(&Value::ShareRevoked) && *author == plan.site {
        plan.put_until(*subject, name, Value::ShareRevoked, entry.record.keep_until);
    }
    if revoked.count() < of_all_sites.len() || !lost_sites(plan.view)?.is_empty() {
        return Ok(false);
    }
    let mut known_until = Timestamp(plan.now.0.saturating_sub(DAY_MS));
    for site in peers(plan.view)?.into_keys() {
        let in_step = exchange(plan.view, site)?.in_step;
        known_until = known_until.min(Timestamp(in_step.0.saturating_sub(REVOKED_MS)));
    }
    Ok(last < known_until)
}

/// Whether this entry is the place of a share whose own entries are gone. It may also have arrived before them.
pub(crate) fn is_unused_place(accounts: &Accounts<'_>, entry: &Entry) -> Result<bool, AccountError> {
    Ok(matches!(entry.id.kind, Kind::SharePlace | Kind::ShareAnchor)
        && accounts.now.since_ms(Timestamp(entry.record.version)) > ENDED_MS
        && entries_named(accounts.view, entry.id.subject, Kind::Share, &entry.id.name)?.is_empty())
}

/// Whether this entry is the place of a link that was extended beyond it. Without it, the link would return to its old path.
pub(crate) fn is_needed_place(accounts: &Accounts<'_>, entry: &Entry) -> Result<bool, AccountError> {
    let is_kept = |share: &Entry| share.record.keep_until.is_none_or(|until| until > accounts.now);
    Ok(entry.id.kind == Kind::SharePlace
        && entries_named(accounts.view, entry.id.subject, Kind::Share, &entry.id.name)?.iter().any(is_kept))
}

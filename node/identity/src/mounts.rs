//! The tree that a user's sync clients and network drives see: the personal bucket, and the mounts in `Shared/`.
//!
//! A mount grants nothing. Each request to it passes the access decision.

use std::collections::{BTreeMap, BTreeSet};

use mucura_metadata::accounts::Value;
use mucura_metadata::folders::{Folder, LocalCopy, folder, visible_folder};
use mucura_metadata::rename::intents;
use mucura_metadata::sync::data_fingerprint;
use mucura_metadata::{
    BucketDocument, BucketRecord, Rejection, bucket_document, buckets_of, is_incomplete, refusal_of_write,
    user,
};
use mucura_types::{BucketId, Timestamp};

use crate::DAY_MS;
use crate::accounts::Accounts;
use crate::error::AccountError;
use crate::principal::Principal;
use crate::shares::{self, KnownShare};

/// The name of the folder that holds the mounts.
pub const SHARED: &str = "Shared";
/// Buckets come first and then the oldest shares, so a new share never displaces a mount.
pub const MOUNTS_MAX: usize = 1000;
/// Leaves room for the owner and a suffix within the 255 bytes that file systems allow.
const FOLDER_NAME_BYTES_MAX: usize = 160;

/// A bucket or a shared folder in the tree.
#[derive(Clone, Debug)]
pub struct Mount {
    /// The name in `Shared/`. It is empty for the personal bucket.
    pub name: String,
    /// Identifies the mount, also after its folder was renamed.
    pub id: String,
    pub bucket_name: String,
    pub bucket: BucketRecord,
    /// Empty, or the path of a folder with a slash at its end.
    pub prefix: String,
    /// The record of the mounted folder. A shared folder without keys may have none.
    pub folder: Option<Folder>,
    /// Whether a listing would be complete.
    pub is_ready: bool,
    /// Whether this site accepts writes to the bucket.
    pub is_writable: bool,
    /// Hashes all that a listing depends on, apart from the files.
    pub epoch: [u8; 32],
    /// A time before which the caller's computer cannot have had the mount.
    pub since: Timestamp,
    /// Set if the client keeps a copy of the files.
    pub copy: Option<LocalCopy>,
    /// Whether the user has declined a mass deletion, so that the client is to fetch the files again.
    pub is_restoring: bool,
}

/// What the caller has access to. Names in `shared` may clash until [`crate::computers::tree`] has settled them.
pub(crate) struct Mounts {
    pub(crate) fingerprint: String,
    pub(crate) personal: Option<Mount>,
    pub(crate) shared: Vec<Mount>,
}

/// A request below the root of the personal bucket does not need the mounts of `Shared/`.
pub(crate) fn read(
    accounts: &Accounts<'_>,
    caller: &Principal,
    with_shared: bool,
) -> Result<Mounts, AccountError> {
    let personal = crate::personal::bucket_of(accounts, caller.user, &caller.name)?;
    // Another bucket, or a key that sees less, must not make a client delete its files either.
    let scope: Vec<_> =
        caller.limits.scope.iter().map(|part| (part.bucket.map(|id| id.0), &part.prefix)).collect();
    let root = (accounts.site.0, caller.user.0, personal.as_ref().map(|(_, bucket)| bucket.id.0), scope);
    let fingerprint = short_hash(&format!("{} {root:?}", data_fingerprint(accounts.view)?));
    let mut reader = Reader { accounts, caller, fingerprint, shares: BTreeMap::new() };
    let personal = personal.map(|bucket| reader.mount(String::new(), "", bucket, "")).transpose()?;
    let shared = if with_shared { reader.shared(personal.as_ref())? } else { Vec::new() };
    Ok(Mounts { fingerprint: reader.fingerprint, personal, shared })
}

pub(crate) fn short_hash(text: &str) -> String {
    hex::encode(&blake3::hash(text.as_bytes()).as_bytes()[..8])
}

struct Reader<'a> {
    accounts: &'a Accounts<'a>,
    caller: &'a Principal,
    fingerprint: String,
    /// Hashes the caller's shares of each bucket, which may overlap.
    shares: BTreeMap<BucketId, String>,
}

impl Reader<'_> {
    fn shared(&mut self, personal: Option<&Mount>) -> Result<Vec<Mount>, AccountError> {
        let (view, caller, ids) = (self.accounts.view, self.caller, self.caller.ids());
        let received = shares::received_folders(self.accounts, &ids)?;
        for known in &received {
            let hash = self.shares.entry(known.bucket.id).or_default();
            *hash = short_hash(&format!("{hash} {} {}", known.id(), known.share.path));
        }
        let (mut mounts, mut places) =
            (Vec::new(), BTreeSet::from_iter(personal.map(|it| (it.bucket.id, ""))));
        let mut is_new = |bucket: BucketId, prefix| {
            caller.limits.reaches_bucket(bucket)
                && places.len() < MOUNTS_MAX
                && places.insert((bucket, prefix))
        };
        // A real folder of this name would be hidden.
        let hidden = format!("{SHARED}/");
        if let Some(own) = personal
            && visible_folder(view, own.bucket.id, hidden.as_bytes(), None)?.is_some()
        {
            let bucket = (own.bucket_name.clone(), own.bucket.clone());
            mounts.push(self.mount(format!("{SHARED} ({})", caller.name), SHARED, bucket, &hidden)?);
        }
        for owner in &ids {
            for (name, bucket) in buckets_of(view, *owner, MOUNTS_MAX)? {
                if is_new(bucket.id, "") {
                    mounts.push(self.mount(name.clone(), "", (name, bucket), "")?);
                }
            }
        }
        // Renames are brief, so one scan usually spares a scan for each share.
        let has_renames = !received.is_empty() && !intents(view, None, 1)?.is_empty();
        for known in &received {
            if known.bucket.owner != caller.user && is_new(known.bucket.id, &known.share.path) {
                mounts.push(self.share(known, has_renames)?);
            }
        }
        Ok(mounts)
    }

    fn share(&self, known: &KnownShare, has_renames: bool) -> Result<Mount, AccountError> {
        let (view, path) = (self.accounts.view, &known.share.path);
        let owner = user(view, known.bucket.owner)?.map(|owner| owner.name).unwrap_or_default();
        let folder = path.rsplit('/').find(|name| !name.is_empty()).unwrap_or(&known.bucket_name);
        let folder = folder.get(..folder.floor_char_boundary(FOLDER_NAME_BYTES_MAX)).unwrap_or_default();
        let bucket = (known.bucket_name.clone(), known.bucket.clone());
        let mut mount = self.mount(format!("{folder} ({owner})"), known.id(), bucket, path)?;
        mount.since = mount.since.max(known.share.created);
        // A share follows a rename at once. Its files follow in steps, or from another site.
        let has_moved = matches!(known.entry.value(), Some(Value::Share(first)) if first.path != *path);
        let awaits_files = has_moved && mount.folder.is_none() && mount.bucket.replication.is_some();
        let renames =
            if has_renames { intents(view, Some(mount.bucket.id), usize::MAX)? } else { Vec::new() };
        if known.is_waiting
            || awaits_files
            || renames.iter().any(|it| path.as_bytes().starts_with(&it.rename.to))
        {
            (mount.is_ready, mount.epoch) = (false, [0; 32]);
        }
        Ok(mount)
    }

    fn mount(
        &self,
        name: String,
        share_id: &str,
        (bucket_name, bucket): (String, BucketRecord),
        prefix: &str,
    ) -> Result<Mount, AccountError> {
        let (view, caller) = (self.accounts.view, self.caller);
        let record = folder(view, bucket.id, prefix.as_bytes())?;
        let is_counted = record.is_some() || folder(view, bucket.id, &[])?.is_some();
        let is_ready = is_counted && !(bucket.replication.is_some() && is_incomplete(view, bucket.id)?);
        // The move of a bucket's home takes only moments.
        let is_writable =
            matches!(refusal_of_write(view, &bucket, false)?, None | Some(Rejection::BucketMoves));
        let policy = match bucket.has(BucketDocument::Policy) {
            true => bucket_document(view, bucket.id, BucketDocument::Policy)?,
            false => None,
        };
        // Each client lists everything once a day, which repairs a change that it missed. Users do so at different hours.
        let day = self.accounts.now.0.wrapping_add((caller.user.0 ^ bucket.id.0) % DAY_MS) / DAY_MS;
        let id = short_hash(&format!("{} {share_id}", bucket.id.0));
        let rights = (&caller.groups, &caller.limits.scope, self.shares.get(&bucket.id));
        let settings = (bucket.owner, &bucket.acl, bucket.ownership, bucket.public_access);
        let state =
            format!("{} {id} {day} {is_ready} {is_writable} {rights:?} {settings:?}", self.fingerprint);
        let epoch = blake3::Hasher::new()
            .update(state.as_bytes())
            .update(&policy.unwrap_or_default())
            .finalize()
            .into();
        let prefix = prefix.to_owned();
        Ok(Mount {
            name,
            id,
            bucket_name,
            bucket,
            prefix,
            folder: record,
            is_ready,
            is_writable,
            epoch,
            since: caller.credential.issued,
            copy: None,
            is_restoring: false,
        })
    }
}

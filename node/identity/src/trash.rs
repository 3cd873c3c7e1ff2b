//! Reads the trash of a bucket for those who may use it, and decides which versions they may restore.

use std::ops::Range;

use bytes::Bytes;
use mucura_access::Action;
use mucura_metadata::accounts::Audience;
use mucura_metadata::operations::{Remover, remover};
use mucura_metadata::shares::{FolderMoves, Removal, ShareReach};
use mucura_metadata::usage::{AgedTrash, oldest_trash};
use mucura_metadata::{
    EncryptionMethod, ExecuteError, HiddenVersion, TrashPlace, TrashedVersion, VersionId, VersionRecord,
    Versioning, View, current_version, hiding_markers, last_removed, list_trash, newest_version,
};
use mucura_types::{BucketId, Order, SiteId, Timestamp, UserId};

use crate::accounts::Accounts;
use crate::bucket_policy::BucketPolicy;
use crate::error::AccountError;
use crate::grant::{BucketGrant, Caller};
use crate::plan::Plan;
use crate::quotas::{self, Target};
use crate::shares::{self, KnownShare};

/// The most names of one file whose trash is read.
const HISTORY_NAMES_MAX: usize = 16;

/// The proof that a caller may list the trash of a bucket under a prefix.
#[derive(Clone, Debug)]
pub struct TrashGrant {
    grant: BucketGrant,
    site: SiteId,
    /// The bucket's shares and links.
    shared: Vec<ShareReach>,
    policy: Option<BucketPolicy>,
}

/// A version in the trash, and whether its key has a current version.
pub struct ListedTrash {
    pub place: TrashPlace,
    pub trashed: TrashedVersion,
    pub is_replaced: bool,
    /// The key that a restore gives it, which differs if its folder was renamed.
    pub destination: Bytes,
    pub remover: Option<Remover>,
}

/// A key without a current version, and what would bring it back.
pub struct Restorable {
    pub key: Bytes,
    pub size: u64,
    pub removed: Timestamp,
    /// The delete markers that hide its last version, if that is not in the trash.
    pub markers: Vec<VersionId>,
    pub place: Option<TrashPlace>,
    /// Whether people could read it after a restore who could not before its deletion.
    pub needs_consent: bool,
    pub removed_by: Option<UserId>,
}

/// When a version has reached the trash, and through whom.
pub struct RemovedVersion {
    pub key: Bytes,
    pub removed: Timestamp,
    pub remover: Option<Remover>,
    /// Whether the key has a current version.
    pub is_replaced: bool,
}

/// Some restorable keys, and the key after which the listing goes on.
pub type RestorablePage = (Vec<Restorable>, Option<Bytes>);

impl TrashGrant {
    pub fn new(
        accounts: &Accounts<'_>,
        caller: &Caller,
        bucket: &str,
        prefix: &str,
    ) -> Result<Self, AccountError> {
        let grant = BucketGrant::new(accounts, caller, Action::ListTrash, (bucket, prefix))?;
        let (id, all) = (grant.bucket().id, shares::of_owner(accounts, grant.bucket().owner)?);
        let reveals = |it: &KnownShare| {
            it.bucket.id == id && !matches!(it.share.audience, Audience::Link { is_drop_box: true, .. })
        };
        let mut shared = Vec::new();
        for known in all.into_iter().filter(reveals) {
            shared.push(ShareReach::of(
                accounts.view,
                accounts.site,
                &known.bucket,
                (&known.entry.id, &known.share),
            )?);
        }
        Ok(Self { grant, site: accounts.site, shared, policy: BucketPolicy::of(accounts.view, id)? })
    }

    pub fn folder_moves<'a>(&self, view: &'a dyn View) -> Result<FolderMoves<'a>, ExecuteError> {
        FolderMoves::new(view, self.site, self.bucket())
    }

    /// Whether a version that was at `from` would get new readers as the current one at `to`.
    pub fn needs_consent(
        &self,
        keys: [&[u8]; 2],
        version: (Order, &VersionRecord),
        removal: Removal,
    ) -> bool {
        self.shared.iter().any(|share| share.would_reveal(keys, version, removal))
            || self.changes_policy(keys)
    }

    /// With versioning, a version may have been closed to recipients long before it reached the trash.
    pub fn trashed_needs_consent(
        &self,
        (place, TrashedVersion { removed, version }): (&TrashPlace, &TrashedVersion),
        to: &[u8],
    ) -> bool {
        let was_current = self.grant.bucket().versioning == Versioning::Never && version.summary.null;
        let removal = if was_current { Removal::At(*removed) } else { Removal::Unknown };
        self.needs_consent([&place.key, to], (place.order, version), removal)
    }

    pub fn hidden_needs_consent(&self, hidden: &HiddenVersion) -> bool {
        let HiddenVersion { key, hidden_by: (marker, time), order, version, .. } = hidden;
        self.needs_consent([key, key], (*order, version), Removal::Below(*marker, *time))
    }

    /// Whether a version would get new readers if it returned from `from` to the key `to`, which it left at this time.
    pub fn renamed_needs_consent(&self, [from, to]: [&[u8]; 2], left: Timestamp) -> bool {
        self.shared.iter().any(|share| share.would_reveal_renamed(to, left))
            || self.changes_policy([from, to])
    }

    /// Whether the bucket's policy treats the two keys differently.
    fn changes_policy(&self, [from, to]: [&[u8]; 2]) -> bool {
        from != to && self.policy.as_ref().is_some_and(|policy| !policy.treats_alike([from, to]))
    }

    /// Fails unless the caller may take a version away from this key.
    pub fn check_removal(&self, key: &[u8]) -> Result<(), AccountError> {
        let (key, context) = (String::from_utf8_lossy(key), &self.grant.caller().context);
        self.grant.require(Action::DeleteObject, &key, context.clone())?;
        match self.grant.bucket().versioning {
            Versioning::Never => Ok(()),
            _ => self.grant.require(Action::DeleteObjectVersion, &key, context.clone()),
        }
    }

    pub fn bucket(&self) -> BucketId {
        self.grant.bucket().id
    }

    /// Whether the bucket is the caller's own, and not that of a group.
    pub fn is_of_own_bucket(&self) -> bool {
        self.grant.bucket().owner == self.user()
    }

    pub fn user(&self) -> UserId {
        self.grant.caller().principal.user
    }

    pub fn prefix(&self) -> &str {
        self.grant.path()
    }

    /// Up to `max` versions, by key and then the last removed first.
    pub fn list(
        &self,
        accounts: &Accounts<'_>,
        after: Option<&TrashPlace>,
        max: usize,
    ) -> Result<Vec<ListedTrash>, AccountError> {
        let (mut listed, mut moves) = (Vec::new(), self.folder_moves(accounts.view)?);
        for (place, trashed) in
            list_trash(accounts.view, self.bucket(), self.prefix().as_bytes(), after, max)?
        {
            let destination = moves.destination(&place, &trashed)?;
            let is_replaced = current_version(accounts.view, self.bucket(), &destination)?.is_some();
            let remover = remover(accounts.view, self.bucket(), &place)?;
            listed.push(ListedTrash { place, trashed, is_replaced, destination, remover });
        }
        Ok(listed)
    }

    /// Up to `max` versions that were removed from the key that is the grant's prefix, or from the earlier names of the
    /// file that is there now. Names whose trash the caller may not list are left out.
    pub fn history(&self, accounts: &Accounts<'_>, max: usize) -> Result<Vec<ListedTrash>, AccountError> {
        let (view, bucket, key) = (accounts.view, self.bucket(), Bytes::from(self.prefix().to_owned()));
        let (current, mut moves) = (current_version(view, bucket, &key)?, self.folder_moves(view)?);
        let (file, mut names, mut found) =
            (current.as_ref().map(|(order, it)| it.file(*order)), vec![key.clone()], Vec::new());
        let add_names = |names: &mut Vec<Bytes>, version: &VersionRecord| {
            for former in version.lineage.renamed.iter().flat_map(|renamed| renamed.former_keys.iter().rev())
            {
                names.extend(Some(former.key.clone()).filter(|name| !names.contains(name)));
            }
        };
        current.iter().for_each(|(_, version)| add_names(&mut names, version));
        for index in 0..HISTORY_NAMES_MAX {
            let Some(name) = names.get(index).cloned() else { break };
            if self
                .grant
                .require(
                    Action::ListTrash,
                    &String::from_utf8_lossy(&name),
                    self.grant.caller().context.clone(),
                )
                .is_err()
            {
                continue;
            }
            for (place, trashed) in list_trash(view, bucket, &name, None, max)?
                .into_iter()
                .take_while(|(place, _)| place.key == name)
            {
                let is_of_file = Some(trashed.version.file(place.order)) == file;
                if found.len() < max && (is_of_file || moves.destination(&place, &trashed)? == key) {
                    add_names(&mut names, &trashed.version);
                    let (remover, destination) = (remover(view, bucket, &place)?, key.clone());
                    found.push(ListedTrash {
                        place,
                        trashed,
                        is_replaced: file.is_some(),
                        destination,
                        remover,
                    });
                }
            }
        }
        Ok(found)
    }

    /// Up to `max` versions of the whole bucket that were removed within these times, the oldest first. The grant must
    /// have no prefix.
    pub fn removed_within(
        &self,
        accounts: &Accounts<'_>,
        times: Range<Timestamp>,
        max: usize,
    ) -> Result<Vec<RemovedVersion>, AccountError> {
        let (view, bucket, mut found) = (accounts.view, self.bucket(), Vec::new());
        for AgedTrash { removed, place, .. } in oldest_trash(view, bucket, times, None, max)? {
            let is_replaced = current_version(view, bucket, &place.key)?.is_some();
            found.push(RemovedVersion {
                removed,
                remover: remover(view, bucket, &place)?,
                key: place.key,
                is_replaced,
            });
        }
        Ok(found)
    }

    /// The keys that delete markers hide, among about `max` versions. Those that a rename has left are not listed.
    pub fn hidden(
        &self,
        accounts: &Accounts<'_>,
        after: Option<&[u8]>,
        max: usize,
    ) -> Result<RestorablePage, AccountError> {
        let (view, bucket, mut found) = (accounts.view, self.bucket(), Vec::new());
        if self.grant.bucket().versioning == Versioning::Never {
            return Ok((found, None));
        }
        let (hidden, last) =
            hiding_markers(view, bucket, self.prefix().as_bytes(), after, Timestamp(0), max)?;
        for file in hidden {
            let marker = newest_version(view, bucket, &file.key)?;
            let removed_by = marker.as_ref().map(|(_, marker)| marker.summary.owner);
            let removed = marker.map(|(_, marker)| marker.summary.modified).unwrap_or_default();
            let size = file.version.summary.size;
            let needs_consent = self.hidden_needs_consent(&file);
            found.push(Restorable {
                key: file.key,
                needs_consent,
                size,
                removed,
                markers: file.markers,
                place: None,
                removed_by,
            });
        }
        Ok((found, last))
    }

    /// The keys without a current version, among `max` keys of the trash.
    pub fn deleted(
        &self,
        accounts: &Accounts<'_>,
        after: Option<&[u8]>,
        max: usize,
    ) -> Result<RestorablePage, AccountError> {
        let (view, bucket, mut found) = (accounts.view, self.bucket(), Vec::new());
        let page = last_removed(view, bucket, self.prefix().as_bytes(), after, max)?;
        let last = page.last().filter(|_| page.len() == max).map(|(place, _)| place.key.clone());
        let mut moves = self.folder_moves(view)?;
        for (place, trashed) in page {
            let (to, TrashedVersion { removed, version }) = (moves.destination(&place, &trashed)?, &trashed);
            if current_version(view, bucket, &to)?.is_none() {
                let needs_consent = self.trashed_needs_consent((&place, &trashed), &to);
                let (key, size) = (place.key.clone(), version.summary.size);
                found.push(Restorable {
                    key,
                    size,
                    removed: *removed,
                    markers: Vec::new(),
                    removed_by: remover(view, bucket, &place)?.map(|it| it.user),
                    place: Some(place),
                    needs_consent,
                });
            }
        }
        Ok((found, last))
    }

    /// Fails unless the caller may make this version the current one. The policy sees the PUT that would store it.
    pub fn check_restore(
        &self,
        key: &[u8],
        version: &VersionRecord,
        is_replaced: bool,
    ) -> Result<(), AccountError> {
        let (mut context, attributes) = (self.grant.caller().context.clone(), &version.attributes);
        match attributes.encryption.as_ref().map(|encryption| &encryption.method) {
            None => {}
            Some(EncryptionMethod::SseS3) => context.set("s3:x-amz-server-side-encryption", "AES256"),
            Some(EncryptionMethod::SseKms { key_id }) => {
                context.set("s3:x-amz-server-side-encryption", "aws:kms");
                context.set("s3:x-amz-server-side-encryption-aws-kms-key-id", key_id.as_str());
            }
            Some(EncryptionMethod::SseC { .. }) => {
                context.set("s3:x-amz-server-side-encryption-customer-algorithm", "AES256")
            }
        }
        for (name, value) in &attributes.tags {
            context.set(&format!("s3:RequestObjectTag/{name}"), value.as_str());
            context.push("s3:RequestObjectTagKeys", name.as_str());
        }
        if let Some(class) = &version.summary.storage_class {
            context.set("s3:x-amz-storage-class", class.as_str());
        }
        if !is_replaced {
            context.set("s3:if-none-match", "*");
        }
        self.grant.require(Action::RestoreFromTrash, &String::from_utf8_lossy(key), context)
    }
}

/// Sets for how many days the trash of a bucket keeps a version.
pub fn set_period(plan: &mut Plan<'_>, caller: &Caller, bucket: &str, days: u32) -> Result<(), AccountError> {
    let bucket = BucketGrant::new(plan, caller, Action::PutTrashPeriod, (bucket, ""))?.bucket().id;
    quotas::change(plan, Target::Bucket(bucket), |settings| settings.trash_days = days)
}

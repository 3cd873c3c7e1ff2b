//! Three sites with one bucket and one share, on the real state machine. The feed and the accounts arrive separately.

use bytes::Bytes;
use mucura_identity::identities::Link;
use mucura_identity::shares::{self, KnownShare, NewShare};
use mucura_identity::trash::{Restorable, TrashGrant};
use mucura_identity::{BucketPolicy, renames_lifting_deny};
use mucura_metadata::accounts::{Kind, entries_of};
use mucura_metadata::merge::Dot;
use mucura_metadata::rename::FolderRename;
use mucura_metadata::shares::{
    FolderMoves, acknowledged_context, buckets_to_review, has_learned_of_share, path_cursor, paths_after,
    renames_under_way, reveals_last_change,
};
use mucura_metadata::stewards::statement_for;
use mucura_metadata::*;
use mucura_types::{BucketId, Order, UserId};

use crate::site::Site;

pub const SITES: usize = 3;
pub type Version = ListedVersion<VersionRecord>;

pub struct Sites {
    pub all: [Site; SITES],
    pub bucket: BucketId,
    pub owner: UserId,
    /// Whether versions now travel without their data, as large ones do.
    pub withholds_data: bool,
    sign_in: Link,
}

impl Sites {
    /// The share has ended, so that any site can put it somewhere.
    pub fn new(versioning: Versioning) -> Self {
        let mut all = [2, 3, 4].map(Site::new);
        for (site, other) in pairs() {
            let other = all[other].id;
            all[site].link(other);
        }
        let (ada, _) = (all[0].add_user("ada"), all[0].add_user("bo"));
        let bucket = bucket(&all[0].rows, "user-ada").unwrap().unwrap().id;
        if versioning != Versioning::Never {
            all[0].run(ChangeBucket { bucket, change: BucketChange::Versioning(versioning) }).unwrap();
        }
        let [name, folder, recipient] = ["user-ada", "z/", "bo"].map(str::to_owned);
        let new = NewShare { bucket: name, folder, recipient, may_write: false, lifetime_s: None };
        let caller = all[0].person(&ada).into();
        all[0].change(|plan| shares::create(plan, &caller, &new)).unwrap();
        let mut sites = Self { all, bucket, owner: ada.user, withholds_data: false, sign_in: ada };
        sites.vacate(0, "z/");
        for (to, from) in pairs().chain(pairs()) {
            let [site, other] = sites.all.get_disjoint_mut([to, from]).unwrap();
            let statement = Some(statement_for(&other.rows, site.id).unwrap());
            site.run(TakeStatement { from: other.id, statement }).unwrap();
            site.pull_directory(other);
            site.pull_entries(other);
            sites.take_feed(to, from, usize::MAX);
        }
        sites
    }

    pub fn run(&mut self, site: usize, command: impl Into<Command>) -> Outcome {
        self.all.iter_mut().for_each(|site| site.now_ms += 1);
        self.all[site].run(command)
    }

    pub fn share(&self, site: usize) -> KnownShare {
        shares::all_of_owner(&self.all[site].accounts(), self.owner).unwrap().remove(0)
    }

    pub fn versions(&self, site: usize, path: &str) -> Vec<Version> {
        let mut all = versions_from(&self.all[site].rows, self.bucket, None, usize::MAX).unwrap();
        all.retain(|it| it.key.starts_with(path.as_bytes()) && !it.version.summary.delete_marker);
        all
    }

    pub fn files(&self, site: usize, path: &str) -> Vec<Version> {
        let current = |key| current_version(&self.all[site].rows, self.bucket, key).unwrap().map(|it| it.0);
        let all = self.versions(site, path);
        all.iter().filter(|it| current(&it.key) == Some(it.order)).cloned().collect()
    }

    pub fn last_change(&self, site: usize) -> Dot {
        Dot { site: self.all[site].id, sequence: site_clock(&self.all[site].rows).unwrap().sequence }
    }

    pub fn has_applied(&self, site: usize, change: Dot) -> bool {
        let Site { id, rows, .. } = &self.all[site];
        *id == change.site || scope(rows, Scope::Bucket(self.bucket)).unwrap().context.covers(change)
    }

    pub fn upload(&self, key: &str) -> PutObject {
        upload(self.bucket, self.owner, key)
    }

    /// Makes a change that does not concern the bucket.
    pub fn work_elsewhere(&mut self, site: usize) {
        let name = format!("guest-{site}-{}", self.last_change(site).sequence);
        self.all[site].add_user(&name);
    }

    pub fn empty(&mut self, site: usize, path: &str) {
        for Version { key, .. } in self.files(site, path) {
            self.delete(site, key, None);
        }
    }

    fn delete(&mut self, site: usize, key: Bytes, version: Option<VersionId>) {
        let (bucket, by, condition) = (self.bucket, self.owner, DeleteCondition::default());
        self.run(site, DeleteObject { bucket, key, version, by, bypass: false, condition }).unwrap();
    }

    /// Moves the oldest version of a key to the trash unless it is current, as a lifecycle rule does.
    pub fn expire(&mut self, site: usize, key: &str) {
        let Some(oldest) = self.versions(site, key).pop() else { return };
        if self.files(site, key).iter().all(|current| current.order != oldest.order) {
            self.delete(site, oldest.key, Some(oldest.version.id(oldest.order)));
        }
    }

    /// What the console offers for a deleted file.
    pub fn restorable(&self, site: usize, key: &str) -> Option<Restorable> {
        let (accounts, caller) = (self.all[site].accounts(), self.all[site].person(&self.sign_in).into());
        let grant = TrashGrant::new(&accounts, &caller, "user-ada", key).unwrap();
        let pages = [grant.hidden(&accounts, None, 1000), grant.deleted(&accounts, None, 1000)];
        pages.into_iter().flat_map(|page| page.unwrap().0).next()
    }

    /// Returns the order that the version had, and the version as it is now.
    pub fn restore(&mut self, site: usize, file: Restorable) -> (Order, Version) {
        let (bucket, Site { id, rows, .. }) = (self.bucket, &self.all[site]);
        let mut key = file.key;
        if let Some(place) = file.place.clone() {
            let found = trashed(rows, bucket, &place).unwrap().unwrap();
            key = FolderMoves::new(rows, *id, bucket).unwrap().destination(&place, &found).unwrap();
            self.run(site, RestoreTo { bucket, place, to: key.clone(), current: None, wrapped_key: None })
                .unwrap();
        }
        for marker in file.markers {
            self.delete(site, key.clone(), Some(marker));
        }
        let restored = self.files(site, str::from_utf8(&key).unwrap()).remove(0);
        (file.place.map_or(restored.order, |place| place.order), restored)
    }

    /// Sets a policy at the home site that forbids everybody to read this key. Returns whether it was accepted.
    pub fn deny(&mut self, key: &str) -> bool {
        let text = format!(
            r#"{{"Statement": [{{"Effect": "Deny", "Principal": "*", "Action": "s3:GetObject",
                "Resource": "arn:aws:s3:::user-ada/{key}"}}]}}"#
        );
        let Site { id, rows, .. } = &self.all[0];
        let record = bucket_by_id(rows, self.bucket).unwrap().unwrap();
        let policy = BucketPolicy::parse("user-ada".to_owned(), text.as_bytes());
        if renames_under_way(rows, *id, &record)
            .unwrap()
            .iter()
            .any(|[from, to]| policy.is_lifted_by_rename([from, to]))
        {
            return false;
        }
        let change = BucketChange::Document { document: BucketDocument::Policy, text: Some(text.into()) };
        self.run(0, ChangeBucket { bucket: self.bucket, change }).unwrap();
        true
    }

    pub fn is_denied(&self, site: usize, key: &[u8]) -> bool {
        let text = bucket_document(&self.all[site].rows, self.bucket, BucketDocument::Policy).unwrap();
        text.is_some_and(|text| text.windows(key.len()).any(|part| part == key))
    }

    pub fn vacate(&mut self, site: usize, path: &str) {
        self.run(site, VacatePath { bucket: self.bucket, path: path.to_owned().into(), moved_to: None })
            .unwrap();
    }

    pub fn rename(&mut self, site: usize, names: [&str; 2]) -> Outcome {
        let policy = BucketPolicy::of(&self.all[site].rows, self.bucket).unwrap();
        if policy.is_some_and(|policy| policy.is_lifted_by_rename(names.map(str::as_bytes))) {
            return Err(Rejection::PreconditionFailed);
        }
        let files = self
            .files(site, names[0])
            .into_iter()
            .map(|it| (it.order, FileAction::Rename { wrapped_key: None }));
        let page = Some(RenamePage { files: files.collect(), through: None, is_strict: true });
        let [from, to] = names.map(|name| name.to_owned().into());
        let rename = FolderRename { bucket: self.bucket, from, to, by: self.owner, requester: Bytes::new() };
        self.run(
            site,
            BeginFolderRename { rename, is_conditional: false, stamp: None, shares_follow: true, page },
        )
    }

    pub fn resume(&mut self, site: usize, path: &str) -> Outcome {
        let name = entries_of(&self.all[site].rows, self.owner, Kind::Share).unwrap().remove(0).id.name;
        let steps = vec![AccountStep::ResumeShare { subject: self.owner, name, path: path.to_owned() }];
        self.run(site, ChangeAccounts { read_at: u64::MAX, unchanged: Vec::new(), steps })
    }

    pub fn take_accounts(&mut self, to: usize, from: usize) {
        let [to, from] = self.all.get_disjoint_mut([to, from]).unwrap();
        to.pull_entries(from);
    }

    /// The directory carries the policy.
    pub fn take_directory(&mut self, to: usize, from: usize) {
        let [to, from] = self.all.get_disjoint_mut([to, from]).unwrap();
        to.pull_directory(from);
    }

    /// Applies one page of anchors and departures. Returns whether there was one.
    pub fn take_paths(&mut self, to: usize, of: usize, max_bytes: usize) -> bool {
        let (bucket, from) = (self.bucket, self.all[of].id);
        let cursor = path_cursor(&self.all[to].rows, bucket, from).unwrap();
        let page = paths_after(&self.all[of].rows, bucket, cursor, max_bytes).unwrap();
        let Some(page) = page else { return false };
        let lifting_deny = renames_lifting_deny(&self.all[to].rows, bucket, &page.departures).unwrap();
        self.run(to, TakePaths { bucket, from, page, lifting_deny }).unwrap();
        true
    }

    /// Applies what goes ahead, and then the next changes or the next page of a comparison.
    pub fn take_feed(&mut self, to: usize, of: usize, max_bytes: usize) {
        let (bucket, asker, from, deletions_max) = (self.bucket, self.all[to].id, self.all[of].id, u64::MAX);
        let (known, rows) = (scope(&self.all[to].rows, Scope::Bucket(bucket)).unwrap(), &self.all[of].rows);
        let changes = changes_after(rows, asker, bucket, known.context.last(from), max_bytes).unwrap();
        let command: Command = match (known.comparison, changes.filter(|_| known.lost_through == 0)) {
            (Some(running), _) if running.with != from => return,
            (None, Some(mut changes)) => {
                for version in changes.versions.iter_mut().filter_map(|sent| sent.version.as_mut()) {
                    if self.withholds_data && !version.summary.delete_marker {
                        version.body = Body::Elsewhere;
                    }
                }
                let (record, here) = (scope(rows, Scope::Bucket(bucket)).unwrap(), &self.all[to].rows);
                let context = acknowledged_context(rows, (bucket, &record), from, SITES - 1).unwrap();
                let stored = acknowledged(here, Scope::Bucket(bucket), from).unwrap().context;
                let has_learned = has_learned_of_share(here, bucket, from, [&stored, &context]).unwrap();
                let acknowledged =
                    changes.versions.is_empty().then(|| Acknowledged { context, ..Acknowledged::default() });
                let mut take = TakeChanges { bucket, from, changes, acknowledged, deletions_max };
                if !has_learned && !reveals_last_change(here, &take).unwrap() {
                    take.acknowledged = None;
                }
                TakeChangesV2(WithLineages(take)).into()
            }
            (running, _) => {
                let read = |start, since| page(rows, asker, bucket, start, since, max_bytes).unwrap();
                let next = running.and_then(|it| read(Some(it.next), Some(it.through)));
                let Some(page) = next.or_else(|| read(None, None)) else { return };
                TakePageV2(WithLineages(TakePage { bucket, from, page, deletions_max })).into()
            }
        };
        while self.take_paths(to, of, max_bytes) {}
        match self.run(to, command) {
            Err(Rejection::DirectoryMissing) => {
                self.take_directory(to, of);
                self.take_feed(to, of, max_bytes);
            }
            result => drop(result.unwrap()),
        }
    }

    /// Does what the background job does. Returns the number of its commands.
    pub fn review(&mut self, site: usize) -> usize {
        let is_due = |it: &Site| !buckets_to_review(&it.rows, it.id).unwrap().is_empty();
        let is_done = |_: &usize| {
            !is_due(&self.all[site]) || self.run(site, ReviewShares { bucket: self.bucket }).is_err()
        };
        (0..10).find(is_done).unwrap()
    }
}

/// Each site with each other one.
pub fn pairs() -> impl Iterator<Item = (usize, usize)> {
    (0..SITES).flat_map(|from| (0..SITES).filter(move |to| *to != from).map(move |to| (to, from)))
}

pub fn upload(bucket: BucketId, owner: UserId, key: &str) -> PutObject {
    PutObject {
        bucket,
        key: key.to_owned().into(),
        owner,
        size: 0,
        etag: ETag::default(),
        checksum: None,
        adler32: Default::default(),
        attributes: Attributes::default(),
        body: Written::Inline(Bytes::new()),
        seal: None,
        condition: WriteCondition::default(),
    }
}

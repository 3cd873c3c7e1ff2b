//! Three sites with one bucket and one share, on the real state machine. The feed and the accounts arrive separately.

use bytes::Bytes;
use mucura_identity::shares::{self, KnownShare, NewShare};
use mucura_metadata::accounts::{Kind, entries_of};
use mucura_metadata::merge::Dot;
use mucura_metadata::rename::FolderRename;
use mucura_metadata::shares::{buckets_to_review, path_cursor, paths_after};
use mucura_metadata::*;
use mucura_types::{BucketId, Timestamp, UserId};

use crate::site::Site;

pub const SITES: usize = 3;
pub type Version = ListedVersion<VersionRecord>;

pub struct Sites {
    pub all: [Site; SITES],
    pub bucket: BucketId,
    pub owner: UserId,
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
        let mut sites = Self { all, bucket, owner: ada.user };
        sites.vacate(0, "z/");
        for (to, from) in pairs().chain(pairs()) {
            let [site, other] = sites.all.get_disjoint_mut([to, from]).unwrap();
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

    pub fn empty(&mut self, site: usize, path: &str) {
        for Version { key, .. } in self.files(site, path) {
            let (bucket, by, condition) = (self.bucket, self.owner, DeleteCondition::default());
            self.run(site, DeleteObject { bucket, key, version: None, by, bypass: false, condition })
                .unwrap();
        }
    }

    pub fn vacate(&mut self, site: usize, path: &str) {
        self.run(site, VacatePath { bucket: self.bucket, path: path.to_owned().into(), moved_to: None })
            .unwrap();
    }

    pub fn rename(&mut self, site: usize, names: [&str; 2]) -> Outcome {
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

    /// Applies one page of anchors and departures. Returns whether there was one.
    pub fn take_paths(&mut self, to: usize, of: usize, max_bytes: usize) -> bool {
        let (bucket, from) = (self.bucket, self.all[of].id);
        let cursor = path_cursor(&self.all[to].rows, bucket, from).unwrap();
        let page = paths_after(&self.all[of].rows, bucket, cursor, max_bytes).unwrap();
        page.map(|page| self.run(to, TakePaths { bucket, from, page, lifting_deny: Vec::new() }).unwrap())
            .is_some()
    }

    /// Applies what goes ahead, and then the next changes or the next page of a comparison.
    pub fn take_feed(&mut self, to: usize, of: usize, max_bytes: usize) {
        let (bucket, asker, from, deletions_max) = (self.bucket, self.all[to].id, self.all[of].id, u64::MAX);
        let (known, rows) = (scope(&self.all[to].rows, Scope::Bucket(bucket)).unwrap(), &self.all[of].rows);
        let changes = changes_after(rows, asker, bucket, known.context.last(from), max_bytes).unwrap();
        let command: Command = match (known.comparison, changes.filter(|_| known.lost_through == 0)) {
            (Some(running), _) if running.with != from => return,
            (None, Some(changes)) => TakeChangesV2(WithLineages(TakeChanges {
                bucket,
                from,
                changes,
                acknowledged: None,
                deletions_max,
            }))
            .into(),
            (running, _) => {
                let read = |start, since| page(rows, asker, bucket, start, since, max_bytes).unwrap();
                let next = running.and_then(|it| read(Some(it.next), Some(it.through)));
                let Some(page) = next.or_else(|| read(None, None)) else { return };
                TakePageV2(WithLineages(TakePage { bucket, from, page, deletions_max })).into()
            }
        };
        while self.take_paths(to, of, max_bytes) {}
        self.run(to, command).unwrap();
    }

    /// Does what the background job does. Returns the number of its commands.
    pub fn review(&mut self, site: usize) -> usize {
        let is_due =
            |it: &Site| !buckets_to_review(&it.rows, it.id, Timestamp(it.now_ms)).unwrap().is_empty();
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

//! Sites that share a bucket and exchange its changes, for the tests of replication.

use std::collections::BTreeSet;

use bytes::Bytes;
use mucura_metadata::merge::Dot;
use mucura_metadata::usage::{Quota, recount};
use mucura_metadata::{
    Acknowledged, BucketChange, ChangeVersion, Command, CountFolders, CreateBucket, Envelope, ForgetGarbage,
    InitSite, LEVEL, LinkPeer, NewBucket, NodeRecord, NoteSetBack, PeerRecord, PutLocally, Recipient,
    Rejection, Replication, ReplicationCommand, Scope, SetMtime, SettleConflict, SiteSeed, Software,
    TakeChanges, TakeChangesV2, TakeDirectory, TakePage, TakePageV2, VersionChange, VersionRecord,
    Versioning, WithLineages, WriteCondition, WritingSites, bucket_by_id, changes_after, current_version,
    directory_after, directory_page, followed_directory, format_version, missing_bytes, newest_version, page,
    rename, scope, sync, version, versions_from, whole_through,
};
use mucura_types::{BucketId, LegalHold, Order, SiteId};
use proptest::prelude::*;

use crate::agreement::all_garbage;
use crate::folder_records::check_folders;
use crate::recovery::is_ready;
use crate::renames::rename_file;
use crate::rows::{Node, OWNER, Rows, change_bucket, delete, delete_version, plain_put, put};
use crate::usage::check_counters;

/// A dot of a version. The version exists while it has one.
pub type Mark = (Bytes, Order, Dot);

pub struct Site {
    pub id: SiteId,
    pub rows: Rows,
    /// Its clock, which may be wrong.
    pub wall: u64,
    /// The quota of each bucket at this site.
    pub quota: Quota,
}

impl Site {
    pub fn new(id: u16) -> Self {
        Self::at_format(id, LEVEL)
    }

    pub fn at_format(id: u16, level: u32) -> Self {
        let mut rows = Rows::default();
        let node = NodeRecord {
            name: "node1".into(),
            mesh: "192.0.2.1:7400".into(),
            s3: "http://192.0.2.1:9000".into(),
            admin: "https://192.0.2.1:9400".into(),
            sites: String::new(),
            store: None,
            key: None,
            software: Software { version: "test".into(), level },
        };
        let seed = SiteSeed {
            site: SiteId(id),
            name: format!("site{id}"),
            ca_certificate: String::new(),
            sealed_secrets: Bytes::new(),
            nodes: Vec::from_iter((level > 1).then_some(node)),
        };
        rows.one(1, InitSite(seed)).unwrap();
        Self { id: SiteId(id), rows, wall: 1000, quota: Quota::default() }
    }

    pub fn link(&mut self, other: SiteId) {
        let peer =
            PeerRecord { name: format!("site{other}"), ca_certificates: Vec::new(), nodes: Vec::new() };
        let link = Command::from(LinkPeer { site: other, peer, invitation: None, managed_this: false });
        self.rows.one(1, link).unwrap();
    }

    pub fn one(&mut self, command: Command) -> Result<mucura_metadata::Reply, Rejection> {
        self.wall += 1;
        self.rows.run(self.wall, vec![Envelope::repeatable(command)]).remove(0)
    }

    /// Removes all garbage, as the leader does in the background.
    pub fn collect(&mut self) {
        while let Some(item) = all_garbage(&self.rows).first().copied() {
            self.one(Command::from(ForgetGarbage { item })).unwrap();
        }
    }

    pub fn versions(&self, bucket: BucketId) -> Vec<(Bytes, Order, VersionRecord)> {
        let all = versions_from(&self.rows, bucket, None, usize::MAX).unwrap();
        all.into_iter().map(|listed| (listed.key, listed.order, listed.version)).collect()
    }

    pub fn marks(&self, bucket: BucketId) -> BTreeSet<Mark> {
        let of = |(key, order, version): (Bytes, Order, VersionRecord)| {
            let dots: Vec<Dot> = version.merge_state(order).dots.iter().map(|(dot, _)| dot).collect();
            dots.into_iter().map(move |dot| (key.clone(), order, dot))
        };
        self.versions(bucket).into_iter().flat_map(of).collect()
    }
}

/// What `to` would get if it asked `of` for news of the directory.
pub fn ask_for_directory(to: &Site, of: &Site, max_bytes: usize) -> Command {
    let known = followed_directory(&to.rows, of.id).unwrap();
    let asker = Recipient { site: to.id, format_version: format_version(&to.rows).unwrap() };
    let changes = match &known {
        None => None,
        Some(known) => match &known.next {
            None => directory_after(&of.rows, asker, known.through, max_bytes).unwrap(),
            Some(next) => {
                directory_page(&of.rows, asker, Some(next.clone()), Some(known.through), max_bytes).unwrap()
            }
        },
    };
    let changes =
        changes.or_else(|| directory_page(&of.rows, asker, None, None, max_bytes).unwrap()).unwrap();
    let acknowledged = followed_directory(&of.rows, to.id).unwrap().filter(|of| of.next.is_none());
    Command::from(TakeDirectory {
        from: of.id,
        changes,
        acknowledged: acknowledged.map(|known| known.through),
    })
}

/// What `to` would get if it asked `of` for news of a bucket.
pub fn ask(to: &Site, of: &Site, bucket: BucketId, max_bytes: usize) -> Option<Command> {
    let has_lineages = format_version(&to.rows).unwrap() >= rename::FORMAT_VERSION;
    let known = scope(&to.rows, Scope::Bucket(bucket)).unwrap();
    let from = of.id;
    let next = match known.comparison {
        None if known.lost_through > 0 => None,
        Some(under_way) if under_way.with != of.id => return None,
        Some(under_way) => {
            page(&of.rows, to.id, bucket, Some(under_way.next), Some(under_way.through), max_bytes).unwrap()
        }
        None => {
            if let Some(changes) =
                changes_after(&of.rows, to.id, bucket, known.context.last(of.id), max_bytes).unwrap()
            {
                let acknowledged = (changes.versions.is_empty()).then(|| taken(of, to, bucket));
                let deletions_max = u64::MAX;
                let take = TakeChanges { bucket, from, changes, acknowledged, deletions_max };
                return Some(if has_lineages {
                    TakeChangesV2(WithLineages(take)).into()
                } else {
                    take.into()
                });
            }
            None
        }
    };
    let page = next.or_else(|| page(&of.rows, to.id, bucket, None, None, max_bytes).unwrap())?;
    let take = TakePage { bucket, from, page, deletions_max: u64::MAX };
    Some(if has_lineages { TakePageV2(WithLineages(take)).into() } else { take.into() })
}

/// The changes that a command of [`ask`] carries, unless it compares the bucket.
pub fn changes_in(command: &mut Command) -> Option<&mut TakeChanges> {
    match command {
        Command::Replication(ReplicationCommand::TakeChanges(take)) => Some(take),
        Command::Replication(ReplicationCommand::TakeChangesV2(take)) => Some(&mut take.0.0),
        _ => None,
    }
}

/// What `of` says that it has of the changes of `to`.
fn taken(of: &Site, to: &Site, bucket: BucketId) -> Acknowledged {
    Acknowledged {
        context: scope(&of.rows, Scope::Bucket(bucket)).unwrap().context,
        whole: whole_through(&of.rows, bucket, to.id).unwrap(),
        missing: missing_bytes(&of.rows, bucket).unwrap(),
        is_comparing: scope(&of.rows, Scope::Bucket(bucket)).unwrap().comparison.is_some(),
    }
}

#[derive(Clone, Copy, Debug)]
pub enum What {
    Put,
    Delete,
    /// Deletes one of the versions of the key.
    DeleteVersion(prop::sample::Index),
    Tag(prop::sample::Index),
    Hold(prop::sample::Index),
    /// Gives the file the key with this number, if the site can rename.
    Rename(u8),
    CountFolders,
    /// A sync client writes this content.
    Save(u8),
    SetMtime,
    ReplaceMetadata,
    /// The first loser of a conflict gets a name that all sites choose alike.
    RenameLoser,
}

pub const SITES: usize = 3;

pub struct World {
    pub sites: Vec<Site>,
    pub bucket: BucketId,
    /// How many of the sites share the bucket.
    pub sharing: usize,
    pub added: BTreeSet<Mark>,
    pub removed: BTreeSet<Mark>,
}

impl World {
    pub fn new(versioning: Versioning, locks: bool) -> Self {
        Self::at_formats(versioning, locks, [LEVEL; SITES])
    }

    pub fn at_formats(versioning: Versioning, locks: bool, formats: [u32; SITES]) -> Self {
        let mut sites: Vec<Site> =
            (2..).zip(formats).map(|(id, format)| Site::at_format(id, format)).collect();
        let ids: Vec<SiteId> = sites.iter().map(|site| site.id).collect();
        for site in &mut sites {
            ids.iter()
                .filter(|id| **id != site.id)
                .copied()
                .collect::<Vec<_>>()
                .into_iter()
                .for_each(|id| site.link(id));
        }
        let settings = NewBucket { lock: locks, ..NewBucket::default() };
        let create = Command::from(CreateBucket { name: "data".into(), owner: OWNER, limit: 10, settings });
        let Ok(mucura_metadata::Reply::Bucket(bucket)) = sites[0].one(create) else { panic!() };
        if versioning != Versioning::Never && !locks {
            sites[0].one(change_bucket(bucket, BucketChange::Versioning(versioning))).unwrap();
        }
        let (added, removed) = <_>::default();
        let mut world = Self { sites, bucket, sharing: 1, added, removed };
        // These are there before any other site has the bucket.
        for key in 0..3 {
            world.change(0, key, What::Put);
        }
        world
    }

    /// One site more has the bucket.
    pub fn share(&mut self) {
        self.share_among((self.sharing + 1).min(SITES));
    }

    /// One site less has the bucket.
    pub fn unshare(&mut self) {
        self.share_among(self.sharing - 1);
    }

    /// One site less has the bucket, after the others have got all from it.
    pub fn leave(&mut self) {
        if self.sharing > 1 {
            self.set_sites(self.sharing, WritingSites::Home);
            self.heal();
            self.unshare();
        }
    }

    fn share_among(&mut self, sharing: usize) {
        self.sharing = sharing;
        self.set_sites(sharing, WritingSites::Any);
    }

    fn set_sites(&mut self, sharing: usize, writes: WritingSites) {
        let sites = self.sites[..sharing].iter().map(|site| site.id).collect();
        let replication = Replication { sites, home: self.sites[0].id, epoch: 0, writes, deletions_max: 100 };
        self.sites[0].one(change_bucket(self.bucket, BucketChange::Replication(replication))).unwrap();
    }

    pub fn change(&mut self, site: usize, key: u8, what: What) {
        let (bucket, name) = (self.bucket, [b'a' + key]);
        let site = &mut self.sites[site];
        // A hold that is placed on a detached copy concerns that copy alone.
        if matches!(what, What::Hold(_))
            && bucket_by_id(&site.rows, bucket).unwrap().is_some_and(|copy| copy.is_detached())
        {
            return;
        }
        let before = site.marks(bucket);
        let of_key: Vec<_> = site.versions(bucket).into_iter().filter(|(of, ..)| of[..] == name).collect();
        let change = |which: prop::sample::Index, change| {
            let (_, order, version) = which.get(&of_key);
            Command::from(ChangeVersion {
                bucket,
                key: Bytes::copy_from_slice(&name),
                version: Some(version.id(*order)),
                at: Some(*order),
                change,
            })
        };
        let command = match what {
            What::Put => put(bucket, &name, key, WriteCondition::default()),
            What::Delete => delete(bucket, &name, <_>::default()),
            What::Rename(_) | What::CountFolders
                if format_version(&site.rows).unwrap() < rename::FORMAT_VERSION =>
            {
                return;
            }
            What::Rename(to) => {
                match rename_file(&site.rows, bucket, &name, &[b'a' + to]).filter(|_| to != key) {
                    Some(rename) => rename.into(),
                    None => return,
                }
            }
            What::CountFolders => CountFolders { bucket }.into(),
            What::Save(_) | What::SetMtime if format_version(&site.rows).unwrap() < sync::FORMAT_VERSION => {
                return;
            }
            What::ReplaceMetadata if format_version(&site.rows).unwrap() < 15 => return,
            What::Save(content) => {
                PutLocally { put: plain_put(bucket, &name, content, <_>::default()), file: None }.into()
            }
            What::RenameLoser => {
                let Some(loser) = sync::conflicts::losers(&site.rows, None, 1).unwrap().pop() else { return };
                let to = Some(format!("from {} {}", loser.order.site, loser.order.sequence).into());
                SettleConflict { loser, to, wrapped_key: None }.into()
            }
            _ if of_key.is_empty() => return,
            What::SetMtime => {
                SetMtime { bucket, key: of_key[0].0.clone(), version: of_key[0].1, seconds: 7 }.into()
            }
            What::ReplaceMetadata => {
                let (key, version, record) = of_key[0].clone();
                let (owner, attributes, condition) = (record.summary.owner, <_>::default(), <_>::default());
                mucura_metadata::ReplaceMetadata { bucket, key, version, owner, attributes, condition }.into()
            }
            What::DeleteVersion(which) => {
                let (_, order, version) = which.get(&of_key);
                delete_version(bucket, &name, version.id(*order), false)
            }
            What::Tag(which) => change(which, VersionChange::Tags(vec![("t".into(), site.wall.to_string())])),
            What::Hold(which) => change(which, VersionChange::LegalHold(LegalHold::On)),
        };
        let old_rows = site.rows.clone();
        match site.one(command) {
            Err(Rejection::NotRenamable) if matches!(what, What::Rename(_)) => {
                return;
            }
            Err(Rejection::NotRenamable | Rejection::PreconditionFailed)
                if matches!(what, What::SetMtime | What::ReplaceMetadata | What::RenameLoser) =>
            {
                return;
            }
            // A site that has not compared the whole bucket yet removes nothing.
            Err(Rejection::BucketRecovers) if !matches!(what, What::Put) => return,
            Ok(_) if matches!(what, What::Put) => {
                let stored = recount(&site.rows, bucket).unwrap().total().bytes;
                assert!(
                    site.quota.bytes.is_none_or(|limit| stored <= limit),
                    "{stored} bytes, {:?}",
                    site.quota
                );
            }
            Ok(_) => {}
            Err(Rejection::QuotaExceeded(_)) if matches!(what, What::Put) => return,
            Err(Rejection::NoSuchBucket | Rejection::Locked | Rejection::NoObjectLock) => return,
            Err(
                Rejection::DeleteMarker { .. } | Rejection::WrittenElsewhere { .. } | Rejection::Detached,
            ) => return,
            Err(other) => panic!("{what:?}: {other}"),
        }
        check_counters(&site.rows, [bucket]);
        check_folders(&old_rows, &site.rows, bucket);
        let after = site.marks(bucket);
        if matches!(what, What::SetMtime | What::ReplaceMetadata | What::RenameLoser) {
            assert_eq!(
                recount(&site.rows, bucket).unwrap().total(),
                recount(&old_rows, bucket).unwrap().total()
            );
        }
        self.added.extend(after.difference(&before).cloned());
        self.removed.extend(before.difference(&after).cloned());
        if matches!(what, What::Put | What::Delete) {
            let left = site
                .versions(bucket)
                .into_iter()
                .filter(|(of, _, version)| of[..] == name && version.summary.null);
            assert!(left.count() <= 1, "a key has one version `null`");
        }
        if matches!(what, What::Delete | What::Rename(_)) {
            assert_eq!(current_version(&site.rows, bucket, &name).unwrap(), None, "it was deleted");
        }
    }

    pub fn deliver(&mut self, to: usize, command: Command) {
        let old_rows = self.sites[to].rows.clone();
        match self.sites[to].one(command) {
            Ok(_) => {}
            Err(Rejection::SetBack { seen }) => {
                self.sites[to].one(Command::from(NoteSetBack { seen })).unwrap();
            }
            Err(
                Rejection::NoSuchBucket
                | Rejection::NotShared
                | Rejection::OutOfTurn
                | Rejection::DirectoryMissing
                | Rejection::BucketLeaves,
            ) => {}
            Err(other) => panic!("{other}"),
        }
        self.check_ids(to);
        check_folders(&old_rows, &self.sites[to].rows, self.bucket);
        check_counters(&self.sites[to].rows, [self.bucket]);
    }

    /// Clients find each version by its id, and by no other.
    fn check_ids(&self, site: usize) {
        let (site, bucket) = (&self.sites[site], self.bucket);
        let all = site.versions(bucket);
        for (key, order, record) in &all {
            let of_key = || all.iter().filter(|(of, ..)| of == key);
            let id = record.id(*order);
            assert_eq!(
                version(&site.rows, bucket, key, id).unwrap(),
                Some((*order, record.clone())),
                "{id:?}"
            );
            let newest = of_key().map(|(_, order, record)| (*order, record.clone())).next();
            assert_eq!(newest_version(&site.rows, bucket, key).unwrap(), newest);
            let current = newest.filter(|(_, newest)| !newest.summary.delete_marker);
            assert_eq!(current_version(&site.rows, bucket, key).unwrap(), current);
            let is_replaceable = |record: &VersionRecord| {
                record.summary.null || record.merge.as_ref().is_some_and(|state| state.is_conflict)
            };
            let mut nulls = of_key().filter(|(.., record)| is_replaceable(record));
            assert!(nulls.next().is_none_or(|(.., newest)| newest.summary.null), "the newest is `null`");
            assert!(nulls.all(|(.., other)| !other.summary.null), "and no other");
        }
    }

    pub fn exchange(&self, site: usize, of: usize, max_bytes: usize) -> Vec<Command> {
        let (to, other) = (&self.sites[site], &self.sites[of]);
        if !is_ready(other, to, self.bucket) {
            return Vec::new();
        }
        let directory = ask_for_directory(to, other, max_bytes);
        [directory].into_iter().chain(ask(to, other, self.bucket, max_bytes)).collect()
    }

    /// Lets an hour pass, after which the deletion of any file counts for the brake.
    pub fn age_files(&mut self) {
        self.sites.iter_mut().for_each(|site| site.wall += 3_600_000);
    }

    pub fn heal(&mut self) {
        for _ in 0..40 {
            let before: Vec<Rows> = self.sites.iter().map(|site| site.rows.clone()).collect();
            self.sites.iter_mut().for_each(Site::collect);
            self.recover();
            for to in 0..SITES {
                for of in (0..SITES).filter(|of| *of != to) {
                    for command in self.exchange(to, of, 100_000) {
                        self.deliver(to, command);
                    }
                }
            }
            if self.sites.iter().map(|site| &site.rows).eq(&before) {
                return;
            }
        }
        panic!("the sites do not come to rest");
    }
}

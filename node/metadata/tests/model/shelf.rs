//! Buckets and versions in the model. Each key has a stack of versions; the settings of the bucket decide
//! what happens to the stack.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::merge::Dot;
use mucura_metadata::{
    Acl, Attributes, Body, BucketChange, BucketDocument, BucketRecord, ChangeVersion, DefaultRetention,
    DeleteObject, ETag, GarbageClass, Lineage, Lock, NewBucket, ObjectLock, Ownership, PublicAccessBlock,
    PutObject, Reply, Retention, RetentionPeriod, Seal, TrashedVersion, VersionChange, VersionId,
    VersionRecord, VersionSummary, Versioning, rename, usage,
};
use mucura_types::{Adler32, BucketId, Order, Timestamp, UserId};

use crate::reference::Model;
use crate::rows::SITE;

pub const DAY_MS: u64 = 24 * 60 * 60 * 1000;

#[derive(Clone, Debug)]
pub struct Shelf {
    pub id: BucketId,
    pub owner: UserId,
    pub created: Timestamp,
    pub keeps: Versioning,
    /// The default retention, in a bucket whose versions can be locked.
    pub locks: Option<Option<DefaultRetention>>,
    pub acl: Option<Acl>,
    pub ownership: Option<Ownership>,
    pub public_access: Option<PublicAccessBlock>,
    pub documents: BTreeMap<BucketDocument, Bytes>,
}

impl Shelf {
    /// The record that the bucket's row must have.
    pub fn record(&self) -> BucketRecord {
        BucketRecord {
            id: self.id,
            owner: self.owner,
            created: self.created,
            versioning: self.keeps,
            lock: self.locks.map(|default| ObjectLock { default }),
            acl: self.acl.clone(),
            ownership: self.ownership,
            public_access: self.public_access,
            replication: None,
            documents: self.documents.keys().copied().collect(),
        }
    }

    /// The lock of a new version for which the client asked for `requested`.
    fn lock(&self, requested: Lock, now: Timestamp) -> Lock {
        let default = self.locks.flatten().map(|default| {
            let days = match default.period {
                RetentionPeriod::Days(days) => u64::from(days),
                RetentionPeriod::Years(years) => 365 * u64::from(years),
            };
            Retention { mode: default.mode, until: Timestamp(now.0 + days * DAY_MS) }
        });
        Lock { retention: requested.retention.or(default), legal_hold: requested.legal_hold }
    }
}

/// A version in a stack.
#[derive(Clone, Debug, PartialEq)]
pub struct StackedVersion {
    pub order: Order,
    pub record: VersionRecord,
    /// Whether a newer version was ever put upon it.
    pub covered: bool,
}

impl StackedVersion {
    pub fn id(&self) -> VersionId {
        if self.record.summary.null { VersionId::Null } else { VersionId::At(self.order) }
    }

    pub fn is_marker(&self) -> bool {
        self.record.summary.delete_marker
    }
}

/// Finds buckets and versions.
impl Model {
    pub fn shelf(&self, bucket: BucketId) -> Option<&Shelf> {
        self.buckets.values().find(|shelf| shelf.id == bucket)
    }

    pub fn stack(&self, bucket: BucketId, key: &Bytes) -> &[StackedVersion] {
        self.objects.get(&(bucket, key.clone())).map_or(&[], Vec::as_slice)
    }

    /// The version that a plain GET finds.
    pub fn current(&self, bucket: BucketId, key: &Bytes) -> Option<&StackedVersion> {
        self.stack(bucket, key).last().filter(|stacked| !stacked.is_marker())
    }

    pub fn etag(&self, bucket: BucketId, key: &Bytes) -> Option<ETag> {
        self.current(bucket, key).map(|stacked| stacked.record.summary.etag)
    }

    /// The version with this id, or else the newest.
    pub fn named(&self, bucket: BucketId, key: &Bytes, id: Option<VersionId>) -> Option<&StackedVersion> {
        let stack = self.stack(bucket, key);
        match id {
            Some(id) => stack.iter().find(|stacked| stacked.id() == id),
            None => stack.last(),
        }
    }
}

/// What accepted commands do to buckets and versions. Each function gives whether rows change.
impl Model {
    pub fn create_bucket(&mut self, name: &str, owner: UserId, with: &NewBucket, reply: &Reply) -> bool {
        self.buckets_made += 1;
        let id = BucketId::new(SITE, self.buckets_made);
        assert_eq!(*reply, Reply::Bucket(id));
        let shelf = Shelf {
            id,
            owner,
            created: self.now(),
            keeps: if with.lock { Versioning::Enabled } else { Versioning::Never },
            locks: with.lock.then_some(None),
            acl: with.acl.clone(),
            ownership: with.ownership,
            public_access: None,
            documents: BTreeMap::new(),
        };
        self.buckets.insert(name.to_owned(), shelf);
        true
    }

    pub fn change_bucket(&mut self, bucket: BucketId, change: &BucketChange, reply: &Reply) -> bool {
        assert_eq!(*reply, Reply::Done);
        let shelf = self.buckets.values_mut().find(|shelf| shelf.id == bucket).unwrap();
        match change {
            BucketChange::Versioning(keeps) => shelf.keeps = *keeps,
            BucketChange::Lock(default) => shelf.locks = Some(*default),
            BucketChange::Acl(acl) => shelf.acl = acl.clone(),
            BucketChange::Ownership(ownership) => shelf.ownership = *ownership,
            BucketChange::PublicAccess(block) => shelf.public_access = *block,
            BucketChange::Document { document, text: Some(text) } => {
                shelf.documents.insert(*document, text.clone());
            }
            BucketChange::Document { document, text: None } => {
                shelf.documents.remove(document);
            }
            BucketChange::Notification(_) => panic!("no history has rules"),
            BucketChange::Replication(_) => panic!("no history has other sites"),
        }
        true
    }

    pub fn put_object(&mut self, put: &PutObject, reply: &Reply) -> bool {
        let body = self.store(&put.body);
        let modified = self.now();
        let summary = self.summary(put.size, put.etag, put.owner, put.checksum.clone(), put.adler32);
        let attributes = put.attributes.clone();
        let (order, null) = self.put_on(put.bucket, &put.key, summary, body, put.seal, attributes);
        assert_eq!(*reply, Reply::Stored { order, modified, null });
        true
    }

    /// Puts a version on a stack. Gives its place, and whether it is `null`.
    pub fn put_on(
        &mut self,
        bucket: BucketId,
        key: &Bytes,
        summary: VersionSummary,
        body: Body,
        seal: Option<Seal>,
        attributes: Attributes,
    ) -> (Order, bool) {
        let shelf = self.shelf(bucket).unwrap();
        let (null, now) = (shelf.keeps != Versioning::Enabled, self.now());
        let lock = if summary.delete_marker { Lock::default() } else { shelf.lock(attributes.lock, now) };
        let newest = self.stack(bucket, key).last().map(|stacked| stacked.order);
        let has_identity = self.format_version >= rename::FORMAT_VERSION && !summary.delete_marker;
        let overwritten = self.current(bucket, key).filter(|_| has_identity);
        let file = overwritten.map(|old| old.record.lineage.file.unwrap_or(Dot::of(old.order)));
        // A key has at most one version `null`, which may lie anywhere in the stack.
        if null {
            self.take_out(bucket, key, VersionId::Null);
        }
        let order =
            if summary.delete_marker { self.marker_order(newest) } else { self.version_order(newest) };
        let record = VersionRecord {
            summary: VersionSummary { null, storage_class: attributes.storage_class.clone(), ..summary },
            body,
            seal,
            attributes: Attributes { lock, storage_class: None, ..attributes },
            merge: None,
            seen: None,
            lineage: Lineage { file, renamed: None },
        };
        let stack = self.objects.entry((bucket, key.clone())).or_default();
        stack.iter_mut().for_each(|below| below.covered = true);
        stack.push(StackedVersion { order, record, covered: false });
        (order, null)
    }

    /// Removes a version, if it exists.
    fn take_out(&mut self, bucket: BucketId, key: &Bytes, id: VersionId) -> Option<StackedVersion> {
        let stack = self.objects.get_mut(&(bucket, key.clone()))?;
        let place = stack.iter().position(|stacked| stacked.id() == id)?;
        let stacked = stack.remove(place);
        if stack.is_empty() {
            self.objects.remove(&(bucket, key.clone()));
        }
        if self.format_version >= usage::FORMAT_VERSION && !stacked.is_marker() {
            let trashed = TrashedVersion { removed: self.now(), version: stacked.record.clone() };
            self.trash.insert((bucket, stacked.order), trashed);
        } else {
            self.discard_body(GarbageClass::AfterGrace, &stacked.record.body);
        }
        Some(stacked)
    }

    pub fn delete_object(&mut self, delete: &DeleteObject, reply: &Reply) -> bool {
        let DeleteObject { bucket, key, .. } = delete;
        if let Some(id) = delete.version {
            let gone = self.take_out(*bucket, key, id);
            let marker = gone.as_ref().is_some_and(StackedVersion::is_marker);
            assert_eq!(*reply, Reply::Deleted { existed: gone.is_some(), version: Some(id), marker });
            return gone.is_some();
        }
        let existed = self.current(*bucket, key).is_some();
        if self.shelf(*bucket).unwrap().keeps == Versioning::Never {
            self.take_out(*bucket, key, VersionId::Null);
            assert_eq!(*reply, Reply::Deleted { existed, version: None, marker: false });
            return existed;
        }
        let summary = self.summary(0, ETag::default(), delete.by, None, Adler32::default());
        let marker = VersionSummary { delete_marker: true, ..summary };
        let nothing = (Body::Inline(Bytes::new()), None, Attributes::default());
        let (order, null) = self.put_on(*bucket, key, marker, nothing.0, nothing.1, nothing.2);
        let version = Some(if null { VersionId::Null } else { VersionId::At(order) });
        assert_eq!(*reply, Reply::Deleted { existed, version, marker: true });
        true
    }

    pub fn change_version(&mut self, change: &ChangeVersion, reply: &Reply) -> bool {
        let order = self.named(change.bucket, &change.key, change.version).unwrap().order;
        let stack = self.objects.get_mut(&(change.bucket, change.key.clone())).unwrap();
        let stacked = stack.iter_mut().find(|stacked| stacked.order == order).unwrap();
        assert_eq!(*reply, Reply::Changed { version: stacked.id() });
        let attributes = &mut stacked.record.attributes;
        match &change.change {
            VersionChange::Tags(tags) => attributes.tags = tags.clone(),
            VersionChange::RemoveTags => attributes.tags.clear(),
            VersionChange::Acl(acl) => attributes.acl = acl.clone(),
            VersionChange::Retention { retention, .. } => attributes.lock.retention = *retention,
            VersionChange::LegalHold(hold) => attributes.lock.legal_hold = Some(*hold),
            VersionChange::StorageClass { to, .. } => stacked.record.summary.storage_class = to.clone(),
            VersionChange::Rewrap(rewrap) => {
                attributes.encryption.as_mut().unwrap().wrapped_key = rewrap.wrapped_key.clone();
            }
        }
        true
    }
}

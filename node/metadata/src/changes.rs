//! Writes the rows of users, access keys, buckets, settings and versions, and
//! notes each change for other sites and for notifications.
//!
//! Invariant: no other file can write these rows. `keys` gives their keys as
//! [`NotedKey`], which [`Overlay::put`] does not take.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{ControlFlow, Deref};

use bytes::Bytes;
use mucura_types::{BucketId, Order, SiteId, UserId};

use crate::decide::notification::notify;
use crate::execute::ExecuteError;
use crate::keys::{self, VersionTable};
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::record::{
    AccessKeyRecord, BucketDocument, BucketRecord, ChangeRecord, DirectoryChange, DirectoryItem, ETag,
    LastDirectoryChange, ObjectAction, Origin, OriginKind, Replication, Scope, TouchedKey, UserOfName,
    UserRecord, VersionId, VersionRecord,
};
use crate::site_clock::Stamps;
use crate::sync::conflicts;
use crate::view::View;
use crate::{operations, query, rename};

/// The most bytes of a document in one row, so that rows stay under 32 KiB.
const DOCUMENT_PAGE_BYTES: usize = 24 << 10;

/// The key of a row whose changes are noted.
pub(crate) struct NotedKey(Vec<u8>);

impl NotedKey {
    pub(crate) fn new(key: Vec<u8>) -> Self {
        Self(key)
    }
}

impl Deref for NotedKey {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        &self.0
    }
}

/// What one command has changed so far.
#[derive(Default)]
pub(crate) struct Changes {
    directory: BTreeSet<DirectoryItem>,
    /// Users who left their name to an older user.
    renamed: BTreeSet<UserId>,
    objects: Vec<ObjectChange>,
    /// Whether a sync client or a network drive has sent the command.
    is_from_desktop: bool,
}

/// A change of one key. It has what events tell of the change besides what is in the feed.
pub(crate) struct ObjectChange {
    pub bucket: BucketId,
    pub key: Bytes,
    pub action: ObjectAction,
    /// The versions that were made, changed or removed, each with the dots that the change ended.
    touched: Vec<(Order, Vec<Dot>)>,
    has_rules: bool,
    has_peers: bool,
    /// The change that first stored the data of the file that was written.
    body_of: Option<Dot>,
    /// The version that was made or changed, or else the one that was removed.
    pub version: VersionId,
    pub size: Option<u64>,
    pub etag: Option<ETag>,
}

/// A key whose versions are written, with its bucket.
#[derive(Clone, Copy)]
pub(crate) struct ObjectKey<'a> {
    pub bucket: &'a BucketRecord,
    pub key: &'a Bytes,
}

impl Changes {
    /// The change of a key by this command, which is made if there is none. Nearly all commands change one
    /// key at most.
    fn object(&mut self, object: ObjectKey<'_>) -> &mut ObjectChange {
        let is_same = |change: &ObjectChange| change.bucket == object.bucket.id && change.key == object.key;
        let place = self.objects.iter().position(is_same).unwrap_or_else(|| {
            self.objects.push(ObjectChange {
                bucket: object.bucket.id,
                key: object.key.clone(),
                action: ObjectAction::Remove,
                touched: Vec::new(),
                has_rules: object.bucket.has(BucketDocument::Notification),
                has_peers: object.bucket.replication.as_ref().is_some_and(Replication::has_peers),
                body_of: None,
                version: VersionId::Null,
                size: None,
                etag: None,
            });
            self.objects.len() - 1
        });
        &mut self.objects[place]
    }
}

/// Ends a command: what it changed becomes events for the targets that the notification rules of the bucket name,
/// and rows of the feed if other sites follow it. `is_lost` tells that the command removed only what no site has any more.
pub(crate) fn close(
    origin: &Origin,
    is_lost: bool,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    publish(origin, is_lost, None, stamps, rows)
}

/// Ends the rename of one version, whose data the change `body_of` first stored. The source must have been written
/// first. Its events are those of a deletion and a copy.
pub(crate) fn close_rename(
    origin: &Origin,
    body_of: Dot,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    if origin.kind == OriginKind::Desktop {
        note_desktop(rows);
    }
    publish(&Origin { kind: origin.kind.of_copy(), ..origin.clone() }, false, Some(body_of), stamps, rows)
}

pub(crate) fn note_desktop(rows: &Overlay<'_>) {
    rows.changes.borrow_mut().is_from_desktop = true;
}

fn publish(
    origin: &Origin,
    is_lost: bool,
    renamed: Option<Dot>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    let Changes { directory, objects, is_from_desktop, .. } = rows.changes.take();
    if directory.is_empty() && objects.is_empty() {
        return Ok(());
    }
    for object in objects.iter().filter(|object| object.has_rules) {
        notify(object, origin, stamps, rows)?;
    }
    if let Some(id) = origin.kind.operation() {
        operations::count(id, &objects, stamps, rows)?;
    }
    let number = stamps.end_change();
    let (at, by_rule) = (stamps.timestamp(), is_lost || origin.kind == OriginKind::Lifecycle);
    let mut feeds: BTreeMap<BucketId, ChangeRecord> = BTreeMap::new();
    for object in objects.into_iter().filter(|object| object.has_peers) {
        let ObjectChange { bucket, key, touched: versions, size, body_of, .. } = object;
        if let Some(body_of) = body_of.filter(|_| is_from_desktop) {
            conflicts::mark(bucket, body_of, rows)?;
        }
        let new = || ChangeRecord { at, bytes: 0, by_rule, keys: Vec::new(), renamed };
        let change = feeds.entry(bucket).or_insert_with(new);
        change.bytes += size.filter(|_| renamed.is_none()).unwrap_or(0);
        change.keys.push(TouchedKey { key, versions });
    }
    for (bucket, change) in feeds {
        rows.put(keys::change(Scope::Bucket(bucket), number), &change);
    }
    if !directory.is_empty() && query::has_peers(rows)? {
        rows.put(keys::change(Scope::Directory, number), &DirectoryChange(Vec::from_iter(directory)));
        rows.put(keys::LAST_DIRECTORY_CHANGE, &LastDirectoryChange(number));
    }
    Ok(())
}

/// Forgets what a command has changed so far. Changes of other sites are not told again: each site tells its own. That is
/// also which of its users `own` had to rename.
pub(crate) fn forget(own: SiteId, rows: &Overlay<'_>) {
    let Changes { renamed, .. } = rows.changes.take();
    for user in renamed.into_iter().filter(|user| user.site() == own) {
        rows.note(DirectoryItem::User(user));
    }
}

/// Puts one item into the feed, in place of what the command has changed so far.
pub(crate) fn announce(
    item: DirectoryItem,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Result<(), ExecuteError> {
    forget(stamps.site(), rows);
    rows.note(item);
    close(&Origin::default(), false, stamps, rows)
}

/// Keeps what a command has done to objects so far from causing events. No other site has an importing bucket.
pub(crate) fn hide_from_notifications(rows: &Overlay<'_>) {
    rows.changes.borrow_mut().objects.clear();
}

/// Users and access keys.
impl Overlay<'_> {
    fn note(&self, item: DirectoryItem) {
        self.changes.borrow_mut().directory.insert(item);
    }

    pub(crate) fn put_user(&self, user: UserId, record: &UserRecord) {
        self.put(keys::user(user).0, record);
        self.put(keys::user_name(&record.name).0, &UserOfName(user));
        self.note(DirectoryItem::User(user));
    }

    /// Gives a user another name.
    pub(crate) fn rename_user(&self, user: UserId, record: &UserRecord, name: String) {
        self.delete(keys::user_name(&record.name).0);
        self.put_user(user, &UserRecord { name, ..record.clone() });
        self.changes.borrow_mut().renamed.insert(user);
    }

    pub(crate) fn remove_user(&self, user: UserId, record: &UserRecord) {
        self.delete(keys::user(user).0);
        self.delete(keys::user_name(&record.name).0);
        // The keys went with the user, and there may be thousands.
        self.changes.borrow_mut().directory.clear();
        self.note(DirectoryItem::User(user));
    }

    pub(crate) fn put_access_key(&self, access_key: &str, record: &AccessKeyRecord) {
        self.put(keys::access_key(access_key).0, record);
        self.put_empty(keys::key_of_user(record.user, access_key).0);
        self.note(DirectoryItem::AccessKey(access_key.to_owned()));
    }

    pub(crate) fn remove_access_key(&self, access_key: &str, user: UserId) {
        self.delete(keys::access_key(access_key).0);
        self.delete(keys::key_of_user(user, access_key).0);
        self.note(DirectoryItem::AccessKey(access_key.to_owned()));
    }
}

/// Buckets and their settings.
impl Overlay<'_> {
    pub(crate) fn create_bucket(&self, name: &str, record: &BucketRecord) {
        let bucket = record.id;
        self.put(keys::bucket(name).0, record);
        self.put_opaque(keys::bucket_id(bucket).0, Bytes::copy_from_slice(name.as_bytes()));
        self.put_empty(keys::bucket_of_user(record.owner, name).0);
        self.note(DirectoryItem::Bucket(bucket));
    }

    pub(crate) fn remove_bucket(&self, name: &str, record: &BucketRecord) {
        self.delete(keys::bucket(name).0);
        self.delete(keys::bucket_id(record.id).0);
        self.delete(keys::bucket_of_user(record.owner, name).0);
        self.note(DirectoryItem::Bucket(record.id));
    }

    /// Moves a bucket to the list of another owner. The caller also writes the bucket's record.
    pub(crate) fn change_bucket_owner(&self, name: &str, before: UserId, after: UserId) {
        if before != after && self.format_version() >= crate::accounts::FORMAT_VERSION {
            self.delete(keys::bucket_of_user(before, name).0);
            self.put_empty(keys::bucket_of_user(after, name).0);
        }
    }

    /// Writes the record of a bucket after a change of its settings.
    pub(crate) fn put_bucket(&self, name: &str, record: &BucketRecord) {
        self.put(keys::bucket(name).0, record);
        self.note(DirectoryItem::Bucket(record.id));
    }

    /// Tells other sites about a bucket whose record has not changed.
    pub(crate) fn note_bucket(&self, bucket: BucketId) {
        self.note(DirectoryItem::Bucket(bucket));
    }

    /// Tells other sites the documents of a bucket, which some of them do not have yet.
    pub(crate) fn tell_documents(&self, record: &BucketRecord) {
        for &document in &record.documents {
            self.note(DirectoryItem::Document { bucket: record.id, document });
        }
    }

    /// Replaces the text of a document, or removes the document.
    pub(crate) fn put_document(
        &self,
        bucket: BucketId,
        document: BucketDocument,
        text: Option<&Bytes>,
    ) -> Result<(), ExecuteError> {
        let (from, to) = keys::all(&keys::bucket_document(bucket, document));
        let mut pages = Vec::new();
        self.scan(&from, &to, &mut |key, _| {
            pages.push(key.to_vec());
            ControlFlow::Continue(())
        })?;
        pages.into_iter().for_each(|key| self.delete(key));
        if let Some(text) = text {
            // An empty text has a row, too.
            let pages = text.chunks(DOCUMENT_PAGE_BYTES).chain(text.is_empty().then_some(&[][..]));
            for (page, bytes) in (0u8..).zip(pages) {
                self.put_opaque(keys::bucket_document_page(bucket, document, page).0, text.slice_ref(bytes));
            }
        }
        self.note(DirectoryItem::Document { bucket, document });
        Ok(())
    }
}

impl Overlay<'_> {
    fn note_if_unreplicated(&self, bucket: &BucketRecord) {
        if bucket.replication.is_none() {
            self.unreplicated.set(Some(bucket.id));
        }
    }

    /// Writes a version that was made or changed. `ended` are the dots that the change takes from it.
    pub(crate) fn put_version(
        &self,
        table: VersionTable,
        object: ObjectKey<'_>,
        (order, record): (Order, &VersionRecord),
        action: ObjectAction,
        ended: Vec<Dot>,
    ) {
        self.restate_version(table, object, (order, record));
        rename::index_version(object, (order, record), self);
        let mut changes = self.changes.borrow_mut();
        let change = changes.object(object);
        change.action = action;
        change.touched.push((order, ended));
        change.version = record.id(order);
        let is_new = matches!(action, ObjectAction::Put | ObjectAction::CompleteUpload);
        change.size = is_new.then_some(record.summary.size);
        change.body_of = (is_new && !record.summary.delete_marker).then(|| record.body_of(order));
        change.etag = (!record.summary.delete_marker).then_some(record.summary.etag);
    }

    /// Writes a version after a change of what only this site derives from it. This is no change for the feed.
    pub(crate) fn restate_version(
        &self,
        table: VersionTable,
        object: ObjectKey<'_>,
        (order, record): (Order, &VersionRecord),
    ) {
        self.note_if_unreplicated(object.bucket);
        self.put(keys::version(table, object.bucket.id, object.key, order).0, record);
    }

    /// Moves the row of a version from its table to the other one. This is no change for the feed.
    pub(crate) fn move_version(
        &self,
        from: VersionTable,
        to: VersionTable,
        object: ObjectKey<'_>,
        order: Order,
    ) -> Result<(), ExecuteError> {
        let row = |table| keys::version(table, object.bucket.id, object.key, order).0;
        if let Some(value) = self.get(&row(from))? {
            self.put_opaque(row(to), value);
            self.delete(row(from));
        }
        Ok(())
    }

    /// Writes a version that became the newest because the one above it was deleted. Its old dots end, so that no
    /// deletion reaches it whose maker had not seen this.
    pub(crate) fn renew_version(
        &self,
        table: VersionTable,
        object: ObjectKey<'_>,
        (order, record): (Order, &VersionRecord),
        ended: Vec<Dot>,
    ) {
        self.restate_version(table, object, (order, record));
        self.changes.borrow_mut().object(object).touched.push((order, ended));
    }

    /// Removes a version of a bucket that is gone, of which nobody needs to be told.
    pub(crate) fn drop_version(&self, bucket: BucketId, key: &[u8], order: Order) {
        for table in [VersionTable::Current, VersionTable::Other] {
            self.delete(keys::version(table, bucket, key, order).0);
        }
    }

    /// Removes a version. `ended` are its dots.
    pub(crate) fn remove_version(
        &self,
        table: VersionTable,
        object: ObjectKey<'_>,
        (order, record): (Order, &VersionRecord),
        ended: Vec<Dot>,
    ) {
        self.note_if_unreplicated(object.bucket);
        self.delete(keys::version(table, object.bucket.id, object.key, order).0);
        rename::unindex_version(object, (order, record), self);
        let mut changes = self.changes.borrow_mut();
        let change = changes.object(object);
        change.touched.push((order, ended));
        change.version = record.id(order);
    }
}

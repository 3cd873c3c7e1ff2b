//! The keys of all rows. A table byte comes first; numbers are big-endian, so
//! that bytes sort as values do. Table byte 0 belongs to the log itself.

mod copies;
mod exchange;

use mucura_types::{
    BucketId, ChunkId, DriveId, HybridTime, NodeId, Order, SessionId, TableId, UserId, WriteId,
};

use crate::changes::NotedKey;
use crate::record::{BucketDocument, EventTarget, FoundObject, FoundWhat, GarbageClass};

pub(crate) use copies::{
    ALL_INCOMING_BUCKETS, ALL_LOSSES, ALL_LOST_VERSIONS, copy_note, copy_notes_of, incoming_bucket,
    lock_in_copy, locks_in_copy, loss, lost_version, lost_versions_of, replication_document,
};
pub(crate) use exchange::{
    acknowledged, change, early_removal, early_removals_of, exchange, exchange_of, followed_directory,
    invitation, missing_bodies_of, missing_body, missing_sum, parse_change, parse_early_removal,
    parse_missing_body, parse_trash, peer, return_report, scope, trash, trash_behind, trash_of,
};

pub(crate) const SITE: &[u8] = &[0x01, 0];
pub(crate) const CLOCK: &[u8] = &[0x01, 1];
pub(crate) const COUNTERS: &[u8] = &[0x01, 2];
pub(crate) const SHARED_KEYS: &[u8] = &[0x01, 3];
pub(crate) const LAST_DIRECTORY_CHANGE: &[u8] = &[0x01, 4];
pub(crate) const LOST_SITES: &[u8] = &[0x01, 5];
pub(crate) const NUMBER_GAPS: &[u8] = &[0x01, 6];
pub(crate) const RECOVERY: &[u8] = &[0x01, 7];
pub(crate) const REBUILD: &[u8] = &[0x01, 8];

pub(crate) const PLACEMENT: &[u8] = &[0x01, 9];
pub(crate) const HOLD: &[u8] = &[0x01, 10];
pub(crate) const FINDING_COUNTS: &[u8] = &[0x01, 11];
pub(crate) const STATE_LOST: &[u8] = &[0x01, 12];
pub(crate) const STEWARDS: &[u8] = &[0x01, 13];
pub(crate) const UNMARKED_THROUGH: &[u8] = &[0x01, 14];
pub(crate) const COMPUTERS_SINCE: &[u8] = &[0x01, 15];
pub(crate) const AWAITED_PEERS: &[u8] = &[0x01, 16];
pub(crate) const SITE_TABLE: u8 = 0x01;
const SESSION: u8 = 0x02;
const RESULT: u8 = 0x03;
const PROGRESS: u8 = 0x04;
const PAUSED_WORK: u8 = 0x05;
const CHANGE: u8 = 0x06;
const PEER: u8 = 0x07;
const SCOPE: u8 = 0x08;
const EARLY_REMOVAL: u8 = 0x09;
const ACKNOWLEDGED: u8 = 0x0a;
const INVITATION: u8 = 0x0b;
const EXCHANGE: u8 = 0x0c;
const RETURN_REPORT: u8 = 0x0d;
const FOUND_OBJECT: u8 = 0x0e;
const LOSS: u8 = 0x0f;
const NODE: u8 = 0x10;
const DRIVE: u8 = 0x11;
const TABLE: u8 = 0x12;
const REMOVED_NODE: u8 = 0x13;
const MAINTENANCE: u8 = 0x14;
pub(crate) const SETTING: u8 = 0x15;
const NODE_LABELS: u8 = 0x16;
pub(crate) const POOL_OF_DRIVE: u8 = 0x17;
pub(crate) const POOL_OF_TABLE: u8 = 0x18;
pub(crate) const CLASS: u8 = 0x19;
pub(crate) const BACKEND: u8 = 0x1a;
pub(crate) const BLOB_SUM: u8 = 0x1b;
pub(crate) const MARKER: u8 = 0x1c;
const USER: u8 = 0x20;
pub(crate) const USER_NAME: u8 = 0x21;
pub(crate) const ACCESS_KEY: u8 = 0x22;
const KEY_OF_USER: u8 = 0x23;
pub(crate) const ACCOUNT_ENTRY: u8 = 0x24;
pub(crate) const ACCOUNT_INDEX: u8 = 0x25;
pub(crate) const ACCOUNT_POSITION: u8 = 0x26;
pub(crate) const ACCOUNT_CURSOR: u8 = 0x27;
pub(crate) const BUCKET: u8 = 0x30;
const BUCKET_OF_USER: u8 = 0x31;
const BUCKET_ID: u8 = 0x32;
pub(crate) const BUCKET_DOCUMENT: u8 = 0x33;
const NOTIFICATION_RULE: u8 = 0x34;
const INCOMING_BUCKET: u8 = 0x37;
const COPY_NOTE: u8 = 0x38;
const REPLICATION_DOCUMENT: u8 = 0x39;
pub(crate) const CURRENT_VERSION: u8 = 0x40;
pub(crate) const UPLOAD: u8 = 0x41;
pub(crate) const PART: u8 = 0x42;
const COMPLETED: u8 = 0x43;
const NULL_VERSION: u8 = 0x44;
pub(crate) const OTHER_VERSION: u8 = 0x45;
const CONFLICT: u8 = 0x46;
pub(crate) const MISSING_BODY: u8 = 0x47;
const MISSING_SUM: u8 = 0x48;
pub(crate) const TRASH: u8 = 0x49;
const LOST_VERSION: u8 = 0x4a;
pub(crate) const SEARCH_NOTE: u8 = 0x4b;
pub(crate) const FINDING: u8 = 0x4c;
pub(crate) const BODY_OWNER: u8 = 0x4d;
pub(crate) const RENAME_INTENT: u8 = 0x4e;
const CHUNK: u8 = 0x50;
const CHUNK_AT_RISK: u8 = 0x51;
pub(crate) const MOVED_BODY: u8 = 0x52;
pub(crate) const BLOB: u8 = 0x53;
pub(crate) const DAMAGED_BLOB: u8 = 0x54;
pub(crate) const MOVE: u8 = 0x55;
pub(crate) const MOVE_SUM: u8 = 0x56;
const GARBAGE: u8 = 0x60;
const GARBAGE_OF_WRITE: u8 = 0x61;
pub(crate) const BLOB_GARBAGE: u8 = 0x62;
const QUEUE: u8 = 0x70;
const EVENT: u8 = 0x71;
pub(crate) const WEBHOOK: u8 = 0x72;
const TARGET_USERS: u8 = 0x73;
const QUEUE_OF_USER: u8 = 0x74;
const WAITING_OF_BUCKET: u8 = 0x75;
pub(crate) const BUCKET_USAGE: u8 = 0x80;
pub(crate) const OWNER_USAGE: u8 = 0x81;
pub(crate) const UPLOAD_USAGE: u8 = 0x82;
pub(crate) const TRASH_BY_AGE: u8 = 0x83;
pub(crate) const USAGE_HISTORY: u8 = 0x84;
pub(crate) const NEW_TRASH: u8 = 0x85;
const LOCK_IN_COPY: u8 = 0x86;
pub(crate) const FOLDER: u8 = 0x87;
pub(crate) const FOLDER_COUNT: u8 = 0x88;
pub(crate) const DAV_LOCK: u8 = 0x89;
pub(crate) const CHUNKED_UPLOAD: u8 = 0x8a;
pub(crate) const SYNCED_BUCKET: u8 = 0x8b;
pub(crate) const LOSER: u8 = 0x8c;
pub(crate) const KEPT_SOURCE: u8 = 0x8d;
pub(crate) const LAST_RENAME: u8 = 0x8e;
pub(crate) const EMPTIED_FOLDERS: u8 = 0x8f;
pub(crate) const IMPORT_SOURCE: u8 = 0x90;
pub(crate) const IMPORT_PROGRESS: u8 = 0x91;
pub(crate) const IMPORT_PROBLEM: u8 = 0x92;
pub(crate) const FORMER_VERSION: u8 = 0x93;
pub(crate) const FORMER_USER: u8 = 0x94;

pub(crate) const SHARE_CHECK: u8 = 0xa0;
pub(crate) const SHARE_REVIEW: u8 = 0xa1;
pub(crate) const DEPARTURE: u8 = 0xa2;
pub(crate) const DEPARTURE_COUNT: u8 = 0xa3;
pub(crate) const PATH_LOG: u8 = 0xa4;
pub(crate) const PATH_CURSOR: u8 = 0xa5;
pub(crate) const AWAITED_UPLOAD: u8 = 0xa6;
pub(crate) const KEY_AHEAD: u8 = 0xa7;
pub(crate) const STATEMENT: u8 = 0xa8;
pub(crate) const REMOTE_BUCKET: u8 = 0xa9;
pub(crate) const REMOTE_BUCKET_NAME: u8 = 0xaa;
pub(crate) const VERSION_OF_FILE: u8 = 0xab;
pub(crate) const PEER_GAPS: u8 = 0xac;
pub(crate) const DAMAGED_BODY: u8 = 0xad;
pub(crate) const DESKTOP_FILE: u8 = 0xae;
pub(crate) const FOLDER_REMOVAL: u8 = 0xaf;
pub(crate) const ACCOUNT_VERSION: u8 = 0xb0;
pub(crate) const IDLE_RANGE: u8 = 0xb1;
pub(crate) const OPERATION: u8 = 0xb2;
pub(crate) const OPERATION_PART: u8 = 0xb3;
pub(crate) const OPERATION_INDEX: u8 = 0xb4;
pub(crate) const RUNNING_OPERATION: u8 = 0xb5;
pub(crate) const REMOVER: u8 = 0xb6;
pub(crate) const RENAME_TOKEN: u8 = 0xb7;
pub(crate) const RENAME_TOKEN_BY_TIME: u8 = 0xb8;
pub(crate) const KEEPING: u8 = 0xb9;
pub(crate) const KEEPING_SCAN: u8 = 0xba;
pub(crate) const KEPT_AT_PEER: u8 = 0xbb;
pub(crate) const ABSENT_SUMS: u8 = 0xbc;
pub(crate) const SPARE_COPY: u8 = 0xbd;
pub(crate) const SPARE_BY_TIME: u8 = 0xbe;
pub(crate) const CACHE_SUMS: u8 = 0xbf;
pub(crate) const CACHE_FILL: u8 = 0xc0;
pub(crate) const WATCHED_REMOVAL: u8 = 0xc1;

/// Whether a row is about the site itself, its nodes or its drives. There are few of these, however many objects there are.
pub fn is_about_site(row: &[u8]) -> bool {
    row.first().is_some_and(|table| [SITE_TABLE, NODE, DRIVE, REMOVED_NODE].contains(table))
}

pub(crate) fn key(table: u8, parts: &[&[u8]]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(1 + parts.iter().map(|p| p.len()).sum::<usize>());
    bytes.push(table);
    parts.iter().for_each(|part| bytes.extend_from_slice(part));
    bytes
}

/// An object that the report on a rebuilt site names.
pub(crate) fn found_object(object: &FoundObject) -> Vec<u8> {
    key(FOUND_OBJECT, &[&[found_what(object.what)], &object.bucket.0.to_be_bytes(), &object.key])
}

/// The prefix of all objects that the report names for this reason.
pub(crate) fn found_objects(what: FoundWhat) -> Vec<u8> {
    key(FOUND_OBJECT, &[&[found_what(what)]])
}

fn found_what(what: FoundWhat) -> u8 {
    match what {
        FoundWhat::CameBack => 0,
        FoundWhat::Lost => 1,
        FoundWhat::Unknown => 2,
    }
}

pub(crate) fn session(id: SessionId) -> Vec<u8> {
    key(SESSION, &[&id.0.to_be_bytes()])
}

/// Whether the row is the stored answer to a command.
pub(crate) fn is_result(row: &[u8]) -> bool {
    row.first() == Some(&RESULT)
}

/// Sequence numbers share slots: each overwrites the result of the number that lies a whole window before it.
pub(crate) fn result(id: SessionId, slot: u64) -> Vec<u8> {
    key(RESULT, &[&id.0.to_be_bytes(), &slot.to_be_bytes()])
}

pub(crate) fn progress(work: &str) -> Vec<u8> {
    key(PROGRESS, &[work.as_bytes()])
}

/// An empty name gives the prefix of the keys of all paused works.
pub(crate) fn paused_work(work: &str) -> Vec<u8> {
    key(PAUSED_WORK, &[work.as_bytes()])
}

/// The prefixes of the rows that name versions of a bucket, besides those of the versions themselves.
pub(crate) fn ids_of_versions(bucket: BucketId) -> [Vec<u8>; 4] {
    [NULL_VERSION, CONFLICT, MISSING_BODY, MISSING_SUM].map(|table| key(table, &[&bucket.0.to_be_bytes()]))
}

pub(crate) fn node(id: NodeId) -> Vec<u8> {
    key(NODE, &[&id.0.to_be_bytes()])
}

pub(crate) fn node_labels(id: NodeId) -> Vec<u8> {
    key(NODE_LABELS, &[&id.0.to_be_bytes()])
}

pub(crate) fn maintenance(id: NodeId) -> Vec<u8> {
    key(MAINTENANCE, &[&id.0.to_be_bytes()])
}

/// An empty name gives the prefix of the keys of all settings.
pub(crate) fn setting(name: &str) -> Vec<u8> {
    key(SETTING, &[name.as_bytes()])
}

pub(crate) fn removed_node(id: NodeId) -> Vec<u8> {
    key(REMOVED_NODE, &[&id.0.to_be_bytes()])
}

pub(crate) fn drive(id: DriveId) -> Vec<u8> {
    key(DRIVE, &[&id.0.to_be_bytes()])
}

pub(crate) fn table(id: TableId) -> Vec<u8> {
    key(TABLE, &[&id.0.to_be_bytes()])
}

/// The record with further groups of a placement table. Pages count from 1.
pub(crate) fn table_page(id: TableId, page: u8) -> Vec<u8> {
    key(TABLE, &[&id.0.to_be_bytes(), &[page]])
}

pub(crate) fn user(id: UserId) -> NotedKey {
    NotedKey::new(key(USER, &[&id.0.to_be_bytes()]))
}

pub(crate) fn user_name(name: &str) -> NotedKey {
    NotedKey::new(key(USER_NAME, &[name.as_bytes()]))
}

pub(crate) fn access_key(access_key: &str) -> NotedKey {
    NotedKey::new(key(ACCESS_KEY, &[access_key.as_bytes()]))
}

pub(crate) fn key_of_user(user: UserId, access_key: &str) -> NotedKey {
    NotedKey::new(key(KEY_OF_USER, &[&user.0.to_be_bytes(), access_key.as_bytes()]))
}

pub(crate) fn bucket(name: &str) -> NotedKey {
    NotedKey::new(key(BUCKET, &[name.as_bytes()]))
}

pub(crate) fn bucket_id(id: BucketId) -> NotedKey {
    NotedKey::new(key(BUCKET_ID, &[&id.0.to_be_bytes()]))
}

/// The prefix of the keys of all pages of a document.
pub(crate) fn bucket_document(id: BucketId, document: BucketDocument) -> Vec<u8> {
    key(BUCKET_DOCUMENT, &[&id.0.to_be_bytes(), &[document as u8]])
}

pub(crate) fn bucket_document_page(id: BucketId, document: BucketDocument, page: u8) -> NotedKey {
    let mut bytes = bucket_document(id, document);
    bytes.push(page);
    NotedKey::new(bytes)
}

pub(crate) fn bucket_of_user(user: UserId, name: &str) -> NotedKey {
    NotedKey::new(key(BUCKET_OF_USER, &[&user.0.to_be_bytes(), name.as_bytes()]))
}

/// The prefix of the keys of all buckets of a user.
pub(crate) fn buckets_of_user(user: UserId) -> Vec<u8> {
    bucket_of_user(user, "").to_vec()
}

/// The tables of versions. Their keys differ in the first byte only.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[repr(u8)]
pub(crate) enum VersionTable {
    /// The newest version of each key, unless it is a delete marker.
    Current = CURRENT_VERSION,
    /// Delete markers and older versions.
    Other = OTHER_VERSION,
}

pub(crate) fn version(table: VersionTable, bucket: BucketId, object: &[u8], order: Order) -> NotedKey {
    let mut bytes = versions_of(table, bucket, object);
    bytes.extend_from_slice(&order.to_inverted_bytes());
    NotedKey::new(bytes)
}

/// The prefix of the keys of all versions of one object key.
pub(crate) fn versions_of(table: VersionTable, bucket: BucketId, object: &[u8]) -> Vec<u8> {
    let mut bytes = versions_prefix(table, bucket, object);
    bytes.extend_from_slice(&[0, 0]);
    bytes
}

/// The prefix of the keys of all versions whose object keys begin with `prefix`.
pub(crate) fn versions_prefix(table: VersionTable, bucket: BucketId, prefix: &[u8]) -> Vec<u8> {
    let mut bytes = key(table as u8, &[&bucket.0.to_be_bytes()]);
    escape(prefix, &mut bytes);
    bytes
}

/// A key behind all versions of `object`, and before those of every object key that sorts after it.
pub(crate) fn versions_after(table: VersionTable, bucket: BucketId, object: &[u8]) -> Vec<u8> {
    let mut bytes = versions_prefix(table, bucket, object);
    bytes.extend_from_slice(&[0, 1]);
    bytes
}

/// The key in the table of other versions for one in the table of current versions, or for the end of a range
/// there.
pub(crate) fn of_others(row: &[u8]) -> Vec<u8> {
    with_table(row, |table| table.wrapping_add(OTHER_VERSION - CURRENT_VERSION))
}

/// The opposite of [`of_others`].
pub(crate) fn of_current(row: &[u8]) -> Vec<u8> {
    with_table(row, |table| table.wrapping_sub(OTHER_VERSION - CURRENT_VERSION))
}

fn with_table(row: &[u8], change: impl FnOnce(u8) -> u8) -> Vec<u8> {
    let mut row = row.to_vec();
    if let Some(table) = row.first_mut() {
        *table = change(*table);
    }
    row
}

/// The row that says where the version `null` of a key is, if the key has newer versions.
pub(crate) fn null_version(bucket: BucketId, object: &[u8]) -> Vec<u8> {
    let mut bytes = key(NULL_VERSION, &[&bucket.0.to_be_bytes()]);
    escape(object, &mut bytes);
    bytes.extend_from_slice(&[0, 0]);
    bytes
}

/// The row of a version that lost the id `null` to a newer one.
pub(crate) fn conflict(bucket: BucketId, object: &[u8], order: Order) -> Vec<u8> {
    let mut bytes = conflicts_of(bucket, object);
    bytes.extend_from_slice(&order.to_inverted_bytes());
    bytes
}

pub(crate) fn conflicts_of(bucket: BucketId, object: &[u8]) -> Vec<u8> {
    let mut bytes = key(CONFLICT, &[&bucket.0.to_be_bytes()]);
    escape(object, &mut bytes);
    bytes.extend_from_slice(&[0, 0]);
    bytes
}

/// Reads the object key and the order from the key of a version's row, or of its row in the list of conflicts.
pub(crate) fn parse_version(row: &[u8]) -> Option<(Vec<u8>, Order)> {
    let (object, rest) = unescape(row.get(9..)?)?;
    Some((object, Order::from_inverted_bytes(rest.try_into().ok()?)))
}

pub(crate) fn upload(bucket: BucketId, object: &[u8], upload: WriteId) -> Vec<u8> {
    let mut bytes = uploads_prefix(bucket, object);
    bytes.extend_from_slice(&[0, 0]);
    bytes.extend_from_slice(&upload.to_bytes());
    bytes
}

pub(crate) fn uploads_prefix(bucket: BucketId, prefix: &[u8]) -> Vec<u8> {
    let mut bytes = key(UPLOAD, &[&bucket.0.to_be_bytes()]);
    escape(prefix, &mut bytes);
    bytes
}

/// A key behind all uploads of `object`, and before those of every object key that sorts after it.
pub(crate) fn uploads_after(bucket: BucketId, object: &[u8]) -> Vec<u8> {
    let mut bytes = uploads_prefix(bucket, object);
    bytes.extend_from_slice(&[0, 1]);
    bytes
}

/// Reads the object key and the id from the key of an upload's row.
pub(crate) fn parse_upload(row: &[u8]) -> Option<(Vec<u8>, WriteId)> {
    let (object, rest) = unescape(row.get(9..)?)?;
    Some((object, WriteId::from_bytes(rest.try_into().ok()?)))
}

pub(crate) fn part(upload: WriteId, number: u16) -> Vec<u8> {
    key(PART, &[&upload.to_bytes(), &number.to_be_bytes()])
}

pub(crate) fn parts_of(upload: WriteId) -> Vec<u8> {
    key(PART, &[&upload.to_bytes()])
}

pub(crate) fn parse_part(row: &[u8]) -> Option<u16> {
    Some(u16::from_be_bytes(row.get(17..)?.try_into().ok()?))
}

pub(crate) fn completed(upload: WriteId) -> Vec<u8> {
    key(COMPLETED, &[&upload.to_bytes()])
}

pub(crate) fn chunk(id: ChunkId) -> Vec<u8> {
    key(CHUNK, &[&id.to_bytes()])
}

pub(crate) fn chunks_of(write: WriteId) -> Vec<u8> {
    key(CHUNK, &[&write.to_bytes()])
}

pub(crate) fn chunk_at_risk(id: ChunkId) -> Vec<u8> {
    key(CHUNK_AT_RISK, &[&id.to_bytes()])
}

/// Reads the id from the key of a chunk's row, or of its row in the list of chunks at risk.
pub(crate) fn parse_chunk(row: &[u8]) -> Option<ChunkId> {
    Some(ChunkId::from_bytes(row.get(1..)?.try_into().ok()?))
}

pub(crate) fn garbage(class: GarbageClass, since: HybridTime, id: WriteId) -> Vec<u8> {
    key(GARBAGE, &[&[class as u8], &since.0.to_be_bytes(), &id.to_bytes()])
}

pub(crate) fn garbage_of(class: GarbageClass) -> Vec<u8> {
    key(GARBAGE, &[&[class as u8]])
}

/// The row by which the item of garbage is found that a write's chunks belong to.
pub(crate) fn garbage_of_write(write: WriteId) -> Vec<u8> {
    key(GARBAGE_OF_WRITE, &[&write.to_bytes()])
}

pub(crate) fn parse_garbage(row: &[u8]) -> Option<(HybridTime, WriteId)> {
    let time = u64::from_be_bytes(row.get(2..10)?.try_into().ok()?);
    Some((HybridTime(time), WriteId::from_bytes(row.get(10..)?.try_into().ok()?)))
}

pub(crate) fn notification_rule(bucket: BucketId, place: u8) -> Vec<u8> {
    key(NOTIFICATION_RULE, &[&bucket.0.to_be_bytes(), &[place]])
}

pub(crate) fn notification_rules(bucket: BucketId) -> Vec<u8> {
    key(NOTIFICATION_RULE, &[&bucket.0.to_be_bytes()])
}

pub(crate) fn queue(target: &EventTarget) -> Vec<u8> {
    key(QUEUE, &[&[kind(target)], target.name().as_bytes()])
}

/// Reads the target from the key of a queue's row.
pub(crate) fn parse_queue(row: &[u8]) -> Option<EventTarget> {
    let name = std::str::from_utf8(row.get(2..)?).ok()?.to_owned();
    match row.get(1)? {
        0 => Some(EventTarget::Queue(name)),
        1 => Some(EventTarget::Webhook(name)),
        _ => None,
    }
}

fn kind(target: &EventTarget) -> u8 {
    match target {
        EventTarget::Queue(_) => 0,
        EventTarget::Webhook(_) => 1,
    }
}

pub(crate) fn target_users(target: &EventTarget) -> Vec<u8> {
    key(TARGET_USERS, &[&[kind(target)], target.name().as_bytes()])
}

/// An empty name gives the prefix of the keys of all queues of the user.
pub(crate) fn queue_of_user(owner: UserId, name: &str) -> Vec<u8> {
    key(QUEUE_OF_USER, &[&owner.0.to_be_bytes(), name.as_bytes()])
}

/// The row that counts the events of a bucket that wait for a target.
pub(crate) fn waiting_of_bucket(target: &EventTarget, bucket: &str) -> Vec<u8> {
    let mut bytes = of_target(WAITING_OF_BUCKET, target);
    bytes.extend_from_slice(bucket.as_bytes());
    bytes
}

pub(crate) fn event(target: &EventTarget, number: u64) -> Vec<u8> {
    let mut bytes = events_of(target);
    bytes.extend_from_slice(&number.to_be_bytes());
    bytes
}

/// The prefix of the keys of all events for a target.
pub(crate) fn events_of(target: &EventTarget) -> Vec<u8> {
    of_target(EVENT, target)
}

fn of_target(table: u8, target: &EventTarget) -> Vec<u8> {
    let mut bytes = key(table, &[&[kind(target)]]);
    escape(target.name().as_bytes(), &mut bytes);
    bytes.extend_from_slice(&[0, 0]);
    bytes
}

/// Reads the number from the key of an event's row.
pub(crate) fn parse_event(row: &[u8]) -> Option<u64> {
    let (_, number) = unescape(row.get(2..)?)?;
    Some(u64::from_be_bytes(number.try_into().ok()?))
}

pub(crate) fn webhook(name: &str) -> Vec<u8> {
    key(WEBHOOK, &[name.as_bytes()])
}

/// The key range of a whole table.
pub(crate) fn all(table: &[u8]) -> (Vec<u8>, Vec<u8>) {
    (table.to_vec(), after(table))
}

pub(crate) const ALL_NODE_LABELS: &[u8] = &[NODE_LABELS];
pub(crate) const ALL_MAINTENANCE: &[u8] = &[MAINTENANCE];
pub(crate) const ALL_SESSIONS: &[u8] = &[SESSION];
pub(crate) const ALL_INVITATIONS: &[u8] = &[INVITATION];
pub(crate) const ALL_SCOPES: &[u8] = &[SCOPE];
pub(crate) const ALL_MISSING_BODIES: &[u8] = &[MISSING_BODY];
pub(crate) const ALL_PEERS: &[u8] = &[PEER];
pub(crate) const ALL_RETURN_REPORTS: &[u8] = &[RETURN_REPORT];
pub(crate) const ALL_TRASH: &[u8] = &[TRASH];
pub(crate) const ALL_NODES: &[u8] = &[NODE];
pub(crate) const ALL_REMOVED_NODES: &[u8] = &[REMOVED_NODE];
pub(crate) const ALL_DRIVES: &[u8] = &[DRIVE];
pub(crate) const ALL_TABLES: &[u8] = &[TABLE];
pub(crate) const ALL_USERS: &[u8] = &[USER];
pub(crate) const ALL_ACCESS_KEYS: &[u8] = &[ACCESS_KEY];
pub(crate) const ALL_BUCKET_IDS: &[u8] = &[BUCKET_ID];
pub(crate) const ALL_BUCKETS: &[u8] = &[BUCKET];
pub(crate) const ALL_CHUNKS: &[u8] = &[CHUNK];
pub(crate) const ALL_CHUNKS_AT_RISK: &[u8] = &[CHUNK_AT_RISK];
pub(crate) const ALL_QUEUES: &[u8] = &[QUEUE];
pub(crate) const ALL_WEBHOOKS: &[u8] = &[WEBHOOK];

/// The first key behind all keys that begin with `prefix`.
pub(crate) fn after(prefix: &[u8]) -> Vec<u8> {
    let mut bytes = prefix.to_vec();
    while let Some(last) = bytes.pop() {
        if last < u8::MAX {
            bytes.push(last + 1);
            break;
        }
    }
    bytes
}

/// Encodes an object key so that more can follow it: 00 becomes 00 FF, so that the end mark 00 00 sorts
/// before every longer key.
pub(crate) fn escape(object: &[u8], into: &mut Vec<u8>) {
    for &byte in object {
        into.push(byte);
        if byte == 0 {
            into.push(0xff);
        }
    }
}

/// Decodes an object key up to its end mark, and gives what follows the mark.
pub(crate) fn unescape(bytes: &[u8]) -> Option<(Vec<u8>, &[u8])> {
    let mut object = Vec::with_capacity(bytes.len());
    let mut rest = bytes;
    loop {
        match rest {
            [0, 0, tail @ ..] => return Some((object, tail)),
            [0, 0xff, tail @ ..] => {
                object.push(0);
                rest = tail;
            }
            [0, ..] | [] => return None,
            [byte, tail @ ..] => {
                object.push(*byte);
                rest = tail;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn object_key() -> impl Strategy<Value = Vec<u8>> {
        proptest::collection::vec(prop_oneof![Just(0u8), Just(1), Just(0xff), any::<u8>()], 0..8)
    }

    proptest! {
        #[test]
        fn version_rows_sort_by_key_then_newest_first(a in object_key(), b in object_key(), t in any::<(u64, u64)>()) {
            let order = |t| Order { time: HybridTime(t), ..Order::default() };
            let row = |key, time| version(VersionTable::Current, BucketId(7), key, order(time)).to_vec();
            let (ra, rb) = (row(&a, t.0), row(&b, t.1));
            prop_assert_eq!(parse_version(&ra), Some((a.clone(), order(t.0))));
            prop_assert_eq!(ra.cmp(&rb), a.cmp(&b).then(t.1.cmp(&t.0)));
        }

        #[test]
        fn the_bounds_of_a_prefix_hold_its_keys_alone(prefix in object_key(), object in object_key()) {
            let row = version(VersionTable::Other, BucketId(7), &object, Order::default()).to_vec();
            let from = versions_prefix(VersionTable::Other, BucketId(7), &prefix);
            let inside = from <= row && row < after(&from);
            prop_assert_eq!(inside, object.starts_with(&prefix));
            prop_assert_eq!(row < versions_after(VersionTable::Other, BucketId(7), &prefix), object <= prefix);
        }

        #[test]
        fn no_bytes_make_a_parser_panic(bytes in proptest::collection::vec(any::<u8>(), 0..64)) {
            let parsed = (parse_version(&bytes), parse_upload(&bytes), parse_part(&bytes), parse_chunk(&bytes), parse_garbage(&bytes));
            drop(parsed);
            drop((parse_queue(&bytes), parse_event(&bytes), parse_change(&bytes), parse_early_removal(&bytes)));
            drop(parse_trash(&bytes));
        }
    }
}

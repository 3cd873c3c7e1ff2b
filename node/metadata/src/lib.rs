//! The replicated state machine: `decide(command, view) -> writes + reply`.
//!
//! Commands come in batches from the log. [`execute`] turns a batch, and the rows that it reads, into
//! physical writes and one outcome for each command. Everything that a site knows (users, buckets, versions,
//! chunks, drives, sessions) is in rows of one ordered space; `docs/formats/metadata.md` describes their
//! bytes.
//!
//! Invariants:
//! - Pure. No clock, no randomness, no I/O; the same batch on the same rows gives the same writes on every
//!   node, for ever. Times and ids come in with the command.
//! - A mistake of a user is a [`Rejection`], which is a normal outcome. An [`ExecuteError`] means that this
//!   node must stop.
//! - A command that is sent again gets the same answer again.
//! - Only a [`Record`] is stored, and in the version that the site's format version allows.

pub mod accounts;
mod batch;
pub mod cache;
mod changes;
mod codec;
#[cfg(test)]
mod codec_tests;
mod command;
mod decide;
mod draft;
mod execute;
pub mod folders;
mod format_version;
pub mod hold;
pub mod imports;
pub mod keeping;
mod keys;
pub mod keys_ahead;
pub mod merge;
pub mod operations;
mod overlay;
pub mod placement;
mod query;
mod read_cache;
mod record;
pub mod remote_buckets;
pub mod rename;
pub mod replicas;
mod reply;
mod reply_type;
pub mod search;
pub mod shares;
mod site_clock;
pub mod stewards;
pub mod sync;
pub mod usage;
pub mod usual_homes;
mod view;

pub use batch::{Batch, Envelope, SEQUENCE_WINDOW};
pub use codec::{DecodeError, Record, Version, decode, encode, encode_single_version, postcard_cause};
pub use command::*;
pub use decide::chunk::MOVED_CHUNKS_MAX;
pub use decide::copies::REPLICATION_DOCUMENT_BYTES_MAX;
pub use decide::merger::COMPARED_VERSIONS_MAX;
pub use decide::young_files::{YOUNG_CONTENT_DEFAULT_S, YOUNG_CONTENT_S};
pub use draft::Draft;
pub use execute::{ExecuteError, Executed, WriteSet, execute};
pub use format_version::{FIRST_LEVEL, LEVEL};
pub use keys::is_about_site;
pub use query::{
    COPY_NOTES_MAX, COUNTED_CHANGES_MAX, ConflictVersion, Entry, EntryKind, HiddenVersion, Lag, LastChanges,
    ListPage, ListQuery, ListedObject, ListedPart, ListedUpload, ListedVersion, PartPage, PartPlace,
    Recipient, ReplacedVersion, UploadPage, UploadQuery, VersionPage, VersionQuery, acknowledged, all_trash,
    bucket, bucket_by_id, bucket_by_id_is_empty, bucket_document, bucket_name, buckets_from, buckets_of,
    changes_after, chunk, chunk_at, chunks_at_risk, chunks_from, chunks_of_write, completed_upload,
    conflicts, copy_note, copy_notes_for, copy_notes_from, current_version, directory_after, directory_of,
    directory_page, drives, entries, events, exchange, first_untaken, followed_directory, format_version,
    found_objects, garbage, garbage_of_write, has_conflict, has_keys, has_objects, hiding_markers,
    incoming_buckets, is_accepted_by, is_handed_over, is_incomplete, is_invited, is_searching, is_shared,
    keys_of_user, lacks_data, lag, last_directory_change, last_removed, last_session, last_start, list_files,
    list_files_within, list_folders, list_objects, list_parts, list_trash, list_uploads, list_versions,
    listed_range, losses, lost_sites, lost_versions, maintenance, missing_bodies, missing_body,
    missing_bytes, newest_version, node, node_labels, nodes, notification_rules, overlong_feeds, page, part,
    parts_of_upload, parts_within, paused_works, peers, places, progress, queue, queues, rebuild,
    recallable_versions, recovery, refusal_of_write, removed_nodes, replaced_versions, replication_document,
    return_reports, scope, session, sessions, settings, shared_keys, shared_with, shortened, site,
    site_clock, site_name, table, tables, target_users, trashed, trashed_at, unended_rebuild, upload,
    uploads_of_site, user, user_by_key, user_by_name, users, version, version_at, version_modified,
    versions_from, visit_trash, visit_versions, was_set_back, webhook, webhooks, whole_through,
};
pub use read_cache::ReadCache;
pub use record::{
    APPROVE_INCOMING, AccessKeyRecord, Acknowledged, Acl, Admission, Attributes, Body, Brake, BucketDocument,
    BucketRecord, Checksum, ChecksumAlgorithm, ChecksumKind, ChecksumType, ChunkRecord, ComparisonRecord,
    CompletedRecord, CopyNote, DefaultRetention, DirectoryItem, DriveRecord, ETag, Encryption,
    EncryptionMethod, Event, EventRecord, EventTarget, ExchangeRecord, Exchanged, FollowedDirectory,
    FormerKey, FoundObject, FoundShards, FoundWhat, Garbage, GarbageClass, GarbageItem, Grant, Grantee,
    IncomingBucket, Lineage, Lock, Loss, LossRecord, LostVersion, MTIME_METADATA, MergeState, MissingBody,
    MissingBytes, NamedBucket, NewSiteKey, NodeLabel, NodeLabels, NodeRecord, NotAVersionId,
    NotificationRule, ObjectAction, ObjectEvent, ObjectLock, Origin, OriginKind, OtherUsers, Ownership,
    PartRecord, PeerRecord, Permission, PublicAccessBlock, QueueRecord, RebuildRecord, RecoveryRecord,
    Renamed, Replication, ReplicationDocument, RequestIds, Retention, RetentionMode, RetentionPeriod,
    ReturnReport, RootKeyRecord, Scope, ScopeRecord, Seal, Seen, SentItem, SentVersion, SessionRecord,
    ShardException, SharedKeysRecord, SiteRecord, Software, TargetUsers, TrashPlace, TrashedVersion,
    UploadRecord, UserRecord, VersionId, VersionPlace, VersionRecord, VersionSummary, Versioning,
    VotePreference, WebhookRecord, WritingSites, parse_mtime,
};
pub use reply::{MalformedCommand, Outcome, Rejection, Reply};
pub use reply_type::{
    Accepted, CompletedUpload, Completion, Deleted, RenamedPage, ReplyType, StoredVersion, UnexpectedReply,
};
pub use site_clock::{ClockAgreement, ClockReading, SiteClock};
pub use view::{View, ViewError};

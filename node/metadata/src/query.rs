//! Reads records from the rows of a view, for other crates and for `decide`.

mod chunks;
mod copies;
mod directory;
mod entries;
mod lag;
mod listing;
mod losses;
mod notification;
mod progress;
mod rebuild;
mod recovery;
mod replication;
mod sharing;
mod topology;
mod trash;
mod uploads;
mod users;
mod version_rows;
mod versions;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_types::{BucketId, UserId};

use crate::codec::{Record, decode};
use crate::execute::ExecuteError;
use crate::keys::{self, VersionTable};
use crate::record::{BucketDocument, BucketRecord, SettingValue};
use crate::site_clock::SiteClock;
use crate::view::View;

pub use chunks::{chunk, chunk_at, chunks_at_risk, chunks_from, chunks_of_write, garbage, garbage_of_write};
pub use copies::{
    COPY_NOTES_MAX, copy_note, copy_notes_for, copy_notes_from, incoming_buckets, is_accepted_by,
    replication_document,
};
pub(crate) use copies::{accepting_sites, incoming_bucket};
pub use directory::{
    Recipient, directory_after, directory_of, directory_page, followed_directory, last_directory_change,
};
pub(crate) use directory::{
    account_item, accounts_and_tombstones, accounts_from, directory_changed_since, items_from,
};
pub use entries::{Entry, EntryKind, entries};
pub(crate) use lag::missing_sum;
pub use lag::{COUNTED_CHANGES_MAX, Lag, exchange, first_untaken, lag, missing_bytes, return_reports};
pub use listing::{
    ListPage, ListQuery, ListedObject, has_keys, list_files, list_files_within, list_folders, list_objects,
    listed_range,
};
pub use losses::{losses, lost_versions, recallable_versions};
pub(crate) use notification::{count_queues_of, waiting_of_bucket};
pub use notification::{events, notification_rules, queue, queues, target_users, webhook, webhooks};
pub use progress::LastChanges;
pub use rebuild::{found_objects, is_searching, rebuild, unended_rebuild};
pub(crate) use recovery::{gap_around, number_gaps, unknown_change};
pub use recovery::{is_incomplete, last_start, recovery, was_set_back};
pub use replication::{
    acknowledged, changes_after, is_invited, lacks_data, lost_sites, missing_bodies, missing_body,
    overlong_feeds, page, peers, scope, shared_with, shortened, site_name, version_at, whole_through,
};
pub(crate) use replication::{
    bucket_scopes, changes_through, conflicts_of, count_changes, early_removals_covered, has_peers,
    invitations, places_between, visit_between,
};
pub(crate) use sharing::conflicts_beside;
pub use sharing::{
    ConflictVersion, conflicts, has_conflict, has_objects, is_handed_over, is_shared, refusal_of_write,
};
pub use topology::{
    drives, format_version, last_session, maintenance, node, node_labels, nodes, removed_nodes, session,
    sessions, shared_keys, site, table, tables,
};
pub(crate) use topology::{last_table, mapped_drive};
pub use trash::{
    HiddenVersion, ReplacedVersion, all_trash, hiding_markers, last_removed, list_trash, replaced_versions,
    trashed, trashed_at, visit_trash,
};
pub use uploads::{
    ListedPart, ListedUpload, PartPage, PartPlace, UploadPage, UploadQuery, completed_upload, list_parts,
    list_uploads, part, parts_of_upload, parts_within, upload, uploads_of_site,
};
pub use users::{keys_of_user, user, user_by_key, user_by_name, users};
pub(crate) use version_rows::{each_version, newest_in};
pub use versions::{
    ListedVersion, VersionPage, VersionQuery, current_version, list_versions, newest_version, places,
    version, version_modified, versions_from, visit_versions,
};
pub(crate) use versions::{has_versions, version_of};

pub(crate) type Found<T> = Result<T, ExecuteError>;

pub(crate) fn get<R: Record>(view: &dyn View, key: &[u8]) -> Found<Option<R>> {
    match view.get(key)? {
        Some(bytes) => Ok(Some(decode(&bytes)?)),
        None => Ok(None),
    }
}

/// Visits the rows of a range in order, until `visit` fails or breaks off.
pub(crate) fn each(
    view: &dyn View,
    (from, to): (Vec<u8>, Vec<u8>),
    mut visit: impl FnMut(&[u8], &[u8]) -> Found<ControlFlow<()>>,
) -> Found<()> {
    let mut result = Ok(());
    view.scan(&from, &to, &mut |key, value| match visit(key, value) {
        Ok(flow) => flow,
        Err(error) => {
            result = Err(error);
            ControlFlow::Break(())
        }
    })?;
    result
}

/// Decodes up to `max` records of a range, each with what `parse` makes of its key.
pub(crate) fn records<K, R: Record>(
    view: &dyn View,
    range: (Vec<u8>, Vec<u8>),
    max: usize,
    parse: impl Fn(&[u8]) -> Option<K>,
) -> Found<Vec<(K, R)>> {
    let mut found = Vec::new();
    if max > 0 {
        each(view, range, |key, value| {
            found.push((parse(key).ok_or(ExecuteError::Key { what: R::NAME })?, decode(value)?));
            Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
    }
    Ok(found)
}

/// The bucket whose id follows the table byte of a key.
pub(crate) fn bucket_of_row(row: &[u8]) -> Found<BucketId> {
    let id = row.get(1..).and_then(<[u8]>::first_chunk).ok_or(ExecuteError::Key { what: "bucket" })?;
    Ok(BucketId(u64::from_be_bytes(*id)))
}

/// The buckets in a table that has at most one record for each.
pub(crate) fn buckets_in(view: &dyn View, table: u8) -> Found<Vec<BucketId>> {
    let mut found = Vec::new();
    each(view, keys::all(&[table]), |row, _| {
        found.push(bucket_of_row(row)?);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(found)
}

/// Reads a big-endian number that follows the table byte of a key.
fn number<const N: usize>(what: &'static str, key: &[u8]) -> Found<[u8; N]> {
    key.get(1..).and_then(|rest| rest.try_into().ok()).ok_or(ExecuteError::Key { what })
}

/// The clock of the site.
///
/// # Errors
/// Rows cannot be read.
pub fn site_clock(view: &dyn View) -> Found<SiteClock> {
    Ok(get(view, keys::CLOCK)?.unwrap_or_default())
}

/// Finds a bucket by its name.
///
/// # Errors
/// Rows cannot be read.
pub fn bucket(view: &dyn View, name: &str) -> Found<Option<BucketRecord>> {
    get(view, &keys::bucket(name))
}

/// The name of the bucket with this id.
///
/// # Errors
/// Rows cannot be read.
pub fn bucket_name(view: &dyn View, id: BucketId) -> Found<Option<String>> {
    let Some(name) = view.get(&keys::bucket_id(id))? else { return Ok(None) };
    let name = std::str::from_utf8(&name).map_err(|_| ExecuteError::Key { what: "bucket" })?;
    Ok(Some(name.to_owned()))
}

/// Finds a bucket by its id.
///
/// # Errors
/// Rows cannot be read.
pub fn bucket_by_id(view: &dyn View, id: BucketId) -> Found<Option<BucketRecord>> {
    match bucket_name(view, id)? {
        Some(name) => bucket(view, &name),
        None => Ok(None),
    }
}

/// A document of a bucket.
///
/// # Errors
/// Rows cannot be read.
pub fn bucket_document(view: &dyn View, id: BucketId, document: BucketDocument) -> Found<Option<Bytes>> {
    let mut text: Option<Vec<u8>> = None;
    each(view, keys::all(&keys::bucket_document(id, document)), |_, page| {
        text.get_or_insert_default().extend_from_slice(page);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(text.map(Bytes::from))
}

/// Up to `max` buckets behind the name `after`, in order of name.
///
/// # Errors
/// Rows cannot be read.
pub fn buckets_from(view: &dyn View, after: &str, max: usize) -> Found<Vec<(String, BucketRecord)>> {
    let (first, end) = keys::all(keys::ALL_BUCKETS);
    let from = if after.is_empty() { first } else { [&keys::bucket(after), &[0][..]].concat() };
    let mut found = Vec::new();
    if max > 0 {
        each(view, (from, end), |key, value| {
            let name = std::str::from_utf8(&key[1..]).map_err(|_| ExecuteError::Key { what: "bucket" })?;
            found.push((name.to_owned(), decode(value)?));
            Ok(if found.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
    }
    Ok(found)
}

/// How far a background work has come, in the work's own format; none if it has noted nothing.
///
/// # Errors
/// Rows cannot be read.
pub fn progress(view: &dyn View, work: &str) -> Found<Option<Bytes>> {
    Ok(view.get(&keys::progress(work))?)
}

/// The settings of the site that operators gave another value than the default, by name.
///
/// # Errors
/// Rows cannot be read.
pub fn settings(view: &dyn View) -> Found<BTreeMap<String, u64>> {
    let mut all = BTreeMap::new();
    each(view, keys::all(&keys::setting("")), |key, value| {
        let name = std::str::from_utf8(&key[1..]).map_err(|_| ExecuteError::Key { what: "setting" })?;
        all.insert(name.to_owned(), decode::<SettingValue>(value)?.0);
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(all)
}

/// The names of the background works that operators paused.
///
/// # Errors
/// Rows cannot be read.
pub fn paused_works(view: &dyn View) -> Found<BTreeSet<String>> {
    let mut names = BTreeSet::new();
    each(view, keys::all(&keys::paused_work("")), |key, _| {
        let name = std::str::from_utf8(&key[1..]).map_err(|_| ExecuteError::Key { what: "paused job" })?;
        names.insert(name.to_owned());
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(names)
}

/// The first `max` buckets of a user, by name.
///
/// # Errors
/// Rows cannot be read.
pub fn buckets_of(view: &dyn View, user: UserId, max: usize) -> Found<Vec<(String, BucketRecord)>> {
    let prefix = keys::buckets_of_user(user);
    let mut names = Vec::new();
    if max > 0 {
        each(view, keys::all(&prefix), |key, _| {
            let name = std::str::from_utf8(&key[prefix.len()..])
                .map_err(|_| ExecuteError::Key { what: "bucket" })?;
            names.push(name.to_owned());
            Ok(if names.len() < max { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
        })?;
    }
    let mut buckets = Vec::with_capacity(names.len());
    for name in names {
        if let Some(record) = bucket(view, &name)? {
            buckets.push((name, record));
        }
    }
    Ok(buckets)
}

/// Whether a bucket holds no version at all.
///
/// # Errors
/// Rows cannot be read.
pub fn bucket_by_id_is_empty(view: &dyn View, id: BucketId) -> Found<bool> {
    let mut empty = true;
    each_version(view, keys::all(&keys::versions_prefix(VersionTable::Current, id, &[])), |_, _| {
        empty = false;
        Ok(ControlFlow::Break(()))
    })?;
    Ok(empty)
}

//! Tells other sites that a folder was renamed or deleted, so that they move or remove their own folder records.
//!
//! An event travels in the feed as a version that does not exist, under a key that is not UTF-8. Earlier releases
//! ignore such a version. A site that misses an event keeps the old folder, empty, which loses nothing.

use bytes::Bytes;
use mucura_types::Order;

use super::ids::{move_ids, remove_empty};
use super::subfolders::may_be_known;
use crate::accounts::is_shared_path;
use crate::command::TakeChanges;
use crate::keys;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::{BucketRecord, ChangeRecord, Replication, Scope, SentVersion, TouchedKey};
use crate::site_clock::Stamps;
use crate::sync::FORMAT_VERSION;

/// Stands before each path of an event.
const SEPARATOR: u8 = 0xff;

pub(crate) fn is_event(sent: &SentVersion) -> bool {
    sent.key.first() == Some(&SEPARATOR)
}

/// Adds an event to the feed. It has one path for a deletion, and the old and the new path for a rename.
pub(crate) fn publish(bucket: &BucketRecord, paths: &[&[u8]], stamps: &mut Stamps, rows: &Overlay<'_>) {
    if rows.format_version() < FORMAT_VERSION
        || !bucket.replication.as_ref().is_some_and(Replication::has_peers)
    {
        return;
    }
    let key: Bytes = paths.iter().flat_map(|path| [&SEPARATOR].into_iter().chain(*path)).copied().collect();
    let order = Order { time: stamps.time(), site: stamps.site(), sequence: stamps.end_change() };
    let keys = vec![TouchedKey { key, versions: vec![(order, Vec::new())] }];
    let change = ChangeRecord { at: stamps.timestamp(), bytes: 0, by_rule: false, keys, renamed: None };
    rows.put(keys::change(Scope::Bucket(bucket.id), order.sequence), &change);
}

/// Makes a change without any effect, which other sites reach through the feed.
pub(crate) fn publish_empty(bucket: &BucketRecord, stamps: &mut Stamps, rows: &Overlay<'_>) -> Dot {
    let dot = stamps.dot();
    publish(bucket, &[&[]], stamps, rows);
    stamps.go_on_after(dot.sequence);
    dot
}

/// Applies the new events among another site's changes, whose versions the folder records in `after` already count.
/// Each event takes one step, so the deepest folders of a very large tree keep their records until these expire.
pub(crate) fn apply(
    take: &TakeChanges,
    stamps: &mut Stamps,
    before: &Overlay<'_>,
    after: &Overlay<'_>,
) -> Found<()> {
    let mut events: Vec<_> = take.changes.versions.iter().filter(|sent| is_event(sent)).collect();
    if events.is_empty() || after.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let Some(bucket) = query::bucket_by_id(after, take.bucket)? else { return Ok(()) };
    let applied = query::scope(before, Scope::Bucket(take.bucket))?.context.last(take.from);
    events.retain(|event| event.order.sequence > applied);
    events.sort_by_key(|event| event.order.sequence);
    for event in events {
        let paths: Vec<&[u8]> = event.key.split(|byte| *byte == SEPARATOR).skip(1).collect();
        match paths[..] {
            _ if !paths.iter().all(|path| path.ends_with(b"/")) => {}
            [path] => drop(remove_empty(take.bucket, path, stamps, after)?),
            // A sync client may know the destination already, and would take the source for deleted.
            [from, to] if may_be_known(before, take.bucket, [from, to])? => {}
            // This site has written into the folder meanwhile, so for its clients the folder has not moved.
            [from, _] if query::has_keys(after, take.bucket, from)? => {}
            // A share that has not followed yet would seem to have lost its subfolders.
            [from, _]
                if is_shared_path(after, &bucket, &String::from_utf8_lossy(from), stamps.timestamp())? => {}
            [from, to] if !from.starts_with(to) && !to.starts_with(from) => {
                move_ids(take.bucket, [from, to], &[], stamps, after)?;
            }
            _ => {}
        }
    }
    Ok(())
}

//! Keeps shares and links with the folder or file that they belong to, below format version 15. From then on
//! [`crate::shares`] does that, and writes these places only for older sites.
//!
//! A site writes only its own entries, so it records the new place of a share in an entry of the same name beside it.
//! The newest of these counts. It also rewrites a share of its own, for linked sites that cannot read places yet.

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_types::{Timestamp, UserId};

use super::decide::write;
use super::entry::{Entry, EntryId, EntryRecord, Kind, StoredEntry};
use super::query::{entries_named, entries_of, stored};
use super::value::{Share, SharePlace, Value};
use crate::command::Links;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::record::BucketRecord;
use crate::rename::FolderRename;
use crate::site_clock::Stamps;
use crate::view::View;

/// The steps by which an editor saves a file follow each other within this time.
const SAVE_MS: u64 = 120_000;

/// Where the share with this subject and name is now, and the version of the entry that says so.
pub fn share_place(view: &dyn View, subject: UserId, name: &str, share: &Share) -> Found<(SharePlace, u64)> {
    let entries = entries_named(view, subject, Kind::SharePlace, name)?;
    let newest = entries.into_iter().max_by_key(|entry| (entry.record.version, entry.id.author));
    Ok(match newest.map(|entry| entry.record) {
        Some(EntryRecord { value: Some(Value::SharePlace(place)), version, .. }) => (place, version),
        _ => (SharePlace { path: share.path.clone(), expires: share.expires, ended: None, former: None }, 0),
    })
}

/// A share or link that is neither revoked nor expired. It may have ended with its folder or file.
struct Placed {
    id: EntryId,
    place: SharePlace,
    version: u64,
}

fn shares_of(view: &dyn View, bucket: &BucketRecord, now: Timestamp) -> Found<Vec<Placed>> {
    let mut by_name = BTreeMap::new();
    for Entry { id, record } in entries_of(view, bucket.owner, Kind::Share)? {
        match record.value {
            Some(Value::Share(share)) => drop(by_name.entry(id.name.clone()).or_insert(Some((id, share)))),
            _ => drop(by_name.insert(id.name, None)),
        }
    }
    let mut found = Vec::new();
    for (id, share) in by_name.into_values().flatten().filter(|(_, share)| share.bucket == bucket.id) {
        let (place, version) = share_place(view, id.subject, &id.name, &share)?;
        if place.expires.is_none_or(|expires| now < expires) {
            found.push(Placed { id, place, version });
        }
    }
    Ok(found)
}

/// Whether a share or link that is in force has this path, or lies below it if it is a folder.
pub fn is_shared_path(view: &dyn View, bucket: &BucketRecord, path: &str, now: Timestamp) -> Found<bool> {
    if query::format_version(view)? >= crate::shares::FORMAT_VERSION {
        return crate::shares::ShareSet::has_share_within(view, bucket, path);
    }
    let is_at =
        |place: &SharePlace| place.path == path || (path.ends_with('/') && place.path.starts_with(path));
    Ok(shares_of(view, bucket, now)?.iter().any(|it| it.place.ended.is_none() && is_at(&it.place)))
}

impl Placed {
    fn is_below(&self, prefix: &[u8]) -> bool {
        self.place.ended.is_none() && self.place.path.as_bytes().starts_with(prefix)
    }

    /// Moves the share. `None` ends it, as does a path that no share can have.
    fn move_to(self, path: Option<&[u8]>, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
        let (now, old) = (stamps.timestamp(), self.place.clone());
        let place = match path.and_then(|path| std::str::from_utf8(path).ok()) {
            Some(path) => {
                SharePlace { path: path.to_owned(), ended: None, former: Some((old.path, now)), ..old }
            }
            None => SharePlace { ended: Some(now), former: None, ..old },
        };
        self.store(place, stamps, rows)
    }

    /// Puts a link back at the path of a file that an editor has saved.
    fn return_to(self, path: &[u8], stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
        let path = String::from_utf8_lossy(path).into_owned();
        let place = SharePlace { path, ended: None, former: None, expires: self.place.expires };
        self.store(place, stamps, rows)
    }

    fn store(self, place: SharePlace, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
        let version = self.version.saturating_add(1).max(stamps.timestamp().0);
        store_place(&self.id, place, version, stamps, rows)
    }

    /// The path from which the link was moved or at which it ended, if that was only a moment ago.
    fn recent_path(&self, now: Timestamp) -> Option<&[u8]> {
        let SharePlace { path, ended, former, .. } = &self.place;
        let (path, at) = ended.map(|at| (path, at)).or(former.as_ref().map(|(path, at)| (path, *at)))?;
        (now.since_ms(at) <= SAVE_MS).then_some(path.as_bytes())
    }
}

/// Writes the place of a share, and rewrites the share if it is this site's own.
pub(crate) fn store_place(
    of_share: &EntryId,
    place: SharePlace,
    version: u64,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let (position, now) = (stamps.end_change(), stamps.timestamp());
    if of_share.author == stamps.site()
        && let Some(old) = stored(rows, of_share)?
        && let Some(Value::Share(share)) = &old.record.value
    {
        let record = EntryRecord {
            version: old.record.version.saturating_add(1).max(now.0),
            change: position,
            value: Some(Value::Share(place.for_older_sites(share))),
            ..old.record.clone()
        };
        write(of_share, Some(&old), &StoredEntry { record, position }, rows);
    }
    let id = EntryId::new(stamps.site(), of_share.subject, Kind::SharePlace, &of_share.name);
    let record = EntryRecord {
        version,
        change: position,
        keep_until: place.expires,
        value: Some(Value::SharePlace(place)),
        sealed_secret: Bytes::new(),
    };
    write(&id, stored(rows, &id)?.as_ref(), &StoredEntry { record, position }, rows);
    Ok(())
}

/// Moves the shares and links in a folder to its new name, or ends them. Returns whether there were any.
pub(crate) fn move_shares(
    bucket: &BucketRecord,
    rename: &FolderRename,
    follow: bool,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<bool> {
    let mut shares = shares_of(rows, bucket, stamps.timestamp())?;
    shares.retain(|share| share.is_below(&rename.from));
    let has_shares = !shares.is_empty();
    for share in shares {
        let path = follow.then(|| rename.new_key(share.place.path.as_bytes()));
        share.move_to(path.as_deref(), stamps, rows)?;
    }
    Ok(has_shares)
}

/// Ends the shares and links in a deleted folder. Those whose files could not be deleted stay.
pub(crate) fn end_empty_shares(
    bucket: &BucketRecord,
    prefix: &[u8],
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    for share in shares_of(rows, bucket, stamps.timestamp())?.into_iter().filter(|it| it.is_below(prefix)) {
        let path = share.place.path.as_bytes();
        let exists = match path.ends_with(b"/") {
            true => query::has_keys(rows, bucket.id, path)?,
            false => query::current_version(rows, bucket.id, path)?.is_some(),
        };
        if !exists {
            share.move_to(None, stamps, rows)?;
        }
    }
    Ok(())
}

/// What has happened to a file.
#[derive(Clone, Copy)]
pub(crate) enum FileEvent<'a> {
    Renamed { to: &'a [u8], written: Timestamp, links: Links },
    Deleted,
}

/// Moves or ends the links of the file at `key`.
///
/// Editors save a file by renaming it to a backup or deleting it, and then writing or renaming a new file to its name.
/// Its links belong to that new file.
pub(crate) fn update_links(
    bucket: &BucketRecord,
    key: &[u8],
    event: FileEvent<'_>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Found<()> {
    let now = stamps.timestamp();
    for link in shares_of(rows, bucket, now)? {
        let is_of_file = link.place.ended.is_none() && link.place.path.as_bytes() == key;
        let recent = link.recent_path(now).map(<[u8]>::to_vec);
        match event {
            FileEvent::Renamed { to, links, .. } if is_of_file => match links {
                Links::FollowUnlessSaved if to.strip_suffix(b"~") == Some(key) => {}
                Links::Follow | Links::FollowUnlessSaved | Links::ByClient(_) => {
                    link.move_to(Some(to), stamps, rows)?
                }
                Links::End => link.move_to(None, stamps, rows)?,
            },
            FileEvent::Renamed { to, written, links: Links::FollowUnlessSaved }
                if recent.as_deref() == Some(to) && now.since_ms(written) <= SAVE_MS =>
            {
                link.return_to(to, stamps, rows)?;
            }
            FileEvent::Deleted if is_of_file => match recent {
                Some(path) if query::current_version(rows, bucket.id, &path)?.is_some() => {
                    link.return_to(&path, stamps, rows)?;
                }
                _ => link.move_to(None, stamps, rows)?,
            },
            FileEvent::Renamed { .. } | FileEvent::Deleted => {}
        }
    }
    Ok(())
}

/// Puts a share or link back in force that has ended with its folder or file.
pub(super) fn reinstate(subject: UserId, name: &str, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
    for Entry { id, record } in entries_named(rows, subject, Kind::Share, name)? {
        if let Some(Value::Share(share)) = &record.value {
            let (place, version) = share_place(rows, subject, name, share)?;
            let path = place.path.clone();
            return Placed { id, place, version }.return_to(path.as_bytes(), stamps, rows);
        }
    }
    Ok(())
}

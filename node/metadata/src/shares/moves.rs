//! Moves and ends shares when this site renames or deletes their folder or file.

use bytes::Bytes;
use mucura_types::Timestamp;

use super::FORMAT_VERSION;
use super::anchor::Suspension;
use super::departures::{self, Departure, DepartureKind};
use super::place::{Progress, covers};
use super::saves::{Save, is_kept_backup};
use super::set::{Position, ShareSet, Tracked};
use crate::command::{ClientId, Links};
use crate::folders::events;
use crate::merge::Dot;
use crate::overlay::Overlay;
use crate::query::{self, Found};
use crate::rename::FolderRename;
use crate::site_clock::Stamps;

/// A file that this site has just renamed or deleted.
pub(crate) struct FileDeparture<'a> {
    pub(crate) from: &'a [u8],
    pub(crate) to: Option<&'a [u8]>,
    pub(crate) links: Links,
    /// The change of a rename. Otherwise the departure needs a record of its own in the feed.
    pub(crate) change: Option<Dot>,
}

impl FileDeparture<'_> {
    /// The client, if this can be a step by which an editor saves the file.
    fn editor(&self) -> Option<ClientId> {
        match self.links {
            Links::ByClient(client) if self.to.is_none_or(|to| folder_of(to) == folder_of(self.from)) => {
                Some(client)
            }
            _ => None,
        }
    }
}

fn folder_of(key: &[u8]) -> Option<&[u8]> {
    key.get(..key.iter().rposition(|byte| *byte == b'/')?)
}

impl ShareSet<'_> {
    /// Moves the shares in a folder to its new name, or ends them. Returns whether there were any.
    pub(crate) fn follow_folder(
        &mut self,
        rename: &FolderRename,
        may_follow: bool,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<bool> {
        let mut has_shares = false;
        for share in self.active().filter(|share| covers(&rename.from, share.place.path.as_bytes())) {
            has_shares = true;
            if !may_follow {
                share.end(None, stamps, rows)?;
            } else if share.is_in_force() {
                let path = rename.new_key(share.place.path.as_bytes());
                share.put_at(Position::moved(&path, stamps.dot(), stamps), stamps, rows)?;
            }
        }
        Ok(has_shares)
    }

    pub(crate) fn note_folder_rename(
        &mut self,
        rename: &FolderRename,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        if rows.format_version() < FORMAT_VERSION {
            return Ok(());
        }
        let dot = events::publish_empty(self.bucket, stamps, rows);
        self.depart(dot, &rename.from, Some(&rename.to), stamps, rows)
    }

    /// Ends the shares in a deleted folder. Those whose files could not be deleted stay.
    pub(crate) fn note_folder_deletion(
        &mut self,
        path: &[u8],
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        let dot = events::publish_empty(self.bucket, stamps, rows);
        for share in self.active().filter(|share| covers(path, share.place.path.as_bytes())) {
            if !share.has_files(rows)? {
                share.end(None, stamps, rows)?;
            } else if share.is_in_force() {
                share.put_at(share.position(stamps, rows)?, stamps, rows)?;
            }
        }
        self.depart(dot, path, None, stamps, rows)
    }

    pub(crate) fn note_file(
        &mut self,
        file: &FileDeparture<'_>,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        let dot = file.change.unwrap_or_else(|| events::publish_empty(self.bucket, stamps, rows));
        for share in &mut self.shares {
            let is_of_file = share.place.end.is_none() && share.place.path.as_bytes() == file.from;
            if let Some(position) = share.completed_save(file, is_of_file, stamps.timestamp(), rows)? {
                share.put_at(position, stamps, rows)?;
            } else if is_of_file && share.is_in_force() {
                share.follow_file(file, stamps, rows)?;
            } else if file.editor().is_none()
                && share.save().is_some_and(|save| save.position.path.as_bytes() == file.from)
            {
                // Another file has had the name since, and no editor has removed it.
                share.set_check(Progress::Complete, None, stamps, rows);
            }
        }
        let begins_save =
            || self.shares.iter().any(|share| share.save_by_deletion(stamps.timestamp()).is_some());
        if file.to.map_or_else(begins_save, |to| is_kept_backup(to, file.from)) {
            self.index_saves(stamps.timestamp(), rows)?;
        }
        self.depart(dot, file.from, file.to, stamps, rows)
    }

    /// Records that this command has made an old version of `key` current without giving it a new dot.
    pub(crate) fn note_uncovered(
        &mut self,
        key: &[u8],
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        if rows.format_version() < FORMAT_VERSION {
            return Ok(());
        }
        let served = self.shares.iter().filter(|share| share.is_in_force() && share.place.covers(key));
        let known = served.filter_map(|share| share.place.opening.change).collect();
        let (dot, kind) =
            (stamps.dot(), DepartureKind::Uncovered { key: Bytes::copy_from_slice(key), known });
        let departure = Departure { dot, path: Bytes::new(), at: stamps.timestamp(), kind };
        self.apply_departure(&departure, stamps, rows)?;
        departures::add(self.bucket, departure, dot.sequence, stamps, rows).map(drop)
    }

    /// Suspends the shares of a folder that did not exist at the time to which its last file has just returned.
    pub(crate) fn note_undone_rename(
        &mut self,
        from: &[u8],
        since: Timestamp,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        for share in self.active().filter(|share| share.place.covers(from) && share.place.opening.at >= since)
        {
            if !share.has_files(rows)? {
                share.suspend(Suspension::Departed, stamps, rows)?;
            }
        }
        Ok(())
    }

    /// Suspends the shares that have neither followed a departure nor stayed on purpose. A save cannot be completed in
    /// another folder of the same name.
    pub(super) fn apply_departure(
        &mut self,
        departure: &Departure,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        let is_in_folder = |save: &Save| {
            let path = save.position.path.as_bytes();
            let is_destination = matches!(&departure.kind, DepartureKind::Renamed(to) if covers(to, path));
            departure.path.ends_with(b"/") && (is_destination || covers(&departure.path, path))
        };
        for share in &mut self.shares {
            if share.save().is_some_and(is_in_folder) {
                share.set_check(Progress::Complete, None, stamps, rows);
            }
        }
        self.suspend_if(departure.reason(), |share| departure.displaces(&share.place), stamps, rows)
    }

    /// Applies and records a departure of this site.
    fn depart(
        &mut self,
        dot: Dot,
        path: &[u8],
        to: Option<&[u8]>,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        let kind = to.map_or(DepartureKind::Deleted, |to| DepartureKind::Renamed(Bytes::copy_from_slice(to)));
        let departure = Departure { dot, path: Bytes::copy_from_slice(path), at: stamps.timestamp(), kind };
        self.apply_departure(&departure, stamps, rows)?;
        // At a single site only restores read departures, and only those of folders.
        if path.ends_with(b"/") || self.bucket.replication.is_some() {
            departures::add(self.bucket, departure, dot.sequence, stamps, rows)?;
        }
        Ok(())
    }
}

impl Tracked<'_> {
    pub(super) fn has_files(&self, rows: &Overlay<'_>) -> Found<bool> {
        let (bucket, path) = (self.bucket.id, self.place.path.as_bytes());
        match path.ends_with(b"/") {
            true => query::has_keys(rows, bucket, path),
            false => Ok(query::current_version(rows, bucket, path)?.is_some()),
        }
    }

    fn follow_file(
        &mut self,
        file: &FileDeparture<'_>,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        let position = self.position(stamps, rows)?;
        let save =
            file.editor().map(|client| Save { client, at: stamps.timestamp(), position: position.clone() });
        match file.to.filter(|_| file.links != Links::End) {
            Some(to) if let Some((order, _)) = query::current_version(rows, self.bucket.id, to)? => {
                self.put_at(Position::moved(to, Dot::of(order), stamps), stamps, rows)?;
            }
            _ => self.end(None, stamps, rows)?,
        }
        self.set_check(Progress::Complete, save, stamps, rows);
        Ok(())
    }
}

//! Reads the shares of a bucket for one command, and writes their anchors.

use std::collections::BTreeMap;

use mucura_types::{BucketId, Order, PlantedBug, UserId, is_planted};

use super::anchor::{Anchor, End, Opening, Suspension};
use super::history::CurrentFile;
use super::place::{Check, Place, Progress};
use super::saves::Save;
use super::{FORMAT_VERSION, departures, idle, keys};
use crate::accounts::{self, Entry, EntryId, Kind, Share, SharePlace, Value, entries_named, entries_of};
use crate::decide::Decided;
use crate::folders::events;
use crate::merge::{Context, Dot};
use crate::overlay::Overlay;
use crate::query::{self, Found, ListQuery, get};
use crate::record::{BucketRecord, Scope, VersionRecord};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::view::View;

/// How many keys of a folder are read to find its oldest version.
const BIRTH_KEYS: usize = 1000;

/// The shares and links of a bucket's folders and files that are not revoked. It is empty below format version 15.
pub(crate) struct ShareSet<'a> {
    pub(super) bucket: &'a BucketRecord,
    pub(super) shares: Vec<Tracked<'a>>,
}

pub(super) struct Tracked<'a> {
    pub(super) bucket: &'a BucketRecord,
    name: String,
    /// `None` while only the anchor has arrived from another site.
    entry: Option<EntryId>,
    pub(super) place: Place,
    pub(super) check: Option<Check>,
}

/// What an anchor says about the versions that belong to the share.
#[derive(Clone, Debug, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub(super) struct Position {
    pub(super) path: String,
    pub(super) opening: Opening,
    pub(super) birth: Option<Dot>,
}

impl Position {
    /// Shares what is at the path now.
    fn confirmed(bucket: BucketId, path: &str, stamps: &Stamps, view: &dyn View) -> Found<Self> {
        let oldest = if path.ends_with('/') {
            let query = ListQuery { prefix: path.to_owned().into(), max: BIRTH_KEYS, ..ListQuery::default() };
            query::list_objects(view, bucket, &query)?.objects.iter().map(|object| object.order).min()
        } else {
            query::current_version(view, bucket, path.as_bytes())?.map(|(order, _)| order)
        };
        let opening = Opening { change: Some(stamps.dot()), at: stamps.timestamp(), has_moved: false };
        Ok(Self { path: path.to_owned(), opening, birth: oldest.map(Dot::of) })
    }

    /// Shares only what comes to the path with `change` or after it.
    pub(super) fn moved(path: &[u8], change: Dot, stamps: &Stamps) -> Self {
        let opening = Opening { change: Some(change), at: stamps.timestamp(), has_moved: true };
        Self { path: String::from_utf8_lossy(path).into_owned(), opening, birth: None }
    }
}

/// The changes of a bucket that this site has applied, including its own up to `dot`.
pub(super) fn applied(view: &dyn View, bucket: BucketId, dot: Dot) -> Found<Context> {
    let mut context = query::scope(view, Scope::Bucket(bucket))?.context;
    context.raise(dot.site, dot.sequence);
    Ok(context)
}

/// As [`applied`], but without the positions in which other sites have not changed the bucket.
fn basis(view: &dyn View, bucket: BucketId, dot: Dot) -> Found<Context> {
    let mut basis = Context::default();
    for (site, position) in applied(view, bucket, dot)?.iter() {
        basis.raise(site, idle::last_change(view, bucket, site, position)?);
    }
    Ok(basis)
}

fn share_among(entries: &[Entry]) -> Option<(&EntryId, &Share)> {
    entries.iter().find_map(|entry| match entry.value() {
        Some(Value::Share(share)) => Some((&entry.id, share)),
        _ => None,
    })
}

const KINDS: [Kind; 3] = [Kind::Share, Kind::SharePlace, Kind::ShareAnchor];

impl<'a> ShareSet<'a> {
    pub(crate) fn load(bucket: &'a BucketRecord, rows: &Overlay<'_>) -> Found<Self> {
        let is_enabled = rows.format_version() >= FORMAT_VERSION;
        if is_enabled { Self::read(bucket, rows) } else { Ok(Self { bucket, shares: Vec::new() }) }
    }

    pub(super) fn read(bucket: &'a BucketRecord, view: &dyn View) -> Found<Self> {
        let mut by_name: BTreeMap<String, Vec<Entry>> = BTreeMap::new();
        // A detached copy serves no shares, and must not suspend those of its former home site.
        for kind in KINDS.into_iter().filter(|_| !bucket.is_detached()) {
            for entry in entries_of(view, bucket.owner, kind)? {
                by_name.entry(entry.id.name.clone()).or_default().push(entry);
            }
        }
        let mut shares = Vec::new();
        for (name, entries) in by_name {
            shares.extend(Tracked::of(bucket, name, &entries, view)?);
        }
        Ok(Self { bucket, shares })
    }

    /// Whether a share that has not ended is at this path, or below it if it is a folder.
    pub(crate) fn has_share_within(view: &dyn View, bucket: &'a BucketRecord, path: &str) -> Found<bool> {
        Ok(Self::read(bucket, view)?
            .active()
            .any(|share| super::covers(path.as_bytes(), share.place.path.as_bytes())))
    }

    pub(super) fn active(&mut self) -> impl Iterator<Item = &mut Tracked<'a>> {
        self.shares.iter_mut().filter(|share| share.place.end.is_none())
    }

    pub(super) fn suspend_if(
        &mut self,
        reason: Suspension,
        is_affected: impl Fn(&Tracked<'_>) -> bool,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        self.active()
            .filter(|share| is_affected(share))
            .try_for_each(|share| share.suspend(reason, stamps, rows))
    }

    /// Checks a version that is about to be written again at `to`, where it would count as put into the share.
    pub(crate) fn check_source(
        &mut self,
        [from, to]: [&[u8]; 2],
        version: (Order, &VersionRecord),
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        if is_planted(PlantedBug::ShareSkipsSourceCheck) {
            return Ok(());
        }
        let is_foreign =
            |it: &Tracked<'_>| it.place.covers(from) && it.place.covers(to) && !it.place.includes(version);
        self.suspend_if(Suspension::ForeignFile, is_foreign, stamps, rows)
    }

    /// As [`Self::check_source`] for an old version. The maker of a share did not see it, and may have deleted or moved
    /// its file before, so only the shares that open it already stay in force.
    pub(crate) fn check_old_source(
        &mut self,
        [from, to]: [&[u8]; 2],
        version: (Order, &VersionRecord),
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        let current = CurrentFile::read(rows, self.bucket.id, from)?;
        let is_new = |Tracked { place, .. }: &Tracked<'_>| {
            place.covers(to)
                && !(place.covers(from) && place.includes(version) && place.opening.opens(version, current))
        };
        self.suspend_if(Suspension::ForeignFile, is_new, stamps, rows)
    }

    /// Suspends the shares that are newer than `version`, because a loss brings back that version or the one below it.
    pub(crate) fn check_fallback(
        &mut self,
        key: &[u8],
        version: (Order, &VersionRecord),
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        let is_older = |it: &Tracked<'_>| it.place.covers(key) && !it.place.opening.precedes(version);
        self.suspend_if(Suspension::LostChanges, is_older, stamps, rows)
    }

    /// Shards have the name that a file had when it was written, which may have been that of another folder.
    pub(crate) fn note_recovered(
        &mut self,
        key: &[u8],
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        self.suspend_if(Suspension::Recovered, |share| share.place.covers(key), stamps, rows)
    }

    pub(crate) fn has_unchecked(&self) -> bool {
        self.shares.iter().any(|share| share.place.end.is_none() && !share.is_in_force())
    }
}

impl<'a> Tracked<'a> {
    fn of(bucket: &'a BucketRecord, name: String, entries: &[Entry], view: &dyn View) -> Found<Option<Self>> {
        let share = share_among(entries);
        let place = match share {
            _ if entries.iter().any(|entry| entry.value() == Some(&Value::ShareRevoked)) => None,
            Some((id, share)) => {
                (share.bucket == bucket.id).then(|| Place::of_share((id.author, share), entries))
            }
            None => Place::of_anchors(bucket.id, entries),
        };
        let Some(place) = place.filter(|place| !place.path.is_empty()) else { return Ok(None) };
        let check = get(view, &keys::check(bucket.id, &name))?;
        Ok(Some(Self { bucket, name, entry: share.map(|(id, _)| id.clone()), place, check }))
    }

    /// The check of the present anchor, if it has begun.
    pub(super) fn current_check(&self) -> Option<&Check> {
        self.check
            .as_ref()
            .filter(|check| self.place.anchor.as_ref().is_some_and(|it| it.dot == check.anchor))
    }

    pub(super) fn is_in_force(&self) -> bool {
        self.place.end.is_none() && self.place.is_checked(self.check.as_ref())
    }

    pub(super) fn position(&self, stamps: &Stamps, view: &dyn View) -> Found<Position> {
        match &self.place.anchor {
            Some(anchor) => {
                Ok(Position { path: anchor.path.clone(), opening: anchor.opening, birth: anchor.birth })
            }
            None => {
                let position = Position::confirmed(self.bucket.id, &self.place.path, stamps, view)?;
                let opening = Opening { change: position.opening.change, ..self.place.opening };
                Ok(Position { opening, ..position })
            }
        }
    }

    pub(super) fn put_at(
        &mut self,
        position: Position,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        self.write(position, None, stamps, rows)?;
        self.write_place(stamps, rows)
    }

    pub(super) fn end(
        &mut self,
        suspension: Option<Suspension>,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        let end = End { at: stamps.timestamp(), suspension };
        self.write(self.position(stamps, rows)?, Some(end), stamps, rows)?;
        self.write_place(stamps, rows)
    }

    pub(super) fn suspend(
        &mut self,
        reason: Suspension,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        self.end(Some(reason), stamps, rows)?;
        self.report(stamps, rows)
    }

    /// Queues one notice about a suspension, if this is the bucket's home site.
    pub(super) fn report(&mut self, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
        if self.check.as_ref().is_some_and(|check| check.progress == Progress::Reported) {
            return Ok(());
        }
        self.set_check(Progress::Reported, None, stamps, rows);
        if self.bucket.replication.as_ref().is_some_and(|replication| replication.home != stamps.site()) {
            return Ok(());
        }
        accounts::put_own(
            self.bucket.owner,
            &self.name,
            (Value::ShareNotice, stamps.timestamp().0),
            stamps,
            rows,
        )
    }

    pub(super) fn set_check(
        &mut self,
        progress: Progress,
        save: Option<Save>,
        stamps: &Stamps,
        rows: &Overlay<'_>,
    ) {
        let is_same = self.current_check().is_some_and(|it| it.progress == progress && it.save == save);
        if let Some(anchor) = self.place.anchor.as_ref().filter(|_| !is_same) {
            let check = Check { anchor: anchor.dot, progress, save, at: stamps.timestamp() };
            rows.put(keys::check(self.bucket.id, &self.name), &check);
            self.check = Some(check);
        }
    }

    fn write(
        &mut self,
        position: Position,
        end: Option<End>,
        stamps: &mut Stamps,
        rows: &Overlay<'_>,
    ) -> Found<()> {
        let (Position { path, opening, birth }, bucket) = (position, self.bucket.id);
        // Peers must reach the change of an anchor that is in force.
        let dot = if end.is_none() { events::publish_empty(self.bucket, stamps, rows) } else { stamps.dot() };
        let (replaces, basis) = (self.place.anchors.clone(), basis(rows, bucket, dot)?);
        let anchor = Anchor { bucket, path: path.clone(), dot, replaces, basis, birth, opening, end };
        let place = &mut self.place;
        place.anchors.raise(dot.site, dot.sequence);
        (place.path, place.opening, place.end, place.anchor) = (path, opening, end, Some(anchor.clone()));
        self.set_check(Progress::Complete, None, stamps, rows);
        self.write_anchor(anchor, stamps, rows)
    }

    fn write_anchor(&mut self, anchor: Anchor, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
        self.place.version = self.place.version.saturating_add(1).max(stamps.timestamp().0);
        let value = (Value::ShareAnchor(Box::new(anchor)), self.place.version);
        accounts::put_own(self.bucket.owner, &self.name, value, stamps, rows)
    }

    /// Repeats the anchor for sites below format version 15, under the same version.
    fn write_place(&self, stamps: &mut Stamps, rows: &Overlay<'_>) -> Found<()> {
        let (Some(id), Place { path, expires, end, version, .. }) = (&self.entry, &self.place) else {
            return Ok(());
        };
        let place =
            SharePlace { path: path.clone(), expires: *expires, ended: end.map(|end| end.at), former: None };
        accounts::store_place(id, place, *version, stamps, rows)
    }
}

/// Calls `change` for the share with this name, unless it is revoked or is that of a whole bucket.
fn with_share(
    (subject, name): (UserId, &str),
    rows: &Overlay<'_>,
    change: impl FnOnce(Tracked<'_>) -> Decided,
) -> Decided {
    let mut entries = Vec::new();
    for kind in KINDS {
        entries.extend(entries_named(rows, subject, kind, name)?);
    }
    let Some((_, share)) = share_among(&entries) else { return Ok(()) };
    let Some(bucket) = query::bucket_by_id(rows, share.bucket)? else { return Ok(()) };
    if bucket.owner != subject {
        return Err(Rejection::OutOfTurn.into());
    }
    Tracked::of(&bucket, name.to_owned(), &entries, rows)?.map_or(Ok(()), change)
}

/// Lets a new or resumed share open what is now at its path, or at `path`.
pub(crate) fn anchor_share(
    name: (UserId, &str),
    path: Option<&str>,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    with_share(name, rows, |mut share| {
        let (bucket, is_new) = (share.bucket.id, share.place.version == 0 && path.is_none());
        let position = Position::confirmed(bucket, path.unwrap_or(&share.place.path), stamps, rows)?;
        share.write(position, None, stamps, rows)?;
        // In both cases the owner sees something else at the path than the site will soon have there.
        if query::is_incomplete(rows, bucket)?
            || departures::displacing(rows, bucket, &share.place)?.is_some()
        {
            return Err(Rejection::PathIsChanging.into());
        }
        Ok(if is_new { Ok(()) } else { share.write_place(stamps, rows) }?)
    })
}

/// Tells older sites the new expiry of a link. Its anchor is repeated, so that the newer entry does not override it.
pub(crate) fn restate_anchor(name: (UserId, &str), stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    with_share(name, rows, |mut share| {
        match share.place.anchor.clone() {
            _ if share.place.end.is_some() => return Err(Rejection::OutOfTurn.into()),
            Some(anchor) => share.write_anchor(anchor, stamps, rows)?,
            None => share.write(share.position(stamps, rows)?, None, stamps, rows)?,
        }
        Ok(share.write_place(stamps, rows)?)
    })
}

//! Updates the counters from the records that a command has written.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use bytes::Bytes;
use mucura_types::{BucketId, PlantedBug, UserId, WriteId, is_planted};

use super::keys::{self, BAD_KEY};
use super::query::{bucket_usage, owner_usage};
use super::record::{Amount, BucketUsage, Phase, SmallParts, UploadUsage, Usage};
use super::reservation::Reservation;
use super::{CEILINGS_FORMAT_VERSION, trash_age};
use crate::codec::decode;
use crate::hold;
use crate::keeping::AbsentChanges;
use crate::keys::{
    BUCKET, CURRENT_VERSION, MISSING_BODY, OTHER_VERSION, PART, TRASH, UPLOAD, bucket_id, parse_trash,
    parse_upload,
};
use crate::overlay::Overlay;
use crate::query::{Found, get};
use crate::record::{BucketRecord, PartRecord, TrashedVersion, VersionSummary};
use crate::view::View;

/// A record before and after a command.
struct Write {
    key: Bytes,
    old: Option<Bytes>,
    new: Option<Bytes>,
}

impl Write {
    /// Decodes the old and the new value.
    fn both<T, E>(&self, read: impl Fn(&[u8]) -> Result<T, E>) -> Result<[Option<T>; 2], E> {
        Ok([self.old.as_deref().map(&read).transpose()?, self.new.as_deref().map(&read).transpose()?])
    }
}

/// The counters that one command touches, each as it was and as it is now. `None` is a bucket whose first count has
/// not begun.
struct Counters<'a> {
    before: &'a Overlay<'a>,
    after: &'a Overlay<'a>,
    buckets: BTreeMap<BucketId, [Option<BucketUsage>; 2]>,
}

pub(super) fn update(before: &Overlay<'_>, after: &Overlay<'_>) -> Found<()> {
    let mut counters = Counters { before, after, buckets: BTreeMap::new() };
    let mut absent = AbsentChanges::default();
    // Uploads come before their parts, so the parts that a completion discards are not subtracted twice.
    for (key, new) in after.writes_to(BUCKET, TRASH) {
        let count = match key[0] {
            BUCKET => Counters::bucket,
            CURRENT_VERSION | OTHER_VERSION => Counters::version,
            UPLOAD => Counters::upload,
            PART => Counters::part,
            TRASH => Counters::trash,
            MISSING_BODY => |_: &mut Counters<'_>, _: &Write| Ok(()),
            _ => continue,
        };
        let write = Write { old: before.get(&key)?, key, new };
        count(&mut counters, &write)?;
        absent.note(&write.key, [write.old.as_ref(), write.new.as_ref()])?;
    }
    absent.store(after)?;
    for (id, [old, new]) in counters.buckets {
        new.map_or(Ok(()), |new| store(id, old.as_ref(), &new, after))?;
    }
    Ok(())
}

impl Counters<'_> {
    fn of(&mut self, bucket: BucketId) -> Found<&mut Option<BucketUsage>> {
        let [_, now] = match self.buckets.entry(bucket) {
            Entry::Occupied(entry) => entry.into_mut(),
            Entry::Vacant(entry) => {
                let stored = bucket_usage(self.after, bucket)?;
                entry.insert([stored.clone(), stored])
            }
        };
        Ok(now)
    }

    fn bucket(&mut self, write: &Write) -> Found<()> {
        let [old, new] = write.both(decode::<BucketRecord>)?;
        if let Some(old) = old {
            // The counter of a removed bucket goes as soon as it is zero.
            self.of(old.id)?;
        }
        let Some(BucketRecord { id, owner, .. }) = new else { return Ok(()) };
        let is_new = self.before.get(&bucket_id(id))?.is_none();
        match self.of(id)? {
            Some(counter) => counter.owner = owner,
            counter if is_new => {
                *counter = Some(BucketUsage { owner, usage: Usage::default(), cursor: None })
            }
            None => {}
        }
        Ok(())
    }

    fn version(&mut self, write: &Write) -> Found<()> {
        let (bucket, rest) = keys::split(&write.key)?;
        let Some(counter) =
            self.of(BucketId(bucket))?.as_mut().filter(|it| it.includes(Phase::Versions, rest))
        else {
            return Ok(());
        };
        let sizes = write.both(|value| VersionSummary::decode(value).map(|summary| summary.size))?;
        if is_planted(PlantedBug::OldVersionStaysCounted)
            && write.key[0] == OTHER_VERSION
            && write.new.is_none()
        {
            return Ok(());
        }
        let usage = &mut counter.usage;
        replace(if write.key[0] == CURRENT_VERSION { &mut usage.current } else { &mut usage.old }, sizes);
        Ok(())
    }

    fn trash(&mut self, write: &Write) -> Found<()> {
        let (bucket, rest) = keys::split(&write.key)?;
        let (bucket, versions) = (BucketId(bucket), write.both(decode::<TrashedVersion>)?);
        if let Some(old) = &versions[0] {
            self.after.delete(keys::trash_age(bucket, old.removed, rest));
        }
        if let Some(new) = &versions[1] {
            trash_age::index(bucket, rest, new, self.after);
        }
        if let Some(counter) =
            self.of(bucket)?.as_mut().filter(|counter| counter.includes(Phase::Trash, rest))
        {
            let (owner, (_, place)) = (counter.owner, parse_trash(&write.key).ok_or(BAD_KEY)?);
            replace(
                &mut counter.usage.trash,
                versions.each_ref().map(|trashed| trashed.as_ref().map(|it| it.version.summary.size)),
            );
            hold::count_trash((bucket, owner), place.order, &versions, self.after)?;
        }
        Ok(())
    }

    /// An upload is counted if it has a record of its usage, wherever the cursor of its bucket is.
    fn upload(&mut self, write: &Write) -> Found<()> {
        let (after, bucket) = (self.after, BucketId(keys::split(&write.key)?.0));
        let (name, id) = parse_upload(&write.key).ok_or(BAD_KEY)?;
        let (key, small_key) = (keys::upload(id), keys::small_parts(id));
        let Some(counter) = self.of(bucket)? else { return Ok(()) };
        let uploads = &mut counter.usage.uploads;
        if write.new.is_none() {
            let (small, reservation) = (get::<SmallParts>(after, &small_key)?, Reservation::of(after, id)?);
            if let Some(upload) = get::<UploadUsage>(after, &key)? {
                *uploads = uploads.minus(SmallParts::amount(small, reservation.counted(upload.bytes)));
            }
            reservation.end(bucket, id, after);
            after.delete(key);
            if small.is_some() {
                after.delete(small_key);
            }
        } else if let (None, Some(new)) = (&write.old, &write.new) {
            let reservation = Reservation::begin((bucket, &name), (id, &decode(new)?), after)?;
            replace(uploads, [None, Some(reservation.counted(0))]);
            after.put(key, &UploadUsage { bucket, bytes: 0 });
            if after.format_version() >= CEILINGS_FORMAT_VERSION {
                after.put(small_key, &SmallParts(0));
            }
        }
        Ok(())
    }

    fn part(&mut self, write: &Write) -> Found<()> {
        let id = WriteId::from_bytes(*write.key.get(1..).and_then(<[u8]>::first_chunk).ok_or(BAD_KEY)?);
        let (key, small_key) = (keys::upload(id), keys::small_parts(id));
        let Some(upload) = get::<UploadUsage>(self.after, &key)? else { return Ok(()) };
        let [old, new] = write.both(decode::<PartRecord>)?.map(|part| part.map(|part| part.size));
        let bytes = upload.bytes.saturating_sub(old.unwrap_or(0)).saturating_add(new.unwrap_or(0));
        self.after.put(key, &UploadUsage { bytes, ..upload });
        let [was_small, is_small] = [old, new].map(|size| u64::from(size.is_some_and(SmallParts::is_small)));
        let small_before = get::<SmallParts>(self.after, &small_key)?;
        let small = small_before.map(|count| SmallParts(count.0.saturating_sub(was_small) + is_small));
        if let Some(count) = small.filter(|_| small != small_before) {
            self.after.put(small_key, &count);
        }
        let reservation = Reservation::of(self.after, id)?;
        if let Some(counter) = self.of(upload.bucket)? {
            let [old, new] = [upload.bytes, bytes].map(|bytes| reservation.counted(bytes));
            let others = counter.usage.uploads.minus(SmallParts::amount(small_before, old));
            counter.usage.uploads = others.plus(SmallParts::amount(small, new));
        }
        Ok(())
    }
}

/// Replaces an object of the first size by one of the second; `None` stands for no object.
fn replace(amount: &mut Amount, sizes: [Option<u64>; 2]) {
    let [old, new] = sizes.map(|size| size.map_or(Amount::default(), Amount::object));
    *amount = amount.minus(old).plus(new);
}

/// Stores the counter of a bucket, and passes the difference on to its owners.
pub(super) fn store(
    id: BucketId,
    old: Option<&BucketUsage>,
    new: &BucketUsage,
    rows: &Overlay<'_>,
) -> Found<()> {
    if new.usage == Usage::default() && rows.get(&bucket_id(id))?.is_none() {
        rows.delete(keys::bucket(id));
    } else if old != Some(new) {
        rows.put(keys::bucket(id), new);
    }
    match old {
        Some(old) if old.owner != new.owner => {
            charge(old.owner, old.usage, Usage::default(), rows)?;
            charge(new.owner, Usage::default(), new.usage, rows)
        }
        _ => charge(new.owner, old.map(|old| old.usage).unwrap_or_default(), new.usage, rows),
    }
}

fn charge(owner: UserId, old: Usage, new: Usage, rows: &Overlay<'_>) -> Found<()> {
    if old != new {
        match owner_usage(rows, owner)?.minus(old).plus(new) {
            usage if usage == Usage::default() => rows.delete(keys::owner(owner)),
            usage => rows.put(keys::owner(owner), &usage),
        }
    }
    Ok(())
}

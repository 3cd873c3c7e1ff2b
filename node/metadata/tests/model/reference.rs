//! A second, simpler implementation of what the state machine does with objects, in ordered maps.
//! [`crate::refusals`] has the reasons to refuse commands, [`crate::shelf`] what happens to buckets and
//! versions.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use mucura_metadata::{
    AbortUpload, Body, BucketCommand, ChangeBucket, ChunkRecord, Command, CompleteUpload, CompletedRecord,
    CreateBucket, CreateUpload, DeleteBucket, ETag, EndSession, Envelope, ForgetGarbage, Garbage,
    GarbageClass, GarbageItem, MaintenanceCommand, NoteProgress, ObjectCommand, OpenSession, Outcome,
    PartRecord, PutPart, Rejection, ReplaceDrive, Reply, SessionCommand, ShardHome, TopologyCommand,
    TrashedVersion, UploadCommand, UploadRecord, VersionSummary, Written,
};
use mucura_types::{
    Adler32, BucketId, ChunkId, DriveId, HybridTime, NodeId, Order, PlacementTable, SessionId, StoreId,
    Timestamp, UserId, WriteId,
};

use crate::rows::SITE;
use crate::shelf::{Shelf, StackedVersion};

/// How many answers are stored of a session.
const WINDOW: u64 = 1024;
/// The most parts of an upload that one command forgets.
const STEP: usize = 256;

/// An item of garbage, without the time at which it became garbage.
pub type Waste = (GarbageClass, u8, WriteId);

pub fn waste(class: GarbageClass, garbage: Garbage) -> Waste {
    let kind = match garbage {
        Garbage::Write(_) => 0,
        Garbage::Upload(_) => 1,
        Garbage::Completed(_) => 2,
        Garbage::Bucket(_) => 3,
        Garbage::Site(_) => 4,
        Garbage::Copy(_) => 5,
    };
    (class, kind, garbage.id())
}

/// Which rows a command may have changed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Effect {
    Nothing,
    /// Only the stored answer to the command.
    Answer,
    Rows,
}

/// Everything that the site should know of objects.
pub struct Model {
    pub sessions: BTreeMap<SessionId, (NodeId, [u8; 16])>,
    pub sessions_opened: u64,
    pub answers: BTreeMap<(SessionId, u64), (u64, Outcome)>,
    pub progress: BTreeMap<String, Bytes>,
    pub buckets: BTreeMap<String, Shelf>,
    pub buckets_made: u64,
    /// The versions of each key, the oldest first.
    pub objects: BTreeMap<(BucketId, Bytes), Vec<StackedVersion>>,
    pub uploads: BTreeMap<WriteId, (BucketId, Bytes, UploadRecord)>,
    pub parts: BTreeMap<(WriteId, u16), PartRecord>,
    pub completed: BTreeMap<WriteId, CompletedRecord>,
    pub chunks: BTreeMap<ChunkId, ChunkRecord>,
    pub format_version: u32,
    pub trash: BTreeMap<(BucketId, Order), TrashedVersion>,
    pub garbage: BTreeSet<Waste>,
    pub drives: BTreeMap<DriveId, StoreId>,
    pub table: PlacementTable,
    pub epoch: u64,
    /// The wall time of the batch.
    pub wall: u64,
    /// The last time given to a version or a piece of garbage.
    pub clock: HybridTime,
    /// The times at which something became garbage.
    pub discarded: BTreeSet<HybridTime>,
    /// The times of the garbage that came from the trash.
    pub backdated: BTreeMap<WriteId, HybridTime>,
    /// How many commands changed a bucket or a version.
    pub changes: u64,
}

impl Model {
    /// Checks the answer to a command, and changes the model accordingly.
    pub fn follow(&mut self, envelope: &Envelope, outcome: &Outcome) -> Effect {
        let session = envelope.session;
        if session == SessionId(0) {
            return if self.decide(&envelope.command, outcome) { Effect::Rows } else { Effect::Nothing };
        }
        if !self.sessions.contains_key(&session) {
            assert_eq!(*outcome, Err(Rejection::SessionEnded), "{envelope:?}");
            return Effect::Nothing;
        }
        let slot = (session, envelope.sequence % WINDOW);
        match self.answers.get(&slot) {
            Some((sequence, first)) if *sequence == envelope.sequence => {
                assert_eq!(outcome, first, "not the first answer: {envelope:?}");
                return Effect::Nothing;
            }
            Some((sequence, _)) if *sequence > envelope.sequence => {
                assert_eq!(*outcome, Err(Rejection::SequenceForgotten), "{envelope:?}");
                return Effect::Nothing;
            }
            _ => {}
        }
        let changes = self.decide(&envelope.command, outcome);
        if self.sessions.contains_key(&session) {
            self.answers.insert(slot, (envelope.sequence, outcome.clone()));
        }
        if changes { Effect::Rows } else { Effect::Answer }
    }

    /// Checks an answer and carries out the command. Gives whether rows change.
    fn decide(&mut self, command: &Command, outcome: &Outcome) -> bool {
        let reasons = self.reasons(command);
        match outcome {
            Ok(reply) => {
                assert!(reasons.is_empty(), "{command:?} was answered {reply:?} in spite of {reasons:?}");
                let changes = self.carry_out(command, reply);
                let of_feed = matches!(
                    command,
                    Command::Bucket(BucketCommand::CreateBucket(_))
                        | Command::Bucket(BucketCommand::DeleteBucket(_))
                        | Command::Bucket(BucketCommand::ChangeBucket(_))
                        | Command::Object(ObjectCommand::PutObject(_))
                        | Command::Object(ObjectCommand::DeleteObject(_))
                        | Command::Object(ObjectCommand::ChangeVersion(_))
                        | Command::Upload(UploadCommand::CompleteUpload(_))
                );
                self.changes += u64::from(changes && of_feed);
                changes
            }
            Err(rejection) => {
                assert!(reasons.contains(rejection), "{command:?}: {rejection:?}, should be {reasons:?}");
                false
            }
        }
    }

    /// How many rows each table must have, by the first byte of their keys (`docs/formats/metadata.md`).
    pub fn rows_by_table(&self) -> BTreeMap<u8, usize> {
        let writes = self.garbage.iter().filter(|(_, kind, _)| *kind == 0).count();
        let at_risk = self.chunks.values().filter(|chunk| !chunk.exceptions.is_empty()).count();
        let pages = |shelf: &Shelf| {
            shelf.documents.values().map(|text| text.len().div_ceil(24 << 10).max(1)).sum::<usize>()
        };
        let documents = self.buckets.values().map(pages).sum();
        let versions = || self.objects.values().flatten();
        let covered = versions().filter(|stacked| stacked.record.summary.null && stacked.covered).count();
        let current =
            self.objects.values().filter(|stack| stack.last().is_some_and(|newest| !newest.is_marker()));
        let current = current.count();
        let rows = [
            (0x02, self.sessions.len()),
            (0x03, self.answers.len()),
            (0x04, self.progress.len()),
            (0x30, self.buckets.len()),
            (0x31, self.buckets.len()),
            (0x32, self.buckets.len()),
            (0x33, documents),
            (0x40, current),
            (0x41, self.uploads.len()),
            (0x42, self.parts.len()),
            (0x43, self.completed.len()),
            (0x44, covered),
            (0x45, versions().count() - current),
            (0x49, self.trash.len()),
            (0x83, self.trash.len()),
            (0x50, self.chunks.len()),
            (0x51, at_risk),
            (0x60, self.garbage.len()),
            (0x61, writes),
        ];
        rows.into_iter().filter(|(_, count)| *count > 0).collect()
    }

    pub fn parts_of(&self, upload: WriteId) -> impl Iterator<Item = (u16, &PartRecord)> {
        self.parts.range((upload, 0)..=(upload, u16::MAX)).map(|((_, number), part)| (*number, part))
    }
}

impl Model {
    /// The time that records give for what a command does now.
    pub fn now(&self) -> Timestamp {
        Timestamp(self.wall.max(self.clock.0 >> 16))
    }

    /// A time that was not given before.
    fn tick(&mut self) -> HybridTime {
        self.clock = HybridTime((self.wall << 16).max(self.clock.0 + 1));
        self.clock
    }

    /// The order of a version that is written now. It is above all before, and its time is even.
    pub fn version_order(&mut self, newest: Option<Order>) -> Order {
        let time = self.tick();
        self.clock = HybridTime(time.0 + time.0 % 2);
        assert!(newest.is_none_or(|newest| newest.time < self.clock));
        self.order(self.clock)
    }

    /// The order of a delete marker. It is next to the version that it hides, and its time is odd.
    pub fn marker_order(&mut self, newest: Option<Order>) -> Order {
        let odd = |time: HybridTime| HybridTime(time.0 + 1 - time.0 % 2);
        self.clock = odd(self.tick());
        self.order(newest.map_or(self.clock, |newest| odd(newest.time)))
    }

    fn order(&self, time: HybridTime) -> Order {
        Order { time, site: SITE, sequence: self.changes + 1 }
    }
}

/// What accepted commands do. Each function gives whether rows change.
impl Model {
    fn carry_out(&mut self, command: &Command, reply: &Reply) -> bool {
        match command {
            Command::Session(SessionCommand::OpenSession(OpenSession { node, nonce, takes_over })) => {
                self.open_session(*node, *nonce, *takes_over, reply)
            }
            Command::Session(SessionCommand::EndSession(EndSession { session })) => {
                assert_eq!(*reply, Reply::Done);
                self.end_session(*session)
            }
            Command::Bucket(BucketCommand::CreateBucket(CreateBucket { name, owner, settings, .. })) => {
                self.create_bucket(name, *owner, settings, reply)
            }
            Command::Bucket(BucketCommand::DeleteBucket(DeleteBucket { name, id })) => {
                assert_eq!(*reply, Reply::Done);
                self.buckets.remove(name);
                let of_bucket = self.uploads.extract_if(.., |_, (bucket, _, _)| bucket == id);
                for upload in of_bucket.map(|(upload, _)| upload).collect::<Vec<_>>() {
                    self.discard(GarbageClass::AtOnce, Garbage::Upload(upload));
                }
                if self.trash.keys().any(|(bucket, _)| bucket == id) {
                    self.discard(GarbageClass::AfterGrace, Garbage::Bucket(*id));
                }
                true
            }
            Command::Bucket(BucketCommand::ChangeBucket(ChangeBucket { bucket, change })) => {
                self.change_bucket(*bucket, change, reply)
            }
            Command::Object(ObjectCommand::PutObject(put)) => self.put_object(put, reply),
            Command::Object(ObjectCommand::DeleteObject(delete)) => self.delete_object(delete, reply),
            Command::Object(ObjectCommand::ChangeVersion(change)) => self.change_version(change, reply),
            Command::Upload(UploadCommand::CreateUpload(create)) => self.create_upload(create, reply),
            Command::Upload(UploadCommand::PutPart(part)) => self.put_part(part, reply),
            Command::Upload(UploadCommand::CompleteUpload(complete)) => self.complete(complete, reply),
            Command::Upload(UploadCommand::AbortUpload(AbortUpload { upload, .. })) => {
                assert_eq!(*reply, Reply::Done);
                self.uploads.remove(upload);
                if self.format_version < 15 || self.parts_of(*upload).next().is_some() {
                    self.discard(GarbageClass::AtOnce, Garbage::Upload(*upload));
                }
                true
            }
            Command::Maintenance(MaintenanceCommand::ShardHome(ShardHome { chunk, position, .. })) => {
                assert_eq!(*reply, Reply::Done);
                let exceptions = &mut self.chunks.get_mut(chunk).unwrap().exceptions;
                let before = exceptions.len();
                exceptions.retain(|exception| exception.position != *position);
                exceptions.len() != before
            }
            Command::Maintenance(MaintenanceCommand::ForgetGarbage(ForgetGarbage { item })) => {
                self.forget(item, reply)
            }
            Command::Topology(TopologyCommand::ReplaceDrive(ReplaceDrive { drive, store, .. })) => {
                assert_eq!(*reply, Reply::Drive(*drive));
                let other = self.drives.insert(*drive, *store) != Some(*store);
                self.epoch += u64::from(other);
                other
            }
            Command::Maintenance(MaintenanceCommand::NoteProgress(NoteProgress { work, place })) => {
                assert_eq!(*reply, Reply::Done);
                match place.is_empty() {
                    true => self.progress.remove(work),
                    false => self.progress.insert(work.clone(), place.clone()),
                };
                true
            }
            other => panic!("no history has {other:?}"),
        }
    }

    fn open_session(&mut self, node: NodeId, nonce: [u8; 16], takes_over: bool, reply: &Reply) -> bool {
        let known = self.sessions.iter().find(|(_, session)| **session == (node, nonce));
        if let Some((id, _)) = known {
            assert_eq!(*reply, Reply::Session(*id));
            return false;
        }
        if takes_over {
            let of_node = self.sessions.iter().filter(|(_, (of, _))| *of == node);
            for id in of_node.map(|(id, _)| *id).collect::<Vec<_>>() {
                self.end_session(id);
            }
        }
        self.sessions_opened += 1;
        let id = SessionId(self.sessions_opened);
        assert_eq!(*reply, Reply::Session(id), "a session's number must be new");
        self.sessions.insert(id, (node, nonce));
        true
    }

    fn end_session(&mut self, id: SessionId) -> bool {
        self.answers.retain(|(session, _), _| *session != id);
        self.sessions.remove(&id).is_some()
    }

    fn create_upload(&mut self, create: &CreateUpload, reply: &Reply) -> bool {
        assert_eq!(*reply, Reply::Done);
        let record = UploadRecord {
            created: self.now(),
            initiator: create.initiator,
            owner: create.owner,
            attributes: create.attributes.clone(),
            checksum: create.checksum,
        };
        self.uploads.insert(create.upload, (create.bucket, create.key.clone(), record));
        true
    }

    fn put_part(&mut self, part: &PutPart, reply: &Reply) -> bool {
        assert_eq!(*reply, Reply::Done);
        let body = self.store(&part.body);
        let record = PartRecord {
            size: part.size,
            md5: part.md5,
            modified: self.now(),
            checksum: part.checksum.clone(),
            sums: part.sums,
            body,
            seal: part.seal,
        };
        if let Some(before) = self.parts.insert((part.upload, part.number), record) {
            self.discard_body(GarbageClass::AtOnce, &before.body);
        }
        true
    }

    fn complete(&mut self, complete: &CompleteUpload, reply: &Reply) -> bool {
        let Some((bucket, key, upload)) = self.uploads.remove(&complete.upload) else {
            let CompletedRecord { order, modified, null, etag, checksum, .. } =
                self.completed[&complete.upload].clone();
            let first = Reply::Completed { order, modified, null, etag, checksum };
            assert_eq!(*reply, first, "not the first answer");
            return false;
        };
        let chosen: BTreeSet<u16> = complete.parts.iter().map(|(number, _)| *number).collect();
        let others = self.parts_of(complete.upload).map(|(number, _)| number);
        for number in others.filter(|number| !chosen.contains(number)).collect::<Vec<_>>() {
            let part = self.parts.remove(&(complete.upload, number)).unwrap();
            self.discard_body(GarbageClass::AtOnce, &part.body);
        }
        let size = self.parts_of(complete.upload).map(|(_, part)| part.size).sum();
        let adler32 = self
            .parts_of(complete.upload)
            .fold(Adler32::default(), |sum, (_, part)| sum.followed_by(part.sums.adler32, part.size));
        let (etag, checksum) = (complete.etag, complete.checksum.clone());
        let summary = self.summary(size, etag, upload.owner, checksum.clone(), adler32);
        let modified = summary.modified;
        let body = Body::Parts(complete.upload);
        let (order, null) = self.put_on(bucket, &key, summary, body, None, upload.attributes);
        assert_eq!(*reply, Reply::Completed { order, modified, null, etag, checksum: checksum.clone() });
        let done = CompletedRecord { bucket, key, order, modified, null, etag, checksum };
        self.completed.insert(complete.upload, done);
        self.discard(GarbageClass::Tombstone, Garbage::Completed(complete.upload));
        true
    }

    fn forget(&mut self, item: &GarbageItem, reply: &Reply) -> bool {
        let waste = waste(item.class, item.garbage);
        if !self.garbage.contains(&waste) {
            assert_eq!(*reply, Reply::Done);
            return false;
        }
        let mut left = false;
        match item.garbage {
            Garbage::Write(write) => self.chunks.retain(|chunk, _| chunk.write != write),
            Garbage::Completed(upload) => drop(self.completed.remove(&upload)),
            Garbage::Copy(_) => panic!("no history moves a body"),
            Garbage::Bucket(bucket) => self.empty_trash(bucket),
            Garbage::Site(_) => panic!("no history has other sites"),
            Garbage::Upload(upload) => {
                let step: Vec<u16> = self.parts_of(upload).map(|(number, _)| number).take(STEP).collect();
                left = step.len() == STEP;
                for number in step {
                    let part = self.parts.remove(&(upload, number)).unwrap();
                    self.discard_body(GarbageClass::AtOnce, &part.body);
                }
            }
        }
        assert_eq!(*reply, if left { Reply::More } else { Reply::Done });
        if !left {
            self.garbage.remove(&waste);
        }
        true
    }

    /// The grace period of the data counts from the removal of its version.
    fn empty_trash(&mut self, bucket: BucketId) {
        for (_, trashed) in self.trash.extract_if(.., |(of, _), _| *of == bucket) {
            let garbage = match trashed.version.body {
                Body::Chunks(write) => Garbage::Write(write),
                Body::Parts(upload) => Garbage::Upload(upload),
                Body::Inline(_) | Body::Elsewhere => continue,
            };
            self.backdated.insert(garbage.id(), HybridTime(trashed.removed.0 << 16));
            assert!(self.garbage.insert(waste(GarbageClass::AfterGrace, garbage)));
        }
    }

    /// What a listing shows of a new version. Whether it is `null` is not known yet.
    pub fn summary(
        &self,
        size: u64,
        etag: ETag,
        owner: UserId,
        checksum: Option<mucura_metadata::Checksum>,
        adler32: Adler32,
    ) -> VersionSummary {
        let modified = self.now();
        VersionSummary {
            delete_marker: false,
            null: false,
            size,
            etag,
            modified,
            owner,
            checksum,
            adler32,
            storage_class: None,
        }
    }

    pub fn store(&mut self, body: &Written) -> Body {
        match body {
            Written::Inline(bytes) => Body::Inline(bytes.clone()),
            Written::Chunks { write, chunks, .. } => {
                for (number, chunk) in (0..).zip(chunks) {
                    self.chunks.insert(ChunkId { write: *write, number }, chunk.clone());
                }
                Body::Chunks(*write)
            }
        }
    }

    pub fn discard_body(&mut self, class: GarbageClass, body: &Body) {
        match body {
            Body::Inline(_) | Body::Elsewhere => {}
            Body::Chunks(write) => self.discard(class, Garbage::Write(*write)),
            Body::Parts(upload) => self.discard(class, Garbage::Upload(*upload)),
        }
    }

    fn discard(&mut self, class: GarbageClass, garbage: Garbage) {
        let now = self.tick();
        self.discarded.insert(now);
        assert!(self.garbage.insert(waste(class, garbage)), "{garbage:?} was garbage before");
    }
}

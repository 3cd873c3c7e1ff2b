//! Finds the bodies that are not stored where their storage class says, or that were cut into many small chunks.

use bytes::Bytes;
use mucura_metadata::merge::Dot;
use mucura_metadata::placement::{
    BodyCopy, ClassTarget, Destination, MoveKey, STANDARD_CLASS, blob_damage, current_copy,
};
use mucura_metadata::replicas::{DamagedBody, is_damaged};
use mucura_metadata::{
    Body, BucketRecord, ExecuteError, ListedUpload, ListedVersion, PartRecord, Replication, Seal, TrashPlace,
    VersionRecord, View, all_trash, bucket_by_id, chunk, parts_of_upload, unended_rebuild,
};
use mucura_types::{BucketId, ChunkId, Order, Timestamp, WriteId};

use crate::site::topology::Topology;
use crate::work::walk::{self, Place, VersionPlace, Visitor, Wanted};

type Found<T> = Result<T, ExecuteError>;

/// Versions that one page of a scan reads.
const PAGE: usize = 256;
/// A page ends early once its versions have this many parts.
const PAGE_PARTS: usize = 4096;

/// A body is rewritten if its chunks, apart from one, are shorter than this on average.
const SMALL_CHUNK_BYTES: u64 = 4 << 20;

/// The body of a version or of one of its parts.
#[derive(Clone, Debug)]
pub(crate) struct StoredPiece {
    pub(crate) body: WriteId,
    pub(crate) copy: BodyCopy,
    pub(crate) part: Option<(u16, PartRecord)>,
    pub(crate) size: u64,
    pub(crate) md5: [u8; 16],
    pub(crate) seal: Option<Seal>,
    /// Whether the drives or its back end have lost it, so that it must come from another site.
    pub(crate) is_lost: bool,
}

impl StoredPiece {
    pub(crate) fn part_number(&self) -> Option<u16> {
        self.part.as_ref().map(|(number, _)| *number)
    }

    pub(crate) fn stored_bytes(&self) -> u64 {
        self.seal.map_or(self.size, |seal| seal.stored)
    }

    pub(crate) fn as_damaged(&self, bucket: BucketId, body_of: Dot) -> DamagedBody {
        DamagedBody { bucket, body_of, body: self.body, copy: self.copy }
    }
}

/// Decides where versions belong.
#[derive(Clone, Copy)]
pub(crate) struct Rules<'a> {
    pub(crate) view: &'a dyn View,
    pub(crate) topology: &'a Topology,
    /// Locks that have ended by this time no longer keep a version on the drives.
    pub(crate) now: Timestamp,
}

/// Where a scan of all versions continues.
#[derive(Clone, Debug)]
pub(crate) enum ScanPosition {
    Versions(Place),
    Trash(Option<(BucketId, TrashPlace)>),
}

impl Default for ScanPosition {
    fn default() -> Self {
        Self::Versions(Place::default())
    }
}

pub(crate) struct ScanPage {
    /// The versions that must move, each with the number of bytes to move and its storage class.
    pub(crate) found: Vec<(MoveKey, u64, Option<String>)>,
    pub(crate) looked: usize,
    pub(crate) next: Option<ScanPosition>,
}

impl Rules<'_> {
    /// Where a version belongs, and those of its bodies that are not there.
    pub(crate) fn misplaced(
        &self,
        bucket: BucketId,
        order: Order,
        version: &VersionRecord,
        is_trashed: bool,
    ) -> Found<(Destination, Vec<StoredPiece>)> {
        let class = version.summary.storage_class.as_deref().unwrap_or(STANDARD_CLASS);
        let target = self.topology.classes.get(class).filter(|target| target.takes(version, self.now));
        let mut misplaced = Vec::new();
        for piece in self.pieces(bucket, order, version)? {
            let must_move = match (piece.is_lost, is_trashed) {
                (true, _) => !is_trashed && self.is_replicated(bucket)?,
                // The trash expires by itself, so it is only moved off back ends that are being drained.
                (false, true) => {
                    piece.copy.backend.is_some_and(|backend| !self.is_used(Destination::Backend(backend)))
                }
                (false, false) if self.is_adopted(&piece, target)? => false,
                (false, false) => {
                    !self.is_in_place(piece.copy, class, target)? || self.is_fragmented(&piece)?
                }
            };
            misplaced.extend(must_move.then_some(piece));
        }
        Ok((target.map_or(Destination::Drives, ClassTarget::destination), misplaced))
    }

    /// Whether a rebuilt site has found this body on drives that its outdated settings do not give it. Moving it back during
    /// the hold, which keeps every old copy, would fill the drives.
    fn is_adopted(&self, piece: &StoredPiece, target: Option<&ClassTarget>) -> Found<bool> {
        let stays_on_drives =
            piece.copy.backend.is_none() && !matches!(target, Some(ClassTarget::Backend { .. }));
        Ok(stays_on_drives
            && self.topology.rebuilt.is_some()
            && unended_rebuild(self.view)?.is_some_and(|rebuild| rebuild.may_lack(piece.copy.write.session)))
    }

    /// A body that was moved before does not count. Otherwise a node that is short of memory could rewrite it for ever.
    fn is_fragmented(&self, piece: &StoredPiece) -> Found<bool> {
        let number = u32::try_from(piece.stored_bytes() / SMALL_CHUNK_BYTES + 1).unwrap_or(u32::MAX);
        Ok(piece.copy == BodyCopy { write: piece.body, backend: None }
            && chunk(self.view, ChunkId { write: piece.body, number })?.is_some())
    }

    fn is_replicated(&self, bucket: BucketId) -> Found<bool> {
        Ok(bucket_by_id(self.view, bucket)?
            .and_then(|bucket| bucket.replication)
            .as_ref()
            .is_some_and(Replication::has_peers))
    }

    fn is_used(&self, destination: Destination) -> bool {
        self.topology.classes.values().any(|target| target.destination() == destination)
    }

    /// The bodies of a version that are neither inline nor at another site.
    pub(crate) fn pieces(
        &self,
        bucket: BucketId,
        order: Order,
        version: &VersionRecord,
    ) -> Found<Vec<StoredPiece>> {
        let bodies = match &version.body {
            Body::Parts(upload) => parts_of_upload(self.view, *upload, 0, usize::MAX)?
                .into_iter()
                .map(|(number, it)| (it.body.clone(), Some((number, it.clone())), it.size, it.md5, it.seal))
                .collect(),
            body => vec![(body.clone(), None, version.summary.size, version.summary.etag.md5, version.seal)],
        };
        let mut pieces = Vec::new();
        for (body, part, size, md5, seal) in bodies {
            let Body::Chunks(body) = body else { continue };
            let copy = current_copy(self.view, body)?;
            let damaged = DamagedBody { bucket, body_of: version.body_of(order), body, copy };
            let is_lost = self.is_lost_by_backend(copy)? || is_damaged(self.view, &damaged)?;
            pieces.push(StoredPiece { body, copy, part, size, md5, seal, is_lost });
        }
        Ok(pieces)
    }

    pub(crate) fn is_lost_by_backend(&self, copy: BodyCopy) -> Found<bool> {
        let Some(backend) = copy.backend else { return Ok(false) };
        Ok(self.topology.backends.get(&backend).is_some_and(|record| record.is_given_up)
            || blob_damage(self.view, backend, copy.write)?.iter().any(|(_, damage)| damage.is_lost))
    }

    fn is_in_place(&self, copy: BodyCopy, class: &str, target: Option<&ClassTarget>) -> Found<bool> {
        let topology = self.topology;
        let (table, wanted) = match target {
            Some(ClassTarget::Backend { backend, .. }) => return Ok(copy.backend == Some(*backend)),
            Some(ClassTarget::Drives { profile, .. }) => {
                (topology.class_tables.get(class).and_then(|id| topology.tables.get(id)), Some(*profile))
            }
            None => (topology.table(), topology.reencoding),
        };
        let Some(table) = table else { return Ok(true) };
        if copy.backend.is_some() {
            return Ok(false);
        }
        let Some(first) = chunk(self.view, ChunkId { write: copy.write, number: 0 })? else {
            return Ok(true);
        };
        // A code that the site uses only because drives are missing is no reason to re-encode.
        let has_old_code = wanted == Some(table.profile) && first.profile != table.profile;
        Ok(topology.pool_of_table(first.table) == topology.planned_for(table.id) && !has_old_code)
    }

    /// Reads the next page of all versions, and then of the trash.
    pub(crate) fn scan(&self, position: ScanPosition) -> Found<ScanPage> {
        let is_trash = matches!(position, ScanPosition::Trash(_));
        let (versions, next) = match position {
            ScanPosition::Versions(place) => {
                let mut collector = Collector::default();
                let next =
                    walk::page(self.view, place, PAGE, &mut collector)?.next.map(ScanPosition::Versions);
                let trash = (!self.topology.backends.is_empty()).then_some(ScanPosition::Trash(None));
                (collector.versions, next.or(trash))
            }
            ScanPosition::Trash(after) => {
                let page = all_trash(self.view, after.as_ref(), PAGE)?;
                let next = page
                    .get(PAGE - 1)
                    .map(|(bucket, place, _)| ScanPosition::Trash(Some((*bucket, place.clone()))));
                (
                    page.into_iter()
                        .map(|(bucket, place, trashed)| (bucket, place.key, place.order, trashed.version))
                        .collect(),
                    next,
                )
            }
        };
        let mut page = ScanPage { found: Vec::new(), looked: versions.len().max(1), next };
        for (bucket, key, order, version) in versions {
            let (destination, pieces) = self.misplaced(bucket, order, &version, is_trash)?;
            if !pieces.is_empty() {
                let bytes = pieces.iter().map(|piece| piece.size).sum();
                page.found.push((
                    MoveKey { destination, bucket, key, order },
                    bytes,
                    version.summary.storage_class,
                ));
            }
        }
        Ok(page)
    }
}

#[derive(Default)]
pub(crate) struct Collector {
    is_for_replicated_only: bool,
    bucket: BucketId,
    pub(crate) versions: Vec<(BucketId, Bytes, Order, VersionRecord)>,
    parts: usize,
}

impl Collector {
    pub(crate) fn of_replicated_buckets() -> Self {
        Self { is_for_replicated_only: true, ..Self::default() }
    }
}

impl Visitor for Collector {
    fn enter(
        &mut self,
        _: &dyn View,
        _: &str,
        bucket: &BucketRecord,
        _: Option<&VersionPlace>,
    ) -> Found<Wanted> {
        self.bucket = bucket.id;
        let is_replicated = bucket.replication.as_ref().is_some_and(Replication::has_peers);
        Ok(Wanted { uploads: false, versions: is_replicated || !self.is_for_replicated_only })
    }

    fn upload(&mut self, _: &ListedUpload) {}

    fn version(&mut self, listed: &ListedVersion<VersionRecord>, _: Option<&ListedVersion<VersionRecord>>) {
        self.parts += usize::from(listed.version.summary.etag.parts.unwrap_or(0));
        self.versions.push((self.bucket, listed.key.clone(), listed.order, listed.version.clone()));
    }

    fn is_full(&self) -> bool {
        self.parts >= PAGE_PARTS
    }
}

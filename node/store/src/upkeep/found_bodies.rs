//! Reads what shards say about the bodies that a rebuilt site's metadata does not know.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use mucura_metadata::RebuildRecord;
use mucura_metadata::search::{Fate, Finding};
use mucura_types::{ChunkId, Timestamp, WriteId};

use crate::body::note::{BodyNote, BodyOf};
use crate::body::read::BlobPlace;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::chunk_io::write::Label;
use crate::encryption::SealedLayout;
use crate::error::StoreError;
use crate::objects::object::ObjectStream;
use crate::site::topology::Topology;
use crate::upkeep::find_shards::{Holders, ShardFinder};
use crate::work::StepFailed;

/// Chunks that the metadata does not know, by write and number.
#[derive(Clone, Default)]
pub(crate) struct Strays(BTreeMap<WriteId, BTreeMap<u32, Holders>>);

/// A body that the metadata does not know.
pub(crate) struct FoundBody {
    pub(super) write: WriteId,
    pub(super) label: Label,
    /// Its chunks or blobs from the first one on, as far as they can be read.
    pub(super) places: FoundPlaces,
    /// When its upload began, but not before that of an earlier body of the same key.
    pub(super) written: Timestamp,
    pub(super) tries: u32,
}

pub(super) enum FoundPlaces {
    Chunks(Vec<ChunkPlace>),
    Blobs(Vec<BlobPlace>),
}

impl Strays {
    pub(crate) fn add(&mut self, chunks: BTreeMap<ChunkId, Holders>) {
        for (id, holders) in chunks {
            self.0.entry(id.write).or_default().insert(id.number, holders);
        }
    }

    /// Takes out the writes before this one, of which no more chunks will come.
    pub(crate) fn take_before(&mut self, end: WriteId) -> Self {
        let rest = self.0.split_off(&end);
        Self(std::mem::replace(&mut self.0, rest))
    }
}

impl FoundBody {
    pub(super) fn new(write: WriteId, label: Label, places: FoundPlaces) -> Self {
        Self { write, written: label.note.begun, label, places, tries: 0 }
    }

    /// The write that first stored the body. The original and a moved copy of it may both be found.
    pub(crate) fn origin(&self) -> WriteId {
        match self.label.note.of {
            BodyOf::Moved { body, .. } => body,
            _ => self.write,
        }
    }

    /// What the report says about it. All parts of an upload make one finding.
    pub(super) fn finding(&self, fate: Fate) -> Finding {
        let Label { bucket, key, note, .. } = &self.label;
        let (write, size) = match note.of {
            BodyOf::Part { upload, .. } => (upload, None),
            BodyOf::Moved { attributes: None, .. } => {
                (WriteId { counter: note.begun.0, ..WriteId::default() }, None)
            }
            _ => (self.origin(), note.size),
        };
        Finding { fate, bucket: *bucket, key: key.clone().into(), write, size, written: Some(note.begun) }
    }

    pub(super) fn stored_bytes(&self) -> u64 {
        match &self.places {
            FoundPlaces::Chunks(places) => places.iter().map(|place| place.layout.len()).sum(),
            FoundPlaces::Blobs(places) => places.iter().map(|place| u64::from(place.record.len)).sum(),
        }
    }

    /// The size of what was found, without encryption. `None` if no encrypted body has that length.
    pub(super) fn plain_bytes(&self) -> Option<u64> {
        let stored = self.stored_bytes();
        self.label
            .note
            .salt
            .map_or(Some(stored), |_| SealedLayout::of_sealed(stored).map(SealedLayout::plain_len))
    }

    /// Its upload and number, if it is a part. The beginning of a stream is one only if it has the full size of a part.
    pub(super) fn part(&self, part_bytes_max: u64) -> Option<(WriteId, u16)> {
        match self.label.note.of {
            BodyOf::Part { upload, number } => Some((upload, number)),
            BodyOf::Object(_) if self.plain_bytes() != Some(part_bytes_max) => None,
            _ => self.label.note.part.as_ref().map(|part| (part.upload, part.number)),
        }
    }

    /// Whether all of it is there. It is not if the upload broke off.
    pub(super) fn is_whole(&self) -> bool {
        let note = &self.label.note;
        let stored = match note.salt {
            None => note.size,
            Some(_) => note.size.and_then(SealedLayout::of_plain).map(SealedLayout::sealed_len),
        };
        stored == Some(self.stored_bytes())
    }
}

/// Sorts bodies so that the oldest of each key is last. The site's changes decide that, because the clocks of two
/// gateways may differ by more than the time between two writes.
pub(super) fn sort_for_recovery(bodies: &mut [FoundBody]) {
    let key = |body: &FoundBody| (body.label.bucket, body.label.key.clone());
    // Of two copies of one body, the newer one comes first, and gets the body's record.
    bodies.sort_by_cached_key(|body| {
        (key(body), body.label.note.after, body.label.note.begun, Reverse(body.write))
    });
    for of_key in bodies.chunk_by_mut(|one, other| key(one) == key(other)) {
        let mut latest = Timestamp::default();
        let has_change = |note: &BodyNote| note.after.is_some() && note.attributes().is_some();
        for body in of_key.iter_mut().filter(|body| has_change(&body.label.note)) {
            latest = latest.max(body.written);
            body.written = latest;
        }
        of_key.sort_by_key(|body| body.written);
    }
    bodies.reverse();
}

impl ShardFinder {
    /// Returns the bodies of those writes that the metadata copy may lack.
    pub(crate) async fn read_strays(
        &self,
        strays: Strays,
        topology: &Topology,
        state: &RebuildRecord,
    ) -> Result<Vec<FoundBody>, StepFailed> {
        let mut found = Vec::new();
        for (write, chunks) in strays.0.into_iter().filter(|(write, _)| state.may_lack(write.session)) {
            let Some(body) = self.read_stray(write, chunks, topology).await? else { continue };
            match body.label.note.of {
                BodyOf::Moved { .. } => found.extend(self.take_moved(body, state).await?),
                _ => found.push(body),
            }
        }
        Ok(found)
    }

    /// `None` if no shard was finished, so that no client was told that the body is stored.
    async fn read_stray(
        &self,
        write: WriteId,
        chunks: BTreeMap<u32, Holders>,
        topology: &Topology,
    ) -> Result<Option<FoundBody>, StepFailed> {
        let (mut first, mut places) = (None, Vec::new());
        for (number, holders) in chunks {
            let chunk = ChunkId { write, number };
            let Some(header) = self.any_header(chunk, &holders, topology).await? else { continue };
            let (layout, profile) = (header.layout, header.layout.profile());
            first.get_or_insert(header);
            if number as usize != places.len() || holders.len() < profile.data() {
                break;
            }
            let target = |position: usize| {
                let drives = holders.get(&u8::try_from(position).ok()?)?;
                drives.iter().find_map(|drive| topology.target(*drive))
            };
            places.push(ChunkPlace { chunk, layout, targets: (0..profile.shards()).map(target).collect() });
        }
        let Some(header) = first else { return Ok(None) };
        let Ok(note) = BodyNote::decode(&header.note) else { return Ok(None) };
        let label = Label { bucket: header.bucket, owner: header.owner, key: header.key, note, class: None };
        Ok(Some(FoundBody::new(write, label, FoundPlaces::Chunks(places))))
    }

    pub(super) async fn open_stored(&self, body: &FoundBody) -> Result<ObjectStream, StoreError> {
        match &body.places {
            FoundPlaces::Chunks(places) => self.objects.open_chunks(places.clone()).await,
            FoundPlaces::Blobs(places) => self.objects.open_blobs(places).await,
        }
    }
}

//! Reads stored bodies: finds where the bytes of a range are, and streams them in order.

use std::ops::Range;
use std::pin::Pin;
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{self, Stream, StreamExt, TryStreamExt};
use mucura_metadata::placement::{BlobRecord, BodyCopy, blob, current_copy};
use mucura_metadata::{
    Body, ExecuteError, PartPlace, Seal, VersionRecord, View, chunk, chunk_at, parts_of_upload, parts_within,
};
use mucura_types::{BackendId, CHUNK_BYTES_MAX, ChunkId, WriteId};

use crate::backends::blobs::read_steps;
use crate::body::remote::{Location, RemoteBody};
use crate::body::write::BODY_PURPOSE;
use crate::chunk_io::ChunkIo;
use crate::chunk_io::rebuild::ChunkPlace;
use crate::chunk_io::stripe_span::StripeSpan;
use crate::error::StoreError;
use crate::objects::Objects;
use crate::site::topology::Topology;

/// Steps that are read ahead of the client.
const READ_AHEAD: usize = 2;

/// The bytes of an object, in order. Every item was verified before it is given.
pub type ObjectStream = Pin<Box<dyn Stream<Item = Result<Bytes, StoreError>> + Send>>;

/// A run of consecutive bytes of a body, and where they are stored.
#[derive(Clone, Debug)]
pub(super) enum Extent {
    /// The bytes are in the metadata, encrypted with the site key.
    Inline { sealed: Bytes, range: Range<u64> },
    /// The bytes are in a chunk, on drives.
    Chunk { place: Arc<ChunkPlace>, range: Range<u64> },
    /// The bytes are in a blob of a back end.
    Blob { place: BlobPlace, range: Range<u64> },
    /// The bytes are at another site.
    Remote { body: Arc<dyn RemoteBody>, range: Range<u64> },
}

impl Extent {
    pub(super) fn copy(&self) -> Option<BodyCopy> {
        match self {
            Self::Chunk { place, .. } => Some(BodyCopy { write: place.chunk.write, backend: None }),
            Self::Blob { place, .. } => {
                Some(BodyCopy { write: place.id.write, backend: Some(place.backend) })
            }
            Self::Inline { .. } | Self::Remote { .. } => None,
        }
    }
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct BlobPlace {
    pub(crate) backend: BackendId,
    pub(crate) id: ChunkId,
    pub(crate) record: BlobRecord,
}

/// What is read in one go: a range of one chunk, of one blob, of an inline body or of a remote body.
enum Step {
    Inline { sealed: Bytes, range: Range<u64> },
    Stripes { place: Arc<ChunkPlace>, range: Range<u64> },
    Blob { place: BlobPlace, range: Range<u64> },
    Remote { body: Arc<dyn RemoteBody>, range: Range<u64> },
}

/// Why it could not be found out where the bytes of a body are stored.
enum LayoutFault {
    Rows(ExecuteError),
    Damage(String),
}

impl From<ExecuteError> for LayoutFault {
    fn from(error: ExecuteError) -> Self {
        Self::Rows(error)
    }
}

impl Objects {
    /// Streams the bytes `range` of a body as they were stored: if the object is encrypted, they still are. If the body is in
    /// parts, the search for them begins at `place`, which is then moved on.
    pub(crate) fn open_body<'a>(
        self: &'a Arc<Self>,
        body: Body,
        range: Range<u64>,
        place: &'a Mutex<PartPlace>,
    ) -> BoxFuture<'a, Result<ObjectStream, StoreError>> {
        Box::pin(async move {
            if let Body::Inline(sealed) = body {
                let pieces = self.take_step(Step::Inline { sealed, range }).await?;
                return Ok(stream::iter(pieces.into_iter().map(Ok)).boxed());
            }
            let cache = self.metadata.topology.clone();
            let mut from = *place.lock().unwrap_or_else(PoisonError::into_inner);
            // Finding a part may take a walk over thousands.
            let is_short = matches!(body, Body::Chunks(_))
                && range.end.saturating_sub(range.start) <= CHUNK_BYTES_MAX as u64;
            let find = move |view: &dyn View| {
                let topology = cache.of(view)?;
                let mut extents = Vec::new();
                Ok(lay_out(view, &topology, &body, range, &mut from, &mut extents).map(|()| (extents, from)))
            };
            let found = if is_short { self.metadata.look_up(find) } else { self.metadata.read(find) }.await?;
            let (extents, from) = found.map_err(|fault| match fault {
                LayoutFault::Rows(error) => error.into(),
                LayoutFault::Damage(detail) => StoreError::internal(detail),
            })?;
            *place.lock().unwrap_or_else(PoisonError::into_inner) = from;
            self.open_extents(extents).await
        })
    }

    /// Streams chunks one after the other as they were stored, though the metadata may not know them.
    pub(crate) async fn open_chunks(
        self: &Arc<Self>,
        places: Vec<ChunkPlace>,
    ) -> Result<ObjectStream, StoreError> {
        let extent = |place: ChunkPlace| {
            let range = 0..place.layout.len();
            Extent::Chunk { place: Arc::new(place), range }
        };
        self.open_extents(places.into_iter().map(extent).collect()).await
    }

    /// Like [`Objects::open_chunks`], for blobs.
    pub(crate) async fn open_blobs(
        self: &Arc<Self>,
        places: &[BlobPlace],
    ) -> Result<ObjectStream, StoreError> {
        let extent = |place: &BlobPlace| Extent::Blob { place: *place, range: 0..place.record.len.into() };
        self.open_extents(places.iter().map(extent).collect()).await
    }

    async fn open_extents(self: &Arc<Self>, extents: Vec<Extent>) -> Result<ObjectStream, StoreError> {
        let (objects, chunks) = (self.clone(), self.chunks.clone());
        let stream = stream::iter(extents.into_iter().flat_map(move |extent| steps(extent, chunks.clone())))
            .map(move |step| {
                let objects = objects.clone();
                async move { objects.take_step(step).await }
            })
            .buffered(READ_AHEAD)
            .map_ok(|pieces| stream::iter(pieces.into_iter().map(Ok)))
            .try_flatten();
        // Read the first bytes before this returns: a body that cannot be read must be answered with an error
        // status, not with a response that breaks off.
        let mut stream = Box::pin(stream);
        Ok(match stream.next().await.transpose()? {
            Some(first) => Box::pin(stream::iter([Ok(first)]).chain(stream)),
            None => stream,
        })
    }

    async fn take_step(&self, step: Step) -> Result<Vec<Bytes>, StoreError> {
        match step {
            Step::Inline { sealed, range } => {
                let plain = Bytes::from(self.keys.site_keys().open(BODY_PURPOSE, &sealed)?);
                let bounds = usize::try_from(range.start).unwrap_or(usize::MAX)
                    ..usize::try_from(range.end).unwrap_or(0);
                match plain.get(bounds) {
                    Some(piece) => Ok(vec![plain.slice_ref(piece)]),
                    None => Err(StoreError::internal("an inline object is shorter than its metadata says")),
                }
            }
            Step::Stripes { place, range } => self.chunks.read_range(&place, range).await,
            Step::Blob { place, range } => {
                Box::pin(self.backends.get(place.backend)?.read_blob(place.id, &place.record, range)).await
            }
            Step::Remote { body, range } => Ok(vec![body.read_stored(&self.remote, range).await?]),
        }
    }
}

/// The copies that a GET of the whole version would read. `None` if the metadata does not lead to all of its bytes.
pub(crate) fn copies_read(
    view: &dyn View,
    topology: &Topology,
    version: &VersionRecord,
) -> Result<Option<Vec<BodyCopy>>, ExecuteError> {
    let whole = stored_extents(view, topology, version, usize::MAX)?
        .filter(|(_, size)| *size == version.summary.size);
    Ok(whole.map(|(extents, _)| extents.iter().filter_map(Extent::copy).collect()))
}

/// The extents of a version's first `parts_max` parts, and the size of those parts. `None` if a record is missing.
pub(super) fn stored_extents(
    view: &dyn View,
    topology: &Topology,
    version: &VersionRecord,
    parts_max: usize,
) -> Result<Option<(Vec<Extent>, u64)>, ExecuteError> {
    let stored = |size: u64, seal: Option<Seal>| seal.map_or(size, |seal| seal.stored);
    let bodies = match version.body {
        Body::Parts(upload) => Vec::from_iter(
            parts_of_upload(view, upload, 0, parts_max)?
                .into_iter()
                .map(|(_, part)| (part.body, part.size, part.seal)),
        ),
        _ => vec![(version.body.clone(), version.summary.size, version.seal)],
    };
    let (mut extents, mut total) = (Vec::new(), 0);
    for (body, size, seal) in bodies {
        match lay_out(view, topology, &body, 0..stored(size, seal), &mut PartPlace::default(), &mut extents) {
            Ok(()) => total += size,
            Err(LayoutFault::Rows(error)) => return Err(error),
            Err(LayoutFault::Damage(_)) => return Ok(None),
        }
    }
    Ok(Some((extents, total)))
}

/// Finds where the bytes `range` of a body are stored. All rows are read as of one log index, so they agree.
fn lay_out(
    view: &dyn View,
    topology: &Topology,
    body: &Body,
    range: Range<u64>,
    place: &mut PartPlace,
    extents: &mut Vec<Extent>,
) -> Result<(), LayoutFault> {
    match Location::of(body) {
        Location::Inline(sealed) => extents.push(Extent::Inline { sealed: sealed.clone(), range }),
        Location::Chunks(write) if !topology.has_placement => {
            lay_out_chunks(view, topology, write, range, extents)?
        }
        Location::Chunks(body) => match current_copy(view, body)? {
            BodyCopy { write, backend: None } => lay_out_chunks(view, topology, write, range, extents)?,
            BodyCopy { write, backend: Some(backend) } => {
                lay_out_blobs(view, backend, write, range, extents)?
            }
        },
        Location::Remote(body) => extents.push(Extent::Remote { body, range }),
        Location::Parts(upload) => {
            let (parts, from) = parts_within(view, upload, range, *place)?;
            for (part, within) in parts {
                lay_out(view, topology, &part.body, within, &mut PartPlace::default(), extents)?;
            }
            *place = from;
        }
    }
    Ok(())
}

fn lay_out_chunks(
    view: &dyn View,
    topology: &Topology,
    write: WriteId,
    range: Range<u64>,
    extents: &mut Vec<Extent>,
) -> Result<(), LayoutFault> {
    let mut at = range.start;
    let mut found = chunk_at(view, write, at)?;
    while at < range.end {
        let Some((id, record)) = found else {
            return Err(LayoutFault::Damage(format!("no chunk of the write {write} holds the byte {at}")));
        };
        let place = ChunkPlace::new(id, &record, topology).map_err(|e| LayoutFault::Damage(e.to_string()))?;
        let end = range.end.min(record.start + u64::from(record.len));
        extents.push(Extent::Chunk { place: Arc::new(place), range: at - record.start..end - record.start });
        at = end;
        let next = ChunkId { write, number: id.number.saturating_add(1) };
        found = chunk(view, next)?.filter(|record| record.start == at).map(|record| (next, record));
    }
    Ok(())
}

fn lay_out_blobs(
    view: &dyn View,
    backend: BackendId,
    write: WriteId,
    range: Range<u64>,
    extents: &mut Vec<Extent>,
) -> Result<(), LayoutFault> {
    // All blobs of a write but the last are as long as its first.
    let first =
        blob(view, backend, ChunkId { write, number: 0 })?.map_or(1, |first| u64::from(first.len).max(1));
    let mut at = range.start;
    while at < range.end {
        let id = ChunkId { write, number: u32::try_from(at / first).unwrap_or(u32::MAX) };
        let holds = |record: &BlobRecord| (record.start..record.start + u64::from(record.len)).contains(&at);
        let Some(record) = blob(view, backend, id)?.filter(holds) else {
            return Err(LayoutFault::Damage(format!("no blob of the write {write} holds the byte {at}")));
        };
        let end = range.end.min(record.start + u64::from(record.len));
        extents.push(Extent::Blob {
            place: BlobPlace { backend, id, record },
            range: at - record.start..end - record.start,
        });
        at = end;
    }
    Ok(())
}

/// Cuts an extent into the ranges that are read in one go.
fn steps(extent: Extent, chunks: Arc<ChunkIo>) -> impl Iterator<Item = Step> + Send {
    let steps: Box<dyn Iterator<Item = Step> + Send> = match extent {
        Extent::Inline { sealed, range } => Box::new(std::iter::once(Step::Inline { sealed, range })),
        Extent::Chunk { place, mut range } => Box::new(std::iter::from_fn(move || {
            let read = StripeSpan::first_read(&place.layout, &range, chunks.pools.stripes_per_read())?;
            range.start = read.end;
            Some(Step::Stripes { place: place.clone(), range: read })
        })),
        Extent::Blob { place, range } => {
            Box::new(read_steps(range).map(move |range| Step::Blob { place, range }))
        }
        Extent::Remote { body, range } => {
            Box::new(read_steps(range).map(move |range| Step::Remote { body: body.clone(), range }))
        }
    };
    steps
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_remote_body_is_read_in_bounded_ranges_without_gaps() {
        const STEP: u64 = crate::backends::blobs::READ_BYTES;
        let ranges = |range| read_steps(range).map(|range| (range.start, range.end)).collect::<Vec<_>>();
        assert_eq!(ranges(7..7), []);
        assert_eq!(ranges(0..STEP), [(0, STEP)]);
        assert_eq!(ranges(7..2 * STEP + 1), [(7, STEP), (STEP, 2 * STEP), (2 * STEP, 2 * STEP + 1)]);
        assert_eq!(ranges(u64::MAX - 1..u64::MAX), [(u64::MAX - 1, u64::MAX)]);
    }
}

//! Moves the bodies of one version to where they belong now.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mucura_metadata::placement::{Destination, MoveKey, is_live};
use mucura_metadata::search::{self, KeyState, UploadEnd};
use mucura_metadata::{
    Attributes, Body, ExecuteError, NoteDamage, Rejection, VersionRecord, View, format_version, hold,
    rebuild, replicas, trashed_at, version_at,
};
use mucura_runtime::BoxFuture;
use mucura_types::Timestamp;
use tokio::time::{Instant, sleep_until};

use crate::body::moving::BodyToMove;
use crate::body::note::{BodyNote, BodyOf, PartNote, Replica};
use crate::body::reader::first_bytes;
use crate::body::write::key_state;
use crate::chunk_io::write::Label;
use crate::error::StoreError;
use crate::objects::Objects;
use crate::objects::replicas::TakenVersion;
use crate::site::misplaced::{Rules, StoredPiece};
use crate::site::settings::MOVE_MIB_PER_S;

/// A body from another site goes to the drives first, and the class may change during a move.
const ROUNDS_MAX: usize = 4;
const READ_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct VersionMover {
    pub(super) objects: Arc<Objects>,
    /// When the pace of this node allows the next body to begin.
    next_start: Mutex<Instant>,
}

/// Whether the number of the change that made a version of this date shows its place among the others. It does not for a
/// recovered version, whose change is later than that of newer ones.
fn is_ordered_by_change(view: &dyn View, modified: Timestamp) -> Result<bool, ExecuteError> {
    let is_after_rebuild = rebuild(view)?.is_none_or(|rebuild| rebuild.begun <= modified);
    Ok(is_after_rebuild && format_version(view)? >= hold::FORMAT_VERSION)
}

impl VersionMover {
    pub(super) fn new(objects: Arc<Objects>) -> Self {
        Self { objects, next_start: Mutex::new(Instant::now()) }
    }

    /// Fails at once for a back end that is known to be down.
    pub(super) fn check_destination(&self, destination: Destination) -> Result<(), StoreError> {
        let topology = self.objects.metadata.topology.last();
        match destination {
            // The queue of a back end that no class uses any more is still worked off.
            Destination::Backend(id)
                if topology.classes.values().any(|target| target.destination() == destination) =>
            {
                let backend = self.objects.backends.get(id)?;
                backend.check_reachable().map_err(|error| backend.error(error))
            }
            Destination::Backend(_) | Destination::Drives => Ok(()),
        }
    }

    /// Returns once nothing of the version is left to move.
    pub(super) fn move_version<'a>(&'a self, item: &'a MoveKey) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            for _ in 0..ROUNDS_MAX {
                let Some((version, destination, pieces)) = self.misplaced(item).await? else { return Ok(()) };
                for piece in pieces {
                    self.wait_for_turn(piece.stored_bytes()).await?;
                    match self.move_piece(item, &version, destination, &piece).await {
                        Ok(()) => {}
                        Err(StoreError::Rejected(
                            Rejection::PreconditionFailed | Rejection::NoSuchBackend,
                        )) => break,
                        Err(_)
                            if !self.objects.metadata.read(move |view| is_live(view, piece.body)).await? =>
                        {
                            break;
                        }
                        Err(error) => return Err(error),
                    }
                }
            }
            Err(StoreError::unavailable("a version keeps changing while it is moved"))
        })
    }

    async fn misplaced(
        &self,
        item: &MoveKey,
    ) -> Result<Option<(VersionRecord, Destination, Vec<StoredPiece>)>, StoreError> {
        let metadata = &self.objects.metadata;
        metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        let (MoveKey { bucket, key, order, .. }, cache) = (item.clone(), metadata.topology.clone());
        let now = Timestamp(metadata.consensus.clock().now_ms());
        let read = move |view: &dyn View| {
            let (version, is_trashed) = match version_at(view, bucket, &key, order)? {
                Some(version) => (version, false),
                None => match trashed_at(view, bucket, &key, order)? {
                    Some((_, trashed)) => (trashed.version, true),
                    None => return Ok(None),
                },
            };
            let (destination, pieces) = Rules { view, topology: &*cache.of(view)?, now }
                .misplaced(bucket, order, &version, is_trashed)?;
            Ok((!pieces.is_empty()).then_some((version, destination, pieces)))
        };
        metadata.scan(read).await
    }

    async fn wait_for_turn(&self, bytes: u64) -> Result<(), StoreError> {
        let rate = self.objects.metadata.settings().await?.get(&MOVE_MIB_PER_S).max(1);
        let start = {
            let mut next = self.next_start.lock().unwrap_or_else(PoisonError::into_inner);
            let start = Instant::now().max(*next);
            *next = start + Duration::from_micros((bytes.saturating_mul(1_000_000) >> 20) / rate);
            start
        };
        sleep_until(start).await;
        Ok(())
    }

    async fn move_piece(
        &self,
        item: &MoveKey,
        version: &VersionRecord,
        destination: Destination,
        piece: &StoredPiece,
    ) -> Result<(), StoreError> {
        let (objects, size) = (&self.objects, piece.stored_bytes());
        let mut label = self.label(item, version, piece);
        let modified = version.summary.modified;
        if objects.metadata.read(move |view| is_ordered_by_change(view, modified)).await? {
            label.note.after = Some(item.order.sequence.saturating_sub(1));
        }
        let (bucket, key, file) =
            (item.bucket, label.key.clone(), Some((version.file(item.order), version.summary.etag)));
        let state = objects.metadata.read(move |view| key_state(view, bucket, &key)).await?;
        label.note.key_state = state.map(|state| KeyState { file, ..state });
        let body = BodyToMove { body: piece.body, from: piece.copy.write, size, label };
        if let (Destination::Backend(backend), false) = (destination, piece.is_lost) {
            return objects.move_to_backend(&body, backend).await;
        }
        if piece.is_lost {
            self.list_as_damaged(piece.as_damaged(item.bucket, version.body_of(item.order))).await?;
        }
        self.check_drives(body.label.class.as_deref())?;
        if !piece.is_lost {
            return objects
                .move_to_drives(&body, objects.open_stored(piece.body, 0..size).await?, None)
                .await;
        }
        let sites = objects.remote.other_sites()?;
        let wanted = TakenVersion {
            bucket: item.bucket,
            key: item.key.clone(),
            order: item.order,
            owner: version.summary.owner,
        };
        let (sent, bytes) = sites
            .read_stored(wanted, piece.part_number().map_or(0, |number| number.saturating_sub(1)), 0)
            .await?;
        if sent.first().is_none_or(|sent| {
            sent.stored != size || sent.part.as_ref().map(|(number, _)| *number) != piece.part_number()
        }) {
            return Err(StoreError::unavailable("no other site has sent the data that this one has lost"));
        }
        objects
            .move_to_drives(&body, first_bytes(bytes, size), piece.seal.is_none().then_some(piece.md5))
            .await?;
        tracing::info!(bucket = %item.bucket, key = %body.label.key, "lost data was fetched from another site");
        Ok(())
    }

    /// Keeps what a back end has lost from counting as a replica.
    async fn list_as_damaged(&self, body: replicas::DamagedBody) -> Result<(), StoreError> {
        let metadata = &self.objects.metadata;
        let is_due = move |view: &dyn View| {
            Ok(format_version(view)? >= replicas::FORMAT_VERSION && !replicas::is_damaged(view, &body)?)
        };
        if metadata.read(is_due).await? {
            let command = NoteDamage { found: vec![body], ended: Vec::new() };
            metadata.gateway.repeatable(command, Instant::now() + READ_TIMEOUT).await?;
        }
        Ok(())
    }

    fn label(&self, item: &MoveKey, version: &VersionRecord, piece: &StoredPiece) -> Label {
        let class = version.summary.storage_class.clone();
        let is_own = item.order.site == self.objects.metadata.site;
        let mut attributes =
            is_own.then(|| Attributes { storage_class: class.clone(), ..version.attributes.clone() });
        let part = match (&version.body, piece.part_number()) {
            (&Body::Parts(upload), Some(number)) => attributes.take().map(|attributes| PartNote {
                upload,
                number,
                end: UploadEnd::Total(version.summary.size),
                attributes,
            }),
            _ => None,
        };
        let has_notes = self.objects.metadata.topology.last().format_version >= search::FORMAT_VERSION;
        let replica = (has_notes && !is_own).then(|| Replica::new((item.order, version), piece.part.clone()));
        let note = BodyNote {
            begun: version.content_written(),
            size: Some(piece.size),
            salt: piece.seal.map(|seal| seal.salt),
            of: BodyOf::Moved { body: piece.body, attributes },
            after: None,
            key_state: None,
            part,
            replica,
        };
        let key = String::from_utf8_lossy(&item.key).into_owned();
        Label { bucket: item.bucket, owner: version.summary.owner, key, note, class }
    }

    /// Fails unless the drives of a class can take all shards of a copy, and keep some space for clients.
    fn check_drives(&self, class: Option<&str>) -> Result<(), StoreError> {
        let (topology, health) = (self.objects.metadata.topology.last(), &self.objects.chunks.health);
        let Some(table) = topology.table_for(class) else { return Ok(()) };
        let pool = topology.planned_for(table.id);
        for drive in &table.made_for {
            let report = topology
                .target(*drive)
                .filter(|target| health.writable(*target))
                .and_then(|target| health.health(target));
            match report {
                Some(report) if report.has_headroom() => {}
                Some(_) => {
                    return Err(StoreError::unavailable(format_args!(
                        "moves to the pool {pool} wait: drive {drive} is nearly full"
                    )));
                }
                // Its shards would be missing, or crowd on other nodes.
                None => {
                    return Err(StoreError::unavailable(format_args!(
                        "moves to the pool {pool} wait: drive {drive} accepts no data"
                    )));
                }
            }
        }
        Ok(())
    }
}

//! Names the objects that cannot be read, because too few shards of them are left or can be reached.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata::placement::{BodyCopy, blob_damage, current_copy};
use mucura_metadata::{
    Body, BucketRecord, ChunkRecord, ExecuteError, ListedUpload, ListedVersion, VersionRecord, View,
    parts_of_upload,
};
use mucura_types::{BackendId, ChunkId, DriveId, Timestamp, WriteId};
use tokio::time::Instant;

use crate::backends::breaker::BackendState;
use crate::body::remote::Location;
use crate::error::StoreError;
use crate::shards::{DriveServiceState, ShardRef};
use crate::site::chunk_records::PAGE;
use crate::site::survey::Survey;
use crate::site::topology::Topology;
use crate::store::Store;
use crate::work::walk::{Place, VersionPlace, Visitor, Wanted, page};

const TIMEOUT: Duration = Duration::from_secs(5);
/// The most objects that are named.
const NAMED_MAX: usize = 1000;

/// A version of an object that cannot be read now.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnreadableObject {
    pub bucket: String,
    pub key: Bytes,
    /// Whether no newer version has its key.
    pub newest: bool,
    pub size: u64,
    pub modified: Timestamp,
}

/// What cannot be read now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Damage {
    /// Drives that are silent or out of service.
    pub(crate) drives: BTreeSet<DriveId>,
    /// Shards that other drives should hold and do not.
    pub(crate) shards: BTreeSet<ShardRef>,
}

impl Damage {
    /// The drives on which a chunk has shards that can be read.
    pub(crate) fn places_of(
        &self,
        chunk: ChunkId,
        record: &ChunkRecord,
        topology: &Topology,
    ) -> Vec<DriveId> {
        let place = |position: u8| {
            let drive = topology.location(chunk, record, usize::from(position))?.drive;
            let is_lost = self.drives.contains(&drive) || self.shards.contains(&ShardRef { chunk, position });
            (!is_lost).then_some(drive)
        };
        (0..record.profile.data + record.profile.parity).filter_map(place).collect()
    }
}

impl Store {
    /// The versions of objects that cannot be read now: how many, and the first of them by bucket and key. This looks at every chunk
    /// and, if one cannot be read, at every version, which takes minutes on a large site.
    ///
    /// # Errors
    /// `Unavailable`: this node's metadata cannot be read.
    pub fn unreadable_objects(&self) -> BoxFuture<'_, Result<(u64, Vec<UnreadableObject>), StoreError>> {
        Box::pin(async move {
            let writes = Arc::new(self.survey().unreadable_writes().await?);
            let backends = self.backends(false).await?;
            let has_damage = !writes.is_empty() || backends.iter().any(|backend| backend.stored.damaged > 0);
            let is_down = |(id, state): (BackendId, BackendState)| {
                let is_given_up = self
                    .metadata()
                    .topology
                    .last()
                    .backends
                    .get(&id)
                    .is_some_and(|record| record.is_given_up);
                (is_given_up || matches!(state, BackendState::Down { .. })).then_some(id)
            };
            let down: BTreeSet<BackendId> =
                self.objects().backends.own_states().into_iter().filter_map(is_down).collect();
            let (mut count, mut named, mut place) =
                (0, Vec::new(), (has_damage || !down.is_empty()).then(Place::default));
            while let Some(from) = place {
                let (writes, down) = (writes.clone(), down.clone());
                let read = move |view: &dyn View| {
                    let mut found = Collector::default();
                    let next = page(view, from, PAGE, &mut found)?.next;
                    let mut unreadable = Vec::new();
                    for (object, body) in found.versions {
                        if is_unreadable(view, &body, &writes, &down)? {
                            unreadable.push(object);
                        }
                    }
                    Ok((unreadable, next))
                };
                let (unreadable, next) = self.metadata().scan(read).await?;
                count += unreadable.len() as u64;
                named.extend(unreadable);
                named.truncate(NAMED_MAX);
                place = next;
            }
            Ok((count, named))
        })
    }
}

impl Survey {
    /// The shards that drives lack which can be read, and the drives that cannot be, or that do not know yet what they lack.
    pub(crate) fn damage(&self) -> BoxFuture<'_, Result<Damage, StoreError>> {
        Box::pin(async move {
            let mut damage = Damage::default();
            for target in self.metadata.topology().await?.targets() {
                let health = self.health.health(target);
                let health =
                    health.filter(|health| health.state != DriveServiceState::Failed && health.audited);
                let Some(health) = health else {
                    damage.drives.insert(target.drive);
                    continue;
                };
                let (mut after, mut is_more) = (None, health.missing > 0);
                while is_more {
                    let Ok(page) = self.shards.missing(target, after, Instant::now() + TIMEOUT).await else {
                        damage.drives.insert(target.drive);
                        break;
                    };
                    damage.shards.extend(page.shards);
                    (after, is_more) = (page.next, page.next.is_some());
                }
            }
            Ok(damage)
        })
    }

    /// The writes of which a chunk has too few shards that can be read.
    async fn unreadable_writes(&self) -> Result<BTreeSet<WriteId>, StoreError> {
        let damage = self.damage().await?;
        let mut writes = BTreeSet::new();
        self.metadata
            .each_chunk(|chunk, record, topology| {
                if damage.places_of(chunk, record, topology).len() < record.profile.data() {
                    writes.insert(chunk.write);
                }
            })
            .await?;
        Ok(writes)
    }
}

/// Whether a body has a chunk among `writes`, or a blob that is damaged or on a back end that is `down`.
fn is_unreadable(
    view: &dyn View,
    body: &Body,
    writes: &BTreeSet<WriteId>,
    down: &BTreeSet<BackendId>,
) -> Result<bool, ExecuteError> {
    Ok(match Location::of(body) {
        Location::Chunks(body) => match current_copy(view, body)? {
            BodyCopy { write, backend: None } => writes.contains(&write),
            BodyCopy { write, backend: Some(backend) } => {
                down.contains(&backend) || !blob_damage(view, backend, write)?.is_empty()
            }
        },
        Location::Parts(upload) => {
            let mut parts = parts_of_upload(view, upload, 0, usize::MAX)?.into_iter();
            parts.try_fold(false, |found, (_, part)| {
                Ok::<_, ExecuteError>(found || is_unreadable(view, &part.body, writes, down)?)
            })?
        }
        Location::Inline(_) | Location::Remote(_) => false,
    })
}

/// Collects the versions of a page.
#[derive(Default)]
struct Collector {
    bucket: String,
    versions: Vec<(UnreadableObject, Body)>,
}

impl Visitor for Collector {
    fn enter(
        &mut self,
        _: &dyn View,
        name: &str,
        _: &BucketRecord,
        _: Option<&VersionPlace>,
    ) -> Result<Wanted, ExecuteError> {
        name.clone_into(&mut self.bucket);
        Ok(Wanted { uploads: false, versions: true })
    }

    fn upload(&mut self, _: &ListedUpload) {}

    fn version(&mut self, listed: &ListedVersion<VersionRecord>, _: Option<&ListedVersion<VersionRecord>>) {
        let ListedVersion { key, newest, version, .. } = listed;
        let object = UnreadableObject {
            bucket: self.bucket.clone(),
            key: key.clone(),
            newest: *newest,
            size: version.summary.size,
            modified: version.summary.modified,
        };
        self.versions.push((object, version.body.clone()));
    }
}

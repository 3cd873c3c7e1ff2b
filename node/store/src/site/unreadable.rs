//! Names the objects that cannot be read, because too few shards of them are left or can be reached.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata::placement::{BodyCopy, blob_damage};
use mucura_metadata::{
    BucketRecord, ChunkRecord, ExecuteError, ListedUpload, ListedVersion, VersionRecord, View,
    unended_rebuild,
};
use mucura_types::{BackendId, ChunkId, DriveId, Timestamp, WriteId};
use tokio::time::{Instant, sleep};

use crate::backends::breaker::BackendState;
use crate::body::read::copies_read;
use crate::error::StoreError;
use crate::shards::{DriveServiceState, ShardRef};
use crate::site::chunk_records::PAGE;
use crate::site::metadata::SiteMetadata;
use crate::site::survey::{POLL_INTERVAL, Survey};
use crate::site::topology::Topology;
use crate::store::Store;
use crate::work::walk::{Place, VersionPlace, Visitor, Wanted, page};

const TIMEOUT: Duration = Duration::from_secs(5);
/// How long the list of unreadable objects waits for unchecked drives.
const CHECK_WAIT: Duration = Duration::from_secs(12);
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
    /// Those of `drives` that may well have all their shards: they are still comparing them with the metadata, or this node has
    /// only just started and has not heard from them yet.
    pub(crate) unchecked: BTreeSet<DriveId>,
    /// Shards that other drives should hold and do not.
    pub(crate) shards: BTreeSet<ShardRef>,
}

impl Damage {
    /// Whether a chunk with too few `places` has enough if the unchecked drives have their shards.
    pub(crate) fn may_be_readable(
        &self,
        chunk: ChunkId,
        record: &ChunkRecord,
        places: &[DriveId],
        topology: &Topology,
    ) -> bool {
        let drives =
            (0..record.profile.shards()).filter_map(|position| topology.location(chunk, record, position));
        places.len() + drives.filter(|target| self.unchecked.contains(&target.drive)).count()
            >= record.profile.data()
    }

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
    /// `Unavailable`: this node's metadata cannot be read, or the answer depends on drives that are not checked yet.
    pub fn unreadable_objects(&self) -> BoxFuture<'_, Result<(u64, Vec<UnreadableObject>), StoreError>> {
        Box::pin(async move {
            let writes = self.survey().unreadable_writes().await?;
            let (backends, topology) = (self.backends(true).await?, self.metadata().topology().await?);
            let has_damage = !writes.is_empty() || backends.iter().any(|backend| backend.stored.damaged > 0);
            let down: BTreeSet<BackendId> = backends
                .iter()
                .filter(|backend| {
                    backend.record.is_given_up || backend.states.values().any(BackendState::is_unreadable)
                })
                .filter_map(|backend| Some(topology.backend_named(&backend.record.name).ok()?.0))
                .collect();
            // After a rebuild, the metadata itself may lead to no data.
            if !has_damage && down.is_empty() && self.metadata().read(unended_rebuild).await?.is_none() {
                return Ok((0, Vec::new()));
            }
            versions_needing(self.metadata(), writes, down).await
        })
    }
}

/// Counts the versions that cannot be read without these writes and back ends, and names the first.
pub(crate) async fn versions_needing(
    metadata: &SiteMetadata,
    writes: BTreeSet<WriteId>,
    down: BTreeSet<BackendId>,
) -> Result<(u64, Vec<UnreadableObject>), StoreError> {
    let (writes, mut count, mut named, mut place) = (Arc::new(writes), 0, Vec::new(), Some(Place::default()));
    while let Some(from) = place {
        let (writes, down, topology) = (writes.clone(), down.clone(), metadata.topology.clone());
        let read = move |view: &dyn View| {
            let (mut found, mut unreadable, topology) =
                (Collector::default(), Vec::new(), topology.of(view)?);
            let next = page(view, from, PAGE, &mut found)?.next;
            for (object, version) in found.versions {
                if is_unreadable(view, copies_read(view, &topology, &version)?, &writes, &down)? {
                    unreadable.push(object);
                }
            }
            Ok((unreadable, next))
        };
        let (unreadable, next) = metadata.scan(read).await?;
        count += unreadable.len() as u64;
        named.extend(unreadable);
        named.truncate(NAMED_MAX);
        place = next;
    }
    Ok((count, named))
}

impl Survey {
    /// The shards that drives lack which can be read, and the drives that cannot be, or that do not know yet what they lack.
    pub(crate) fn damage(&self) -> BoxFuture<'_, Result<Damage, StoreError>> {
        Box::pin(async move {
            let mut damage = Damage::default();
            for target in self.metadata.topology().await?.targets() {
                let health = self.health.health(target);
                let is_unchecked = match &health {
                    Some(health) => health.state != DriveServiceState::Failed && !health.audited,
                    None => self.is_starting(),
                };
                damage.unchecked.extend(is_unchecked.then_some(target.drive));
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
        let (mut damage, until) = (self.damage().await?, Instant::now() + CHECK_WAIT);
        while !damage.unchecked.is_empty() && Instant::now() < until {
            sleep(POLL_INTERVAL).await;
            damage = self.damage().await?;
        }
        let (mut writes, mut is_unknown) = (BTreeSet::new(), false);
        self.metadata
            .each_chunk(|chunk, record, topology| {
                let places = damage.places_of(chunk, record, topology);
                if places.len() < record.profile.data() {
                    is_unknown |= damage.may_be_readable(chunk, record, &places, topology);
                    writes.insert(chunk.write);
                }
            })
            .await?;
        if is_unknown {
            let drives: Vec<String> = damage.unchecked.iter().map(DriveId::to_string).collect();
            return Err(StoreError::unavailable(format_args!(
                "it is unknown which objects are readable, because the drives {} are still being compared with the \
                 metadata. `mucuractl jobs` shows the progress",
                drives.join(", ")
            )));
        }
        Ok(writes)
    }
}

/// Whether a body has a chunk among `writes`, or a blob that is damaged or on a back end that is `down`.
fn is_unreadable(
    view: &dyn View,
    copies: Option<Vec<BodyCopy>>,
    writes: &BTreeSet<WriteId>,
    down: &BTreeSet<BackendId>,
) -> Result<bool, ExecuteError> {
    let Some(copies) = copies else { return Ok(true) };
    copies.into_iter().try_fold(false, |found, BodyCopy { write, backend }| {
        Ok(found
            || match backend {
                None => writes.contains(&write),
                Some(backend) => down.contains(&backend) || !blob_damage(view, backend, write)?.is_empty(),
            })
    })
}

/// Collects the versions of a page.
#[derive(Default)]
struct Collector {
    bucket: String,
    versions: Vec<(UnreadableObject, VersionRecord)>,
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
        self.versions.push((object, version.clone()));
    }
}

//! Describes found shards and blobs to the metadata where they are, so that a rebuild copies no data.

use std::sync::Arc;

use mucura_metadata::placement::DEFAULT_POOL;
use mucura_metadata::{ChunkRecord, NewCopy, SetTable, Written};
use mucura_types::{PlacementTable, Profile, TableId, plan_table};
use tokio::time::Instant;

use crate::chunk_io::rebuild::ChunkPlace;
use crate::error::StoreError;
use crate::site::topology::Topology;
use crate::upkeep::find_shards::{PROPOSE_TIMEOUT, ShardFinder, place};
use crate::upkeep::found_bodies::{FoundBody, FoundPlaces};

fn table_of<'a>(topology: &'a Topology, class: Option<&str>, profile: Profile) -> Option<&'a PlacementTable> {
    topology
        .table_for(class)
        .into_iter()
        .chain(topology.tables.values().rev())
        .find(|table| table.profile == profile)
}

fn chunk_records(
    places: &[ChunkPlace],
    class: Option<&str>,
    topology: &Topology,
) -> Option<Vec<ChunkRecord>> {
    let mut start = 0;
    let record = |ChunkPlace { chunk, layout, targets }: &ChunkPlace| {
        let (table, len) = (table_of(topology, class, layout.profile())?, u32::try_from(layout.len()).ok()?);
        let record =
            ChunkRecord { start, len, profile: table.profile, table: table.id, exceptions: Vec::new() };
        let holders = (0..).zip(targets).filter_map(|(position, at)| Some((position, vec![(*at)?.drive])));
        start += layout.len();
        Some(ChunkRecord { exceptions: place(table.drives(*chunk), &record, &holders.collect()), ..record })
    };
    places.iter().map(record).collect()
}

impl ShardFinder {
    pub(super) async fn copy_in_place(&self, body: &FoundBody) -> Result<NewCopy, StoreError> {
        let write = body.write;
        let copy = match &body.places {
            FoundPlaces::Blobs(places) => places.first().map(|first| NewCopy::Blobs {
                backend: first.backend,
                write,
                blobs: places.iter().map(|place| place.record).collect(),
            }),
            FoundPlaces::Chunks(places) => {
                let mut topology = self.metadata.topology().await?;
                for place in places {
                    if table_of(&topology, None, place.layout.profile()).is_none() {
                        topology = self.add_table(&topology, place.layout.profile()).await?;
                    }
                }
                let class = body.label.note.attributes().and_then(|it| it.storage_class.as_deref());
                chunk_records(places, class, &topology)
                    .map(|chunks| NewCopy::Drives(Written::Chunks { write, chunks, epoch: topology.epoch }))
            }
        };
        copy.ok_or_else(|| StoreError::unavailable("no placement table fits the found data"))
    }

    /// Adds a placement table for an erasure code that is newer than the metadata copy. New data does not use it.
    async fn add_table(&self, topology: &Topology, profile: Profile) -> Result<Arc<Topology>, StoreError> {
        let (replaces, seats) =
            (topology.tables.keys().next_back().copied(), topology.seats_of(DEFAULT_POOL));
        let plan = move || plan_table(TableId(replaces.map_or(1, |last| last.0 + 1)), profile, &seats, None);
        if let Some(table) = self.objects.chunks.blocking.run(plan).await.map_err(StoreError::internal)? {
            let command = SetTable { table, replaces, for_new_chunks: false };
            self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
        }
        self.metadata.topology().await
    }
}

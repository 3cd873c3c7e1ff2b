//! Tells the data that a site had dropped after its metadata was copied from the data that it has lost.

use mucura_metadata::cache::{SpareCopy, SpareState, copies_by_time};
use mucura_metadata::{ExecuteError, ForgetDropped, View, chunks_of_write};
use mucura_types::{ChunkId, Timestamp};
use tokio::time::Instant;

use super::{PROPOSE_TIMEOUT, Search, ShardFinder};
use crate::body::read::copies_read;
use crate::error::StoreError;
use crate::site::topology::Topology;

const PAGE: usize = 200;

fn lost_chunks(view: &dyn View, topology: &Topology, copy: &SpareCopy) -> Result<Vec<ChunkId>, ExecuteError> {
    let Some(version) = copy.version(view)? else { return Ok(Vec::new()) };
    let mut lost = Vec::new();
    for stored in copies_read(view, topology, &version)?.unwrap_or_default() {
        let chunks = chunks_of_write(view, stored.write)?;
        lost.extend(chunks.into_iter().filter(|(_, chunk)| chunk.lacks_shards()).map(|(id, _)| id));
    }
    Ok(lost)
}

impl ShardFinder {
    /// Makes the spare copies far whose shards are gone, and takes them out of the losses. If one was lost before the keeper had
    /// fetched it, the keeper reports that.
    pub(super) async fn forget_dropped(&self, search: &mut Search) -> Result<(), StoreError> {
        let has_all_drives = search.left_out.is_empty();
        for is_cached in [true, false] {
            let mut last = None;
            loop {
                let (topology, after) = (self.metadata.topology().await?, last.take());
                let read = move |view: &dyn View| {
                    let page = copies_by_time(view, is_cached, (after.as_ref(), Timestamp(u64::MAX)), PAGE)?;
                    let (mut copies, mut chunks) = (Vec::new(), Vec::new());
                    // An upload may be the only copy, and a drive that is left out may return with its shards.
                    for copy in page.iter().filter(|copy| has_all_drives || copy.state == SpareState::Cached)
                    {
                        let lost = lost_chunks(view, &topology, copy)?;
                        copies.extend((!lost.is_empty()).then(|| copy.clone()));
                        chunks.extend(lost);
                    }
                    Ok((copies, chunks, page.into_iter().nth(PAGE - 1)))
                };
                let (copies, chunks, next) = self.metadata.scan(read).await?;
                if !copies.is_empty() {
                    let deadline = Instant::now() + PROPOSE_TIMEOUT;
                    self.metadata.gateway.repeatable(ForgetDropped { copies }, deadline).await?;
                }
                search.total.lost = search.total.lost.saturating_sub(chunks.len() as u64);
                for chunk in chunks {
                    search.lost.remove(&chunk);
                }
                last = next;
                if last.is_none() {
                    break;
                }
            }
        }
        Ok(())
    }
}

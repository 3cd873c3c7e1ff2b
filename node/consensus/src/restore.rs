//! Makes the metadata log of a new node from a copy, after all nodes of a site have lost theirs.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use bytes::Bytes;
use mucura_runtime::{Disk, Runtime};
use mucura_snapshot::{
    Redo, SnapshotError, SnapshotItem, SnapshotReader, SnapshotWriter, list_copies, snapshot_path,
};
use mucura_types::GroupId;
use openraft::BasicNode;

use crate::config::ConsensusConfig;
use crate::encoding::{self, WireSnapshotMeta};
use crate::error::FatalError;
use crate::raft_types::{LeaderId, LogId, Membership, SnapshotMeta, StoredMembership, Vote};
use crate::row_digest::RowDigest;
use crate::supervisor::make_dir;
use crate::wal::{Wal, WalOptions};

/// A whole copy of the metadata that was found on a disk.
pub struct FoundCopy {
    path: PathBuf,
    last: LogId,
    digest: RowDigest,
    /// How many items the file had for this digest. A node that runs goes on appending to it.
    items: usize,
    damage: Option<String>,
    rows: BTreeMap<Bytes, Bytes>,
}

impl FoundCopy {
    /// Reads and verifies the copies in a directory, the newest first. Of their rows, those stay in memory whose keys `wanted`
    /// names. One that cannot be read is in the list with the reason. Blocks.
    ///
    /// # Errors
    /// The directory cannot be listed.
    pub fn list(
        disk: &dyn Disk,
        dir: &Path,
        wanted: fn(&[u8]) -> bool,
    ) -> Result<Vec<Result<Self, String>>, String> {
        let found = list_copies(disk, dir, GroupId::default()).map_err(|e| e.to_string())?;
        Ok(found.into_iter().map(|path| Self::read(disk, path, wanted)).collect())
    }

    fn read(disk: &dyn Disk, path: PathBuf, wanted: fn(&[u8]) -> bool) -> Result<Self, String> {
        let text = |error: SnapshotError| error.to_string();
        let reader = SnapshotReader::open_grown(disk, &path).map_err(text)?;
        let (meta, digest): (WireSnapshotMeta, RowDigest) =
            encoding::decode("the header of a metadata copy", reader.meta()).map_err(|e| e.to_string())?;
        let last = meta.last.map(LogId::from).ok_or("the copy is empty")?;
        let (mut rows, mut items) = (BTreeMap::new(), 0);
        for item in reader.items() {
            items += 1;
            match item.map_err(text)? {
                SnapshotItem::Row { key, value } | SnapshotItem::Redo(Redo::Put { key, value }) => {
                    if wanted(&key) {
                        rows.insert(key, value);
                    }
                }
                SnapshotItem::Redo(Redo::Delete { key }) => {
                    rows.remove(&key);
                }
            }
        }
        Ok(Self { path, last, digest, items, damage: reader.damage().map(ToString::to_string), rows })
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The Raft term and the log index.
    pub fn position(&self) -> (u64, u64) {
        (self.last.committed_leader_id().term, self.last.index())
    }

    /// Why the end of the file cannot be used, if that is so.
    pub fn damage(&self) -> Option<&str> {
        self.damage.as_deref()
    }

    /// The rows that were wanted.
    pub fn rows(&self) -> &BTreeMap<Bytes, Bytes> {
        &self.rows
    }

    /// Makes the directory of a log whose only member is the node of `config`, with all rows of this copy. No node that has
    /// an older log of the site may ever run again under its number: the caller gives all nodes new ones.
    ///
    /// # Errors
    /// The directory has a log already, or cannot be written.
    pub async fn restore(
        &self,
        config: &ConsensusConfig,
        runtime: &Runtime,
        address: String,
    ) -> Result<(), FatalError> {
        let node = config.node.0;
        let (term, index) = self.position();
        let leader = LeaderId { term: term.saturating_add(1), node_id: node };
        let last = LogId::new(leader, index.saturating_add(1));
        let nodes = BTreeMap::from([(node, BasicNode { addr: address })]);
        let members = Membership::new(vec![BTreeSet::from([node])], nodes)
            .map_err(|e| FatalError::Internal(e.to_string()))?;
        let meta = SnapshotMeta {
            last_log_id: Some(last),
            last_membership: StoredMembership::new(Some(last), members),
        };
        let meta = encoding::encode(&(WireSnapshotMeta::from(&meta), self.digest));

        let (disk, dir, group, copy) =
            (runtime.disk.clone(), config.dir.clone(), config.group, (self.path.clone(), self.items));
        let write = move || write_snapshot(&disk, &dir, group, &copy, last.index(), meta);
        runtime.blocking.run(write).await.map_err(|e| FatalError::Io(e.to_string()))??;

        let failed = |error: crate::wal::WalError| FatalError::Log(error.to_string());
        let options = WalOptions { segment_bytes: config.log_segment_bytes, ..WalOptions::default() };
        let (wal, _) = Wal::open(runtime.clone(), &config.dir.join("wal"), options).await.map_err(failed)?;
        let vote = Vote::new_committed(leader.term, node);
        wal.save_vote(group, encoding::encode_vote(&vote)).await.map_err(failed)?;
        wal.purge(group, last.index(), encoding::encode_log_id(&last)).await.map_err(failed)?;
        wal.shutdown().await.map_err(failed)
    }
}

/// Writes the first items of a copy as a snapshot up to `index`, in a directory that has no log yet.
fn write_snapshot(
    disk: &Arc<dyn Disk>,
    dir: &Path,
    group: GroupId,
    (copy, items): &(PathBuf, usize),
    index: u64,
    meta: Bytes,
) -> Result<(), FatalError> {
    let io = |error: std::io::Error| FatalError::Io(error.to_string());
    let bad = |error: SnapshotError| FatalError::NoSource(error.to_string());
    let (wal, snapshots) = (dir.join("wal"), dir.join("snapshots"));
    make_dir(&**disk, dir).map_err(io)?;
    for part in [&wal, &snapshots] {
        if disk.exists(part).map_err(io)? && !disk.list(part).map_err(io)?.is_empty() {
            return Err(FatalError::Io(format!("{} is not empty: move it away first", part.display())));
        }
        disk.create_dir_all(part).map_err(io)?;
    }
    disk.sync_dir(dir).map_err(io)?;
    let reader = SnapshotReader::open_grown(&**disk, copy).map_err(bad)?;
    let path = snapshot_path(&snapshots, group, index);
    let mut file = SnapshotWriter::create(disk.clone(), &path, group, Bytes::new()).map_err(bad)?;
    for item in reader.items().take(*items) {
        match item.map_err(bad)? {
            SnapshotItem::Row { key, value } => file.row(&key, &value),
            SnapshotItem::Redo(redo) => file.redo(&redo),
        }
        .map_err(bad)?;
    }
    file.finish(meta).map_err(bad)?;
    Ok(())
}

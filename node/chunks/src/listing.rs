//! Finds the shards of a drive on its disk: the files in its directories, and the records in its segments.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use mucura_runtime::Disk;

use crate::identity::DriveIdentity;
use crate::segment::Record;
use crate::segments::{Segments, ignore_missing};
use crate::shard::ShardName;
use crate::shard_reader::{ReadFault, ShardReader};

/// Ends the name of a shard's file while the shard is being rebuilt.
pub(crate) const TEMPORARY_SUFFIX: &str = ".new";

/// Where the shards of a drive are.
pub(crate) struct Place {
    pub(crate) disk: Arc<dyn Disk>,
    pub(crate) dir: PathBuf,
    pub(crate) identity: DriveIdentity,
    pub(crate) segments: Arc<Segments>,
}

impl Place {
    /// Visits the shard files, and then the records from the oldest to the newest. Removes the temporary files of shards
    /// that are not being written.
    pub(crate) fn for_each_shard(
        &self,
        being_written: &BTreeSet<ShardName>,
        mut visit: impl FnMut(ShardName, Option<Record>) -> io::Result<()>,
    ) -> io::Result<()> {
        let Self { disk, dir, identity, segments } = self;
        for leaf in identity.leaf_dirs(dir) {
            let named =
                |error: io::Error| io::Error::new(error.kind(), format!("{}: {error}", leaf.display()));
            for file in disk.list(&leaf).map_err(named)?.into_iter().filter(|file| !file.is_dir) {
                if let Some(shard) =
                    file.name.strip_suffix(TEMPORARY_SUFFIX).and_then(|name| name.parse().ok())
                {
                    if !being_written.contains(&shard) {
                        ignore_missing(disk.remove_file(&leaf.join(&file.name)))?;
                    }
                    continue;
                }
                match file.name.parse().ok().filter(|shard| identity.leaf_dir(dir, *shard) == leaf) {
                    Some(shard) => visit(shard, None)?,
                    None => {
                        tracing::warn!(dir = %leaf.display(), name = file.name, "ignoring a file whose name is not that of a shard");
                    }
                }
            }
        }
        for segment in segments.numbers()? {
            for (shard, record) in segments.list(segment)? {
                visit(shard, Some(record))?;
            }
        }
        Ok(())
    }

    /// Handles a shard that exists twice, because a power cut has undone its removal after it was written again. Keeps
    /// `newer` if that is whole, and removes the other copy. Returns whether it has kept `newer`.
    pub(crate) fn keep_one(
        &self,
        shard: ShardName,
        older: Option<Record>,
        newer: Record,
    ) -> io::Result<bool> {
        let check = || {
            let reader = ShardReader::of_file(self.segments.open_record(newer)?, shard)?;
            reader.check_found_cells()?;
            Ok(reader.sync()?)
        };
        let is_whole = match check() {
            Ok(()) => true,
            Err(ReadFault::Missing | ReadFault::Corrupt(_)) => false,
            Err(ReadFault::Disk(error)) => return Err(error),
        };
        match if is_whole { older } else { Some(newer) } {
            Some(record) => ignore_missing(self.segments.remove(shard, record))?,
            None => {
                let leaf = self.identity.leaf_dir(&self.dir, shard);
                ignore_missing(self.disk.remove_file(&leaf.join(shard.to_string())))?;
                self.disk.sync_dir(&leaf)?;
            }
        }
        Ok(is_whole)
    }
}

//! The id file that makes a directory a drive, and the layout of its
//! subdirectories.

use std::io;
use std::path::{Path, PathBuf};

use mucura_runtime::{Disk, Runtime, read_file, replace_file};
use mucura_types::{DriveId, SiteId, StoreId};

use crate::error::ChunkError;
use crate::shard::ShardName;

/// Only a directory with this file is a drive.
const ID_FILE: &str = "mucura-drive";
const ID_FILE_BYTES_MAX: usize = 4096;
/// The first line of the id file, up to the number. Later format versions must keep this line.
const FORMAT_PREFIX: &str = "mucura drive, format ";
/// The format version of a new drive. It has a file for each shard.
const FIRST_FORMAT: u32 = 1;
/// The format version from which drives pack small shards into segments.
pub const PACKING_FORMAT: u32 = 6;
/// The last format version that changed what drives hold.
pub(crate) const DRIVE_FORMAT: u32 = PACKING_FORMAT;
/// Drives of format version 0 also say "format 1". They all have this site number, which no later site has.
const SITE_OF_FORMAT_0: SiteId = SiteId(1);
/// The number of a drive that was formatted before the site assigned one.
const UNNUMBERED: DriveId = DriveId(0);
/// Three levels would be 16 million directories.
const LEVELS_MAX: u8 = 2;

/// The contents of a drive's id file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DriveIdentity {
    /// The site that the drive belongs to.
    pub site: SiteId,
    /// The drive's number in its site, which a replacement takes over; 0 until
    /// the site has assigned one.
    pub drive: DriveId,
    /// Random, chosen when the drive was formatted: distinguishes it from its
    /// replacement.
    pub store: StoreId,
    /// Levels of subdirectories under `shards`, with 256 in each.
    pub levels: u8,
    /// The oldest format version whose programs can read all that the drive may hold.
    pub format: u32,
}

impl DriveIdentity {
    /// Reads the id file of `dir`.
    ///
    /// # Errors
    /// `NotFormatted`; `OtherFormat`; `WrongDrive`: the id file is damaged; `Io`.
    pub(crate) fn read(disk: &dyn Disk, dir: &Path) -> Result<Self, ChunkError> {
        let path = dir.join(ID_FILE);
        let bytes = match read_file(disk, &path, ID_FILE_BYTES_MAX) {
            Ok(bytes) => bytes,
            Err(error) if error.kind() == io::ErrorKind::NotFound => {
                return Err(ChunkError::NotFormatted { path: dir.to_owned() });
            }
            Err(source) => return Err(ChunkError::Io { op: "read drive id", path, source }),
        };
        let (path, text) = (dir.to_owned(), String::from_utf8_lossy(&bytes));
        let format = text.lines().next().and_then(|line| line.strip_prefix(FORMAT_PREFIX)?.parse().ok());
        match (Self::parse(&text), format) {
            (Some(Self { site: SITE_OF_FORMAT_0, .. }), _) => Err(ChunkError::OtherFormat { path, found: 0 }),
            (Some(identity), _) => Ok(identity),
            (None, Some(found)) if found > DRIVE_FORMAT => Err(ChunkError::OtherFormat { path, found }),
            (None, _) => Err(ChunkError::WrongDrive { path, found: "its ID file is corrupt".to_owned() }),
        }
    }

    /// Turns `dir` into a drive. It changes no existing file, and refuses a
    /// directory that is or was a drive. One that was formatted but never got
    /// a number holds nothing: it stays as it is, or becomes the drive that is
    /// asked for now.
    ///
    /// # Errors
    /// `WrongDrive`: the directory is a drive already, or holds shards;
    /// `OtherFormat`; `Invalid`: more than 2 levels; `Io`.
    pub(crate) fn format(
        runtime: &Runtime,
        dir: &Path,
        site: SiteId,
        drive: DriveId,
        levels: u8,
    ) -> Result<Self, ChunkError> {
        if levels > LEVELS_MAX {
            return Err(ChunkError::invalid("a drive has at most 2 levels of directories"));
        }
        let disk = &*runtime.disk;
        let mut store = [0; 16];
        let io = |op| move |source| ChunkError::Io { op, path: dir.to_owned(), source };
        runtime.entropy.fill(&mut store).map_err(io("create an ID for"))?;
        let identity = Self { site, drive, store: StoreId(store), levels, format: FIRST_FORMAT };
        let wrong =
            |found: &str| Err(ChunkError::WrongDrive { path: dir.to_owned(), found: found.to_owned() });
        match Self::read(disk, dir) {
            Err(ChunkError::NotFormatted { .. }) => {}
            Ok(found) if found == Self { store: found.store, ..identity.clone() } && drive == UNNUMBERED => {
                return Ok(found);
            }
            Ok(found) if found.drive == UNNUMBERED => {}
            Ok(_) => return wrong("it is already formatted"),
            Err(error) => return Err(error),
        }
        // Parents of the directories that are about to be created. They are
        // listed now, because afterwards nobody can tell which were new.
        let mut above = vec![parent(dir)];
        for path in dir.ancestors().filter(|path| !path.as_os_str().is_empty()) {
            if disk.exists(path).map_err(io("access"))? {
                break;
            }
            above.push(parent(path));
        }
        disk.create_dir_all(dir).map_err(io("create"))?;
        let leaves = leaf_dirs(dir, levels);
        for leaf in &leaves {
            disk.create_dir_all(leaf).map_err(io("create directories in"))?;
            if disk.list(leaf).map_err(io("list"))?.iter().any(|entry| !entry.is_dir) {
                return wrong("it contains shards, but its ID file is missing");
            }
        }
        let segments = segments_dir(dir);
        if disk.exists(&segments).map_err(io("access"))?
            && !disk.list(&segments).map_err(io("list"))?.is_empty()
        {
            return wrong("it contains shards, but its ID file is missing");
        }
        disk.create_dir_all(&quarantine_dir(dir)).map_err(io("create directories in"))?;
        // A new name is durable once the directory that holds it is synced. So
        // all parents of new directories are synced before the id file declares
        // this a drive.
        above.push(dir.to_owned());
        above.extend((0..levels).flat_map(|level| leaf_dirs(dir, level)));
        above.iter().try_for_each(|parent| disk.sync_dir(parent)).map_err(io("sync directories of"))?;
        replace_file(disk, &dir.join(ID_FILE), identity.text().as_bytes())
            .map_err(io("write drive id in"))?;
        Ok(identity)
    }

    /// Stores the number that the site assigned to a drive, in place of `old`.
    ///
    /// # Errors
    /// `WrongDrive`: the directory holds another drive, or has another number;
    /// else as [`DriveIdentity::read`].
    pub(crate) fn number(
        disk: &dyn Disk,
        dir: &Path,
        store: StoreId,
        [old, drive]: [DriveId; 2],
    ) -> Result<Self, ChunkError> {
        let found = Self::read(disk, dir)?;
        if found.store != store || ![old, drive].contains(&found.drive) {
            let found = format!("drive {}, store {}", found.drive, found.store);
            return Err(ChunkError::WrongDrive { path: dir.to_owned(), found });
        }
        let identity = Self { drive, ..found };
        replace_file(disk, &dir.join(ID_FILE), identity.text().as_bytes())
            .map_err(|source| ChunkError::Io { op: "write drive id in", path: dir.to_owned(), source })?;
        Ok(identity)
    }

    /// Prepares the drive for segments. Programs that do not know them reject the drive from then on.
    pub(crate) fn raise_to_packing(&self, disk: &dyn Disk, dir: &Path) -> io::Result<()> {
        disk.create_dir_all(&segments_dir(dir))?;
        disk.sync_dir(&shards_dir(dir))?;
        let raised = Self { format: PACKING_FORMAT, ..self.clone() };
        replace_file(disk, &dir.join(ID_FILE), raised.text().as_bytes())
    }

    /// Creates the directories that are missing, as after a check of the file system.
    pub(crate) fn restore_directories(&self, disk: &dyn Disk, dir: &Path) -> Result<(), ChunkError> {
        let segments = (self.format >= PACKING_FORMAT).then(|| segments_dir(dir));
        let levels = (0..=self.levels).flat_map(|level| leaf_dirs(dir, level));
        for path in levels.chain(segments).chain([quarantine_dir(dir)]) {
            let restore = || {
                if disk.exists(&path)? {
                    return Ok(());
                }
                tracing::warn!(dir = %path.display(), "directory is missing; creating it, and repairing its shards");
                disk.create_dir_all(&path).and_then(|()| disk.sync_dir(&parent(&path)))
            };
            restore().map_err(|source| ChunkError::Io {
                op: "restore the directory",
                path: path.clone(),
                source,
            })?;
        }
        Ok(())
    }

    /// The directory that holds the file of `shard`.
    pub(crate) fn leaf_dir(&self, dir: &Path, shard: ShardName) -> PathBuf {
        let mut leaf = shards_dir(dir);
        for byte in &directory_bytes(shard)[..usize::from(self.levels)] {
            leaf.push(hex_byte(*byte));
        }
        leaf
    }

    /// All directories that may hold files of shards.
    pub(crate) fn leaf_dirs(&self, dir: &Path) -> Vec<PathBuf> {
        leaf_dirs(dir, self.levels)
    }

    fn text(&self) -> String {
        let body = format!(
            "{FORMAT_PREFIX}{}\nsite {}\ndrive {}\nstore {}\nlevels {}\n",
            self.format, self.site, self.drive, self.store, self.levels
        );
        let check = blake3::hash(body.as_bytes()).to_hex();
        format!("{body}check {check}\n")
    }

    fn parse(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        let format = lines.next()?.strip_prefix(FORMAT_PREFIX)?.parse().ok();
        let mut field = |name: &str| lines.next()?.strip_prefix(name)?.strip_prefix(' ').map(str::to_owned);
        let identity = Self {
            format: format.filter(|format| [FIRST_FORMAT, PACKING_FORMAT].contains(format))?,
            site: field("site")?.parse().ok()?,
            drive: field("drive")?.parse().ok()?,
            store: field("store")?.parse().ok()?,
            levels: field("levels")?.parse().ok().filter(|levels| *levels <= LEVELS_MAX)?,
        };
        // Writing the fields again must give the same text, first line and
        // check line included.
        (identity.text() == text).then_some(identity)
    }
}

/// The directory for damaged shards.
pub(crate) fn quarantine_dir(dir: &Path) -> PathBuf {
    dir.join("quarantine")
}

pub(crate) fn segments_dir(dir: &Path) -> PathBuf {
    shards_dir(dir).join("segments")
}

/// The bytes that name the directories of a shard, from the top.
pub(crate) fn directory_bytes(shard: ShardName) -> [u8; LEVELS_MAX as usize] {
    // The first byte of the hash chooses the placement group, and a drive has only some of these. Later bytes spread its
    // shards over all directories.
    let hash = blake3::hash(&shard.chunk.to_bytes());
    [hash.as_bytes()[8], hash.as_bytes()[9]]
}

fn shards_dir(dir: &Path) -> PathBuf {
    dir.join("shards")
}

fn leaf_dirs(dir: &Path, levels: u8) -> Vec<PathBuf> {
    let mut dirs = vec![shards_dir(dir)];
    for _ in 0..levels {
        dirs = dirs.iter().flat_map(|parent| (0..=255).map(|byte| parent.join(hex_byte(byte)))).collect();
    }
    dirs
}

/// The directory that holds the name `path`.
fn parent(path: &Path) -> PathBuf {
    match path.parent() {
        Some(parent) if parent.as_os_str().is_empty() => PathBuf::from("."),
        Some(parent) => parent.to_owned(),
        None => path.to_owned(),
    }
}

fn hex_byte(byte: u8) -> String {
    format!("{byte:02x}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shard::tests::name;
    use mucura_runtime::{OpenMode, RealDisk};

    fn format(dir: &Path, levels: u8) -> Result<DriveIdentity, ChunkError> {
        DriveIdentity::format(&Runtime::real(1), dir, SiteId(3), DriveId(12), levels)
    }

    #[test]
    fn a_formatted_directory_says_what_it_is() {
        let dir = tempfile::tempdir().unwrap();
        let drive = dir.path().join("new");
        assert!(matches!(DriveIdentity::read(&RealDisk, &drive), Err(ChunkError::NotFormatted { .. })));
        let identity = format(&drive, 1).unwrap();
        assert_eq!(DriveIdentity::read(&RealDisk, &drive).unwrap(), identity);
        assert_eq!(identity.leaf_dirs(&drive).len(), 256);
        assert!(identity.leaf_dirs(&drive).contains(&identity.leaf_dir(&drive, name(1, 0))));
        assert!(matches!(format(&drive, 1), Err(ChunkError::WrongDrive { .. })));
        assert!(matches!(format(&dir.path().join("deep"), 3), Err(ChunkError::Invalid { .. })));
    }

    #[test]
    fn a_drive_that_never_got_a_number_can_be_formatted_again() {
        let dir = tempfile::tempdir().unwrap();
        let format =
            |site, drive| DriveIdentity::format(&Runtime::real(1), dir.path(), SiteId(site), drive, 1);
        let first = format(3, UNNUMBERED).unwrap();
        assert_eq!(format(3, UNNUMBERED).unwrap(), first, "the site may know it by its store already");
        let of_another_site = format(4, UNNUMBERED).unwrap();
        assert_ne!(of_another_site.store, first.store);
        assert_eq!(format(4, DriveId(5)).unwrap().drive, DriveId(5));
        assert!(matches!(format(4, DriveId(5)), Err(ChunkError::WrongDrive { .. })));
        assert!(matches!(format(4, UNNUMBERED), Err(ChunkError::WrongDrive { .. })));
    }

    #[test]
    fn every_changed_byte_of_the_id_file_is_found() {
        let dir = tempfile::tempdir().unwrap();
        format(dir.path(), 0).unwrap();
        let path = dir.path().join(ID_FILE);
        let good = read_file(&RealDisk, &path, 4096).unwrap();
        for at in 0..good.len() {
            let mut bad = good.clone();
            bad[at] ^= 1;
            replace_file(&RealDisk, &path, &bad).unwrap();
            assert!(matches!(DriveIdentity::read(&RealDisk, dir.path()), Err(ChunkError::WrongDrive { .. })));
        }
    }

    #[test]
    fn a_drive_of_another_format_version_is_neither_read_nor_formatted_nor_numbered() {
        let old = DriveIdentity {
            site: SiteId(1),
            drive: UNNUMBERED,
            store: StoreId([7; 16]),
            levels: 0,
            format: 1,
        };
        for (text, version) in [(old.text(), 0), ("mucura drive, format 12\nmore\n".to_owned(), 12)] {
            let dir = tempfile::tempdir().unwrap();
            let (dir, id_file) = (dir.path(), dir.path().join(ID_FILE));
            replace_file(&RealDisk, &id_file, text.as_bytes()).unwrap();
            let numbered = DriveIdentity::number(&RealDisk, dir, old.store, [UNNUMBERED, DriveId(1)]);
            for result in [DriveIdentity::read(&RealDisk, dir), format(dir, 0), numbered] {
                assert!(matches!(result, Err(ChunkError::OtherFormat { found, .. }) if found == version));
            }
            assert_eq!(RealDisk.list(dir).unwrap().len(), 1);
            assert_eq!(read_file(&RealDisk, &id_file, 4096).unwrap(), text.as_bytes());
        }
    }

    #[test]
    fn shards_without_an_id_file_are_not_formatted_over() {
        for file in ["shards/1-1-0.0", "shards/segments/00000001"] {
            let dir = tempfile::tempdir().unwrap();
            format(dir.path(), 0).unwrap().raise_to_packing(&RealDisk, dir.path()).unwrap();
            RealDisk.open(&dir.path().join(file), OpenMode::CreateNew).unwrap();
            RealDisk.remove_file(&dir.path().join(ID_FILE)).unwrap();
            assert!(matches!(format(dir.path(), 0), Err(ChunkError::WrongDrive { .. })), "{file}");
        }
    }

    #[test]
    fn golden_id_file() {
        let identity = DriveIdentity {
            site: SiteId(3),
            drive: DriveId(12),
            store: StoreId([0xab; 16]),
            levels: 1,
            format: 1,
        };
        let text = identity.text();
        assert_eq!(
            text,
            "mucura drive, format 1\nsite 3\ndrive 12\nstore abababababababababababababababab\nlevels 1\n\
             check 9f6ef5ba3f0b346965993e75d179b2d989facc4ac2fbefafe5abfbd55866eed0\n"
        );
        assert_eq!(DriveIdentity::parse(&text), Some(identity));
    }
}

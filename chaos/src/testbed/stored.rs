//! Finds the shards on a drive, in files of their own and in segments, and changes them. It follows
//! `docs/formats/drive.md`.

use std::fmt;
use std::fs::File;
use std::io::{self, Read as _, Seek as _, SeekFrom};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

const SLOTS: u64 = 512;
const ENTRY_BYTES: usize = 32;
const PAGE_BYTES: u64 = 4096;

/// The place of a shard. The node may remove the shard at any time.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Stored {
    /// The same on every drive, and after a repair.
    pub(crate) name: String,
    pub(crate) path: PathBuf,
    record: Option<Record>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Record {
    offset: u64,
    len: u32,
}

/// The shards on a drive, sorted.
pub(crate) fn on(drive: &Path) -> Vec<Stored> {
    let entries =
        |folder: PathBuf| std::fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path());
    let mut shards = Vec::new();
    for path in entries(drive.join("shards")).flat_map(entries) {
        if path.parent().is_some_and(|folder| folder.ends_with("segments")) {
            shards.extend(in_segment(&path).unwrap_or_default());
        } else {
            let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
            shards.push(Stored { name, path, record: None });
        }
    }
    shards.sort();
    shards
}

fn in_segment(path: &Path) -> io::Result<Vec<Stored>> {
    let mut table = Vec::new();
    File::open(path)?.take(SLOTS * ENTRY_BYTES as u64).read_to_end(&mut table)?;
    let number = |bytes: &[u8]| bytes.iter().fold(0, |sum, byte| sum << 8 | u64::from(*byte));
    let stored = |entry: &[u8; ENTRY_BYTES]| {
        let (session, counter, chunk) = (number(&entry[..8]), number(&entry[8..16]), number(&entry[16..20]));
        let len = u32::from_be_bytes([entry[23], entry[24], entry[25], entry[26]]);
        Stored {
            name: format!("{session:x}-{counter:x}-{chunk:x}.{}", entry[20]),
            path: path.to_owned(),
            record: Some(Record { offset: number(&entry[21..23]) * PAGE_BYTES, len }),
        }
    };
    Ok(table.as_chunks().0.iter().filter(|entry| **entry != [0; ENTRY_BYTES]).map(stored).collect())
}

impl Stored {
    pub(crate) fn read(&self) -> io::Result<Vec<u8>> {
        self.read_up_to(u64::MAX)
    }

    pub(crate) fn read_up_to(&self, limit: u64) -> io::Result<Vec<u8>> {
        let (mut file, mut bytes) = (File::open(&self.path)?, Vec::new());
        let (offset, len) = self.record.map_or((0, u64::MAX), |record| (record.offset, record.len.into()));
        file.seek(SeekFrom::Start(offset))?;
        file.take(len.min(limit)).read_to_end(&mut bytes)?;
        Ok(bytes)
    }

    /// Replaces the contents and syncs them. A record keeps its length, so `bytes` are cut or followed by zeros.
    pub(crate) fn write(&self, bytes: &[u8]) -> io::Result<()> {
        let file = File::options().write(true).open(&self.path)?;
        if let Some(Record { offset, len }) = self.record {
            let mut bytes = bytes.to_vec();
            bytes.resize(len as usize, 0);
            file.write_all_at(&bytes, offset)?;
        } else {
            file.write_all_at(bytes, 0)?;
            file.set_len(bytes.len() as u64)?;
        }
        file.sync_all()
    }

    /// Deletes the file, or fills the record with zeros.
    pub(crate) fn delete(&self) -> io::Result<()> {
        if self.record.is_some() { self.write(&[]) } else { std::fs::remove_file(&self.path) }
    }
}

impl fmt::Display for Stored {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.record {
            Some(_) => write!(f, "{} in {}", self.name, self.path.display()),
            None => write!(f, "{}", self.path.display()),
        }
    }
}

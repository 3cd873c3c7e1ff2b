//! Format versions: which ones this program opens, and what it tells the operator about the others.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use bytes::Bytes;
use mucura_metadata::{LEVEL, site};

/// The oldest format version that this program opens. The newest one is [`LEVEL`].
pub(crate) const OLDEST_FORMAT: u32 = 1;
/// The key of the site's metadata record, which is the same in all format versions.
const SITE_RECORD_KEY: &[u8] = &[1, 0];
/// Metadata records that begin with a lower byte were written before format version 1.
const OLDEST_RECORD_FORMAT: u8 = 5;

/// Stored data that this program must not touch.
#[derive(Debug, thiserror::Error)]
pub enum FormatError {
    #[error(
        "{} has format version 0, which this program (format version {LEVEL}) cannot open or convert. \
         Nothing was changed. Keep running the old program on it, create a new site in empty directories, \
         and import the users and buckets: see docs/CHANGELOG.md#migrate-a-site-of-format-version-0",
        path.display()
    )]
    Older { path: PathBuf },
    #[error(
        "{} has format version {found}, which is newer than this program (format version {LEVEL}). Nothing \
         was changed. Run the newer program: one whose `mucura --version` shows format version {found} or \
         higher",
        path.display()
    )]
    Newer { path: PathBuf, found: u32 },
    /// The record that holds the format version cannot be decoded, although its checksum is correct.
    #[error(
        "{} has a format version above {LEVEL} (record format {record_format}), which is newer than this \
         program. Nothing was changed. Run the newer program that wrote it",
        path.display()
    )]
    NewerRecords { path: PathBuf, record_format: u8 },
    #[error(
        "the format stamp {} is corrupt, so the format version of this node's directory is unknown. Nothing \
         was changed. Copy the file from another node of the site, or write it again as \
         docs/formats/node-directory.md describes",
        path.display()
    )]
    DamagedStamp { path: PathBuf },
}

/// Checks that this program opens the format version that was found at `path`.
pub(crate) fn check_version(path: &Path, found: u32) -> Result<(), FormatError> {
    match found {
        ..OLDEST_FORMAT => Err(FormatError::Older { path: path.to_owned() }),
        OLDEST_FORMAT..=LEVEL => Ok(()),
        _ => Err(FormatError::Newer { path: path.to_owned(), found }),
    }
}

/// Checks the format version of the metadata copy at `path`, given its records about the site.
pub(crate) fn check_copy(path: &Path, records: &BTreeMap<Bytes, Bytes>) -> Result<(), FormatError> {
    let record_format = records.get(SITE_RECORD_KEY).and_then(|record| record.first().copied());
    match (site(records), record_format) {
        // A site of format version 1 records 0 until all of its first nodes have reported.
        (Ok(Some(record)), _) => check_version(path, record.level.max(OLDEST_FORMAT)),
        (Err(_), Some(..OLDEST_RECORD_FORMAT)) => Err(FormatError::Older { path: path.to_owned() }),
        (Err(_), Some(record_format)) if record_format > OLDEST_RECORD_FORMAT => {
            Err(FormatError::NewerRecords { path: path.to_owned(), record_format })
        }
        // The copy is incomplete or damaged, which its reader reports.
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(site_record: &'static [u8]) -> Result<(), FormatError> {
        let records =
            BTreeMap::from([(Bytes::from_static(SITE_RECORD_KEY), Bytes::from_static(site_record))]);
        check_copy(Path::new("copy"), &records)
    }

    #[test]
    fn a_copy_has_the_format_version_of_its_site() {
        // The last field of the site's record is its format version.
        check(&[5, 2, 0, 0, 0, 0, 0, 0, 0]).unwrap();
        check(&[5, 2, 0, 0, 0, 0, 0, 0, 1]).unwrap();
        assert!(matches!(check(&[5, 2, 0, 0, 0, 0, 0, 0, 70]), Err(FormatError::Newer { found: 70, .. })));
    }

    #[test]
    fn a_copy_with_records_of_another_format_is_refused() {
        assert!(matches!(check(&[2, 1]), Err(FormatError::Older { .. })));
        assert!(matches!(check(&[200, 1]), Err(FormatError::NewerRecords { record_format: 200, .. })));
    }
}

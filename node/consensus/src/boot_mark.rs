//! A mark beside the state store that tells whether its files can be trusted
//! after a restart.

use std::io;
use std::path::Path;

use mucura_runtime::{Disk, read_file, replace_file};
use serde::{Deserialize, Serialize};

use crate::encoding;

const BYTES_MAX: usize = 4096;

/// The contents of the mark. If the mark is missing or unreadable, the store is
/// not used.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Mark {
    /// The boot id of the machine when the store was last opened.
    boot: String,
    /// Whether the store was closed in order since then.
    clean: bool,
}

/// How the last process that used the store ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LastStop {
    /// It closed the store in order.
    Orderly,
    /// It ended without that, but the machine did not, so the store holds everything that was written to it.
    Killed,
    /// The machine may have lost power, so the store cannot be trusted.
    Unknown,
}

pub(crate) fn last_stop(disk: &dyn Disk, path: &Path, boot: &str) -> LastStop {
    let Ok(bytes) = read_file(disk, path, BYTES_MAX) else { return LastStop::Unknown };
    match encoding::decode::<Mark>("boot mark", &bytes) {
        Ok(mark) if mark.clean => LastStop::Orderly,
        Ok(mark) if mark.boot == boot => LastStop::Killed,
        _ => LastStop::Unknown,
    }
}

/// Marks the store as open under this boot, or as closed in order.
pub(crate) fn write(disk: &dyn Disk, path: &Path, boot: &str, clean: bool) -> io::Result<()> {
    replace_file(disk, path, &encoding::encode(&Mark { boot: boot.to_owned(), clean }))
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_runtime::RealDisk;

    #[test]
    fn only_a_clean_end_or_the_same_boot_let_a_store_be_used() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("mark");
        assert_eq!(last_stop(&RealDisk, &path, "a"), LastStop::Unknown, "no mark");
        write(&RealDisk, &path, "a", false).unwrap();
        assert_eq!(last_stop(&RealDisk, &path, "a"), LastStop::Killed);
        assert_eq!(last_stop(&RealDisk, &path, "b"), LastStop::Unknown);
        write(&RealDisk, &path, "a", true).unwrap();
        assert_eq!(last_stop(&RealDisk, &path, "b"), LastStop::Orderly);
        replace_file(&RealDisk, &path, b"\x07rot").unwrap();
        assert_eq!(last_stop(&RealDisk, &path, "a"), LastStop::Unknown, "damaged");
    }
}

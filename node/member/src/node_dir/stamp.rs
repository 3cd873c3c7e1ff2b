//! The stamp that records the format version of a node's directory (`docs/formats/node-directory.md`).

use std::io;
use std::path::PathBuf;

use mucura_runtime::{Disk, read_file};

use super::{Done, FILE_BYTES_MAX, NodeDir, NodeDirError};
use crate::format::{FormatError, check_version};

/// The first line of the stamp, up to the number. Later format versions must keep this line.
const STAMP_PREFIX: &str = "mucura node directory, format version ";
/// Every site of format version 0 has this number, and no later site can have it.
const SITE_OF_FORMAT_0: i64 = 1;

impl NodeDir {
    /// Checks that this program opens the directory's format version, and returns the version on its stamp.
    /// Writes nothing. A directory without a stamp is empty, or has format version 0 or 1.
    ///
    /// # Errors
    /// `Format`, `Io`.
    pub fn check_format(&self, disk: &dyn Disk) -> Done<Option<u32>> {
        let stamp = self.read_stamp(disk)?;
        stamp.map_or(Ok(()), |found| check_version(&self.dir, found))?;
        // This is checked despite a stamp, which an operator may have copied here.
        if self.has_format_0(disk)? {
            return Err(FormatError::Older { path: self.dir.clone() }.into());
        }
        Ok(stamp)
    }

    /// Stamps the directory with `version`, unless its stamp is that high already.
    ///
    /// # Errors
    /// `Format`, `Io`.
    pub(crate) fn raise_stamp(&self, disk: &dyn Disk, version: u32) -> Done<()> {
        if self.check_format(disk)? >= Some(version) {
            return Ok(());
        }
        self.write(disk, &self.stamp_file(), format!("{STAMP_PREFIX}{version}\n").as_bytes())
    }

    fn stamp_file(&self) -> PathBuf {
        self.dir.join("format")
    }

    fn read_stamp(&self, disk: &dyn Disk) -> Done<Option<u32>> {
        let Some(text) = read_if_present(disk, self.stamp_file())? else { return Ok(None) };
        let version = text.lines().next().and_then(|line| line.strip_prefix(STAMP_PREFIX)?.parse().ok());
        Ok(Some(version.ok_or_else(|| FormatError::DamagedStamp { path: self.stamp_file() })?))
    }

    /// The site's number decides, because operators move and merge key files when they try to start a node.
    /// Without that number, the separate key file that only format version 0 wrote is the remaining sign.
    fn has_format_0(&self, disk: &dyn Disk) -> Done<bool> {
        let membership = read_if_present(disk, self.membership_file())?;
        let membership = membership.and_then(|text| text.parse::<toml::Table>().ok());
        match membership.and_then(|fields| fields.get("site")?.as_integer()) {
            Some(site) => Ok(site == SITE_OF_FORMAT_0),
            None => Ok(read_if_present(disk, self.tls("node.key"))?.is_some()),
        }
    }
}

fn read_if_present(disk: &dyn Disk, path: PathBuf) -> Done<Option<String>> {
    match read_file(disk, &path, FILE_BYTES_MAX) {
        Ok(bytes) => Ok(Some(String::from_utf8_lossy(&bytes).into_owned())),
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            Ok(None)
        }
        Err(source) => Err(NodeDirError::Io { op: "read", path, source }),
    }
}

#[cfg(test)]
mod tests {
    use mucura_metadata::LEVEL;
    use mucura_runtime::RealDisk;

    use super::*;

    fn check(files: &[(&str, &str)]) -> Result<Option<u32>, FormatError> {
        let dir = tempfile::tempdir().unwrap();
        std::fs::create_dir(dir.path().join("tls")).unwrap();
        for (name, text) in files {
            std::fs::write(dir.path().join(name), text).unwrap();
        }
        NodeDir::at(dir.path()).check_format(&RealDisk).map_err(|error| match error {
            NodeDirError::Format(error) => error,
            other => panic!("{other}"),
        })
    }

    #[test]
    fn a_new_directory_gets_the_stamp_of_version_1() {
        let dir = tempfile::tempdir().unwrap();
        let node = NodeDir::at(dir.path().join("node"));
        assert_eq!(node.check_format(&RealDisk).unwrap(), None);
        node.create(&RealDisk).unwrap();
        let stamp = std::fs::read_to_string(node.stamp_file()).unwrap();
        assert_eq!(stamp, "mucura node directory, format version 1\n");
        assert_eq!(node.check_format(&RealDisk).unwrap(), Some(1));
    }

    #[test]
    fn a_stamp_rises_and_never_falls() {
        let dir = tempfile::tempdir().unwrap();
        let node = NodeDir::at(dir.path());
        node.raise_stamp(&RealDisk, LEVEL).unwrap();
        node.raise_stamp(&RealDisk, LEVEL - 1).unwrap();
        assert_eq!(node.read_stamp(&RealDisk).unwrap(), Some(LEVEL));
        node.raise_stamp(&RealDisk, LEVEL + 1).unwrap();
        node.raise_stamp(&RealDisk, LEVEL).unwrap_err();
        assert_eq!(node.read_stamp(&RealDisk).unwrap(), Some(LEVEL + 1));
    }

    #[test]
    fn format_0_is_recognised_by_its_contents() {
        let (old, key) = (("node.toml", "site = 1"), ("tls/node.key", ""));
        let stamp = ("format", "mucura node directory, format version 1\n");
        for files in [&[old, key][..], &[old], &[key], &[old, stamp], &[("node.toml", "damaged"), key]] {
            assert!(matches!(check(files), Err(FormatError::Older { .. })), "{files:?}");
        }
        assert_eq!(check(&[("node.toml", "site = 2"), key]).unwrap(), None);
    }

    #[test]
    fn a_newer_stamp_is_recognised_whatever_follows_its_first_line() {
        let refusal = check(&[("format", "mucura node directory, format version 70\nmore\n")]);
        assert!(matches!(refusal, Err(FormatError::Newer { found: 70, .. })));
    }

    #[test]
    fn a_damaged_stamp_is_not_taken_for_a_missing_one() {
        for text in ["", "\0\0\0\0", "1\n", STAMP_PREFIX, &format!("{STAMP_PREFIX}99999999999\n")] {
            assert!(matches!(check(&[("format", text)]), Err(FormatError::DamagedStamp { .. })), "{text:?}");
        }
    }
}

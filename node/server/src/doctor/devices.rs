//! Finds the name and the serial number of the disk that has a directory. This needs no privileges.

use std::path::{Path, PathBuf};

use mucura_runtime::Disk;

use super::file_systems::device_of;
use super::read_from_kernel;

/// How many partitions and mapped devices may lie between a file system and its disk.
const LAYERS_MAX: usize = 8;
/// The bytes before the serial number in the page that SCSI and SATA disks have for it.
const SCSI_HEADER_BYTES: usize = 4;

#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Device {
    pub(crate) name: String,
    pub(crate) serial: Option<String>,
}

/// Returns `None` for a file system without one block device, such as ZFS. This blocks.
pub(crate) fn of_directory(disk: &dyn Disk, dir: &Path) -> Option<Device> {
    describe(disk, Path::new("/sys"), &device_of(disk, dir)?)
}

fn describe(disk: &dyn Disk, sysfs: &Path, numbers: &str) -> Option<Device> {
    let mut folder = sysfs.join("dev/block").join(numbers).canonicalize().ok()?;
    for _ in 0..LAYERS_MAX {
        let Some(lower) = below(disk, &folder) else { break };
        folder = lower;
    }
    let read = |(name, skipped): (&str, usize)| {
        let text = read_from_kernel(disk, folder.join(name).to_str()?).ok()?;
        let serial: String = text.chars().skip(skipped).filter(char::is_ascii_graphic).collect();
        (!serial.is_empty()).then_some(serial)
    };
    let serial = [("device/serial", 0), ("serial", 0), ("device/vpd_pg80", SCSI_HEADER_BYTES)]
        .into_iter()
        .find_map(read);
    Some(Device { name: format!("/dev/{}", folder.file_name()?.to_str()?), serial })
}

/// The disk of a partition, or the only device that an encrypted or logical volume lies on.
fn below(disk: &dyn Disk, folder: &Path) -> Option<PathBuf> {
    if read_from_kernel(disk, folder.join("partition").to_str()?).is_ok() {
        return folder.parent().map(Path::to_owned);
    }
    let lower = folder.join("slaves");
    let [only] = &disk.list(&lower).ok()?[..] else { return None };
    lower.join(&only.name).canonicalize().ok()
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::unix::fs::symlink;

    use mucura_runtime::RealDisk;

    use super::*;

    #[test]
    fn a_disk_is_found_below_partitions_and_volumes() {
        let root = tempfile::tempdir().unwrap();
        let at = |path: &str| {
            let path = root.path().join(path);
            fs::create_dir_all(path.parent().unwrap()).unwrap();
            path
        };
        fs::write(at("block/sdc/device/vpd_pg80"), b"\0\x80\0\x30    ZL2C4K7P\0").unwrap();
        fs::write(at("block/sdc/sdc1/partition"), "1\n").unwrap();
        fs::write(at("block/nvme0n1/device/serial"), "S64H1234  \n").unwrap();
        for (link, target) in [
            ("block/dm-0/slaves/sdc1", "sdc/sdc1"),
            ("block/md0/slaves/sdc1", "sdc/sdc1"),
            ("block/md0/slaves/nvme0n1", "nvme0n1"),
            ("dev/block/8:33", "sdc/sdc1"),
            ("dev/block/253:0", "dm-0"),
            ("dev/block/259:0", "nvme0n1"),
            ("dev/block/9:0", "md0"),
        ] {
            symlink(root.path().join("block").join(target), at(link)).unwrap();
        }
        let device = |name: &str, serial: Option<&str>| {
            Some(Device { name: name.into(), serial: serial.map(Into::into) })
        };
        for (numbers, expected) in [
            ("8:33", device("/dev/sdc", Some("ZL2C4K7P"))),
            ("253:0", device("/dev/sdc", Some("ZL2C4K7P"))),
            ("259:0", device("/dev/nvme0n1", Some("S64H1234"))),
            ("9:0", device("/dev/md0", None)),
            ("0:25", None),
        ] {
            assert_eq!(describe(&RealDisk, root.path(), numbers), expected, "{numbers}");
        }
    }
}

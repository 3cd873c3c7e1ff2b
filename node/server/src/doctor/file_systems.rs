//! Looks whether the disks of a node keep what is written to them, and how fast.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use futures_util::future::join_all;
use mucura_admin_api::calls::doctor::Finding;
use mucura_runtime::{Disk, Inodes, OpenMode, Runtime};
use tokio::time::{Instant, timeout};

use super::{fault, fine, read_from_kernel, warning};
use crate::formats;

/// A file that is written to measure a sync, and removed at once.
const PROBE: &str = "sync-probe";
const SYNCS: usize = 5;
const DISK_TIMEOUT: Duration = Duration::from_secs(10);
const BLOCK: [u8; 4096] = [0; 4096];
/// A disk that takes longer for a sync makes every write of clients slow.
const SLOW: Duration = Duration::from_millis(50);
/// These keep nothing after a power cut.
const IN_MEMORY: [&str; 2] = ["tmpfs", "ramfs"];
/// With these, other machines decide what a sync means, and a lost line stops the node.
const REMOTE: [&str; 10] =
    ["nfs", "nfs4", "cifs", "smb3", "ceph", "glusterfs", "lustre", "gpfs", "beegfs", "afs"];
/// These are known to keep what was synced. Any other file system gives a warning.
const SUPPORTED: [&str; 4] = ["xfs", "ext4", "btrfs", "zfs"];
/// A file system with a smaller share of free inodes gives a warning, if they run out before its bytes.
const FREE_INODES_PERCENT: u64 = 15;
/// With these options, a sync does not reach the disk.
const WITHOUT_SYNC: [&str; 2] = ["nobarrier", "barrier=0"];

/// A mounted file system, as `/proc/self/mountinfo` lists it.
#[derive(Clone, Debug, PartialEq, Eq)]
struct Mount {
    /// The numbers of its device, by which two directories on one disk are found.
    device: String,
    at: PathBuf,
    kind: String,
    options: String,
}

pub(super) async fn examine(runtime: &Runtime, dir: &Path, drives: &[PathBuf]) -> Vec<Finding> {
    let looks = std::iter::once(dir).chain(drives.iter().map(PathBuf::as_path)).map(|path| {
        let (disk, dir) = (runtime.disk.clone(), path.to_owned());
        let look = async move {
            // A disk of another format version may have taken the place of a failed one, and gets no probe.
            match formats::check(runtime, path).await {
                Ok(()) => runtime.blocking.run(move || examine_dir(&*disk, &dir)).await,
                Err(error) => Ok((fault(&path.display().to_string(), error.to_string()), None)),
            }
        };
        async move { (path.components().collect::<PathBuf>(), timeout(DISK_TIMEOUT, look).await) }
    });
    let mut devices: BTreeMap<String, PathBuf> = BTreeMap::new();
    let mut findings = Vec::new();
    // A disk that hangs must not hide what is wrong with the others.
    for (path, looked) in join_all(looks).await {
        let subject = path.display().to_string();
        let Ok(Ok((finding, device))) = looked else {
            findings.push(fault(&subject, "it does not respond"));
            continue;
        };
        findings.push(finding);
        if let Some(other) = device.and_then(|device| devices.insert(device, path)) {
            let text =
                format!("on the same disk as {}: one disk failure would destroy both", other.display());
            findings.push(warning(&subject, text));
        }
    }
    findings
}

/// Examines the file system of a directory. Returns also the numbers of its device.
fn examine_dir(disk: &dyn Disk, dir: &Path) -> (Finding, Option<String>) {
    let subject = dir.components().collect::<PathBuf>().display().to_string();
    let mounts: Vec<Mount> = match read_from_kernel(disk, "/proc/self/mountinfo") {
        Ok(text) => text.lines().filter_map(parse).collect(),
        Err(error) => return (warning(&subject, format!("/proc/self/mountinfo: {error}")), None),
    };
    match dir.canonicalize().ok().and_then(|path| mount_of(&path, &mounts)) {
        None => (fault(&subject, "it cannot be opened"), None),
        Some(mount) => (examine_mount(disk, &subject, dir, mount), Some(mount.device.clone())),
    }
}

/// The numbers of the device that has a directory, as `MAJOR:MINOR`.
pub(super) fn device_of(disk: &dyn Disk, dir: &Path) -> Option<String> {
    let mounts =
        Vec::from_iter(read_from_kernel(disk, "/proc/self/mountinfo").ok()?.lines().filter_map(parse));
    Some(mount_of(&dir.canonicalize().ok()?, &mounts)?.device.clone())
}

fn examine_mount(disk: &dyn Disk, subject: &str, path: &Path, mount: &Mount) -> Finding {
    let kind = &mount.kind;
    if IN_MEMORY.contains(&kind.as_str()) {
        return fault(subject, format!("{kind} loses its contents when the machine stops: use a disk"));
    }
    if REMOTE.contains(&kind.trim_start_matches("fuse.")) {
        return fault(subject, format!("{kind} is a network file system: use local disks"));
    }
    if let Some(option) = mount.options.split(',').find(|option| WITHOUT_SYNC.contains(option)) {
        return fault(subject, format!("mounted with {option}: a power cut would lose acknowledged writes"));
    }
    let inodes = disk.space(path).ok().and_then(|space| space.inodes).filter(|inodes| inodes.are_the_limit);
    if let Some(Inodes { total, free, .. }) = inodes
        && free.saturating_mul(100) < total.saturating_mul(FREE_INODES_PERCENT)
    {
        let text = format!("only {free} of {total} inodes are free: see docs/runbooks/full-drives.md");
        return if free == 0 { fault(subject, text) } else { warning(subject, text) };
    }
    match sync_time(disk, path) {
        Err(error) => fault(subject, format!("{kind}, and a file cannot be written: {error}")),
        Ok(took) => {
            let text = format!("{kind}, a sync takes {:.1} ms", took.as_secs_f64() * 1000.0);
            if !SUPPORTED.contains(&kind.as_str()) {
                warning(
                    subject,
                    format!("{text}; it is unknown whether it survives a power cut: use XFS or ext4"),
                )
            } else if took > SLOW {
                warning(subject, format!("{text}: this slows down writes"))
            } else {
                fine(subject, text)
            }
        }
    }
}

/// The middle one of some syncs.
fn sync_time(disk: &dyn Disk, dir: &Path) -> std::io::Result<Duration> {
    let path = dir.join(PROBE);
    let measure = || {
        let file = disk.open(&path, OpenMode::Truncate)?;
        let mut times = Vec::with_capacity(SYNCS);
        for at in 0..SYNCS {
            let begun = Instant::now();
            file.write_at(&BLOCK, (at * BLOCK.len()) as u64)?;
            file.sync()?;
            times.push(begun.elapsed());
        }
        times.sort_unstable();
        Ok(times[SYNCS / 2])
    };
    let measured = measure();
    disk.remove_file(&path).ok();
    measured
}

fn parse(line: &str) -> Option<Mount> {
    let (mount, system) = line.split_once(" - ")?;
    let (mount, system): (Vec<&str>, Vec<&str>) = (mount.split(' ').collect(), system.split(' ').collect());
    Some(Mount {
        device: (*mount.get(2)?).to_owned(),
        // The kernel writes a space in a path so.
        at: PathBuf::from(mount.get(4)?.replace("\\040", " ")),
        kind: (*system.first()?).to_owned(),
        options: format!("{},{}", mount.get(5)?, system.get(2)?),
    })
}

/// The file system that a path is on: of those mounted above it the deepest, and of these the last.
fn mount_of<'a>(path: &Path, mounts: &'a [Mount]) -> Option<&'a Mount> {
    mounts
        .iter()
        .filter(|mount| path.starts_with(&mount.at))
        .max_by_key(|mount| mount.at.components().count())
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::calls::doctor::Severity;
    use mucura_runtime::{RealDisk, SimDisk, SimFault};

    use super::*;

    const MOUNTS: &str = "\
        22 1 8:1 / / rw,relatime shared:1 - ext4 /dev/sda1 rw\n\
        30 22 8:17 / /mnt/disk\\0401 rw,noatime - xfs /dev/sdb1 rw,nobarrier\n\
        31 22 0:25 / /mnt/fast rw - tmpfs tmpfs rw,size=1g";

    #[test]
    fn a_path_is_on_the_file_system_that_is_mounted_nearest_above_it() {
        let mounts: Vec<Mount> = MOUNTS.lines().filter_map(parse).collect();
        let kind = |path: &str| mount_of(Path::new(path), &mounts).unwrap().kind.as_str();
        assert_eq!(
            ["/srv/a", "/mnt/disk 1/b", "/mnt/fast", "/mnt/faster"].map(kind),
            ["ext4", "xfs", "tmpfs", "ext4"]
        );
    }

    #[test]
    fn only_a_known_local_file_system_with_free_inodes_is_fine() {
        let disk = SimDisk::new(1);
        let examine = |kind: &str| {
            let mount = parse(&format!("22 1 8:1 / / rw - {kind} /dev/sda1 rw")).unwrap();
            examine_mount(&disk, "d", Path::new("/"), &mount)
        };
        for kind in ["lustre", "gpfs", "beegfs", "smb3", "fuse.glusterfs"] {
            assert_eq!(examine(kind).severity, Severity::Fault, "{kind}");
        }
        assert_eq!(["overlay", "fuse.sshfs"].map(|kind| examine(kind).severity), [Severity::Warning; 2]);
        assert_eq!(examine("xfs").severity, Severity::Fine);
        disk.fail("/", SimFault::NoInodes);
        assert!(examine("xfs").text.contains("only 0 of 1000 inodes"));
    }

    #[test]
    fn a_disk_that_does_not_keep_what_is_synced_is_a_fault() {
        let mounts: Vec<Mount> = MOUNTS.lines().filter_map(parse).collect();
        let dir = tempfile::tempdir().unwrap();
        let texts = mounts.iter().map(|mount| examine_mount(&RealDisk, "d", dir.path(), mount).text);
        let [fine, barrier, memory] = texts.collect::<Vec<_>>().try_into().unwrap();
        assert!(fine.starts_with("ext4, a sync takes"), "{fine}");
        assert!(barrier.contains("mounted with nobarrier"), "{barrier}");
        assert!(memory.contains("loses its contents"), "{memory}");
        assert_eq!(std::fs::read_dir(dir.path()).unwrap().count(), 0, "nothing is left behind");
    }
}

//! The memory that this process may use.

use std::path::{Path, PathBuf};

use mucura_runtime::{Disk as _, OpenMode, RealDisk};

const CGROUPS: &str = "/sys/fs/cgroup";
const FILE_BYTES_MAX: usize = 16 << 10;

/// The memory of the machine in bytes, or the limit of the container or systemd unit if that is lower.
pub(crate) fn machine_memory() -> u64 {
    let system = rustix::system::sysinfo();
    let machine = system.totalram.saturating_mul(u64::from(system.mem_unit));
    cgroup_limit(read_text).map_or(machine, |limit| limit.min(machine))
}

/// The lowest limit of the process's cgroup and of those above it, in either version of `cgroups(7)`.
fn cgroup_limit(read: impl Fn(&Path) -> Option<String>) -> Option<u64> {
    let memberships = read(Path::new("/proc/self/cgroup"))?;
    let files = memberships.lines().filter_map(limit_files).flatten();
    // A cgroup without a limit has the word `max`.
    files.filter_map(|file| read(&file)?.trim().parse().ok()).min()
}

/// Takes a line of `/proc/self/cgroup`. A container may have its own cgroup mounted as the root, so all ancestors count.
fn limit_files(membership: &str) -> Option<Vec<PathBuf>> {
    let (controllers, cgroup) = membership.split_once(':')?.1.split_once(":/")?;
    let (mount, names): (_, &[&str]) = match controllers {
        "" => ("", &["memory.max", "memory.high"]),
        "memory" => ("memory", &["memory.limit_in_bytes"]),
        _ => return None,
    };
    let dirs = Path::new(cgroup).ancestors().map(|cgroup| Path::new(CGROUPS).join(mount).join(cgroup));
    Some(dirs.flat_map(|dir| names.iter().map(move |name| dir.join(name))).collect())
}

/// These files report no length, and return their text in one read.
fn read_text(path: &Path) -> Option<String> {
    let mut bytes = vec![0; FILE_BYTES_MAX];
    let len = RealDisk.open(path, OpenMode::Read).ok()?.read_at(&mut bytes, 0).ok()?;
    bytes.truncate(len);
    String::from_utf8(bytes).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn limit(memberships: &str, files: &[(&str, &str)]) -> Option<u64> {
        cgroup_limit(|path| match path.strip_prefix(CGROUPS) {
            Ok(path) => {
                files.iter().find(|(name, _)| path == Path::new(name)).map(|(_, text)| format!("{text}\n"))
            }
            Err(_) => Some(memberships.to_owned()),
        })
    }

    #[test]
    fn the_lowest_limit_of_a_container_or_unit_counts() {
        assert_eq!(limit("0::/\n", &[("memory.max", "1000")]), Some(1000));
        assert_eq!(limit("0::/\n", &[("memory.max", "max")]), None);
        let unit = [
            ("a.slice/b.service/memory.max", "3000"),
            ("a.slice/memory.high", "2000"),
            ("c/memory.max", "1"),
        ];
        assert_eq!(limit("0::/a.slice/b.service\n", &unit), Some(2000));
        assert_eq!(limit("0::/a.slice/b.service\n", &unit[..1]), Some(3000));
        let version_1 = "5:cpu:/c\n4:memory:/docker/1f\n0::/\n";
        assert_eq!(
            limit(version_1, &[("memory/memory.limit_in_bytes", "500"), ("c/memory.max", "1")]),
            Some(500)
        );
        assert!(read_text(Path::new("/proc/self/cgroup")).is_some_and(|text| text.contains(":/")));
    }
}

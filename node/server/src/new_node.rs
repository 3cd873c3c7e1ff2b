//! Turns the options of `init`, `join` and `rebuild-metadata` into the plan of a new node.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use mucura_member::{CONFIG_FILE, is_host_and_port};
use tokio::net::lookup_host;
use tokio::time::timeout;

use crate::cli::NewNode;
use crate::config::{Environment, Settings};
use crate::found::NodePlan;

const LOOKUP_TIMEOUT: Duration = Duration::from_secs(15);
/// The directory of the node that the packaged systemd unit runs.
pub(crate) const PACKAGED_DIR: &str = "/srv/mucura";
/// The option that sets each configuration key. Errors name it, because the operator has not written a file.
const OPTIONS: [(&str, &str); 8] = [
    ("mesh.listen", "--mesh"),
    ("mesh.advertise", "--mesh-advertise"),
    ("s3.listen", "--s3"),
    ("s3.url", "--s3-url"),
    ("admin.listen", "--admin"),
    ("admin.url", "--admin-url"),
    ("health.listen", "--health"),
    ("storage.drives", "--drive"),
];

pub(crate) async fn plan(options: NewNode) -> anyhow::Result<NodePlan> {
    let dir = absolute(&options.dir)?;
    let name =
        options.name.unwrap_or_else(|| rustix::system::uname().nodename().to_string_lossy().into_owned());
    let mut settings = Settings::default();
    let advertised = |given: Option<String>, scheme: &str, address: &str| match given {
        None if address.parse::<SocketAddr>().is_err() => format!("{scheme}{address}"),
        given => given.unwrap_or_default(),
    };
    settings.mesh.listen = listen_address("--mesh", &options.mesh).await?;
    settings.mesh.advertise = advertised(options.mesh_advertise, "", &options.mesh);
    settings.s3.listen = listen_address("--s3", &options.s3).await?;
    settings.s3.url = advertised(options.s3_url, "http://", &options.s3);
    settings.admin.listen = listen_address("--admin", &options.admin).await?;
    settings.admin.url = advertised(options.admin_url, "https://", &options.admin);
    if let Some(health) = options.health.filter(|health| !health.is_empty()) {
        settings.health.listen = listen_address("--health", &health).await?;
    }
    settings.storage.drives =
        options.drives.iter().map(|drive| absolute(drive)).collect::<anyhow::Result<_>>()?;
    settings.metadata.engine = options.engine;
    check_settings(&settings, &dir)?;
    check_distinct(&settings.storage.drives)?;
    shared_disks(&settings.storage.drives, device_of).iter().for_each(|text| note(text));
    Ok(NodePlan { name, dir, settings })
}

/// The command that starts the node in `dir`.
pub(crate) fn start_command(dir: &Path) -> String {
    let serve = format!("mucura serve --config {}", dir.join(CONFIG_FILE).display());
    match dir == Path::new(PACKAGED_DIR) {
        true => format!("systemctl enable --now mucura\nor, without the package,\n  {serve}"),
        false => serve,
    }
}

/// What comes before a command that creates the files of a node in this directory.
pub(crate) fn as_service_user(dir: &Path) -> &'static str {
    if dir == Path::new(PACKAGED_DIR) { "runuser -u mucura -- " } else { "" }
}

pub(crate) fn absolute(path: &Path) -> anyhow::Result<PathBuf> {
    std::path::absolute(path).with_context(|| format!("path {}", path.display()))
}

/// Where a node listens that is reached at `given`. The address of a host name may change, so the node then listens on
/// all addresses, unless the name is one of the loopback interface.
async fn listen_address(option: &str, given: &str) -> anyhow::Result<String> {
    if given.parse::<SocketAddr>().is_ok() {
        return Ok(given.to_owned());
    }
    ensure!(is_host_and_port(given), "{option}: {given:?} is not HOST:PORT");
    let found = timeout(LOOKUP_TIMEOUT, lookup_host(given)).await.unwrap_or_else(|late| Err(late.into()));
    let found = found.with_context(|| format!("{option}: {given} does not resolve"))?;
    let found = found.min_by_key(|address| (address.ip().is_loopback(), address.is_ipv6()));
    let address = found.with_context(|| format!("{option}: {given} has no address"))?;
    let ip = match address.ip() {
        ip if ip.is_loopback() => {
            note(&format!("{given} is the loopback address {ip}, which other machines cannot reach."));
            ip
        }
        IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
        IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
    };
    Ok(SocketAddr::new(ip, address.port()).to_string())
}

fn check_settings(settings: &Settings, dir: &Path) -> anyhow::Result<()> {
    let Err(error) = Settings::read(&settings.to_toml(), &dir.join(CONFIG_FILE), &Environment::default())
    else {
        return Ok(());
    };
    let with_options =
        |text: String| OPTIONS.iter().fold(text, |text, (key, option)| text.replace(key, option));
    let faults = error.faults.iter().map(|fault| with_options(format!("{}: {}", fault.key, fault.reason)));
    bail!("{}", faults.collect::<Vec<_>>().join("\n"))
}

/// Refuses one directory under two names, as a symbolic link or a bind mount gives it.
fn check_distinct(drives: &[PathBuf]) -> anyhow::Result<()> {
    let mut seen = BTreeMap::new();
    for drive in drives {
        // The directory may not exist yet. It is then known by its nearest ancestor that does, and the rest of its path.
        let place = drive.ancestors().find_map(|ancestor| {
            let stat = rustix::fs::stat(ancestor).ok()?;
            Some((stat.st_dev, stat.st_ino, drive.strip_prefix(ancestor).ok()?))
        });
        let is_dangling = |path: &Path| rustix::fs::lstat(path).is_ok() && rustix::fs::stat(path).is_err();
        if let Some(link) = drive.ancestors().find(|path| is_dangling(path)) {
            bail!("--drive: {} is a symbolic link to a directory that does not exist", link.display());
        }
        if let Some(other) = place.and_then(|place| seen.insert(place, drive)) {
            bail!("--drive: {} and {} are the same directory", other.display(), drive.display());
        }
    }
    Ok(())
}

/// The device of the file system that has a directory, or would have it.
fn device_of(path: &Path) -> Option<u64> {
    path.ancestors().find_map(|path| rustix::fs::stat(path).ok().map(|stat| stat.st_dev))
}

/// One sentence for each drive that is on the system disk, or on the file system of another drive.
fn shared_disks(drives: &[PathBuf], device_of: fn(&Path) -> Option<u64>) -> Vec<String> {
    let (system, mut seen) = (device_of(Path::new("/")), BTreeMap::new());
    let describe = |drive: &PathBuf| {
        let (device, drive) = (device_of(drive)?, drive.display().to_string());
        if Some(device) == system {
            return Some(format!("{drive} is on the system disk. Is its own disk mounted?"));
        }
        let other = seen.insert(device, drive.clone())?;
        Some(format!(
            "{drive} is on the same file system as {other}, so one disk failure would destroy both."
        ))
    };
    drives.iter().filter_map(describe).collect()
}

fn note(text: &str) {
    writeln!(std::io::stderr(), "Note: {text}").ok();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drives_that_share_a_file_system_are_named() {
        let drives = ["/a/1", "/bb/1", "/a/2"].map(PathBuf::from);
        let notes = shared_disks(&drives, |path| {
            Some(path.parent().map_or(0, |mount| mount.as_os_str().len() as u64))
        });
        assert_eq!(
            notes,
            ["/a/2 is on the same file system as /a/1, so one disk failure would destroy both."]
        );
        assert_eq!(
            shared_disks(&drives[..1], |_| Some(0)),
            ["/a/1 is on the system disk. Is its own disk mounted?"]
        );
    }
}

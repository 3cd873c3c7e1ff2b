//! `mucuractl metadata backup` and `backup-key`.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::{Seek as _, Write as _};
use std::num::NonZeroUsize;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use mucura_admin_api::calls::backups::{Backups, ConfirmBackup, CreateBackupKey, DeleteBackupKey};
use mucura_admin_api::{Client, CopyDownload, DownloadError};
use mucura_s3_wire::time::{iso8601, parse_amz_date};
use mucura_types::text::escape;
use serde::Serialize;

use crate::clock::now_ms;
use crate::commands::accounts::list;
use crate::output::Output;
use crate::units::bytes;

/// Every run uses this name, so that interrupted runs do not fill the disk.
const PARTIAL_FILE: &str = "backup.part";
const PIECE_RETRIES: u32 = 12;
const RETRY_DELAY: Duration = Duration::from_secs(5);

#[derive(Debug, clap::Args)]
pub(crate) struct BackupArguments {
    /// The directory; created if it does not exist.
    dir: PathBuf,
    /// After a complete backup, delete all but this many of the site's newest backups there. By default all are kept.
    #[arg(long, value_name = "COUNT")]
    keep: Option<NonZeroUsize>,
}

#[derive(Debug, clap::Args)]
pub(crate) struct BackupKeyArguments {
    /// A name for the key, such as that of the machine which uses it. An earlier key of this name stops working.
    name: String,
    /// Delete the key instead.
    #[arg(long)]
    delete: bool,
}

#[derive(Debug, Serialize)]
struct Written {
    file: PathBuf,
    bytes: u64,
    deleted: Vec<PathBuf>,
}

struct Downloaded {
    name: String,
    bytes: u64,
    site: Option<String>,
}

impl BackupArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let Self { dir, keep } = self;
        fs::create_dir_all(&dir).with_context(|| format!("create {}", dir.display()))?;
        let partial = dir.join(PARTIAL_FILE);
        let mut locked = open_locked(&partial)?;
        let downloaded = download_from_any_node(client, &mut locked)
            .await
            .inspect_err(|_| drop(fs::remove_file(&partial)));
        let Downloaded { name, bytes: size, site } =
            downloaded.with_context(|| format!("write a backup to {}", dir.display()))?;
        let file = dir.join(site.as_ref().map_or(name.clone(), |site| dated_name(&name, site, now_ms())));
        let published = fs::rename(&partial, &file).and_then(|()| File::open(&dir)?.sync_all());
        published.with_context(|| format!("write {}", file.display()))?;
        if site.is_some()
            && let Err(error) = client.call(&ConfirmBackup {}).await
        {
            eprintln!(
                "Warning: the site has not noted the time of this backup: {}",
                escape(&error.to_string())
            );
        }
        let deleted = match site.zip(keep) {
            Some((site, keep)) => prune(&dir, &site, &file, keep)
                .context("the backup is complete, but older ones cannot be deleted")?,
            None => Vec::new(),
        };
        out.print(&Written { file, bytes: size, deleted }, |written| {
            let deleted =
                written.deleted.iter().map(|old| format!("Deleted the old backup {}.\n", old.display()));
            format!(
                "Wrote the backup {} ({}).\n{}",
                written.file.display(),
                bytes(size),
                String::from_iter(deleted)
            )
        })
    }
}

impl BackupKeyArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let Self { name, delete } = self;
        if delete {
            let key = client.call(&DeleteBackupKey { name }).await?;
            return out.print(&key, |key| format!("Backup key {} is deleted.\n", key.deleted));
        }
        let key = client.call(&CreateBackupKey { name }).await?;
        let profile = toml::to_string(&key)?;
        out.print(&key, |_| {
            format!("# A profile file for `mucuractl metadata backup`. Keep it secret.\n{profile}")
        })
    }
}

pub(super) fn summary(backups: &Backups) -> String {
    let last = backups.last_ms.map_or("none".to_owned(), iso8601);
    format!("Last backup: {last}. Backup keys: {}.\n", list(&backups.keys))
}

fn open_locked(path: &Path) -> anyhow::Result<File> {
    // A backup has the small objects and the names of all others, so only its owner may read it.
    let opened = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path);
    let file = opened.with_context(|| format!("write {}", path.display()))?;
    // Some shared file systems have no locks, which must not prevent backups.
    if matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
        bail!("another backup is being written to {}", path.display());
    }
    Ok(file)
}

/// The copies of two nodes can differ under one name, so each attempt stays with one node.
async fn download_from_any_node(client: &Client, file: &mut File) -> anyhow::Result<Downloaded> {
    let mut failures = Vec::new();
    for url in client.urls() {
        match download(&client.with_url(url), file).await {
            Err(error) if error.is::<DownloadError>() => failures.push(error.to_string()),
            done => return done,
        }
    }
    failures.dedup();
    bail!(failures.join("; "))
}

async fn download(client: &Client, file: &mut File) -> anyhow::Result<Downloaded> {
    file.set_len(0)?;
    file.rewind()?;
    let mut copy = CopyDownload::begin(client).await?;
    while let Some((_, piece)) = next_piece(&mut copy).await? {
        file.write_all(&piece)?;
    }
    file.sync_all()?;
    let site = copy.site.map(|site| site.replace(['/', '\\'], "_"));
    Ok(Downloaded { name: copy.name, bytes: copy.bytes, site })
}

/// A large backup takes long enough to meet an election.
async fn next_piece(copy: &mut CopyDownload<'_>) -> Result<Option<(u64, Vec<u8>)>, DownloadError> {
    for _ in 0..PIECE_RETRIES {
        match copy.next().await {
            Err(DownloadError::Call(_)) => tokio::time::sleep(RETRY_DELAY).await,
            done => return done,
        }
    }
    copy.next().await
}

/// `GROUP-INDEX-SITE-TIME.snap`, which begins and ends like the name of the copy.
fn dated_name(copy: &str, site: &str, now_ms: u64) -> String {
    let time = iso8601(now_ms).replace(['-', ':'], "");
    format!("{}-{site}-{time:.15}Z.snap", copy.trim_end_matches(".snap"))
}

/// The time in a name that [`dated_name`] has made for this site.
fn time_of(name: &str, site: &str) -> Option<u64> {
    let (index, rest) = name.strip_prefix("g0-")?.strip_suffix(".snap")?.split_once('-')?;
    let (named, time) = rest.rsplit_once('-')?;
    parse_amz_date(time).filter(|_| named == site && index.parse::<u64>().is_ok())
}

/// The new backup stays even if a wrong clock has given others a later date.
fn prune(dir: &Path, site: &str, new: &Path, keep: NonZeroUsize) -> std::io::Result<Vec<PathBuf>> {
    let mut others = Vec::new();
    for entry in fs::read_dir(dir)? {
        let entry = entry?;
        let time = time_of(&entry.file_name().to_string_lossy(), site);
        others.extend(time.map(|time| (time, entry.path())).filter(|(_, path)| path != new));
    }
    others.sort();
    others.truncate(others.len().saturating_sub(keep.get() - 1));
    others.into_iter().map(|(_, path)| fs::remove_file(&path).map(|()| path)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pruning_spares_the_new_backup_and_all_files_of_others() {
        let dir = tempfile::tempdir().unwrap();
        let file = |name: &str| {
            fs::write(dir.path().join(name), "").unwrap();
            dir.path().join(name)
        };
        let backup = |site, day: u64| file(&dated_name("g0-0069.snap", site, day * 86_400_000));
        let [new, oldest, _] = [1, 2, 3].map(|day| backup("lyon", day));
        assert!(new.ends_with("g0-0069-lyon-19700102T000000Z.snap"), "{new:?}");
        let others = [backup("lyon-2", 0), backup("cc-lyon", 0), file("g0-0001.snap"), file("notes")];

        assert_eq!(prune(dir.path(), "lyon", &new, NonZeroUsize::new(2).unwrap()).unwrap(), [oldest]);
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), others.len() + 2);
    }
}

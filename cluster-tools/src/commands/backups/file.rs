//! One backup file: downloads it, appends to it and duplicates it. Each of these verifies the new bytes in the file.

use std::fs::{self, File, OpenOptions, TryLockError};
use std::io::Read as _;
use std::os::unix::fs::{FileExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context as _, bail, ensure};
use mucura_admin_api::{Client, CopyDownload, DownloadError};
use mucura_runtime::{Blocking, RealDisk};
use mucura_snapshot::{Checkpoint, Scan, SnapshotError, splice};

use super::names::{Listed, file_name};

const PIECE_RETRIES: u32 = 12;
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// A node has up to two copies, and replaces each when a download finds it damaged.
const COPIES_TRIED: u32 = 3;

#[derive(Clone)]
pub(super) struct Backup {
    pub(super) path: PathBuf,
    file: Arc<File>,
    pub(super) end: Checkpoint,
    /// The name of the node's copy, and the node that has it.
    copy: String,
    pub(super) url: String,
    /// `None` from a node that does not take `ConfirmBackup` yet.
    pub(super) site: Option<String>,
    /// Whether the site has asked that no backup is deleted.
    pub(super) keeps_others: bool,
}

pub(super) fn open_locked(path: &Path) -> anyhow::Result<Arc<File>> {
    // A backup has the small objects and the names of all others, so only its owner may read it.
    let opened = OpenOptions::new().write(true).create(true).truncate(false).mode(0o600).open(path);
    let file = opened.with_context(|| format!("write {}", path.display()))?;
    // Some shared file systems have no locks, which must not prevent backups.
    if matches!(file.try_lock(), Err(TryLockError::WouldBlock)) {
        bail!("another backup is being written to {}", path.display());
    }
    Ok(Arc::new(file))
}

pub(super) fn site_of(copy: &CopyDownload<'_>) -> Option<String> {
    copy.site.as_ref().map(|site| site.replace(['/', '\\'], "_"))
}

/// Whether the error shows that this copy of the node is of no further use.
pub(super) fn is_bad_copy(error: &anyhow::Error) -> bool {
    error.is::<SnapshotError>() || error.downcast_ref().is_some_and(DownloadError::is_copy_gone)
}

impl Backup {
    /// Downloads a full copy from the first node that has an intact one. A failure leaves no file.
    pub(super) async fn download(client: &Client, path: PathBuf) -> anyhow::Result<Self> {
        let (file, mut failures) = (open_locked(&path)?, Vec::new());
        'nodes: for url in client.urls() {
            for _ in 0..COPIES_TRIED {
                let error = match Self::download_from(client, url, &path, &file).await {
                    Ok(backup) => return Ok(backup),
                    Err(error) => error,
                };
                failures.push(format!("{error:#}"));
                match (is_bad_copy(&error), error.is::<DownloadError>()) {
                    (true, _) => {}
                    (false, true) => continue 'nodes,
                    (false, false) => break 'nodes,
                }
            }
        }
        drop(fs::remove_file(&path));
        failures.dedup();
        bail!(failures.join("; "))
    }

    /// The copies of two nodes can differ under one name, so each attempt stays with one node.
    async fn download_from(
        client: &Client,
        url: &str,
        path: &Path,
        file: &Arc<File>,
    ) -> anyhow::Result<Self> {
        file.set_len(0)?;
        let node = client.with_url(url);
        let mut copy = CopyDownload::begin(&node).await?;
        let end = receive(&mut copy, (path, file), None, PIECE_RETRIES).await?;
        let (path, file, site) = (path.to_owned(), file.clone(), site_of(&copy));
        Ok(Self {
            path,
            file,
            end,
            copy: copy.name,
            url: url.to_owned(),
            site,
            keeps_others: copy.keep_backups,
        })
    }

    /// Opens the intact part of a backup from an earlier run.
    pub(super) fn open(Listed { path, copy, .. }: Listed, site: &str) -> anyhow::Result<Self> {
        let (end, file) = (Scan::of(&RealDisk, &path, None)?.intact, open_locked(&path)?);
        Ok(Self {
            path,
            file,
            end,
            copy,
            url: String::new(),
            site: Some(site.to_owned()),
            keeps_others: true,
        })
    }

    /// Fetches what the copy on this node has appended. A failure leaves the backup as it was.
    pub(super) async fn append_from(&mut self, client: &Client, url: &str) -> anyhow::Result<()> {
        let node = client.with_url(url);
        let mut copy = CopyDownload::resume(&node, &self.copy, self.end.bytes).await?;
        ensure!(copy.bytes >= self.end.bytes, "{url} has another metadata copy of the same name");
        if self.file.metadata()?.len() > self.end.bytes {
            self.file.set_len(self.end.bytes)?;
        }
        let received = receive(&mut copy, (&self.path, &self.file), Some(self.end), 0).await;
        self.end = received.inspect_err(|_| drop(self.file.set_len(self.end.bytes)))?;
        (self.url, self.keeps_others) = (url.to_owned(), copy.keep_backups);
        Ok(())
    }

    /// Appends the changes from a bookmark. A failure leaves the backup as it was.
    pub(super) fn splice(&mut self, changes: &Path) -> anyhow::Result<()> {
        let spliced = splice(Arc::new(RealDisk), &self.path, changes)
            .and_then(|()| Scan::of(&RealDisk, &self.path, Some(self.end))?.whole());
        self.end = spliced.inspect_err(|_| drop(self.file.set_len(self.end.bytes)))?;
        Ok(())
    }

    /// Copies the backup, which may grow meanwhile. A failure leaves no file.
    pub(super) fn duplicate(&self, path: PathBuf) -> anyhow::Result<Self> {
        let file = open_locked(&path)?;
        let write = || {
            file.set_len(0)?;
            std::io::copy(&mut File::open(&self.path)?.take(self.end.bytes), &mut &*file)?;
            file.sync_all()?;
            anyhow::Ok(Scan::of(&RealDisk, &path, None)?.whole()?)
        };
        let end = write().inspect_err(|_| drop(fs::remove_file(&path)))?;
        Ok(Self { path, file, end, ..self.clone() })
    }

    /// Gives the file its final name.
    pub(super) fn publish(&mut self, label: &str) -> anyhow::Result<()> {
        let name = self.site.as_ref().map_or(self.copy.clone(), |site| file_name(&self.copy, site, label));
        let path = self.path.with_file_name(name);
        let published =
            fs::rename(&self.path, &path).and_then(|()| File::open(path.with_file_name("."))?.sync_all());
        published.with_context(|| format!("write {}", path.display()))?;
        self.path = path;
        Ok(())
    }
}

async fn receive(
    copy: &mut CopyDownload<'_>,
    (path, file): (&Path, &File),
    from: Option<Checkpoint>,
    retries: u32,
) -> anyhow::Result<Checkpoint> {
    while let Some((offset, piece)) = next_piece(copy, retries).await? {
        file.write_all_at(&piece, offset)?;
    }
    let (path, file) = (path.to_owned(), file.try_clone()?);
    let verify = move || {
        file.sync_all()?;
        Ok(Scan::of(&RealDisk, &path, from)?.whole()?)
    };
    Blocking::threads(1).run(verify).await?
}

/// A large backup takes long enough to meet an election.
async fn next_piece(
    copy: &mut CopyDownload<'_>,
    retries: u32,
) -> Result<Option<(u64, Vec<u8>)>, DownloadError> {
    for _ in 0..retries {
        match copy.next().await {
            Err(error @ DownloadError::Call(_)) if !error.is_copy_gone() => {
                tokio::time::sleep(RETRY_DELAY).await
            }
            done => return done,
        }
    }
    copy.next().await
}

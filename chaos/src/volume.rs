//! File systems whose power can be cut: what was not synced by then is lost, as on a machine without power.

use std::fs::File;
use std::io::ErrorKind;
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use tokio::process::Command;
use tokio::time::{Instant, sleep};

/// How long files may stay open on a volume that is to be unmounted.
const UNMOUNT_TIME_MAX: Duration = Duration::from_secs(30);
const UNMOUNT_RETRY: Duration = Duration::from_millis(100);

/// An ext4 file system in an image file, which is mounted on a folder through a loop device. Needs root.
#[derive(Clone, Debug)]
pub struct Volume {
    image: PathBuf,
    folder: PathBuf,
}

impl Volume {
    /// A volume that was created before. It may be mounted or not.
    pub fn at(image: impl Into<PathBuf>, folder: impl Into<PathBuf>) -> Self {
        Self { image: image.into(), folder: folder.into() }
    }

    /// Makes a file system, mounts it on the folder, and moves the contents of the folder onto it.
    ///
    /// # Errors
    /// The image exists already, or a program fails. The contents may then still be in `FOLDER.moving`.
    pub async fn create(
        image: impl Into<PathBuf>,
        folder: impl Into<PathBuf>,
        size_mib: u64,
    ) -> anyhow::Result<Self> {
        let volume = Self::at(image, folder);
        let (image, folder) = (&volume.image, &volume.folder);
        let file = File::create_new(image).with_context(|| format!("create {}", image.display()))?;
        file.set_len(size_mib << 20).with_context(|| format!("resize {}", image.display()))?;
        let mut format = Command::new("mkfs.ext4");
        if let Err(error) = run(format.args(["-q", "-F", "-E", "lazy_itable_init=0"]).arg(image)).await {
            std::fs::remove_file(image).ok();
            return Err(error);
        }
        let mut moving = folder.clone().into_os_string();
        moving.push(".moving");
        let moving = PathBuf::from(moving);
        let has_contents = match std::fs::rename(folder, &moving) {
            Ok(()) => true,
            Err(error) if error.kind() == ErrorKind::NotFound => false,
            Err(error) => return Err(error).with_context(|| format!("rename {}", folder.display())),
        };
        let filled = volume.fill(has_contents.then_some(&moving)).await;
        if has_contents {
            filled.with_context(|| format!("move {} onto the volume", moving.display()))?;
            std::fs::remove_dir_all(&moving).with_context(|| format!("remove {}", moving.display()))?;
        } else {
            filled?;
        }
        Ok(volume)
    }

    async fn fill(&self, contents: Option<&PathBuf>) -> anyhow::Result<()> {
        let folder = &self.folder;
        std::fs::create_dir_all(folder).with_context(|| format!("create {}", folder.display()))?;
        self.mount().await?;
        std::fs::remove_dir(folder.join("lost+found")).context("remove lost+found")?;
        if let Some(contents) = contents {
            run(Command::new("cp").arg("--archive").arg(contents.join(".")).arg(folder)).await?;
        }
        let opened = File::open(folder).with_context(|| format!("open {}", folder.display()))?;
        rustix::fs::syncfs(opened).with_context(|| format!("sync {}", folder.display()))
    }

    /// After a power cut, this replays the journal.
    ///
    /// # Errors
    /// `mount` fails.
    pub async fn mount(&self) -> anyhow::Result<()> {
        run(Command::new("mount").args(["-o", "loop"]).arg(&self.image).arg(&self.folder)).await
    }

    /// Waits until no files are open on the volume, but not for long.
    ///
    /// # Errors
    /// It is not mounted, or files stay open.
    pub async fn unmount(&self) -> anyhow::Result<()> {
        if !self.is_mounted() {
            bail!("nothing is mounted on {}", self.folder.display());
        }
        let end = Instant::now() + UNMOUNT_TIME_MAX;
        loop {
            match run(Command::new("umount").arg(&self.folder)).await {
                Err(_) if Instant::now() < end => sleep(UNMOUNT_RETRY).await,
                done => return done,
            }
        }
    }

    /// From now on every write fails, and the journal is not written out either. What was synced is there after the
    /// volume was unmounted and mounted again.
    ///
    /// # Errors
    /// `xfs_io` fails. Debian has it in the package xfsprogs.
    pub async fn cut_power(&self) -> anyhow::Result<()> {
        if !self.is_mounted() {
            bail!("nothing is mounted on {}", self.folder.display());
        }
        run(Command::new("xfs_io").args(["-x", "-c", "shutdown"]).arg(&self.folder)).await
    }

    #[must_use]
    pub fn is_mounted(&self) -> bool {
        let device = |path: &Path| path.metadata().map(|metadata| metadata.dev()).ok();
        device(&self.folder) != device(&self.folder.join(".."))
    }
}

async fn run(command: &mut Command) -> anyhow::Result<()> {
    crate::program::output(command, "").await.map(drop)
}

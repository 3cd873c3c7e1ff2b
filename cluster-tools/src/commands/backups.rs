//! `mucuractl metadata backup` and `backup-key`.

mod bookmark;
mod file;
mod follow;
mod names;

use std::fs;
use std::num::NonZeroUsize;
use std::path::PathBuf;

use anyhow::Context as _;
use mucura_admin_api::Client;
use mucura_admin_api::calls::backups::{Backups, ConfirmBackup, CreateBackupKey, DeleteBackupKey};
use mucura_s3_wire::time::iso8601;
use mucura_types::text::escape;
use serde::Serialize;

use self::file::Backup;
use self::names::{date_label, prune};
use crate::clock::now_ms;
use crate::commands::accounts::list;
use crate::output::Output;
use crate::units::bytes;

/// Every run uses this name, so that interrupted runs do not fill the disk.
const PARTIAL_FILE: &str = "backup.part";

#[derive(Debug, clap::Args)]
pub(crate) struct BackupArguments {
    /// The directory; created if it does not exist.
    dir: PathBuf,
    /// After a verified backup, delete all but this many of the site's newest dated backups there. By default all are kept.
    #[arg(long, value_name = "COUNT")]
    keep: Option<NonZeroUsize>,
    /// Keep running, and append the site's changes to the newest backup every few seconds. A dated backup is added each day.
    #[arg(long)]
    follow: bool,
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

impl Written {
    fn text(&self) -> String {
        let deleted = self.deleted.iter().map(|old| format!("Deleted the old backup {}.\n", old.display()));
        format!(
            "Wrote the backup {} ({}).\n{}",
            self.file.display(),
            bytes(self.bytes),
            String::from_iter(deleted)
        )
    }
}

impl BackupArguments {
    pub(super) async fn run(self, client: &Client, out: &Output) -> anyhow::Result<()> {
        let dir = &self.dir;
        fs::create_dir_all(dir).with_context(|| format!("create {}", dir.display()))?;
        if self.follow {
            return follow::follow(&self, client, out).await;
        }
        let backup = Backup::download(client, dir.join(PARTIAL_FILE)).await;
        let mut backup = backup.with_context(|| format!("write a backup to {}", dir.display()))?;
        backup.publish(&date_label(now_ms()))?;
        if backup.site.is_some()
            && let Err(error) = client.call(&ConfirmBackup { appended: None }).await
        {
            eprintln!(
                "Warning: the site has not noted the time of this backup: {}",
                escape(&error.to_string())
            );
        }
        out.print(&self.finish(&backup)?, Written::text)
    }

    /// Deletes the backups that a new, verified one replaces.
    fn finish(&self, new: &Backup) -> anyhow::Result<Written> {
        let deleted = match new.site.as_ref().zip(self.keep) {
            Some(_) if new.keeps_others => {
                eprintln!("No old backup is deleted until the hold after the site's rebuild has ended.");
                Vec::new()
            }
            Some((site, keep)) => prune(&self.dir, site, &new.path, keep)
                .context("the backup is complete, but older ones cannot be deleted")?,
            None => Vec::new(),
        };
        Ok(Written { file: new.path.clone(), bytes: new.end.bytes, deleted })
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

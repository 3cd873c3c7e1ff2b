//! `mucuractl metadata backup --follow`: keeps one backup up to date, and makes a dated duplicate of it each day.

use std::convert::Infallible;
use std::fs;
use std::time::{Duration, UNIX_EPOCH};

use anyhow::Context as _;
use mucura_admin_api::calls::backups::ConfirmBackup;
use mucura_admin_api::{Client, CopyDownload};
use mucura_runtime::Blocking;
use mucura_types::text::escape;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep, sleep_until};

use super::bookmark::Bookmark;
use super::file::{Backup, is_bad_copy, open_locked, site_of};
use super::names::{LATEST, Listed, date_label, dated, file_name, list};
use super::{BackupArguments, Written};
use crate::clock::now_ms;
use crate::output::Output;

const POLL_INTERVAL: Duration = Duration::from_secs(5);
const CONFIRM_INTERVAL: Duration = Duration::from_secs(30);
/// A node that fails for this long is given up for another one, which costs a full download.
const NODE_TIMEOUT: Duration = Duration::from_secs(20);
/// The least time between two attempts to make a dated backup.
const GENERATION_RETRY_DELAY: Duration = Duration::from_secs(600);
const GENERATION_INTERVAL_MS: u64 = 86_400_000;
const LOCK_FILE: &str = "follow.lock";
const PARTIAL_DOWNLOAD: &str = "latest.part";
const PARTIAL_CHANGES: &str = "changes.part";
const PARTIAL_GENERATION: &str = "dated.part";

struct Follower<'a> {
    arguments: &'a BackupArguments,
    client: &'a Client,
    out: &'a Output,
    site: String,
    latest: Option<Backup>,
    /// Whether `latest` has changes from a bookmark, so that the copy from which it was made cannot continue it.
    is_detached: bool,
    /// They were taken before the last update of `latest`.
    bookmarks: Vec<Bookmark>,
    /// Whether a failed update from a bookmark was reported since the last full copy.
    has_warned: bool,
    updated: Instant,
    next_download: Instant,
    next_confirmation: Instant,
    generation: Option<JoinHandle<anyhow::Result<Backup>>>,
    next_generation: Instant,
}

/// Fails if the site cannot be reached at the start. After that it runs until it is stopped, which is safe at any moment.
pub(super) async fn follow(arguments: &BackupArguments, client: &Client, out: &Output) -> anyhow::Result<()> {
    let _lock = open_locked(&arguments.dir.join(LOCK_FILE))?;
    let site =
        site_of(&CopyDownload::begin(client).await?).context("--follow needs nodes of a newer release")?;
    let now = Instant::now();
    let mut follower = Follower {
        arguments,
        client,
        out,
        site,
        latest: None,
        is_detached: false,
        bookmarks: Vec::new(),
        has_warned: false,
        updated: now,
        next_download: now,
        next_confirmation: now,
        generation: None,
        next_generation: now,
    };
    follower.resume().await?;
    let mut last_error = None;
    loop {
        let error = follower.update().await.err().map(|error| format!("{error:#}"));
        match &error {
            _ if error == last_error => {}
            Some(error) => eprintln!("Warning: the backup is not up to date; retrying: {}", escape(error)),
            None => eprintln!("The backup is up to date again."),
        }
        if error.is_none()
            && let Err(error) = follower.keep_generations().await
        {
            eprintln!("Warning: the dated backup has failed; retrying: {}", escape(&format!("{error:#}")));
        }
        sleep(POLL_INTERVAL).await;
        last_error = error;
    }
}

impl Follower<'_> {
    /// There are several if a run was stopped while it replaced one.
    fn latest_files(&self) -> std::io::Result<Vec<Listed>> {
        Ok(list(&self.arguments.dir, &self.site)?.into_iter().filter(|it| it.label == LATEST).collect())
    }

    /// Continues the backup of an earlier run, if a node still has its copy.
    async fn resume(&mut self) -> anyhow::Result<()> {
        for listed in self.latest_files()? {
            let Ok(mut backup) = Backup::open(listed, &self.site) else { continue };
            for url in self.client.urls() {
                if backup.append_from(self.client, url).await.is_ok() {
                    eprintln!("Continuing the backup {}.", escape(&backup.path.to_string_lossy()));
                    (self.latest, self.updated) = (Some(backup), Instant::now());
                    return Ok(());
                }
            }
        }
        Ok(())
    }

    async fn update(&mut self) -> anyhow::Result<()> {
        let bookmarks = Bookmark::take_all(self.client, &self.bookmarks).await;
        let has_appended = match self.latest.as_mut().filter(|_| !self.is_detached) {
            Some(latest) => match latest.append_from(self.client, &latest.url.clone()).await {
                Err(error) if !is_bad_copy(&error) && self.updated.elapsed() < NODE_TIMEOUT => {
                    return Err(error);
                }
                result => result.is_ok(),
            },
            None => false,
        };
        if !has_appended {
            self.replace().await?;
        }
        self.bookmarks = bookmarks;
        self.updated = Instant::now();
        if let Some(latest) = self.latest.as_ref().filter(|_| self.next_confirmation <= self.updated) {
            let confirmation = ConfirmBackup { appended: has_appended.then_some(true) };
            self.client.with_url(&latest.url).call(&confirmation).await?;
            self.next_confirmation = self.updated + CONFIRM_INTERVAL;
        }
        Ok(())
    }

    /// Continues the latest backup from the copy of another node, if one was already there at the last update.
    async fn update_from_bookmark(&mut self) -> anyhow::Result<()> {
        let Some(latest) = &mut self.latest else { return Ok(()) };
        let bookmarks = Bookmark::take_all(self.client, &self.bookmarks).await;
        let changes = self.arguments.dir.join(PARTIAL_CHANGES);
        let mut last_error = anyhow::anyhow!("no node has kept its metadata copy");
        for bookmark in self.bookmarks.iter().filter(|it| it.is_continued_by(&bookmarks)) {
            let update = async {
                let has_changes = bookmark.download_changes(self.client, &changes).await?;
                if has_changes {
                    latest.splice(&changes)?;
                }
                anyhow::Ok(has_changes)
            };
            match update.await {
                Ok(has_changes) => {
                    self.is_detached |= has_changes;
                    self.bookmarks = bookmarks;
                    return Ok(());
                }
                Err(error) => last_error = error,
            }
        }
        Err(last_error)
    }

    async fn update_or_warn(&mut self) {
        if let Err(error) = self.update_from_bookmark().await
            && !self.has_warned
        {
            let cause = format!("{error:#}");
            eprintln!("Warning: the backup may age until a full copy is downloaded: {}", escape(&cause));
            self.has_warned = true;
        }
    }

    async fn follow_bookmarks(&mut self) -> Infallible {
        loop {
            sleep(POLL_INTERVAL).await;
            self.update_or_warn().await;
        }
    }

    /// Downloads a full copy. That takes minutes at a large site, so the latest backup is kept up to date meanwhile.
    async fn download(&mut self) -> anyhow::Result<Backup> {
        self.update_or_warn().await;
        let (client, dir) = (self.client, &self.arguments.dir);
        let begun = self.next_download.max(Instant::now());
        let download = async {
            sleep_until(begun).await;
            Backup::download(client, dir.join(PARTIAL_DOWNLOAD)).await
        };
        let downloaded = tokio::select! {
        result = download => result,
        never = self.follow_bookmarks() => match never {},
        };
        drop(fs::remove_file(dir.join(PARTIAL_CHANGES)));
        // A large download that keeps failing must not occupy the network all the time.
        self.next_download = Instant::now() + begun.elapsed() / 2;
        let mut new = downloaded?;
        new.append_from(client, &new.url.clone()).await?;
        Ok(new)
    }

    /// Replaces the latest backup by a full copy.
    async fn replace(&mut self) -> anyhow::Result<()> {
        let mut new = self.download().await?;
        // The site may have been rebuilt from an older source than this backup.
        for old in self.latest_files()?.into_iter().filter(|_| new.keeps_others) {
            let written_ms = old.path.metadata()?.modified()?.duration_since(UNIX_EPOCH)?.as_secs() * 1000;
            fs::rename(
                &old.path,
                old.path.with_file_name(file_name(&old.copy, &self.site, &date_label(written_ms))),
            )?;
        }
        new.publish(LATEST)?;
        let written = Written { file: new.path.clone(), bytes: new.end.bytes, deleted: Vec::new() };
        (self.latest, self.is_detached, self.has_warned) = (Some(new), false, false);
        for old in self.latest_files()?.into_iter().filter(|old| old.path != written.file) {
            fs::remove_file(old.path)?;
        }
        self.out.print(&written, Written::text)
    }

    /// Duplicating a large backup takes minutes, so it runs beside the updates.
    async fn keep_generations(&mut self) -> anyhow::Result<()> {
        let Some(latest) = self.latest.clone() else { return Ok(()) };
        if let Some(task) = self.generation.take_if(|task| task.is_finished()) {
            // If the latest backup has rotted on this disk, the next update downloads it again.
            let mut backup =
                task.await?.inspect_err(|error| drop(self.latest.take_if(|_| is_bad_copy(error))))?;
            backup.keeps_others |= latest.keeps_others;
            return self.out.print(&self.arguments.finish(&backup)?, Written::text);
        }
        let (dir, now_ms) = (&self.arguments.dir, now_ms());
        let is_due =
            dated(dir, &self.site)?.iter().all(|(at_ms, _)| at_ms.abs_diff(now_ms) >= GENERATION_INTERVAL_MS);
        if is_due && self.generation.is_none() && self.next_generation <= Instant::now() {
            let partial = dir.join(PARTIAL_GENERATION);
            let duplicate = move || {
                let mut backup = latest.duplicate(partial)?;
                backup.publish(&date_label(now_ms)).map(|()| backup)
            };
            self.generation = Some(tokio::spawn(async move { Blocking::threads(1).run(duplicate).await? }));
            self.next_generation = Instant::now() + GENERATION_RETRY_DELAY;
        }
        Ok(())
    }
}

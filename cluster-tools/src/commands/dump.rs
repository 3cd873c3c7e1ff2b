//! `mucuractl vo dump` and `bucket dump`: write the list of files that a consistency check compares with a catalogue.

use std::fs::File;
use std::io::{BufWriter, IsTerminal as _, Write as _};
use std::path::PathBuf;

use anyhow::{Context as _, ensure};
use clap::{ArgGroup, Args};
use mucura_admin_api::calls::dumps::{Dump, DumpedFile, ReadDump};
use mucura_admin_api::{Call, Client};
use mucura_types::text::escape;
use serde::Serialize;

use crate::output::Output;
use crate::units::bytes;

#[derive(Debug, Args)]
#[command(group(ArgGroup::new("files").required(true).multiple(true)))]
pub(crate) struct DumpArguments {
    /// What to list.
    #[arg(value_name = "BUCKET[/FOLDER]")]
    path: String,
    /// Write one path on each line, as Rucio's consistency check reads it.
    #[arg(long, value_name = "FILE", group = "files")]
    paths: Option<PathBuf>,
    /// Write the path, size, Adler-32 and date of each file, separated by tabs.
    #[arg(long, value_name = "FILE", group = "files")]
    details: Option<PathBuf>,
}

#[derive(Serialize)]
struct Summary {
    time: String,
    files: u64,
    bytes: u64,
}

impl DumpArguments {
    /// `begin` makes the request that begins the dump of a path.
    pub(super) async fn run<C: Call<Answer = Dump>>(
        self,
        begin: fn(String) -> C,
        client: &Client,
        out: &Output,
    ) -> anyhow::Result<()> {
        let mut paths = self.paths.map(WholeFile::create).transpose()?;
        let mut details = self.details.map(WholeFile::create).transpose()?;
        let Dump { secret, bucket, time } = client.call(&begin(self.path)).await?;
        let (mut summary, mut request) =
            (Summary { time, files: 0, bytes: 0 }, ReadDump { secret, after: None });
        loop {
            let page = client.call(&request).await;
            show_progress("");
            let page = page?;
            for DumpedFile { key, bytes, adler32, modified } in page.files {
                let path = format!("/{bucket}/{}", escape(&key.replace('\\', "\\\\")));
                paths.iter_mut().try_for_each(|file| file.write_line(&path))?;
                details.iter_mut().try_for_each(|file| {
                    file.write_line(&format!("{path}\t{bytes}\t{adler32}\t{modified}"))
                })?;
                summary.files += 1;
                summary.bytes = summary.bytes.saturating_add(bytes);
            }
            request.after = page.next;
            if request.after.is_none() {
                break;
            }
            show_progress(&format!("{} files, {}", summary.files, bytes(summary.bytes)));
        }
        paths.into_iter().chain(details).try_for_each(WholeFile::finish)?;
        out.print(&summary, |summary| {
            format!("Files at {}: {}, with {}.\n", summary.time, summary.files, bytes(summary.bytes))
        })
    }
}

fn show_progress(line: &str) {
    if std::io::stderr().is_terminal() {
        eprint!("\r\x1b[K{line}");
    }
}

/// A file that gets its name only when it is complete. A part of a dump would make files look lost.
struct WholeFile {
    path: PathBuf,
    temporary: PathBuf,
    writer: BufWriter<File>,
}

impl WholeFile {
    fn create(path: PathBuf) -> anyhow::Result<Self> {
        let is_special = path.symlink_metadata().is_ok_and(|found| !found.is_file());
        ensure!(!is_special, "{} exists, and is not a regular file", path.display());
        let name = path.file_name().unwrap_or_default().display();
        let temporary = path.with_file_name(format!(".{name}.{}.part", std::process::id()));
        let file = File::create_new(&temporary).with_context(|| format!("write {}", path.display()))?;
        Ok(Self { path, temporary, writer: BufWriter::new(file) })
    }

    fn write_line(&mut self, line: &str) -> anyhow::Result<()> {
        writeln!(self.writer, "{line}").with_context(|| format!("write {}", self.path.display()))
    }

    fn finish(mut self) -> anyhow::Result<()> {
        let written = self.writer.flush().and_then(|()| self.writer.get_ref().sync_all());
        written
            .and_then(|()| std::fs::rename(&self.temporary, &self.path))
            .with_context(|| format!("write {}", self.path.display()))
    }
}

impl Drop for WholeFile {
    fn drop(&mut self) {
        std::fs::remove_file(&self.temporary).ok();
    }
}

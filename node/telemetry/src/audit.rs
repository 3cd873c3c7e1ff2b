//! Writes an audit log: one JSON object a line, in files that together have a limited size.

use std::fs::{self, File, OpenOptions};
use std::io::{self, Read as _, Seek as _, SeekFrom, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};

use mucura_types::text::escape_json;
use serde::Serialize;

/// Lines that wait for the disk at most. More are dropped and counted, as no request may wait for its line.
const WAITING_MAX: usize = 8_192;
/// The log fills so many files. When the last is full, the oldest is removed.
const FILES: u64 = 10;

/// Lines about strangers in a minute. They fill a log of 1 GiB in months.
const STRANGERS_PER_MINUTE: u32 = 60;

/// An audit log. Lines are written by a thread of its own, and those that wait are written when this is dropped.
#[derive(Debug)]
pub struct AuditLog {
    /// `None` once the log is being closed.
    lines: Option<SyncSender<Vec<u8>>>,
    writer: Option<JoinHandle<()>>,
    lost: Arc<AtomicU64>,
    strangers: Mutex<Strangers>,
    path: PathBuf,
}

/// The lines about strangers in one minute.
#[derive(Debug, Default)]
struct Strangers {
    minute: u64,
    lines: u32,
}

impl AuditLog {
    /// Opens the log at `path`, and begins it, and its folder, if it is not there. Older parts are beside it, with the endings `.1`
    /// (the newest) to `.9`. All files together take `bytes_max` at most.
    ///
    /// # Errors
    /// Those of the file system.
    pub fn open(path: &Path, bytes_max: u64) -> io::Result<Self> {
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        let mut files = Files::open(path, bytes_max / FILES)?;
        let lost = Arc::<AtomicU64>::default();
        let (lines, waiting) = sync_channel(WAITING_MAX);
        let lost_too = lost.clone();
        let write = move || files.write_all(&waiting, &lost_too);
        let writer = thread::Builder::new().name("audit".to_owned()).spawn(write)?;
        Ok(Self {
            lines: Some(lines),
            writer: Some(writer),
            lost,
            strangers: Mutex::default(),
            path: path.to_owned(),
        })
    }

    /// Adds a line. Never waits: if the disk does not keep up, the line is lost.
    pub fn note(&self, entry: &impl Serialize) {
        let line = serde_json::to_string(entry).ok().map(|line| escape_json(&line).into_owned().into_bytes());
        let sent = line.zip(self.lines.as_ref()).is_some_and(|(line, lines)| lines.try_send(line).is_ok());
        if !sent {
            self.lost.fetch_add(1, Ordering::Relaxed);
        }
    }

    /// Adds a line about somebody who proved nothing, at a time in Unix milliseconds. Those beyond
    /// [`STRANGERS_PER_MINUTE`] are left out, and count as lost: anybody could push all other lines out of the log.
    pub fn note_stranger(&self, now_ms: u64, entry: &impl Serialize) {
        let is_within = {
            let mut strangers = self.strangers.lock().unwrap_or_else(PoisonError::into_inner);
            let minute = now_ms / 60_000;
            if strangers.minute != minute {
                *strangers = Strangers { minute, lines: 0 };
            }
            strangers.lines = strangers.lines.saturating_add(1);
            strangers.lines <= STRANGERS_PER_MINUTE
        };
        match is_within {
            true => self.note(entry),
            false => drop(self.lost.fetch_add(1, Ordering::Relaxed)),
        }
    }

    /// Reads the last `bytes_max` of the log, and returns the whole lines in them that `accept` returns a value for,
    /// the newest first, up to `lines_max`. The second result tells whether older lines were left unread. This blocks.
    ///
    /// # Errors
    /// Those of the file system.
    pub fn read_newest<T>(
        &self,
        (mut bytes_max, lines_max): (u64, usize),
        mut accept: impl FnMut(&str) -> Option<T>,
    ) -> io::Result<(Vec<T>, bool)> {
        let mut found = Vec::new();
        for number in 0..FILES {
            let mut file = match File::open(part(&self.path, number)) {
                Err(error) if error.kind() == io::ErrorKind::NotFound => break,
                opened => opened?,
            };
            let start = file.metadata()?.len().saturating_sub(bytes_max);
            file.seek(SeekFrom::Start(start))?;
            let mut bytes = Vec::new();
            bytes_max -= file.take(bytes_max).read_to_end(&mut bytes)? as u64;
            let text = String::from_utf8_lossy(&bytes);
            // The first line may have been cut, and the last may not be written in full yet.
            let whole = if start > 0 { text.split_once('\n').unwrap_or_default().1 } else { &text };
            for line in whole.rsplit('\n').skip(1).filter_map(&mut accept) {
                if found.len() == lines_max {
                    return Ok((found, true));
                }
                found.push(line);
            }
            if start > 0 {
                return Ok((found, true));
            }
        }
        Ok((found, false))
    }

    /// How many lines were lost since the log was opened.
    pub fn lost(&self) -> u64 {
        self.lost.load(Ordering::Relaxed)
    }
}

impl Drop for AuditLog {
    fn drop(&mut self) {
        self.lines = None;
        // The thread ends when it has written what waits. A panic in it was reported as such.
        self.writer.take().map(JoinHandle::join);
    }
}

struct Files {
    path: PathBuf,
    /// `None` after an error. The next line opens the file again.
    open: Option<File>,
    len: u64,
    len_max: u64,
}

impl Files {
    fn open(path: &Path, len_max: u64) -> io::Result<Self> {
        let mut files = Self { path: path.to_owned(), open: None, len: 0, len_max };
        files.reopen()?;
        Ok(files)
    }

    fn reopen(&mut self) -> io::Result<&mut File> {
        // Names of users and objects are nobody else's business.
        let file = OpenOptions::new().create(true).append(true).mode(0o600).open(&self.path)?;
        self.len = file.metadata()?.len();
        Ok(self.open.insert(file))
    }

    /// Writes lines until the log is closed.
    fn write_all(&mut self, waiting: &Receiver<Vec<u8>>, lost: &AtomicU64) {
        let mut is_failing = false;
        while let Ok(mut line) = waiting.recv() {
            line.push(b'\n');
            let written = self.write(&line);
            if let Err(error) = &written {
                self.open = None;
                lost.fetch_add(1, Ordering::Relaxed);
                if !is_failing {
                    tracing::error!(%error, path = %self.path.display(), "the audit log cannot be written");
                }
            }
            is_failing = written.is_err();
        }
    }

    fn write(&mut self, line: &[u8]) -> io::Result<()> {
        let len = line.len() as u64;
        if self.len > 0 && self.len + len > self.len_max {
            self.begin_next()?;
        }
        let file = match &mut self.open {
            Some(file) => file,
            None => self.reopen()?,
        };
        file.write_all(line)?;
        self.len += len;
        Ok(())
    }

    /// Moves each full file one place on. The last one is replaced.
    fn begin_next(&mut self) -> io::Result<()> {
        self.open = None;
        for number in (1..FILES).rev() {
            match fs::rename(part(&self.path, number - 1), part(&self.path, number)) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => {}
            }
        }
        self.reopen().map(drop)
    }
}

/// The path of one file of a log. Number 0 is the one that is being written.
fn part(path: &Path, number: u64) -> PathBuf {
    let mut name = path.to_owned().into_os_string();
    if number > 0 {
        name.push(format!(".{number}"));
    }
    name.into()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Serialize)]
    struct Entry {
        number: u64,
        name: &'static str,
    }

    fn numbers(path: &Path) -> Vec<u64> {
        let text = fs::read_to_string(path).unwrap();
        text.lines()
            .map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap()["number"].as_u64().unwrap())
            .collect()
    }

    #[test]
    fn the_newest_lines_are_kept_within_the_size_and_in_order() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.log");
        for half in 0..2 {
            let log = AuditLog::open(&path, 10_000).unwrap();
            for number in half * 500..(half + 1) * 500 {
                log.note(&Entry { number, name: "a line\nwith an end" });
            }
            assert_eq!(log.lost(), 0);
        }
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 10);
        let older = (1..10).rev().map(|number| dir.path().join(format!("audit.log.{number}")));
        let files: Vec<PathBuf> = older.chain([path]).collect();
        assert!(files.iter().map(|path| fs::metadata(path).unwrap().len()).sum::<u64>() <= 10_000);
        let all: Vec<u64> = files.iter().flat_map(|path| numbers(path)).collect();
        assert_eq!(all.last(), Some(&999));
        assert!(all.windows(2).all(|pair| pair[0] + 1 == pair[1]), "{all:?}");
    }

    #[test]
    fn strangers_get_a_few_lines_in_each_minute() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("audit.log");
        let log = AuditLog::open(&path, 1 << 20).unwrap();
        for number in 0..1000 {
            log.note_stranger(120_000 + number % 2, &Entry { number, name: "x" });
        }
        log.note(&Entry { number: 7, name: "known" });
        log.note_stranger(180_000, &Entry { number: 8, name: "later" });
        assert_eq!(log.lost(), 1000 - u64::from(STRANGERS_PER_MINUTE));
        drop(log);
        assert_eq!(numbers(&path).len(), STRANGERS_PER_MINUTE as usize + 2);
    }

    #[test]
    fn what_cannot_be_written_is_counted() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("inner/audit.log");
        let log = AuditLog::open(&path, 10).unwrap();
        fs::remove_dir_all(path.parent().unwrap()).unwrap();
        let lost = log.lost.clone();
        // The first line goes into the file that was removed; the others need a new one.
        (0..3).for_each(|number| log.note(&Entry { number, name: "x" }));
        drop(log);
        assert_eq!(lost.load(Ordering::Relaxed), 2);
    }
}

//! The driver for a directory that all nodes have mounted.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use mucura_runtime::{Blocking, BoxFuture, Disk, OpenMode, Runtime, read_exact_at};
use tokio::time::Instant;

use crate::backend::{Backend, BackendError, NamePage};

/// A mount that hangs blocks only these threads. They are far more than the requests in progress, because a thread that waits
/// for one file stays blocked after its request has timed out.
const THREADS: usize = 128;
/// A file counts as hung while a read or deletion of it has been running for this long.
const HUNG_AFTER: Duration = Duration::from_secs(8);

pub(crate) struct Directory {
    root: PathBuf,
    disk: Arc<dyn Disk>,
    blocking: Blocking,
    running: Arc<Mutex<Running>>,
}

/// The name and the start of each read and deletion that has not ended, by a number of its own.
type Running = BTreeMap<u64, (String, Instant)>;

/// Removes an operation from [`Running`] when its thread is done with it.
struct Operation(u64, Arc<Mutex<Running>>);

impl Drop for Operation {
    fn drop(&mut self) {
        self.1.lock().unwrap_or_else(PoisonError::into_inner).remove(&self.0);
    }
}

impl Directory {
    pub(crate) fn new(path: &str, runtime: &Runtime) -> Result<Self, BackendError> {
        let root = PathBuf::from(path);
        if !root.is_absolute() {
            return Err(BackendError::failed(format_args!("{path} is not an absolute path")));
        }
        Ok(Self {
            blocking: runtime.blocking.for_directory(&root, THREADS),
            root,
            disk: runtime.disk.clone(),
            running: Arc::default(),
        })
    }

    fn begin(&self, name: &str) -> Result<Operation, BackendError> {
        let mut running = self.running.lock().unwrap_or_else(PoisonError::into_inner);
        if running.values().any(|(other, begun)| other == name && begun.elapsed() >= HUNG_AFTER) {
            return Err(BackendError::failed(format_args!("{} hangs", self.root.join(name).display())));
        }
        let number = running.last_key_value().map_or(0, |(last, _)| last + 1);
        running.insert(number, (name.to_owned(), Instant::now()));
        Ok(Operation(number, self.running.clone()))
    }

    /// Like [`Self::run`], but fails at once for a file that hangs, instead of losing another thread to it.
    async fn run_unless_hung<T: Send + 'static>(
        &self,
        name: &str,
        work: impl FnOnce(&dyn Disk, &Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, BackendError> {
        let operation = self.begin(name)?;
        let work = move |disk: &dyn Disk, _: &Path, path: &Path| {
            let _operation = operation;
            work(disk, path)
        };
        self.run(name, work).await
    }

    /// Runs `work` on the path of a name. If the root directory is missing, that says nothing about the blob.
    async fn run<T: Send + 'static>(
        &self,
        name: &str,
        work: impl FnOnce(&dyn Disk, &Path, &Path) -> io::Result<T> + Send + 'static,
    ) -> Result<T, BackendError> {
        let (disk, root, path) = (self.disk.clone(), self.root.clone(), self.root.join(name));
        let run = move || {
            work(&*disk, &root, &path).map_err(|error| match error.kind() {
                ErrorKind::NotFound if disk.exists(&root).unwrap_or(false) => BackendError::NotFound,
                ErrorKind::NotFound => {
                    BackendError::failed(format_args!("the directory {} does not exist", root.display()))
                }
                ErrorKind::ReadOnlyFilesystem => BackendError::failed(format_args!(
                    "{0}: {error}. Under systemd, the unit needs a drop-in with ReadWritePaths=-{0}",
                    root.display()
                )),
                _ => BackendError::failed(format_args!("{}: {error}", path.display())),
            })
        };
        self.blocking.run(run).await.map_err(BackendError::failed)?
    }
}

fn write(disk: &dyn Disk, root: &Path, path: &Path, pieces: &[Bytes]) -> io::Result<()> {
    if !disk.exists(root)? {
        return Err(ErrorKind::NotFound.into());
    }
    disk.create_dir_all(path.parent().unwrap_or(root))?;
    let temporary = path.with_added_extension("part");
    let file = disk.open(&temporary, OpenMode::Truncate)?;
    let written =
        pieces.iter().try_fold(0, |at, piece| file.write_at(piece, at).map(|()| at + piece.len() as u64));
    if let Err(error) = written.and_then(|_| file.sync()) {
        // On a full file system, every attempt would otherwise leave a file.
        disk.remove_file(&temporary).ok();
        return Err(error);
    }
    drop(file);
    disk.rename(&temporary, path)?;
    // Another node may have created the folders without having synced them yet.
    path.ancestors().skip(1).take_while(|dir| dir.starts_with(root)).try_for_each(|dir| disk.sync_dir(dir))
}

fn read(disk: &dyn Disk, path: &Path, range: Range<u64>) -> io::Result<Bytes> {
    let file = disk.open(path, OpenMode::Read)?;
    let len = range.end.min(file.len()?).saturating_sub(range.start);
    let mut bytes = vec![0; usize::try_from(len).map_err(io::Error::other)?];
    read_exact_at(&*file, &mut bytes, range.start)?;
    Ok(bytes.into())
}

impl Backend for Directory {
    fn put<'a>(&'a self, name: &'a str, pieces: Vec<Bytes>) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(self.run(name, move |disk, root, path| write(disk, root, path, &pieces)))
    }

    fn get<'a>(&'a self, name: &'a str, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, BackendError>> {
        Box::pin(self.run_unless_hung(name, move |disk, path| read(disk, path, range)))
    }

    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(async move {
            match self.run_unless_hung(name, |disk, path| disk.remove_file(path)).await {
                Err(BackendError::NotFound) => Ok(()),
                other => other,
            }
        })
    }

    /// Returns the whole rest of the folder, because a directory cannot be read in sorted pages.
    fn list<'a>(
        &'a self,
        folder: &'a str,
        after: Option<&'a str>,
        _: usize,
    ) -> BoxFuture<'a, Result<NamePage, BackendError>> {
        Box::pin(async move {
            let entries = match self.run(folder, |disk, _, path| disk.list(path)).await {
                Err(BackendError::NotFound) => Vec::new(),
                other => other?,
            };
            let names = entries
                .into_iter()
                .filter(|entry| !entry.is_dir)
                .map(|entry| format!("{folder}/{}", entry.name));
            Ok(NamePage {
                names: names.filter(|name| Some(name.as_str()) > after).collect(),
                has_more: false,
            })
        })
    }

    fn check_suitable<'a>(&'a self, _: &'a str) -> BoxFuture<'a, Result<(), BackendError>> {
        Box::pin(self.run("", |disk, root, _| disk.space(root).map(drop)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::conformance::check_conformance;

    #[tokio::test]
    async fn a_directory_conforms() {
        let dir = tempfile::tempdir().unwrap();
        let backend = Directory::new(dir.path().to_str().unwrap(), &Runtime::real(2)).unwrap();
        assert_eq!(check_conformance(&backend, "site/test").await, Ok(()));
    }

    #[tokio::test]
    async fn a_missing_root_is_neither_created_nor_taken_for_missing_blobs() {
        let dir = tempfile::tempdir().unwrap();
        let root = dir.path().join("unmounted");
        let backend = Directory::new(root.to_str().unwrap(), &Runtime::real(2)).unwrap();
        let results = [
            backend.put("a/b", vec![Bytes::from_static(b"x")]).await,
            backend.get("a/b", 0..1).await.map(drop),
            backend.delete("a/b").await,
            backend.list("a", None, 10).await.map(drop),
            backend.check_suitable("a").await,
        ];
        assert!(
            results.iter().all(|result| matches!(result, Err(BackendError::Failed { .. }))),
            "{results:?}"
        );
        assert!(!root.exists());
    }

    #[tokio::test(start_paused = true)]
    async fn a_file_that_hangs_gets_no_further_thread_until_it_returns() {
        let dir = tempfile::tempdir().unwrap();
        let backend = Directory::new(dir.path().to_str().unwrap(), &Runtime::real(2)).unwrap();
        for name in ["a/hung", "a/other"] {
            backend.put(name, vec![Bytes::from_static(b"x")]).await.unwrap();
        }
        let stuck = backend.begin("a/hung").unwrap();
        assert_eq!(backend.get("a/hung", 0..1).await.unwrap(), "x");
        tokio::time::advance(HUNG_AFTER).await;
        assert!(backend.get("a/hung", 0..1).await.unwrap_err().to_string().ends_with("a/hung hangs"));
        assert_eq!(backend.get("a/other", 0..1).await.unwrap(), "x");
        drop(stuck);
        assert_eq!(backend.get("a/hung", 0..1).await.unwrap(), "x");
    }
}

//! Nodes whose machine runs out of open files.

use std::io;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use mucura_runtime::{DirEntry, Disk, File, OpenMode, Runtime, Space};
use mucura_types::NodeId;

use super::cluster::{Cluster, LONG, Machine, until};

/// A real disk on which no file can be opened while `is_short`.
pub(crate) struct ShortDisk {
    disk: Arc<dyn Disk>,
    is_short: AtomicBool,
}

impl ShortDisk {
    pub(crate) fn new() -> Arc<Self> {
        Arc::new(Self { disk: Runtime::real(1).disk, is_short: AtomicBool::new(false) })
    }
}

impl Disk for ShortDisk {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Arc<dyn File>> {
        match self.is_short.load(Ordering::Relaxed) {
            true => Err(io::Error::from_raw_os_error(24)),
            false => self.disk.open(path, mode),
        }
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<DirEntry>> {
        self.disk.list(dir)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.create_dir_all(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.disk.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.disk.remove_file(path)
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        self.disk.remove_dir_all(dir)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.disk.sync_dir(dir)
    }

    fn exists(&self, path: &Path) -> io::Result<bool> {
        self.disk.exists(path)
    }

    fn space(&self, path: &Path) -> io::Result<Space> {
        self.disk.space(path)
    }

    fn boot_id(&self) -> io::Result<String> {
        self.disk.boot_id()
    }

    fn lock(&self, path: &Path) -> io::Result<Box<dyn Send + Sync>> {
        self.disk.lock(path)
    }
}

/// Ends the shortage even if the test fails. A log that waits for a file would keep the test from ending.
struct Shortage<'a>(&'a ShortDisk);

impl Drop for Shortage<'_> {
    fn drop(&mut self) {
        self.0.is_short.store(false, Ordering::Relaxed);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_without_open_files_gives_up_the_lead() {
    let mut cluster = Cluster::short_of_files(3);
    cluster.begin().await;
    let (leader, other) = (cluster.leader().await, cluster.follower().await);
    let Machine::Short(_, disk) = &cluster.nodes[&leader].machine else { panic!("another machine") };
    // The change of leader can make a node send a command again, which only a session recognises.
    let session = cluster.open_session(other).await;
    let put = async |number: u64| {
        let command = cluster.create_bucket(session, number + 1, &format!("b{number}"));
        cluster.node(other).propose(vec![command], LONG).await.unwrap().outcomes.remove(0).unwrap();
    };
    let shortage = Shortage(disk);
    disk.is_short.store(true, Ordering::Relaxed);
    // More than fits the file that the log has open.
    for number in 0..40 {
        put(number).await;
    }
    let another = || cluster.node(other).leader().borrow().is_some_and(|now| now != NodeId(leader));
    until(|| another().then_some(())).await;
    put(40).await;
    drop(shortage);
    cluster.agree().await;
}

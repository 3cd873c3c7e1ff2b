//! Remembers the disk of each drive while it works, so that an operator knows which one to pull after it has failed.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use mucura_admin_api::calls::drives::Disk;
use mucura_metadata::DriveRecord;
use mucura_runtime::{Runtime, read_file, replace_file};
use mucura_store::{DriveHealth, DriveServiceState, Store};
use mucura_types::DriveId;
use tokio::time::{sleep, timeout};

use crate::doctor::devices::{self, Device};

/// The file in the node's directory. Nothing depends on it, so one that cannot be read counts as empty.
const FILE: &str = "disks.json";
const FILE_BYTES_MAX: usize = 1 << 20;
const POLL_INTERVAL: Duration = Duration::from_secs(5);
const DISK_TIMEOUT: Duration = Duration::from_secs(5);

/// Clones share the list.
#[derive(Clone, Default)]
pub(crate) struct KnownDisks(Arc<Mutex<Vec<Disk>>>);

impl KnownDisks {
    pub(crate) fn list(&self) -> Vec<Disk> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Follows the drives of this node. It never returns.
    pub(super) async fn follow(self, runtime: Runtime, store: Store, node_dir: PathBuf) {
        let file = node_dir.join(FILE);
        let mut known = load(&runtime, file.clone()).await.unwrap_or_default();
        // The ID of each drive's directory when its disk was looked up. A failure removes it.
        let mut examined = BTreeMap::new();
        loop {
            let mut disks = BTreeMap::from_iter(known.iter().map(|disk| (disk.drive, disk.clone())));
            let own = store.own_drives().await;
            // A drive that cannot be opened is not reported, so only the metadata tells that one was removed.
            if disks.keys().any(|drive| own.iter().all(|health| health.drive != *drive))
                && let Some(all) = records(&store).await
            {
                disks.retain(|drive, _| all.contains_key(drive));
            }
            for health in &own {
                disks.entry(health.drive).or_insert_with(|| unknown(health.drive));
            }
            for (drive, disk) in &mut disks {
                let Some(health) =
                    own.iter().find(|it| it.drive == *drive && it.state != DriveServiceState::Failed)
                else {
                    examined.remove(drive);
                    disk.failed_ms.get_or_insert(runtime.clock.now_ms());
                    continue;
                };
                if examined.get(drive) != Some(&health.store)
                    && let Some(path) = path_of(&store, health).await
                {
                    examined.insert(*drive, health.store);
                    *disk = examine(&runtime, health, path).await;
                }
            }
            if !disks.values().eq(&known) {
                known = disks.into_values().collect();
                save(&runtime, file.clone(), &known).await;
            }
            self.0.lock().unwrap_or_else(PoisonError::into_inner).clone_from(&known);
            sleep(POLL_INTERVAL).await;
        }
    }
}

fn unknown(drive: DriveId) -> Disk {
    Disk { drive, device: None, serial: None, bytes_total: None, failed_ms: None }
}

async fn records(store: &Store) -> Option<BTreeMap<DriveId, DriveRecord>> {
    store.read_accounts(|accounts| mucura_metadata::drives(accounts.view).ok()).await.ok()?
}

/// Returns `None` until the metadata has the directory that the drive uses now.
async fn path_of(store: &Store, health: &DriveHealth) -> Option<String> {
    Some(records(store).await?.remove(&health.drive).filter(|record| record.store == health.store)?.path)
}

async fn examine(runtime: &Runtime, health: &DriveHealth, path: String) -> Disk {
    let disk = runtime.disk.clone();
    let found = runtime.blocking.run(move || devices::of_directory(&*disk, Path::new(&path)));
    let (device, serial) = match timeout(DISK_TIMEOUT, found).await {
        Ok(Ok(Some(Device { name, serial }))) => (Some(name), serial),
        _ => (None, None),
    };
    Disk {
        device,
        serial,
        bytes_total: Some(health.bytes_total).filter(|bytes| *bytes > 0),
        ..unknown(health.drive)
    }
}

async fn load(runtime: &Runtime, file: PathBuf) -> Option<Vec<Disk>> {
    let disk = runtime.disk.clone();
    let bytes = runtime.blocking.run(move || read_file(&*disk, &file, FILE_BYTES_MAX)).await.ok()?.ok()?;
    serde_json::from_slice(&bytes).ok()
}

async fn save(runtime: &Runtime, file: PathBuf, disks: &[Disk]) {
    let (disk, json) = (runtime.disk.clone(), serde_json::to_vec(disks).unwrap_or_default());
    if let Ok(Err(error)) = runtime.blocking.run(move || replace_file(&*disk, &file, &json)).await {
        tracing::info!(%error, "the disks of the drives will not be known after a restart");
    }
}

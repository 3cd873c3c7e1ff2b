//! Returns the memory that a node no longer needs to the system.

use std::time::Duration;

use mucura_runtime::{Blocking, release_free_memory};
use mucura_store::Store;
use tokio::time::sleep;

/// A buffer is freed if no transfer has needed it for a whole interval.
const INTERVAL: Duration = Duration::from_secs(10);

pub(super) async fn release_periodically(store: Store, blocking: Blocking) {
    loop {
        sleep(INTERVAL).await;
        let store = store.clone();
        let release = move || {
            store.free_unused_buffers();
            release_free_memory();
        };
        if let Err(error) = blocking.run(release).await {
            tracing::warn!(%error, "unused memory was not returned to the system");
        }
    }
}

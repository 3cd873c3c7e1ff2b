//! Background work that writes the root user's key into its file when it was changed. Commands on this machine, such as
//! `mucura join-token`, sign with what they read there.

use std::path::PathBuf;
use std::time::Duration;

use mucura_runtime::{Runtime, replace_file};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Store, Work, WorkKind, WorkRun};

use crate::config::RootKey;

const LOOK: Duration = Duration::from_secs(1);
const REST_MAX: Duration = Duration::from_secs(60);

#[derive(Clone)]
pub(super) struct KeepRootKeyFile {
    pub(super) runtime: Runtime,
    pub(super) store: Store,
    pub(super) path: PathBuf,
    /// The key that the node read when it started, or wrote last.
    pub(super) written: RootKey,
}

impl Work for KeepRootKeyFile {
    const KIND: WorkKind = WorkKind {
        name: "root-key-file",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "commands on this machine would keep using the old root key" },
        rest_max: REST_MAX,
    };

    async fn step(&mut self, _: &WorkRun) -> Result<Next, StepFailed> {
        let now = self.store.root_key().await?;
        let now = RootKey::new(&now.access_key, &now.secret_key).map_err(StepFailed::new)?;
        if now != self.written {
            let (disk, path, text) = (self.runtime.disk.clone(), self.path.clone(), now.to_file());
            let write = move || replace_file(&*disk, &path, text.as_bytes());
            self.runtime.blocking.run(write).await.map_err(StepFailed::new)?.map_err(StepFailed::new)?;
            self.written = now;
            tracing::info!(path = %self.path.display(), "wrote the new root key to its file");
        }
        Ok(Next::after(LOOK))
    }
}

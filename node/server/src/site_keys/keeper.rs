//! Background work that follows changes of the site's encryption keys while the node runs.

use mucura_runtime::Runtime;
use mucura_store::encryption::KeyRing;
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Store, Work, WorkKind, WorkRun};

use crate::reload::{CHECK_PERIOD, Changes, Fingerprint, Occasion};
use crate::site_keys::source::{KeySource, KeySourceError};

/// The source of the site's encryption keys, and what was last read from it.
#[derive(Clone)]
pub(crate) struct SiteKeys {
    runtime: Runtime,
    source: KeySource,
    changes: Changes,
}

/// Takes new encryption keys into use when their source changes. A key file is read every few seconds and when
/// an operator requests it. A key command is run again only then.
pub(crate) struct ReloadKeys {
    pub(crate) keys: SiteKeys,
    pub(crate) store: Store,
}

impl Work for ReloadKeys {
    const KIND: WorkKind = WorkKind {
        name: "reload-keys",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Never { because: "new encryption keys would not be loaded" },
        rest_max: CHECK_PERIOD,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let used = match self.keys.check(Occasion::of(run)).await {
            CheckOutcome::Unchanged => Ok(()),
            CheckOutcome::New(keys) => use_new_keys(&self.store, keys),
            CheckOutcome::Refused(error) => Err(StepFailed::new(error)),
        };
        if let Err(failure) = &used {
            let error = failure.reason();
            tracing::warn!(error, "the new encryption keys cannot be used; keeping the previous keys");
        }
        used.map(|()| Next::after(CHECK_PERIOD))
    }
}

#[derive(Debug)]
enum CheckOutcome {
    Unchanged,
    New(KeyRing),
    Refused(KeySourceError),
}

impl SiteKeys {
    /// Reads the keys for the first time.
    pub(crate) async fn load(runtime: Runtime, source: KeySource) -> Result<(Self, KeyRing), KeySourceError> {
        let text = source.read(&runtime).await?;
        let changes = Changes::since(Fingerprint::contents([text.as_bytes()]));
        let keys = source.parse(&text)?;
        Ok((Self { runtime, source, changes }, keys))
    }

    async fn check(&mut self, occasion: Occasion) -> CheckOutcome {
        if occasion == Occasion::Time && matches!(self.source, KeySource::Command(_)) {
            return CheckOutcome::Unchanged;
        }
        let read = self.source.read(&self.runtime).await;
        let fingerprint = match &read {
            Ok(text) => Fingerprint::contents([text.as_bytes()]),
            Err(error) => Fingerprint::Unreadable(error.to_string()),
        };
        if !self.changes.accept(fingerprint, occasion) {
            return CheckOutcome::Unchanged;
        }
        match read.and_then(|text| self.source.parse(&text)) {
            Ok(keys) => CheckOutcome::New(keys),
            Err(error) => CheckOutcome::Refused(error),
        }
    }
}

fn use_new_keys(store: &Store, keys: KeyRing) -> Result<(), StepFailed> {
    let active = keys.active();
    let ids: Vec<String> = keys.ids().map(|id| id.to_string()).collect();
    store.use_keys(keys).map_err(StepFailed::new)?;
    tracing::info!(%active, keys = ids.join(" "), "reloaded the encryption keys");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use mucura_runtime::Blocking;
    use std::os::unix::fs::PermissionsExt as _;
    use std::path::{Path, PathBuf};

    const ONE: &str = "AAMGCQwPEhUYGx4hJCcqLTAzNjk8P0JFSEtOUVRXWl0=";
    const TWO: &str = "AQQHCg0QExYZHB8iJSgrLjE0Nzo9QENGSUxPUlVYW14=";

    fn write(path: &Path, text: &str) {
        std::fs::write(path, text).unwrap();
        std::fs::set_permissions(path, std::fs::Permissions::from_mode(0o600)).unwrap();
    }

    async fn keeper(source: KeySource) -> SiteKeys {
        let runtime = Runtime { blocking: Blocking::inline(), ..Runtime::real(1) };
        let (keeper, keys) = SiteKeys::load(runtime, source).await.unwrap();
        assert_eq!(keys.active().0, 1);
        keeper
    }

    async fn of_file() -> (tempfile::TempDir, PathBuf, SiteKeys) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("keys");
        write(&path, &format!("1:{ONE} active\n"));
        let keeper = keeper(KeySource::File(path.clone())).await;
        (dir, path, keeper)
    }

    #[tokio::test]
    async fn a_new_file_is_taken_once_it_stands_still() {
        let (_dir, path, mut keeper) = of_file().await;
        assert!(matches!(keeper.check(Occasion::Time).await, CheckOutcome::Unchanged));
        write(&path, &format!("1:{ONE}\n2:{TWO} active\n"));
        assert!(matches!(keeper.check(Occasion::Time).await, CheckOutcome::Unchanged));
        let CheckOutcome::New(keys) = keeper.check(Occasion::Time).await else { panic!() };
        assert_eq!((keys.active().0, keys.ids().count()), (2, 2));
        assert!(matches!(keeper.check(Occasion::Time).await, CheckOutcome::Unchanged));
    }

    #[tokio::test]
    async fn a_bad_file_is_reported_once_and_a_good_one_taken_again() {
        let (_dir, path, mut keeper) = of_file().await;
        let good = format!("1:{ONE} active\n");
        let nothing = || write(&path, "");
        let exposed = || std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o644)).unwrap();
        let gone = || std::fs::remove_file(&path).unwrap();
        for spoil in [&nothing as &dyn Fn(), &exposed, &gone] {
            spoil();
            assert!(matches!(keeper.check(Occasion::Time).await, CheckOutcome::Unchanged));
            assert!(matches!(keeper.check(Occasion::Time).await, CheckOutcome::Refused(_)));
            assert!(matches!(keeper.check(Occasion::Time).await, CheckOutcome::Unchanged));
            write(&path, &good);
            keeper.check(Occasion::Time).await;
            assert!(matches!(keeper.check(Occasion::Time).await, CheckOutcome::New(_)));
        }
    }

    #[tokio::test]
    async fn a_command_is_run_only_on_request() {
        let dir = tempfile::tempdir().unwrap();
        let runs = dir.path().join("runs");
        let command = format!("echo x >> {}; echo '1:{ONE} active'", runs.display());
        let mut keeper = keeper(KeySource::Command(command)).await;
        let count = || std::fs::read_to_string(&runs).unwrap().len() / 2;
        assert!(matches!(keeper.check(Occasion::Time).await, CheckOutcome::Unchanged));
        assert_eq!(count(), 1);
        assert!(matches!(keeper.check(Occasion::Request).await, CheckOutcome::New(_)));
        assert_eq!(count(), 2);
    }
}

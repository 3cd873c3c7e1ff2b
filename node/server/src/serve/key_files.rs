//! Refuses to start a node whose keys others than its owner may read.

use std::path::{Path, PathBuf};

use mucura_runtime::Runtime;

use crate::config::Settings;

/// The permissions that let anybody but the owner open a file.
const OTHERS: u32 = 0o077;

/// A file with a key that others than its owner may open.
#[derive(Debug, thiserror::Error)]
#[error("{path} contains a key, but other users have access to it (mode {mode:03o}): run chmod 600 {path}")]
pub(super) struct Exposed {
    path: PathBuf,
    mode: u32,
}

/// Checks the files with keys in the node's directory, and that of the root user. Files that are not there are left
/// to whoever reads them.
pub(crate) async fn check_key_files(settings: &Settings, runtime: &Runtime) -> anyhow::Result<()> {
    let of_node = ["site.key", "tls/node.pem", "recovery.pem", "joining"];
    let mut paths: Vec<PathBuf> = of_node.iter().map(|name| settings.node.dir.join(name)).collect();
    paths.push(settings.root.key_file.clone());
    Ok(runtime.blocking.run(move || paths.iter().try_for_each(|path| check(path))).await??)
}

fn check(path: &Path) -> Result<(), Exposed> {
    match rustix::fs::stat(path) {
        Ok(stat) if stat.st_mode & OTHERS != 0 => {
            Err(Exposed { path: path.to_owned(), mode: stat.st_mode & 0o777 })
        }
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_key_that_others_may_read_is_refused_with_what_to_do() {
        let dir = tempfile::tempdir().unwrap();
        let runtime = Runtime::real(1);
        let mut settings = Settings::default();
        settings.node.dir = dir.path().to_owned();
        settings.root.key_file = dir.path().join("root.key");
        std::fs::create_dir(dir.path().join("tls")).unwrap();
        check_key_files(&settings, &runtime).await.unwrap();
        for name in ["root.key", "site.key", "tls/node.pem"] {
            let path = dir.path().join(name);
            std::fs::write(&path, "key").unwrap();
            for (mode, fine) in [(0o640, false), (0o604, false), (0o600, true)] {
                rustix::fs::chmod(&path, mode.into()).unwrap();
                let refusal = check_key_files(&settings, &runtime).await.err().map(|error| error.to_string());
                assert_eq!(refusal.is_none(), fine, "{name} {mode:o}: {refusal:?}");
                assert!(refusal.is_none_or(|text| text.ends_with(&format!("chmod 600 {}", path.display()))));
            }
        }
    }
}

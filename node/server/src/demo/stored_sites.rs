//! Checks the format version of everything that earlier demos have left in a directory.

use std::path::Path;

use mucura_runtime::Runtime;

use crate::formats;

/// A demo's directories nest in this order, each named by one of these words and a number.
const LEVELS: [&str; 3] = ["site", "node", "drive"];

/// Fails if a node or a drive below `dir` has another format version. This comes before the demo takes its
/// lock or reads its own state file, whose fields differ between versions.
pub(super) async fn check_formats(runtime: &Runtime, dir: &Path) -> anyhow::Result<()> {
    let mut dirs = vec![dir.to_owned()];
    for word in LEVELS {
        let is_numbered =
            |name: &str| name.strip_prefix(word).is_some_and(|rest| rest.parse::<u16>().is_ok());
        for parent in dirs.clone() {
            let entries = runtime.disk.list(&parent).unwrap_or_default();
            let numbered = entries.iter().filter(|entry| is_numbered(&entry.name));
            dirs.extend(numbered.map(|entry| parent.join(&entry.name)));
        }
    }
    formats::check_all(runtime, &dirs).await
}

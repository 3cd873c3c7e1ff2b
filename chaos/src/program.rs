//! Runs other programs, with a limit on their time.

use std::process::Stdio;
use std::time::Duration;

use anyhow::{Context as _, ensure};
use tokio::io::AsyncWriteExt as _;
use tokio::process::Command;
use tokio::time::timeout;

const TIME_MAX: Duration = Duration::from_secs(180);

/// Runs a program that must succeed, and gives its output. The error has the command and what it printed.
pub(crate) async fn output(command: &mut Command, input: &str) -> anyhow::Result<String> {
    let words = std::iter::once(command.as_std().get_program()).chain(command.as_std().get_args());
    let line = words.map(|word| word.to_string_lossy()).collect::<Vec<_>>().join(" ");
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).kill_on_drop(true);
    // Ctrl-C must reach the drill alone, which then undoes its faults in order.
    let mut child = command.process_group(0).spawn().with_context(|| format!("start {line}"))?;
    let running = async {
        if let Some(mut stdin) = child.stdin.take() {
            // A program that ends without reading says why by its status.
            stdin.write_all(input.as_bytes()).await.ok();
        }
        child.wait_with_output().await
    };
    let done = timeout(TIME_MAX, running).await.with_context(|| format!("{line}: timed out"))??;
    ensure!(
        done.status.success(),
        "{line}: {}: {}",
        done.status,
        String::from_utf8_lossy(&done.stderr).trim()
    );
    Ok(String::from_utf8_lossy(&done.stdout).into_owned())
}

/// Makes one word of a shell of a text or a path.
pub(crate) fn quoted(word: impl AsRef<std::ffi::OsStr>) -> String {
    format!("'{}'", word.as_ref().to_string_lossy().replace('\'', r"'\''"))
}

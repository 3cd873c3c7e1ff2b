//! The connection between `mucura demo-node` and a running demo: a request and an answer, each one line of
//! JSON, over a Unix socket in the demo's directory.

use std::collections::BTreeMap;
use std::os::fd::{AsRawFd, OwnedFd};
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use rustix::fs::{Mode, OFlags};
use serde::{Deserialize, Serialize};
use tokio::net::{UnixListener, UnixStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;

use crate::demo::lines;

const SOCKET: &str = "demo.sock";
/// How long `mucura demo-node` waits for the answer. Stopping a node in order can take most of this time.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum)]
#[serde(rename_all = "lowercase")]
pub enum NodeAction {
    /// Start the node's process.
    Start,
    /// Shut the node down cleanly, and wait until it has stopped.
    Stop,
    /// Kill the node's process, as a crash would.
    Kill,
    /// Show whether the node is running.
    Status,
}

#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Request {
    /// The node's number, from 1.
    pub(super) node: usize,
    pub(super) action: NodeAction,
    /// The `MUCURA_` variables with which a node is started.
    pub(super) environment: BTreeMap<String, String>,
}

#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Answer {
    /// Whether the demo carried out the action.
    pub(super) done: bool,
    /// The text that `mucura demo-node` prints.
    pub(super) message: String,
    /// The id of the node's process, if it runs now.
    pub(super) pid: Option<u32>,
    /// The URL of the node's health checks.
    pub(super) health: Option<String>,
}

/// Gives the socket in a directory a short path, by holding the directory open: the path of a Unix socket may
/// have only about a hundred bytes.
struct ShortPath {
    dir: OwnedFd,
}

impl ShortPath {
    fn of(dir: &Path) -> anyhow::Result<Self> {
        let flags = OFlags::PATH | OFlags::DIRECTORY | OFlags::CLOEXEC;
        let dir =
            rustix::fs::open(dir, flags, Mode::empty()).with_context(|| format!("open {}", dir.display()))?;
        Ok(Self { dir })
    }

    fn socket(&self) -> PathBuf {
        PathBuf::from(format!("/proc/self/fd/{}/{SOCKET}", self.dir.as_raw_fd()))
    }
}

/// The demo's end of the connection.
pub(super) struct Control {
    requests: mpsc::Receiver<(Request, UnixStream)>,
    /// Takes requests until this is dropped.
    _taking: JoinSet<()>,
}

impl Control {
    /// Listens in `dir`. The caller must hold the lock there, so that no other demo uses the socket.
    pub(super) fn listen(dir: &Path) -> anyhow::Result<Self> {
        let name = ShortPath::of(dir)?;
        // A demo that was killed leaves its socket behind.
        match rustix::fs::unlink(name.socket()) {
            Ok(()) | Err(rustix::io::Errno::NOENT) => {}
            Err(error) => return Err(error).context("remove the old control socket"),
        }
        let listener = UnixListener::bind(name.socket()).context("listen on the control socket")?;
        let (sender, requests) = mpsc::channel(1);
        let mut taking = JoinSet::new();
        taking.spawn(take_requests(listener, sender));
        Ok(Self { requests, _taking: taking })
    }

    /// Returns the next request, with the stream for its answer. Dropping this future loses none.
    pub(super) async fn next(&mut self) -> (Request, UnixStream) {
        match self.requests.recv().await {
            Some(request) => request,
            None => std::future::pending().await,
        }
    }
}

/// Passes on what `mucura demo-node` asks for. Invalid requests are dropped.
async fn take_requests(listener: UnixListener, requests: mpsc::Sender<(Request, UnixStream)>) {
    loop {
        match listener.accept().await {
            Ok((mut stream, _)) => {
                let request = timeout(Duration::from_secs(2), lines::receive(&mut stream)).await;
                if let Ok(Ok(request)) = request
                    && requests.send((request, stream)).await.is_err()
                {
                    return;
                }
            }
            Err(error) => {
                tracing::warn!(%error, "a control request to the demo failed");
                tokio::time::sleep(Duration::from_millis(100)).await;
            }
        }
    }
}

/// Sends a request to the demo that runs in `dir`, and returns its answer.
pub(super) async fn ask(dir: &Path, request: &Request) -> anyhow::Result<Answer> {
    let nobody =
        || format!("no demo is running in {0}: start it with `mucura demo --dir {0}`", dir.display());
    let name = ShortPath::of(dir).with_context(nobody)?;
    let mut stream = UnixStream::connect(name.socket()).await.map_err(|_| anyhow::anyhow!(nobody()))?;
    lines::send(&mut stream, request).await?;
    let answer = timeout(ANSWER_TIMEOUT, lines::receive(&mut stream)).await;
    answer.context("the demo did not respond")?.context("the demo has stopped")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_demo_hears_and_answers_however_deep_its_directory_is() {
        let top = tempfile::tempdir().unwrap();
        let dir = top.path().join("d".repeat(120));
        std::fs::create_dir(&dir).unwrap();
        let request = || Request { node: 2, action: NodeAction::Kill, environment: BTreeMap::new() };
        let refused = ask(&dir, &request()).await.unwrap_err().to_string();
        assert!(refused.contains("no demo is running"), "{refused}");
        let mut control = Control::listen(&dir).unwrap();
        let answer = || Answer { done: true, message: "killed".to_owned(), pid: None, health: None };
        let demo = async {
            let (received, mut stream) = control.next().await;
            assert_eq!((received.node, received.action), (2, NodeAction::Kill));
            lines::send(&mut stream, &answer()).await.unwrap();
        };
        let kill = request();
        let (received, ()) = tokio::join!(ask(&dir, &kill), demo);
        assert_eq!(received.unwrap(), answer());
        drop(control);
        Control::listen(&dir).unwrap();
    }

    #[tokio::test]
    async fn a_request_is_heard_though_the_demo_did_something_else_meanwhile() {
        let dir = tempfile::tempdir().unwrap();
        let mut control = Control::listen(dir.path()).unwrap();
        let mut slow = UnixStream::connect(dir.path().join(SOCKET)).await.unwrap();
        // The demo looks after its nodes twice a second, and then waits for requests anew.
        assert!(timeout(Duration::from_millis(50), control.next()).await.is_err());
        let request = Request { node: 1, action: NodeAction::Start, environment: BTreeMap::new() };
        lines::send(&mut slow, &request).await.unwrap();
        let (received, _) = timeout(Duration::from_secs(10), control.next()).await.unwrap();
        assert_eq!(received.action, NodeAction::Start);
    }
}

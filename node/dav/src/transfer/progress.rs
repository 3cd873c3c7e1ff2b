//! Follows a running third-party copy, and reports it to the client.

use std::future::Future;
use std::net::SocketAddr;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::stream::{self, BoxStream, StreamExt as _};
use mucura_runtime::Clock;
use mucura_s3::front_end::{Incomplete, Piece};
use mucura_s3_wire::dav::{Direction, Marker, outcome_line};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

const MARKER_INTERVAL: Duration = Duration::from_secs(5);
/// The statuses under which copies are counted. A failed one has usually failed at the other server.
const SUCCEEDED: u16 = 201;
const FAILED_DEPENDENCY: u16 = 424;
const CLIENT_GONE: &str = "the client has disconnected";

#[derive(Default)]
pub(super) struct Progress {
    bytes: AtomicU64,
    peer: Mutex<Option<SocketAddr>>,
    abandoned: CancellationToken,
}

impl Progress {
    /// Starts to count anew, as a redirect repeats an upload.
    pub(super) fn restart(&self) {
        self.bytes.store(0, Ordering::Relaxed);
    }

    pub(super) fn connected(&self, peer: SocketAddr) {
        *self.peer.lock().unwrap_or_else(PoisonError::into_inner) = Some(peer);
    }

    pub(super) fn add(&self, bytes: usize) {
        self.bytes.fetch_add(bytes as u64, Ordering::Relaxed);
    }

    pub(super) fn bytes(&self) -> u64 {
        self.bytes.load(Ordering::Relaxed)
    }

    /// Waits for the other server, unless the client disconnects first.
    pub(super) async fn unless_abandoned<T>(&self, wait: impl Future<Output = T>) -> Result<T, String> {
        self.abandoned.run_until_cancelled(wait).await.ok_or_else(|| CLIENT_GONE.to_owned())
    }

    fn marker(&self, clock: &dyn Clock) -> Piece {
        let peer = *self.peer.lock().unwrap_or_else(PoisonError::into_inner);
        Piece::Text(Marker { now_ms: clock.now_ms(), bytes: self.bytes(), peer }.to_text())
    }

    /// The body of the response: markers until the task ends, then its outcome. Dropping it abandons the copy.
    pub(super) fn report(
        self: Arc<Self>,
        direction: Direction,
        task: JoinHandle<Option<Result<(), String>>>,
        clock: Arc<dyn Clock>,
    ) -> BoxStream<'static, Result<Piece, Incomplete>> {
        let first = self.marker(&*clock);
        let running = Some((self.abandoned.clone().drop_guard(), task));
        let rest = stream::unfold(running, move |running| {
            let (progress, clock) = (self.clone(), clock.clone());
            async move {
                let (guard, mut task) = running?;
                let Ok(ended) = timeout(MARKER_INTERVAL, &mut task).await else {
                    return Some((vec![progress.marker(&*clock)], Some((guard, task))));
                };
                let outcome =
                    ended.ok().flatten().unwrap_or_else(|| Err("the node is shutting down".to_owned()));
                let status = if outcome.is_ok() { SUCCEEDED } else { FAILED_DEPENDENCY };
                let counted = match direction {
                    Direction::Pull => Piece::Copied { status, bytes_in: progress.bytes(), bytes_out: 0 },
                    Direction::Push => Piece::Copied { status, bytes_in: 0, bytes_out: progress.bytes() },
                };
                let line = Piece::Text(outcome_line(outcome.as_ref().copied().map_err(String::as_str)));
                Some((vec![counted, progress.marker(&*clock), line], None))
            }
        });
        stream::iter([first]).chain(rest.flat_map(stream::iter)).map(Ok).boxed()
    }
}

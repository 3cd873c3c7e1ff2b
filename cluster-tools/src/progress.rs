//! Waits for a long operation of the site, and shows its progress.

use std::io::{IsTerminal as _, Write as _};
use std::ops::ControlFlow;
use std::time::Duration;

use mucura_admin_api::{ClientError, ErrorCode};
use mucura_types::text::escape;
use tokio::time::{Instant, sleep};

const FIRST_POLL_INTERVAL: Duration = Duration::from_millis(100);
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two lines of progress that go to a file or a pipe.
const LOG_INTERVAL: Duration = Duration::from_secs(30);
/// How long the site may be unavailable, as during a restart, before the wait ends with an error.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(300);

/// Calls `poll` until it breaks with a result. Until then it returns a line, which goes to standard error.
pub(crate) async fn wait<T>(
    poll: impl AsyncFn() -> Result<ControlFlow<T, String>, ClientError>,
) -> anyhow::Result<T> {
    let (mut stderr, begun) = (std::io::stderr(), Instant::now());
    let (is_terminal, mut logged, mut answered) = (stderr.is_terminal(), begun, begun);
    let result = loop {
        let line = match poll().await {
            Ok(ControlFlow::Break(done)) => break Ok(done),
            Ok(ControlFlow::Continue(line)) => {
                answered = Instant::now();
                line
            }
            Err(error) if is_final(&error) || answered.elapsed() >= OUTAGE_TIMEOUT => break Err(error.into()),
            Err(_) => "waiting for the site to respond".to_owned(),
        };
        if is_terminal {
            // Without wrapping, a long line is cut at the edge of the terminal, and the next one replaces it.
            write!(stderr, "\r\x1b[K\x1b[?7l{}\x1b[?7h", escape(&line)).ok();
        } else if logged.elapsed() >= LOG_INTERVAL {
            writeln!(stderr, "{}", escape(&line)).ok();
            logged = Instant::now();
        }
        sleep((begun.elapsed() / 50).clamp(FIRST_POLL_INTERVAL, POLL_INTERVAL)).await;
    };
    if is_terminal {
        write!(stderr, "\r\x1b[K").ok();
    }
    result
}

fn is_final(error: &ClientError) -> bool {
    let may_pass = [ErrorCode::ServiceUnavailable, ErrorCode::TimedOut, ErrorCode::AccessDenied];
    // A node that has restarted denies the nonce of its earlier run.
    matches!(error, ClientError::Refused(refusal) if !may_pass.contains(&refusal.code))
}

//! Closes a connection without losing its last response (RFC 9112, section 9.6).
//!
//! If a socket is closed while the client still sends, the kernel resets the connection. The client then reports a
//! broken pipe instead of the error for which its upload was refused.

use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _};
use tokio::time::{Instant, timeout};

/// How long the rest of a refused upload is read and discarded.
const LINGER_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the client may send nothing meanwhile.
const IDLE_TIMEOUT: Duration = Duration::from_secs(5);
const BUFFER_BYTES: usize = 64 << 10;

/// Discards what the client sends until it closes the connection, or a timeout expires.
pub(crate) async fn linger(mut stream: impl AsyncRead + Unpin) {
    let (mut buffer, deadline) = (vec![0; BUFFER_BYTES], Instant::now() + LINGER_TIMEOUT);
    while Instant::now() < deadline
        && let Ok(Ok(1..)) = timeout(IDLE_TIMEOUT, stream.read(&mut buffer)).await
    {}
}

#[cfg(test)]
mod tests {
    use tokio::io::{AsyncWriteExt as _, duplex};
    use tokio::time::interval;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn neither_a_silent_nor_an_endless_client_keeps_its_connection() {
        for (pause_s, expected) in [(3600, IDLE_TIMEOUT), (1, LINGER_TIMEOUT)] {
            let ((mut client, server), start) = (duplex(16), Instant::now());
            tokio::spawn(async move {
                let mut pauses = interval(Duration::from_secs(pause_s));
                while client.write_u8(0).await.is_ok() {
                    pauses.tick().await;
                }
            });
            linger(server).await;
            assert_eq!(start.elapsed(), expected);
        }
    }
}

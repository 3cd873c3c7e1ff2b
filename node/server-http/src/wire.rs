//! The TCP connection of a client.

use std::io::{self, IoSlice};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll};
use std::time::Duration;

use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_io_timeout::TimeoutStream;

/// How long a client may take nothing of a response. The system asks for more bytes whenever half of [`UNSENT_BYTES`]
/// were sent, so a client that takes 1 KiB a second is never cut off.
pub(crate) const STALLED_TIMEOUT: Duration = Duration::from_secs(300);
/// Bytes of a response that the system takes before it can send them. Without a limit it takes megabytes for each slow
/// client, and asks for more only after a third of them was sent.
const UNSENT_BYTES: u32 = 512 << 10;

/// The TCP connection of a client. Writing fails if the client takes nothing for [`STALLED_TIMEOUT`].
pub(crate) struct Wire {
    stream: Pin<Box<TimeoutStream<TcpStream>>>,
    is_sending: Arc<AtomicBool>,
}

impl Wire {
    /// `is_sending` tells others whether bytes of a response wait until the client takes them.
    pub(crate) fn new(stream: TcpStream, is_sending: Arc<AtomicBool>) -> Self {
        // Without TCP_NODELAY a small response waits until the client has acknowledged the one before.
        let set = stream.set_nodelay(true);
        if let Err(error) = set.and_then(|()| SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES)) {
            tracing::debug!(%error, "a socket option could not be set");
        }
        let mut stream = TimeoutStream::new(stream);
        stream.set_write_timeout(Some(STALLED_TIMEOUT));
        Self { stream: Box::pin(stream), is_sending }
    }

    pub(crate) fn tcp(&self) -> &TcpStream {
        self.stream.get_ref()
    }

    fn note<T>(&self, written: Poll<T>) -> Poll<T> {
        self.is_sending.store(written.is_pending(), Ordering::Relaxed);
        written
    }
}

impl AsyncRead for Wire {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_read(cx, buf)
    }
}

impl AsyncWrite for Wire {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let written = self.stream.as_mut().poll_write(cx, bytes);
        self.note(written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bytes: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = self.stream.as_mut().poll_write_vectored(cx, bytes);
        self.note(written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.stream.as_mut().poll_shutdown(cx)
    }
}

//! The TCP connection of a client.

use std::io::{self, IoSlice};
use std::pin::{Pin, pin};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use bytes::{Buf as _, BytesMut};
use socket2::SockRef;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, ReadBuf};
use tokio::net::TcpStream;
use tokio_io_timeout::TimeoutStream;

/// How long a client may take nothing of a response. The system asks for more bytes whenever half of [`UNSENT_BYTES`]
/// were sent, so a client that takes 1 KiB a second is never cut off.
pub(crate) const STALLED_TIMEOUT: Duration = Duration::from_secs(300);
/// Bytes of a response that the system takes before it can send them. Without a limit it takes megabytes for each slow
/// client, and asks for more only after a third of them was sent.
const UNSENT_BYTES: u32 = 512 << 10;
/// rustls asks for no more than this at a time, which would be a system call for every page of an upload.
const SHORT_READ_BYTES: usize = 4 << 10;
const READ_AHEAD_BYTES: usize = 64 << 10;

/// The TCP connection of a client. Writing fails if the client takes nothing for [`STALLED_TIMEOUT`].
pub(crate) struct Wire {
    stream: Pin<Box<TimeoutStream<TcpStream>>>,
    is_sending: Arc<AtomicBool>,
    /// Bytes that were read ahead. It has memory only while a client keeps the socket full.
    read_ahead: BytesMut,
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
        Self { stream: Box::pin(stream), is_sending, read_ahead: BytesMut::new() }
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
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let Self { stream, read_ahead, .. } = self.get_mut();
        if read_ahead.is_empty() {
            if !read_ahead.try_reclaim(READ_AHEAD_BYTES) {
                let is_short = buf.remaining() <= SHORT_READ_BYTES;
                ready!(stream.as_mut().poll_read(cx, buf))?;
                if is_short && buf.remaining() == 0 {
                    *read_ahead = BytesMut::with_capacity(READ_AHEAD_BYTES);
                }
                return Poll::Ready(Ok(()));
            }
            let read = pin!(stream.read_buf(read_ahead)).poll(cx)?;
            if read.is_pending() {
                *read_ahead = BytesMut::new();
                return Poll::Pending;
            }
        }
        let len = read_ahead.len().min(buf.remaining());
        buf.put_slice(&read_ahead[..len]);
        read_ahead.advance(len);
        Poll::Ready(Ok(()))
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

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;
    use tokio::io::AsyncWriteExt as _;
    use tokio::net::TcpListener;

    use super::*;

    #[tokio::test]
    async fn short_reads_share_a_system_call_and_an_idle_connection_keeps_no_memory() {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
        let mut wire = Wire::new(listener.accept().await.unwrap().0, Arc::default());
        let sent: Vec<u8> = (0..=250).cycle().take(1 << 20).collect();
        let receive = async {
            let (mut received, mut most_read_ahead) = (Vec::<u8>::new(), 0);
            let mut page = [0; SHORT_READ_BYTES];
            while received.len() < sent.len() {
                let len = wire.read(&mut page).await.unwrap();
                assert_ne!(len, 0, "the stream has ended early");
                received.extend(&page[..len]);
                most_read_ahead = most_read_ahead.max(wire.read_ahead.len());
            }
            (received, most_read_ahead)
        };
        let (written, (received, most_read_ahead)) = tokio::join!(client.write_all(&sent), receive);
        written.unwrap();
        assert!(received == sent);
        assert!((SHORT_READ_BYTES..READ_AHEAD_BYTES).contains(&most_read_ahead), "{most_read_ahead}");

        assert!(tokio::task::unconstrained(wire.read_u8()).now_or_never().is_none());
        assert!(!wire.read_ahead.try_reclaim(1));
        drop(client);
        assert_eq!(wire.read(&mut [0]).await.unwrap(), 0);
    }
}

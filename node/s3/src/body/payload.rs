//! The body of a request as it comes from the connection.

use std::time::Duration;

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt as _, stream};
use http::{HeaderMap, header};
use http_body::Body as _;
use http_body_util::BodyExt;
use mucura_store::{BodyFailed, ForwardedBody, Pacer};
use tokio::time::{Instant, timeout, timeout_at};

/// The most bytes that are read of a body that nobody wants. A client that still
/// sends while the connection is closed would lose the answer.
const DRAIN_BYTES_MAX: u64 = 16 << 20;
/// How long a body that nobody wants is read.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(5);

/// After waiting this long in all for a client, it must have sent at least
/// `PACE_BYTES_MIN`. A client that sends slowly takes hardly anything from
/// others, so this ends only uploads that never will.
const PACE_WINDOW: Duration = Duration::from_secs(60);
const PACE_BYTES_MIN: u64 = 1 << 10;

/// Why no more of a body comes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum PayloadFault {
    /// The client sent nothing for too long, or next to nothing.
    Stalled,
    /// The connection ended, or what came is no HTTP.
    Broken,
}

/// The body of a request as it comes from the connection.
pub struct Payload {
    body: Body,
    received: u64,
    /// How long the client was waited for in this window, and what had come
    /// when it began.
    waited: Duration,
    received_before: u64,
    /// The client waits for `100 Continue`, which the first poll sends; where
    /// there is no body, nothing does.
    held_back: bool,
    over: bool,
    /// `None` if the bandwidth is not limited.
    pacer: Option<Pacer>,
    /// Up to how many received bytes the pacer has been paid.
    paid: u64,
    /// What has arrived, if it may have to be forwarded.
    copy: Option<Vec<Bytes>>,
}

impl Payload {
    pub fn new(body: Body, headers: &HeaderMap) -> Self {
        let expected = headers.get(header::EXPECT);
        let held_back = expected.is_some_and(|value| value.as_bytes().eq_ignore_ascii_case(b"100-continue"));
        let over = body.is_end_stream();
        Self {
            body,
            received: 0,
            waited: Duration::ZERO,
            received_before: 0,
            held_back,
            over,
            pacer: None,
            paid: 0,
            copy: None,
        }
    }

    /// Holds the rest of the body to a limit on bandwidth.
    pub fn pace(&mut self, pacer: Option<Pacer>) {
        self.pacer = pacer;
    }

    /// Pays for what has arrived and, if the length is known, for the next step in advance.
    async fn pay(&mut self) {
        let Some(pacer) = self.pacer.as_ref().filter(|_| self.received >= self.paid) else { return };
        let (step, owed) = (pacer.upload_step(), self.received - self.paid);
        let ahead = self.body.size_hint().exact().map(|left| left.min(step));
        let cost = owed + ahead.unwrap_or(0);
        if cost > 0 && (ahead.is_some() || owed >= step || self.over) {
            Box::pin(pacer.pass(cost)).await;
            self.paid += cost;
        }
    }

    /// The next bytes, never empty; none at the end.
    pub async fn next(&mut self, idle: Duration) -> Result<Option<Bytes>, PayloadFault> {
        self.held_back &= self.over;
        while !self.over {
            if self.waited >= PACE_WINDOW {
                if self.received - self.received_before < PACE_BYTES_MIN {
                    return Err(PayloadFault::Stalled);
                }
                (self.waited, self.received_before) = (Duration::ZERO, self.received);
            }
            self.pay().await;
            let began = Instant::now();
            let frame = timeout(idle, self.body.frame()).await;
            // Only the time in which the node waited for the client counts.
            self.waited += began.elapsed();
            let frame = match frame {
                Ok(Some(Ok(frame))) => frame,
                Ok(None) => {
                    self.over = true;
                    break;
                }
                Ok(Some(Err(error))) => {
                    tracing::debug!(%error, "read a body");
                    self.over = true;
                    return Err(PayloadFault::Broken);
                }
                Err(_) => return Err(PayloadFault::Stalled),
            };
            // Trailers of HTTP itself mean nothing in S3.
            if let Ok(data) = frame.into_data()
                && !data.is_empty()
            {
                self.received = self.received.saturating_add(data.len() as u64);
                if let Some(copy) = &mut self.copy {
                    copy.push(Bytes::copy_from_slice(&data));
                }
                return Ok(Some(data));
            }
        }
        self.pay().await;
        Ok(None)
    }

    /// Reads a small body that must arrive at once, within `limit`. Returns `None` if it has more than `bytes_max`.
    pub async fn read_small(
        &mut self,
        bytes_max: usize,
        limit: Duration,
    ) -> Result<Option<BytesMut>, PayloadFault> {
        if self.body.size_hint().lower() > bytes_max as u64 {
            return Ok(None);
        }
        let read = async {
            let mut body = BytesMut::new();
            while let Some(piece) = self.next(limit).await? {
                if body.len() + piece.len() > bytes_max {
                    return Ok(None);
                }
                body.extend_from_slice(&piece);
            }
            Ok(Some(body))
        };
        timeout(limit, read).await.map_err(|_| PayloadFault::Stalled)?
    }

    /// Keeps what is read from now on. Only for a body whose reader limits its size.
    pub(crate) fn keep_copy(&mut self) {
        self.copy = Some(Vec::new());
    }

    /// The whole body from its beginning; `None` if a part was read and not kept.
    pub(crate) fn replay(&mut self, idle: Duration) -> Option<ForwardedBody<'_>> {
        let kept = self.copy.take().or_else(|| (self.received == 0).then(Vec::new))?;
        let rest = stream::try_unfold(self, move |payload| async move {
            Ok(payload.next(idle).await.map_err(|_| BodyFailed)?.map(|piece| (piece, payload)))
        });
        Some(stream::iter(kept).map(Ok).chain(rest).boxed())
    }

    /// Bytes received so far, framing of S3 included.
    pub(crate) fn received(&self) -> u64 {
        self.received
    }

    /// Whether the client may still be sending: if so, a connection that is
    /// closed now may lose the answer on its way.
    pub(crate) fn wants_drain(&self) -> bool {
        !self.over && !self.held_back
    }

    /// Whether the connection must end with the answer: bytes are left that
    /// must not be taken for the next request, or the client still waits
    /// for `100 Continue`. botocore, answered without that, takes the head of its
    /// next answer on that connection for a body, and waits.
    pub(crate) fn ends_connection(&self) -> bool {
        !self.over || self.held_back
    }

    /// Reads on for a while and forgets it.
    pub(crate) async fn drain(mut self) {
        (self.pacer, self.copy) = (None, None);
        let (from, deadline) = (self.received, Instant::now() + DRAIN_TIMEOUT);
        while self.received - from < DRAIN_BYTES_MAX {
            match timeout_at(deadline, self.next(DRAIN_TIMEOUT)).await {
                Ok(Ok(Some(_))) => {}
                _ => return,
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::convert::Infallible;
    use tokio::time::sleep;

    /// Pieces of `len` bytes, one every `pause`.
    fn pieces(len: usize, pause: Duration, count: usize) -> Payload {
        let stream = stream::unfold(count, move |left| async move {
            sleep(pause).await;
            (left > 0).then(|| (Ok::<_, Infallible>(Bytes::from(vec![0; len])), left - 1))
        });
        Payload::new(Body::from_stream(stream), &HeaderMap::new())
    }

    async fn read(mut payload: Payload) -> Result<u64, PayloadFault> {
        while payload.next(Duration::from_secs(30)).await?.is_some() {
            // What the site is busy with does not count.
            sleep(Duration::from_secs(100)).await;
        }
        Ok(payload.received())
    }

    #[tokio::test]
    async fn a_declared_length_above_the_limit_is_refused_before_any_read() {
        let mut payload = Payload::new(Body::from(vec![0; 11]), &HeaderMap::new());
        assert_eq!((payload.read_small(10, DRAIN_TIMEOUT).await, payload.received()), (Ok(None), 0));
    }

    #[tokio::test(start_paused = true)]
    async fn a_client_that_sends_next_to_nothing_is_refused() {
        let pause = Duration::from_secs(10);
        assert_eq!(read(pieces(1, pause, 5)).await, Ok(5));
        assert_eq!(read(pieces(1, pause, 20)).await, Err(PayloadFault::Stalled));
        assert_eq!(read(pieces(200, pause, 20)).await, Ok(20 * 200));
        assert_eq!(read(pieces(1, Duration::from_millis(100), 300)).await, Ok(300));
        assert_eq!(read(pieces(1, Duration::from_secs(31), 1)).await, Err(PayloadFault::Stalled));
    }
}

//! Serves the calls and bulk streams of connected peers.

use std::sync::Arc;

use bytes::Bytes;
use mucura_runtime::BoxFuture;
use mucura_types::NodeId;
use quinn::{Connection, ConnectionError, RecvStream, SendStream, VarInt};
use tokio::sync::Semaphore;
use tokio::task::{JoinError, JoinSet};
use tokio::time::{Instant, timeout, timeout_at};
use tracing::{Instrument as _, Span, debug, error, info_span};

use crate::bulk::{self, BULK_HEADER_BYTES_MAX, StreamLimits};
use crate::codes;
use crate::config::{Limits, URGENT_METHODS};
use crate::error::{CallError, Refused};
use crate::frame::{
    CallHeader, HEADER_BYTES_MAX, ReplyHeader, deadline, decode, header, read_message, read_rest,
    with_deadline, write,
};
use crate::hello::Kind;
use crate::service::Refusal;
use crate::shared::Shared;
use crate::stream::{Input, Output};
use crate::trace::with_trace;

/// The longest reason in [`Refusal::Failed`], in bytes.
const REASON_BYTES_MAX: usize = 512;

/// The permits for what one peer may have in progress on one connection.
struct Budget {
    calls: Arc<Semaphore>,
    urgent_calls: Arc<Semaphore>,
    bulk_streams: Arc<Semaphore>,
}

impl Budget {
    fn new(limits: &Limits) -> Self {
        Self {
            calls: Arc::new(Semaphore::new(limits.calls)),
            urgent_calls: Arc::new(Semaphore::new(limits.urgent_calls)),
            bulk_streams: Arc::new(Semaphore::new(limits.bulk_streams)),
        }
    }
}

/// Serves the streams of a connection until it ends, and returns why it ended.
/// It owns their tasks, so work for a peer stops when its connection ends.
pub(crate) async fn connection(
    shared: &Arc<Shared>,
    from: NodeId,
    kind: Kind,
    connection: &Connection,
) -> ConnectionError {
    let budget = Arc::new(Budget::new(&shared.limits));
    let mut tasks = JoinSet::new();
    loop {
        tokio::select! {
            stream = connection.accept_bi() => {
                let (send, recv) = match stream {
                    Ok(stream) => stream,
                    Err(reason) => return reason,
                };
                // QUIC bounds the number of open streams, and so the number of
                // tasks.
                let (shared, budget) = (shared.clone(), budget.clone());
                match kind {
                    Kind::Control => tasks.spawn(serve_call(shared, from, budget, send, recv)),
                    Kind::Bulk => {
                        let permits = budget.bulk_streams.clone();
                        tasks.spawn(serve_bulk(shared, from, permits, Output::Quic(send), Input::quic(recv)))
                    }
                };
            }
            Some(ended) = tasks.join_next() => log_panic(ended),
        }
    }
}

/// Logs a task that panicked, which is a bug. Its stream was dropped, so the
/// peer gets an error.
pub(crate) fn log_panic(ended: Result<(), JoinError>) {
    if let Err(error) = ended
        && error.is_panic()
    {
        error!(%error, "a handler of requests between nodes panicked; this is a bug");
    }
}

async fn serve_call(
    shared: Arc<Shared>,
    from: NodeId,
    budget: Arc<Budget>,
    mut send: SendStream,
    mut recv: RecvStream,
) {
    let head = match read_header(&shared.limits, &mut recv).await {
        Ok(head) => head,
        Err(code) => return reset_both(&mut send, &mut recv, code),
    };
    let slots = if head.method < URGENT_METHODS { &budget.urgent_calls } else { &budget.calls };
    let Ok(_permit) = slots.clone().try_acquire_owned() else {
        recv.stop(codes::STREAM_BUSY).ok();
        return reply(&shared.limits, send, Err(Refusal::Busy)).await;
    };
    let Some(service) = shared.service() else {
        recv.stop(codes::STREAM_BUSY).ok();
        return reply(&shared.limits, send, Err(Refusal::Starting)).await;
    };
    let work = |payload| service.call(from, head.method, payload);
    answer(&shared.limits, &head, send, recv, shared.limits.message_bytes, work).await;
}

/// Reads a request, runs `work` on it, and sends the answer. Stops when the
/// caller is caller_gone.
pub(crate) async fn answer<'a>(
    limits: &Limits,
    head: &CallHeader,
    send: SendStream,
    mut recv: RecvStream,
    request_max: usize,
    work: impl FnOnce(Bytes) -> BoxFuture<'a, Result<Bytes, Refusal>>,
) {
    let deadline = deadline(head);
    let caller_gone = send.stopped();
    let work = async {
        let len = usize::try_from(head.len).unwrap_or(usize::MAX);
        if len > request_max {
            recv.stop(codes::STREAM_TOO_LARGE).ok();
            return Err(Refusal::TooLarge);
        }
        let payload =
            with_deadline(deadline, read_rest(&mut recv, len)).await.map_err(|error| match error {
                CallError::Timeout => Refusal::TimedOut,
                _ => Refusal::Malformed,
            })?;
        let work = with_trace(head.trace, work(payload)).instrument(span(head));
        timeout_at(deadline, work).await.unwrap_or(Err(Refusal::TimedOut))
    };
    tokio::select! {
        outcome = work => reply(limits, send, outcome).await,
        _ = caller_gone => debug!(method = head.method, "the caller has disconnected; its call was cancelled"),
    }
}

async fn reply(limits: &Limits, mut send: SendStream, outcome: Result<Bytes, Refusal>) {
    let (head, body) = match outcome {
        Ok(body) => match u32::try_from(body.len()) {
            Ok(len) if body.len() <= limits.message_bytes => (ReplyHeader::Done(len), body),
            _ => (ReplyHeader::Refused(Refusal::TooLarge), Bytes::new()),
        },
        Err(refusal) => (ReplyHeader::Refused(truncate_reason(refusal)), Bytes::new()),
    };
    // If the caller does not take the answer, reset the stream; nobody else
    // needs to know.
    match timeout(limits.stall_timeout, write(&mut send, header(&head), body)).await {
        Ok(Ok(())) => send.finish().ok(),
        _ => send.reset(codes::STREAM_CANCELLED).ok(),
    };
}

fn truncate_reason(refusal: Refusal) -> Refusal {
    match refusal {
        Refusal::Failed(mut reason) => {
            reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX));
            Refusal::Failed(reason)
        }
        other => other,
    }
}

pub(crate) async fn serve_bulk(
    shared: Arc<Shared>,
    from: NodeId,
    permits: Arc<Semaphore>,
    mut send: Output,
    mut recv: Input,
) {
    let Ok(permit) = permits.try_acquire_owned() else {
        send.reset(codes::STREAM_BUSY);
        return recv.stop(codes::STREAM_BUSY);
    };
    let stall = shared.limits.stall_timeout;
    let time = StreamLimits { deadline: Instant::now() + stall, stall };
    let (mut send, mut recv) = bulk::stream_halves(send, recv, time, permit);
    let opened = async {
        let head = recv.recv_message(HEADER_BYTES_MAX).await;
        let head = head.and_then(|bytes| decode::<CallHeader>(&bytes.ok_or(CallError::PeerClosed)?));
        let head = head.map_err(header_error_code)?;
        let service = shared.service().ok_or(codes::STREAM_BUSY)?;
        let len = usize::try_from(head.len).unwrap_or(usize::MAX);
        if len > BULK_HEADER_BYTES_MAX {
            return Err(codes::STREAM_TOO_LARGE);
        }
        let time = StreamLimits { deadline: deadline(&head), stall };
        let mut body = vec![0; len];
        recv.recv_into(&mut body).await.map_err(|_| codes::STREAM_MALFORMED)?;
        Ok((head, service, time, body))
    };
    let (head, service, time, body) = match opened.await {
        Ok(opened) => opened,
        Err(code) => {
            send.abort(code);
            return recv.abort(code);
        }
    };
    (send.time, recv.time) = (time, time);
    let work = service.bulk(from, head.method, body.into(), send, recv);
    // At the deadline both halves of the stream are dropped, which the peer
    // sees as a reset.
    let work = with_trace(head.trace, work).instrument(span(&head));
    if timeout_at(time.deadline, work).await.is_err() {
        debug!(method = head.method, %from, "bulk stream reached its deadline");
    }
}

/// Reads the header of a stream.
///
/// # Errors
/// The code to reset the stream with, if there is no valid header.
pub(crate) async fn read_header(limits: &Limits, recv: &mut RecvStream) -> Result<CallHeader, VarInt> {
    let head =
        with_deadline(Instant::now() + limits.stall_timeout, read_message(recv, HEADER_BYTES_MAX)).await;
    head.and_then(|bytes| decode(&bytes)).map_err(header_error_code)
}

fn header_error_code(error: CallError) -> VarInt {
    match error {
        CallError::Timeout => codes::STREAM_TIMED_OUT,
        CallError::TooLarge => codes::STREAM_TOO_LARGE,
        CallError::Refused(Refused::Malformed) => codes::STREAM_MALFORMED,
        _ => codes::STREAM_CANCELLED,
    }
}

/// Log lines of this call carry the trace id of the client request behind it,
/// also on this node.
fn span(head: &CallHeader) -> Span {
    if head.trace == 0 { Span::none() } else { info_span!("serve", trace = head.trace, method = head.method) }
}

/// Resets a stream in both directions. If the sending half were merely dropped,
/// quinn would end it in order, as if the answer were complete.
fn reset_both(send: &mut SendStream, recv: &mut RecvStream, code: VarInt) {
    // Both calls fail only if the peer is caller_gone.
    send.reset(code).ok();
    recv.stop(code).ok();
}

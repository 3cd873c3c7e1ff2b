//! Batches change only the number of system calls, also when the socket is full.

use std::future::poll_fn;
use std::io::{self, IoSliceMut};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use proptest::prelude::*;
use quinn::Runtime as _;

use super::fixture::{Site, pattern};
use crate::batching::BatchingSocket;
use crate::datagrams::{AsyncUdpSocket, RecvMeta, Transmit, UdpPoller};
use crate::{MTU_MAX, SocketFactory};

/// The port and the bytes of a datagram.
type Datagram = (u16, Vec<u8>);

#[derive(Debug)]
struct Recorder {
    calls: Mutex<Vec<Vec<Datagram>>>,
    /// Whether the socket is full at each of the next calls.
    full: Mutex<Vec<bool>>,
    segments_max: AtomicUsize,
}

/// Is ready at every second poll.
#[derive(Debug)]
struct Writable(bool);

impl UdpPoller for Writable {
    fn poll_writable(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        self.0 = !self.0;
        cx.waker().wake_by_ref();
        if self.0 { Poll::Pending } else { Poll::Ready(Ok(())) }
    }
}

fn datagrams(transmit: &Transmit<'_>) -> Vec<Datagram> {
    let pieces = transmit.contents.chunks(transmit.segment_size.unwrap_or(usize::MAX));
    pieces.map(|bytes| (transmit.destination.port(), bytes.to_vec())).collect()
}

impl AsyncUdpSocket for Recorder {
    fn create_io_poller(self: Arc<Self>) -> Pin<Box<dyn UdpPoller>> {
        Box::pin(Writable(false))
    }

    fn try_send(&self, transmit: &Transmit<'_>) -> io::Result<()> {
        if self.full.lock().unwrap().pop() == Some(true) {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        self.calls.lock().unwrap().push(datagrams(transmit));
        Ok(())
    }

    fn poll_recv(
        &self,
        _: &mut Context<'_>,
        _: &mut [IoSliceMut<'_>],
        _: &mut [RecvMeta],
    ) -> Poll<io::Result<usize>> {
        Poll::Pending
    }

    fn local_addr(&self) -> io::Result<SocketAddr> {
        Ok(([127, 0, 0, 1], 7400).into())
    }

    fn max_transmit_segments(&self) -> usize {
        self.segments_max.load(Ordering::Relaxed)
    }
}

/// Sends transmits with these ports, datagram sizes and lengths as quinn does. Returns the number of datagrams in each call.
#[tokio::main(flavor = "current_thread", start_paused = true)]
async fn send(transmits: Vec<(u16, usize, usize)>, full: Vec<bool>) -> Vec<usize> {
    let recorder = Arc::new(Recorder { calls: Mutex::default(), full: full.into(), segments_max: 64.into() });
    let socket = Arc::new(BatchingSocket { socket: recorder.clone(), mtu: MTU_MAX });
    let (report, expected) = tokio::sync::oneshot::channel();
    socket.clone().spawn(Box::pin(async move {
        let (mut sent, mut writable) = (Vec::new(), socket.clone().create_io_poller());
        for (number, (port, size, len)) in (1..).zip(transmits) {
            let (contents, destination) = (&pattern(len, number)[..], ([127, 0, 0, 1], port).into());
            let transmit = Transmit {
                destination,
                ecn: None,
                contents,
                segment_size: (len > size).then_some(size),
                src_ip: None,
            };
            poll_fn(|cx| {
                while socket.try_send(&transmit).is_err() {
                    ready!(writable.as_mut().poll_writable(cx)).unwrap();
                }
                Poll::Ready(())
            })
            .await;
            sent.extend(datagrams(&transmit));
            if number % 3 == 0 {
                tokio::task::yield_now().await;
            }
        }
        report.send(sent).unwrap();
        std::future::pending().await
    }));
    let expected = expected.await.unwrap();
    // The paused clock advances when no task can run.
    tokio::time::sleep(Duration::from_millis(1)).await;
    let calls = recorder.calls.lock().unwrap();
    assert!(calls.concat() == expected, "the datagrams differ");
    assert!(
        calls.iter().all(
            |call| call.len() <= 64 && call.iter().map(|(_, bytes)| bytes.len()).sum::<usize>() <= 65_507
        )
    );
    calls.iter().map(Vec::len).collect()
}

#[test]
fn a_call_carries_as_many_datagrams_as_the_kernel_takes() {
    assert_eq!(send(vec![(1, 1472, 7 * 1472); 14], Vec::new()), [44, 44, 10]);
    assert_eq!(send(vec![(1, 8972, 7 * 8972); 2], Vec::new()), [7, 7]);
}

#[tokio::test]
async fn a_mesh_reports_a_socket_that_has_stopped_batching_but_not_one_that_never_could() {
    for (at_start, is_lost) in [(64, true), (1, false)] {
        let socket = Arc::new(Recorder {
            calls: Mutex::default(),
            full: Mutex::default(),
            segments_max: at_start.into(),
        });
        let (site, bound) = (Site::new(1), socket.clone());
        let mesh =
            site.start_on(site.config(1), &SocketFactory::simulated(move |_| Ok(bound.clone()))).unwrap();
        assert!(!mesh.has_lost_batching());
        socket.segments_max.store(1, Ordering::Relaxed);
        assert_eq!(mesh.has_lost_batching(), is_lost);
    }
}

fn any_transmit() -> impl Strategy<Value = (u16, usize, usize)> {
    let unusual = (1..3_u16, prop::sample::select(vec![100, 1200, 1472, 8972]), 1..=7_usize, 0..2_usize);
    prop_oneof![4 => Just((1, 1472, 7 * 1472)), 1 => unusual.prop_map(|(port, size, count, less)| (port, size, size * count - less))]
}

proptest! {
    #[test]
    fn every_datagram_leaves_once_in_order_and_unchanged(
        transmits in prop::collection::vec(any_transmit(), 1..60),
        full in prop::collection::vec(any::<bool>(), 0..60),
    ) {
        let unbatched = transmits.len();
        prop_assert!(send(transmits, full).len() <= unbatched);
    }
}

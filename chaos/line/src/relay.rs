//! A line between two sites of one machine: carries UDP packets and treats them as a long line would.

use std::collections::HashMap;
use std::io;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use rand::SeedableRng;
use rand::rngs::SmallRng;
use serde::{Deserialize, Serialize};
use socket2::{Domain, Protocol, Socket, Type};
use tokio::net::UdpSocket;
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use crate::direction::{Direction, Fate, Quality};

/// The longest packet that UDP carries.
const PACKET_BYTES_MAX: usize = 65_535;
/// The most packets that are on their way in one direction: 250 ms of 200 Mbit/s are 5,000.
const UNDER_WAY_MAX: usize = 1 << 16;
/// The most addresses from which packets are carried. Beyond that, the one that was silent for longest is forgotten.
const SENDERS_MAX: usize = 64;
/// What the kernel is asked to keep while the relay does something else.
const SOCKET_BUFFER_BYTES: usize = 8 << 20;
/// A packet that leaves so much later than it should have changed what was measured.
const LATE: Duration = Duration::from_millis(25);

/// One of the two directions of a line.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Way {
    /// From those who send to the relay.
    There,
    /// The answers to them.
    Back,
}

/// What became of the packets of one direction.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Counts {
    pub carried: u64,
    pub carried_bytes: u64,
    /// Lost on the way, for whichever reason. The next three counters are parts of it.
    pub lost: u64,
    pub lost_in_bursts: u64,
    pub lost_in_cuts: u64,
    pub too_large: u64,
    pub reordered: u64,
    pub duplicated: u64,
    /// Lost because too many waited for their turn.
    pub queue_full: u64,
    /// Lost or late because the relay was too slow. What was measured meanwhile says nothing about the sites.
    pub faults_of_the_relay: u64,
}

impl Counts {
    #[must_use]
    pub fn and(self, other: Self) -> Self {
        Self {
            carried: self.carried + other.carried,
            carried_bytes: self.carried_bytes + other.carried_bytes,
            lost: self.lost + other.lost,
            lost_in_bursts: self.lost_in_bursts + other.lost_in_bursts,
            lost_in_cuts: self.lost_in_cuts + other.lost_in_cuts,
            too_large: self.too_large + other.too_large,
            reordered: self.reordered + other.reordered,
            duplicated: self.duplicated + other.duplicated,
            queue_full: self.queue_full + other.queue_full,
            faults_of_the_relay: self.faults_of_the_relay + other.faults_of_the_relay,
        }
    }
}

/// The relay did not keep up, so what was seen over it is void.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RelayError {
    pub packets: u64,
}

impl std::fmt::Display for RelayError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "the WAN emulator was too slow and lost or delayed {} packets, so the run is inconclusive",
            self.packets
        )
    }
}

impl std::error::Error for RelayError {}

/// A line that runs until it is dropped.
#[derive(Debug)]
pub struct Relay {
    address: SocketAddr,
    there: Arc<Mutex<Lane>>,
    back: Arc<Mutex<Lane>>,
    _tasks: JoinSet<()>,
}

#[derive(Debug)]
struct Lane {
    direction: Direction,
    random: SmallRng,
    counts: Counts,
    /// The ports at which the relay takes packets of this direction.
    ports: Vec<u16>,
}

struct Packet {
    arrives: Instant,
    by: Arc<UdpSocket>,
    /// `None`: to whom the socket is connected.
    to: Option<SocketAddr>,
    bytes: Box<[u8]>,
}

/// The packets under way in one direction. Each queue is in the order of arrival, so those that are overtaken have their own.
#[derive(Clone)]
struct Queues {
    direct: mpsc::Sender<Packet>,
    overtaken: mpsc::Sender<Packet>,
}

impl Queues {
    fn start(lane: &Arc<Mutex<Lane>>, tasks: &mut JoinSet<()>) -> Self {
        let mut queue = || {
            let (queue, packets) = mpsc::channel(UNDER_WAY_MAX);
            tasks.spawn(deliver(packets, lane.clone()));
            queue
        };
        Self { direct: queue(), overtaken: queue() }
    }
}

impl Relay {
    /// Carries what comes to `listen` to `target`, and the answers back. The same seed loses the same packets, if they
    /// come in the same order.
    ///
    /// # Errors
    /// The address cannot be listened on.
    pub fn start(
        listen: SocketAddr,
        target: SocketAddr,
        qualities: [Quality; 2],
        seed: u64,
    ) -> io::Result<Self> {
        let front = Arc::new(socket(listen)?);
        let now = Instant::now();
        let [there, back] = qualities.map(|quality| Direction::new(quality, now));
        let lane = |direction, seed, ports| {
            let random = SmallRng::seed_from_u64(seed);
            Arc::new(Mutex::new(Lane { direction, random, counts: Counts::default(), ports }))
        };
        let there = lane(there, seed, vec![front.local_addr()?.port()]);
        let back = lane(back, !seed, Vec::new());
        let mut tasks = JoinSet::new();
        let (out, answers_out) = (Queues::start(&there, &mut tasks), Queues::start(&back, &mut tasks));
        let carrier = Carrier {
            front: front.clone(),
            target,
            there: there.clone(),
            back: back.clone(),
            out,
            answers_out,
        };
        tasks.spawn(carrier.run());
        Ok(Self { address: front.local_addr()?, there, back, _tasks: tasks })
    }

    /// Where the relay listens.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// Changes one direction from now on. What is under way still arrives.
    pub fn set(&self, way: Way, quality: Quality) {
        lock(self.lane(way)).direction.set_quality(quality);
    }

    pub fn quality(&self, way: Way) -> Quality {
        lock(self.lane(way)).direction.quality()
    }

    pub fn counts(&self, way: Way) -> Counts {
        let lane = lock(self.lane(way));
        let mut counts = lane.counts;
        counts.faults_of_the_relay += dropped_by_kernel(&lane.ports);
        counts
    }

    /// Returns an error if the relay itself lost or delayed packets.
    pub fn check(&self) -> Result<(), RelayError> {
        let faults = |way| self.counts(way).faults_of_the_relay;
        match faults(Way::There) + faults(Way::Back) {
            0 => Ok(()),
            packets => Err(RelayError { packets }),
        }
    }

    fn lane(&self, way: Way) -> &Mutex<Lane> {
        match way {
            Way::There => &self.there,
            Way::Back => &self.back,
        }
    }
}

/// Takes packets from both sides.
struct Carrier {
    front: Arc<UdpSocket>,
    target: SocketAddr,
    there: Arc<Mutex<Lane>>,
    back: Arc<Mutex<Lane>>,
    out: Queues,
    answers_out: Queues,
}

struct SenderSocket {
    socket: Arc<UdpSocket>,
    last_heard: Instant,
    /// Carries the answers until the sender is forgotten.
    _answers: JoinSet<()>,
}

impl Carrier {
    async fn run(self) {
        let mut senders: HashMap<SocketAddr, SenderSocket> = HashMap::new();
        let mut buffer = vec![0; PACKET_BYTES_MAX];
        loop {
            // An error is that of an earlier packet, whose receiver is not there: UDP loses it.
            let Ok((len, from)) = self.front.recv_from(&mut buffer).await else { continue };
            if !senders.contains_key(&from) {
                let Ok(sender) = self.sender_socket(from).await else {
                    lock(&self.there).counts.faults_of_the_relay += 1;
                    continue;
                };
                if senders.len() == SENDERS_MAX
                    && let Some(oldest) =
                        senders.iter().min_by_key(|(_, of)| of.last_heard).map(|(from, _)| *from)
                {
                    senders.remove(&oldest);
                }
                senders.insert(from, sender);
            }
            if let Some(sender) = senders.get_mut(&from) {
                sender.last_heard = Instant::now();
                carry(&self.there, &self.out, &sender.socket, None, &buffer[..len]);
            }
        }
    }

    /// A socket from which the packets of one sender go on, and to which their answers come.
    async fn sender_socket(&self, from: SocketAddr) -> io::Result<SenderSocket> {
        let any = match self.target {
            SocketAddr::V4(_) => SocketAddr::from((Ipv4Addr::UNSPECIFIED, 0)),
            SocketAddr::V6(_) => SocketAddr::from((Ipv6Addr::UNSPECIFIED, 0)),
        };
        let socket = Arc::new(socket(any)?);
        socket.connect(self.target).await?;
        lock(&self.back).ports.push(socket.local_addr()?.port());
        let mut answers = JoinSet::new();
        let (socket_there, front, back, out) =
            (socket.clone(), self.front.clone(), self.back.clone(), self.answers_out.clone());
        answers.spawn(async move {
            let mut buffer = vec![0; PACKET_BYTES_MAX];
            loop {
                let Ok(len) = socket_there.recv(&mut buffer).await else { continue };
                carry(&back, &out, &front, Some(from), &buffer[..len]);
            }
        });
        Ok(SenderSocket { socket, last_heard: Instant::now(), _answers: answers })
    }
}

fn carry(lane: &Mutex<Lane>, out: &Queues, by: &Arc<UdpSocket>, to: Option<SocketAddr>, bytes: &[u8]) {
    let mut lane = lock(lane);
    let Lane { direction, random, counts, .. } = &mut *lane;
    let mut send = |queue: &mpsc::Sender<Packet>, arrives| {
        let packet = Packet { arrives, by: by.clone(), to, bytes: bytes.into() };
        counts.faults_of_the_relay += u64::from(queue.try_send(packet).is_err());
    };
    match direction.send(Instant::now(), bytes.len(), random) {
        Fate::Arrives(at) => send(&out.direct, at),
        Fate::ArrivesTwice(at) => {
            send(&out.direct, at);
            send(&out.direct, at);
            counts.duplicated += 1;
        }
        Fate::ArrivesOvertaken(at) => {
            send(&out.overtaken, at);
            counts.reordered += 1;
        }
        Fate::QueueIsFull => counts.queue_full += 1,
        fate @ (Fate::Lost | Fate::LostInBurst | Fate::LineIsCut | Fate::TooLarge) => {
            counts.lost += 1;
            counts.lost_in_bursts += u64::from(fate == Fate::LostInBurst);
            counts.lost_in_cuts += u64::from(fate == Fate::LineIsCut);
            counts.too_large += u64::from(fate == Fate::TooLarge);
        }
    }
}

/// Lets packets arrive at their times.
async fn deliver(mut packets: mpsc::Receiver<Packet>, lane: Arc<Mutex<Lane>>) {
    while let Some(packet) = packets.recv().await {
        if packet.arrives > Instant::now() {
            sleep_until(packet.arrives).await;
        }
        let is_late = packet.arrives.elapsed() > LATE;
        let sent = match packet.to {
            Some(to) => packet.by.send_to(&packet.bytes, to).await,
            None => packet.by.send(&packet.bytes).await,
        };
        let counts = &mut lock(&lane).counts;
        counts.faults_of_the_relay += u64::from(is_late);
        // UDP loses what nobody receives.
        if let Ok(len) = sent {
            counts.carried += 1;
            counts.carried_bytes += u64::try_from(len).unwrap_or_default();
        }
    }
}

/// A socket with room for what comes while the relay does something else, as far as the kernel allows it.
fn socket(address: SocketAddr) -> io::Result<UdpSocket> {
    let socket = Socket::new(Domain::for_address(address), Type::DGRAM, Some(Protocol::UDP))?;
    socket.set_nonblocking(true)?;
    socket.set_recv_buffer_size(SOCKET_BUFFER_BYTES)?;
    socket.set_send_buffer_size(SOCKET_BUFFER_BYTES)?;
    socket.bind(&address.into())?;
    UdpSocket::from_std(socket.into())
}

/// How many packets the kernel dropped at these ports because nobody took them in time.
fn dropped_by_kernel(ports: &[u16]) -> u64 {
    let tables = ["/proc/self/net/udp", "/proc/self/net/udp6"].map(std::fs::read_to_string);
    let drops_of = |line: &str| {
        let mut columns = line.split_whitespace();
        let port = u16::from_str_radix(columns.nth(1)?.rsplit(':').next()?, 16).ok()?;
        let drops = columns.last()?.parse::<u64>().ok()?;
        ports.contains(&port).then_some(drops)
    };
    tables.iter().flatten().flat_map(|table| table.lines().skip(1)).filter_map(drops_of).sum()
}

fn lock(lane: &Mutex<Lane>) -> MutexGuard<'_, Lane> {
    lane.lock().unwrap_or_else(PoisonError::into_inner)
}

#[cfg(test)]
mod tests {
    use tokio::time::timeout;

    use super::*;

    const LOCAL: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(Ipv4Addr::LOCALHOST), 0);

    /// A relay before a server that sends everything back, and a client that is connected to it.
    async fn echo(quality: Quality) -> (Relay, UdpSocket) {
        let server = socket(LOCAL).unwrap();
        let relay = Relay::start(LOCAL, server.local_addr().unwrap(), [quality; 2], 7).unwrap();
        tokio::spawn(async move {
            let mut buffer = [0; 2000];
            loop {
                let (len, from) = server.recv_from(&mut buffer).await.unwrap();
                server.send_to(&buffer[..len], from).await.unwrap();
            }
        });
        let client = socket(LOCAL).unwrap();
        client.connect(relay.address()).await.unwrap();
        (relay, client)
    }

    async fn receive(client: &UdpSocket, within: Duration) -> Option<u64> {
        let mut buffer = [0; 8];
        timeout(within, client.recv(&mut buffer)).await.ok()?.unwrap();
        Some(u64::from_be_bytes(buffer))
    }

    #[tokio::test]
    async fn packets_come_back_in_order_and_not_too_early() {
        let delay = Duration::from_millis(40);
        let (relay, client) = echo(Quality { delay, jitter: delay, ..Quality::default() }).await;
        let start = Instant::now();
        for number in 0..200u64 {
            client.send(&number.to_be_bytes()).await.unwrap();
        }
        for number in 0..200 {
            assert_eq!(receive(&client, Duration::from_secs(10)).await, Some(number));
        }
        assert!(start.elapsed() >= 2 * delay);
        let counts = relay.counts(Way::Back);
        assert_eq!((counts.carried_bytes, counts.lost), (8 * 200, 0));
    }

    #[tokio::test]
    async fn packets_are_reordered_and_duplicated_as_the_counters_say() {
        let (relay, client) = echo(Quality::default()).await;
        let (reordered_per_million, duplicated_per_million) = (200_000, 200_000);
        relay
            .set(Way::There, Quality { reordered_per_million, duplicated_per_million, ..Quality::default() });
        for number in 0..100u64 {
            client.send(&number.to_be_bytes()).await.unwrap();
        }
        let mut received = Vec::new();
        while (received.len() as u64) < 100 + relay.counts(Way::There).duplicated {
            received.push(receive(&client, Duration::from_secs(10)).await.unwrap());
        }
        assert!(received.len() > 105 && relay.counts(Way::There).reordered > 5);
        assert!(!received.is_sorted());
        assert!((0..100).all(|number| received.contains(&number)));
    }

    #[tokio::test]
    async fn a_cut_line_carries_nothing_until_it_is_mended() {
        let (relay, client) = echo(Quality::default()).await;
        relay.set(Way::Back, Quality { is_cut: true, ..Quality::default() });
        client.send(&1u64.to_be_bytes()).await.unwrap();
        while relay.counts(Way::Back).lost == 0 {
            tokio::task::yield_now().await;
        }
        relay.set(Way::Back, Quality::default());
        client.send(&2u64.to_be_bytes()).await.unwrap();
        assert_eq!(receive(&client, Duration::from_secs(10)).await, Some(2));
        assert_eq!(relay.counts(Way::There).carried, 2);
    }

    #[tokio::test]
    async fn packets_that_the_relay_cannot_take_in_time_are_its_own_fault() {
        let (relay, _client) = echo(Quality::default()).await;
        assert_eq!(relay.check(), Ok(()));
        // The relay runs on this thread, and gets no turn meanwhile.
        let flood = std::net::UdpSocket::bind(LOCAL).unwrap();
        flood.connect(relay.address()).unwrap();
        for _ in 0..100_000 {
            flood.send(&[0; 1400]).unwrap();
        }
        assert!(relay.check().is_err());
    }
}

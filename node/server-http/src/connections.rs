//! The places for the connections of an endpoint, who has to leave when all are taken, and who gets a place that
//! comes free.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv6Addr};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::{Instant, timeout};
use tokio_util::sync::CancellationToken;

/// How long a newcomer waits for a place.
const WAIT_MAX: Duration = Duration::from_secs(60);
/// How often a newcomer looks for a connection that may leave for it.
const LOOK_EVERY: Duration = Duration::from_secs(1);
/// A connection counts as idle after this time. Before, its client may be about to send the next request, and the end of
/// a response may still be on its way.
const IDLE_MIN: Duration = Duration::from_secs(1);

/// How long a connection is left alone after it got its place, so that its client can send the first request.
const FIRST_REQUEST: Duration = Duration::from_secs(2);
/// Time between two looks of newcomers that wait, all together. A look walks over all connections.
const LOOK_PAUSE: Duration = Duration::from_millis(10);

/// The places for the connections of one endpoint. As long as there are enough, nobody is limited.
pub(crate) struct Connections {
    /// The number of places. As many newcomers may wait for whom nobody leaves.
    max: usize,
    guests: Mutex<Guests>,
}

/// All connections of an endpoint, by numbers in the order in which they came.
#[derive(Default)]
struct Guests {
    last: u64,
    /// Those that have a place.
    seated: BTreeMap<u64, Entry>,
    /// Those that wait for one.
    waiting: BTreeMap<u64, Newcomer>,
    /// When a newcomer that waits last looked for a connection that may leave.
    looked: Option<Instant>,
}

/// Takes a newcomer out of the line when it does not wait any more, as when the server stops.
struct InLine<'a> {
    all: &'a Connections,
    number: u64,
}

impl Drop for InLine<'_> {
    fn drop(&mut self) {
        self.all.guests().waiting.remove(&self.number);
    }
}

struct Entry {
    network: IpAddr,
    /// Since when the connection has waited for a request; `None` while one is served.
    idle: Option<Instant>,
    /// Whether bytes of a response wait until the client takes them.
    is_sending: Arc<AtomicBool>,
    closed: CancellationToken,
}

struct Newcomer {
    network: IpAddr,
    admit: oneshot::Sender<Place>,
}

/// The place of one connection, given back when it is dropped.
pub(crate) struct Place {
    all: Arc<Connections>,
    number: u64,
    pub(crate) is_sending: Arc<AtomicBool>,
    is_busy: AtomicBool,
    closed: CancellationToken,
}

/// What counts as one client where places are scarce: an IPv4 address, or the /48 network of an IPv6 address, as that is
/// what one customer of a provider may have.
fn network_of(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V6(address) => Ipv6Addr::from_bits(address.to_bits() >> 80 << 80).into(),
        v4 => v4,
    }
}

impl Connections {
    pub(crate) fn new(max: usize) -> Arc<Self> {
        Arc::new(Self { max, guests: Mutex::default() })
    }

    /// Gives a place to a client at `address`. If all are taken, another connection is closed for it, if that is fair;
    /// else it waits until one ends. Returns `None` if none did, or if too many of its address wait.
    pub(crate) async fn enter(self: &Arc<Self>, address: IpAddr) -> Option<Place> {
        let network = network_of(address);
        let (number, mut admitted) = {
            let mut guests = self.guests();
            if guests.seated.len() < self.max && guests.waiting.is_empty() {
                return Some(self.seat(&mut guests, network));
            }
            let (admit, admitted) = oneshot::channel();
            let number = guests.next_number();
            guests.waiting.insert(number, Newcomer { network, admit });
            guests.ask_to_leave_for(network);
            guests.keep_line_short(self.max);
            (number, admitted)
        };
        let _in_line = InLine { all: self, number };
        let deadline = Instant::now() + WAIT_MAX;
        while Instant::now() < deadline {
            if let Ok(place) = timeout(LOOK_EVERY, &mut admitted).await {
                return place.ok();
            }
            self.guests().look_again_for(network);
        }
        None
    }

    fn seat(self: &Arc<Self>, guests: &mut Guests, network: IpAddr) -> Place {
        let number = guests.next_number();
        let (is_sending, closed) = (Arc::<AtomicBool>::default(), CancellationToken::new());
        let idle = Some(Instant::now() + FIRST_REQUEST);
        let entry = Entry { network, idle, is_sending: is_sending.clone(), closed: closed.clone() };
        guests.seated.insert(number, entry);
        Place { all: self.clone(), number, is_sending, is_busy: AtomicBool::new(false), closed }
    }

    /// Takes a place back, and gives it to a newcomer.
    fn leave(self: &Arc<Self>, number: u64) {
        let next = {
            let mut guests = self.guests();
            guests.seated.remove(&number);
            let next = if guests.seated.len() < self.max { guests.next_newcomer() } else { None };
            next.map(|next| (next.admit, self.seat(&mut guests, next.network)))
        };
        if let Some((admit, place)) = next {
            // Fails if the newcomer has given up. The place is then dropped here, and goes to the next.
            drop(admit.send(place));
        }
    }

    /// Closes the connection that has been idle the longest, as the process has no more open files.
    pub(crate) fn close_one(&self) {
        if let Some(entry) = self.guests().longest_idle() {
            entry.closed.cancel();
        }
    }

    fn guests(&self) -> MutexGuard<'_, Guests> {
        self.guests.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Guests {
    fn next_number(&mut self) -> u64 {
        self.last += 1;
        self.last
    }

    fn staying(&self) -> impl Iterator<Item = &Entry> {
        self.seated.values().filter(|entry| !entry.closed.is_cancelled())
    }

    /// How many newcomers wait for whom nobody leaves yet.
    fn lacking(&self) -> usize {
        let leaving = self.seated.len() - self.staying().count();
        self.waiting.len().saturating_sub(leaving)
    }

    fn idle(&self) -> impl Iterator<Item = &Entry> {
        self.staying().filter(|entry| {
            entry.idle.is_some_and(|since| since.elapsed() >= IDLE_MIN)
                && !entry.is_sending.load(Ordering::Relaxed)
        })
    }

    fn longest_idle(&self) -> Option<&Entry> {
        self.idle().min_by_key(|entry| entry.idle)
    }

    /// Looks whether connections may leave by now, unless another newcomer has just looked. Idle ones leave for all
    /// newcomers that wait, so that one walk over the connections is enough for them all.
    fn look_again_for(&mut self, network: IpAddr) {
        if self.looked.is_some_and(|at| at.elapsed() < LOOK_PAUSE) {
            return;
        }
        self.looked = Some(Instant::now());
        let mut idle: Vec<&Entry> = self.idle().collect();
        idle.sort_unstable_by_key(|entry| entry.idle);
        idle.iter().take(self.lacking()).for_each(|entry| entry.closed.cancel());
        if idle.is_empty() {
            self.ask_to_leave_for(network);
        }
    }

    /// Closes a connection for a newcomer from `network`, unless enough are leaving: the one that has been idle the
    /// longest; or, if requests are served on all, the newest of the network that has the most, if that has at least
    /// two more than the newcomer's has and waits for.
    fn ask_to_leave_for(&self, network: IpAddr) {
        if self.lacking() == 0 {
            return;
        }
        let leaver = self.longest_idle().or_else(|| {
            let mut counts: BTreeMap<IpAddr, usize> = BTreeMap::new();
            self.staying().for_each(|entry| *counts.entry(entry.network).or_default() += 1);
            let waiting = self.waiting.values().filter(|newcomer| newcomer.network == network).count();
            let own = counts.get(&network).copied().unwrap_or(0) + waiting.saturating_sub(1);
            let (most, _) = counts.into_iter().filter(|(_, n)| *n >= own + 2).max_by_key(|(_, n)| *n)?;
            self.staying().filter(|entry| entry.network == most).last()
        });
        if let Some(entry) = leaver {
            entry.closed.cancel();
        }
    }

    /// Refuses a newcomer if more than `most` wait for whom nobody leaves: the last of the network of which the most
    /// wait.
    fn keep_line_short(&mut self, most: usize) {
        if self.lacking() <= most {
            return;
        }
        let mut counts: BTreeMap<IpAddr, (usize, u64)> = BTreeMap::new();
        for (number, newcomer) in &self.waiting {
            let (count, last) = counts.entry(newcomer.network).or_default();
            (*count, *last) = (*count + 1, *number);
        }
        if let Some((_, last)) = counts.into_values().max() {
            // The newcomer learns it, as its sender is dropped.
            self.waiting.remove(&last);
        }
    }

    /// Takes the newcomer out of the line whose network has the fewest places, and of these the first.
    fn next_newcomer(&mut self) -> Option<Newcomer> {
        let mut counts: BTreeMap<IpAddr, usize> = BTreeMap::new();
        if !self.waiting.is_empty() {
            self.seated.values().for_each(|entry| *counts.entry(entry.network).or_default() += 1);
        }
        let places = |newcomer: &Newcomer| counts.get(&newcomer.network).copied().unwrap_or(0);
        let next = self.waiting.iter().min_by_key(|(number, newcomer)| (places(newcomer), **number));
        let number = next.map(|(number, _)| *number)?;
        self.waiting.remove(&number)
    }
}

impl Place {
    /// Returns when the connection has to be closed for another.
    pub(crate) async fn closed(&self) {
        self.closed.cancelled().await;
    }

    /// Notes the client that uses the connection now, if it comes through a proxy.
    pub(crate) fn set_address(&self, address: IpAddr) {
        if let Some(entry) = self.all.guests().seated.get_mut(&self.number) {
            entry.network = network_of(address);
        }
    }

    /// Notes whether a request is being served on the connection.
    pub(crate) fn set_busy(&self, busy: bool) {
        self.is_busy.store(busy, Ordering::Relaxed);
        if let Some(entry) = self.all.guests().seated.get_mut(&self.number) {
            entry.idle = (!busy).then(Instant::now);
        }
    }

    /// Whether no request is being served, and no response waits to be sent.
    pub(crate) fn is_idle(&self) -> bool {
        !self.is_busy.load(Ordering::Relaxed) && !self.is_sending.load(Ordering::Relaxed)
    }

    /// Whether a newcomer waits for a place. Connections then end with their response, so that clients that send one
    /// request after another take turns.
    pub(crate) fn is_wanted(&self) -> bool {
        !self.all.guests().waiting.is_empty()
    }
}

impl Drop for Place {
    fn drop(&mut self) {
        self.all.leave(self.number);
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicUsize;

    use tokio::task::JoinHandle;
    use tokio::time::sleep;

    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    fn address(last: u8) -> IpAddr {
        [192, 0, 2, last].into()
    }

    /// Drops the place once it has to be closed, as a server does.
    fn hold(place: Place) -> JoinHandle<()> {
        tokio::spawn(async move { place.closed().await })
    }

    async fn hold_busy(all: &Arc<Connections>, address: IpAddr, count: usize) -> Vec<JoinHandle<()>> {
        let mut held = Vec::new();
        for _ in 0..count {
            let place = all.enter(address).await.unwrap();
            place.set_busy(true);
            held.push(hold(place));
        }
        held
    }

    fn left(held: &[JoinHandle<()>]) -> usize {
        held.iter().filter(|task| !task.is_finished()).count()
    }

    #[tokio::test(start_paused = true)]
    async fn the_longest_idle_connection_leaves_for_a_new_one() {
        let all = Connections::new(3);
        let busy = hold_busy(&all, address(1), 1).await;
        let mut idle = Vec::new();
        for _ in 0..2 {
            sleep(SECOND).await;
            idle.push(hold(all.enter(address(1)).await.unwrap()));
        }
        sleep(SECOND).await;
        let _new = all.enter(address(1)).await.unwrap();
        assert!(idle[0].is_finished() && !idle[1].is_finished() && left(&busy) == 1);
    }

    #[tokio::test(start_paused = true)]
    async fn an_address_cannot_keep_all_places_with_requests_that_never_end() {
        let all = Connections::new(4);
        let held = hold_busy(&all, address(1), 4).await;
        assert!(all.enter(address(1)).await.is_none(), "it has no more right than the others");
        let others = hold_busy(&all, address(2), 2).await;
        assert_eq!((left(&held), left(&others)), (2, 2));
        assert!(all.enter(address(2)).await.is_none(), "both have the same share");
    }

    #[tokio::test(start_paused = true)]
    async fn a_newcomer_that_waits_in_vain_keeps_nobody_else_waiting() {
        let all = Connections::new(16);
        let held = hold_busy(&all, address(1), 16).await;
        let greedy: Vec<_> = (0..100)
            .map(|_| {
                let all = all.clone();
                tokio::spawn(async move { all.enter(address(1)).await.is_some() })
            })
            .collect();
        sleep(SECOND).await;
        assert_eq!(greedy.iter().filter(|task| !task.is_finished()).count(), 16, "the line is bounded");
        let begun = Instant::now();
        let others = hold_busy(&all, address(2), 4).await;
        assert!(begun.elapsed() < SECOND);
        assert_eq!((left(&held), left(&others)), (12, 4));
    }

    #[tokio::test(start_paused = true)]
    async fn hundreds_of_clients_behind_one_address_all_get_their_turn() {
        let all = Connections::new(200);
        let served = Arc::new(AtomicUsize::new(0));
        for _ in 0..390 {
            let (all, served) = (all.clone(), served.clone());
            tokio::spawn(async move {
                let place = all.enter(address(1)).await.unwrap();
                place.set_busy(true);
                sleep(Duration::from_millis(50)).await;
                place.set_busy(false);
                served.fetch_add(1, Ordering::Relaxed);
                // The client keeps its connection as long as it may.
                place.closed().await;
            });
        }
        sleep(Duration::from_secs(10)).await;
        assert_eq!(served.load(Ordering::Relaxed), 390);
    }

    #[test]
    fn a_client_with_a_whole_network_of_ipv6_counts_as_one() {
        let network = |text: &str| network_of(text.parse().unwrap());
        assert_eq!(network("2001:db8:1:1::1"), network("2001:db8:1:ffff:ffff::2"));
        assert_ne!(network("2001:db8:1:1::1"), network("2001:db8:2:1::1"));
        assert_eq!(network("::ffff:192.0.2.7"), address(7));
        assert_ne!(address(7), address(8));
    }
}

//! Limits the password attempts for each user name and each client address, on one node.

use std::collections::HashMap;
use std::net::IpAddr;
use std::time::Duration;

use tokio::time::Instant;

const WINDOW: Duration = Duration::from_secs(15 * 60);
const OF_NAME_MAX: u32 = 10;
/// Many people may share the address of their institute.
const OF_ADDRESS_MAX: u32 = 100;
/// While this many names and addresses are counted, attempts for others are refused.
const COUNTERS_MAX: usize = 100_000;

#[derive(Clone, PartialEq, Eq, Hash)]
enum Source {
    Name(String),
    Network(IpAddr),
}

/// For each source, when its window began and how many attempts it has made since.
#[derive(Default)]
pub(crate) struct Attempts(HashMap<Source, (Instant, u32)>);

fn sources(name: &str, address: Option<IpAddr>) -> impl Iterator<Item = (Source, u32)> + Clone {
    // One IPv6 client usually has a whole /64.
    let network = address.map(|address| match address {
        IpAddr::V6(address) => IpAddr::V6((address.to_bits() >> 64 << 64).into()),
        v4 => v4,
    });
    let name = Source::Name(name.chars().take(64).collect());
    [(name, OF_NAME_MAX)].into_iter().chain(network.map(|network| (Source::Network(network), OF_ADDRESS_MAX)))
}

impl Attempts {
    /// Counts an attempt before its password is checked. Returns whether it may be made.
    pub(crate) fn begin(&mut self, name: &str, address: Option<IpAddr>, now: Instant) -> bool {
        self.count(sources(name, address), now)
    }

    /// Counts an event that has a limit of its own, such as a mail. Returns whether it may happen.
    pub(crate) fn allow(&mut self, name: String, max: u32, now: Instant) -> bool {
        self.count(std::iter::once((Source::Name(name), max)), now)
    }

    fn count(&mut self, sources: impl Iterator<Item = (Source, u32)> + Clone, now: Instant) -> bool {
        let is_open = |begun: Instant| now - begun < WINDOW;
        if self.0.len() >= COUNTERS_MAX {
            self.0.retain(|_, (begun, _)| is_open(*begun));
        }
        let is_blocked = |(source, max): (Source, u32)| match self.0.get(&source) {
            Some((begun, count)) => is_open(*begun) && *count >= max,
            None => self.0.len() >= COUNTERS_MAX,
        };
        if sources.clone().any(is_blocked) {
            return false;
        }
        for (source, _) in sources {
            let counter = self.0.entry(source).or_insert((now, 0));
            *counter = if is_open(counter.0) { (counter.0, counter.1 + 1) } else { (now, 1) };
        }
        true
    }

    /// Takes back an attempt whose password was right, or was never checked.
    pub(crate) fn refund(&mut self, name: &str, address: Option<IpAddr>) {
        for (source, _) in sources(name, address) {
            self.0.entry(source).and_modify(|(_, count)| *count = count.saturating_sub(1));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_is_blocked_from_every_address_until_its_window_ends() {
        let (mut attempts, now) = (Attempts::default(), Instant::now());
        let from = |host: u8| Some(IpAddr::from([192, 0, 2, host]));
        assert!((0..10).all(|host| attempts.begin("ada", from(host), now)));
        assert!(!attempts.begin("ada", from(99), now + WINDOW / 2));
        assert!(attempts.begin("bob", from(1), now));
        assert!(attempts.begin("ada", from(1), now + WINDOW));
    }

    #[test]
    fn an_ipv6_network_is_blocked_for_all_names() {
        let (mut attempts, now) = (Attempts::default(), Instant::now());
        let from = |network: u16, host: u16| Some(IpAddr::from([0x2001, 0xdb8, 0, network, 0, 0, 0, host]));
        assert!((0..100).all(|host| attempts.begin(&host.to_string(), from(1, host), now)));
        assert!(!attempts.begin("ada", from(1, 500), now));
        assert!(attempts.begin("ada", from(2, 500), now));
    }

    #[test]
    fn right_passwords_are_not_counted() {
        let (mut attempts, now) = (Attempts::default(), Instant::now());
        for _ in 0..200 {
            assert!(attempts.begin("ada", Some(IpAddr::from([192, 0, 2, 1])), now));
            attempts.refund("ada", Some(IpAddr::from([192, 0, 2, 1])));
        }
    }
}

//! Resolves host names to the addresses that the mesh dials, and keeps them while DNS fails.

use std::collections::BTreeMap;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::watch;
use tokio::time::timeout;
use tracing::{info, warn};

use crate::socket::SocketFactory;

/// How long a caller waits for the lookup of a name whose address is known. The lookup goes on afterwards.
const REFRESH_TIMEOUT: Duration = Duration::from_millis(200);
/// The same for a name whose address is not known yet.
const FIRST_TIMEOUT: Duration = Duration::from_secs(3);
/// The most addresses of one name that are dialled.
const ADDRESSES_MAX: usize = 8;

pub(crate) struct Resolver {
    sockets: SocketFactory,
    /// The address of the socket that dials.
    local: SocketAddr,
    names: Mutex<BTreeMap<String, watch::Sender<Name>>>,
}

#[derive(Default)]
struct Name {
    /// The last good address.
    address: Option<SocketAddr>,
    /// The other addresses of the last good lookup that the socket can dial.
    others: Vec<SocketAddr>,
    /// Why the last lookup gave no address.
    failure: Option<String>,
    /// A lookup blocks a thread for as long as the resolver is away, so only one runs for each name.
    is_looked_up: bool,
}

impl Resolver {
    pub(crate) fn new(sockets: SocketFactory, local: SocketAddr) -> Arc<Self> {
        Arc::new(Self { sockets, local, names: Mutex::default() })
    }

    pub(crate) async fn resolve(self: &Arc<Self>, host_and_port: &str) -> Option<SocketAddr> {
        if let Ok(address) = host_and_port.parse() {
            return Some(address);
        }
        let name = self.names().entry(host_and_port.to_owned()).or_default().clone();
        if name.send_if_modified(|name| !std::mem::replace(&mut name.is_looked_up, true)) {
            let (resolver, text, name) = (self.clone(), host_and_port.to_owned(), name.clone());
            tokio::spawn(async move {
                let found = resolver.sockets.look_up(&text).await;
                name.send_modify(|name| name.update(&text, resolver.local, found));
            });
        }
        let limit = match &*name.borrow() {
            Name { address: None, failure: None, .. } => FIRST_TIMEOUT,
            _ => REFRESH_TIMEOUT,
        };
        timeout(limit, name.subscribe().wait_for(|name| !name.is_looked_up)).await.ok();
        name.borrow().address
    }

    /// This address, and then the others of the name that was resolved to it.
    pub(crate) fn with_alternatives(&self, address: SocketAddr) -> Vec<SocketAddr> {
        let others = |name: &watch::Sender<Name>| {
            let name = name.borrow();
            (name.address == Some(address)).then(|| name.others.clone())
        };
        [address].into_iter().chain(self.names().values().find_map(others).unwrap_or_default()).collect()
    }

    /// The names whose last lookup has failed, each with the reason.
    pub(crate) fn failures(&self) -> BTreeMap<String, String> {
        let failure = |(text, name): (&String, &watch::Sender<Name>)| {
            Some((text.clone(), name.borrow().failure.clone()?))
        };
        self.names().iter().filter_map(failure).collect()
    }

    fn names(&self) -> MutexGuard<'_, BTreeMap<String, watch::Sender<Name>>> {
        self.names.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Name {
    fn update(&mut self, text: &str, local: SocketAddr, found: io::Result<Vec<SocketAddr>>) {
        self.is_looked_up = false;
        let chosen = found.map_err(|error| error.to_string()).and_then(|found| {
            let family = if local.is_ipv4() { "IPv4" } else { "IPv6" };
            let chosen =
                choose(local, self.address, &found).ok_or_else(|| format!("it has no {family} address"))?;
            let is_other = |other: &SocketAddr| *other != chosen && choose(local, None, &[*other]).is_some();
            self.others = found.into_iter().filter(is_other).take(ADDRESSES_MAX - 1).collect();
            Ok(chosen)
        });
        match chosen {
            Ok(address) => {
                if self.failure.take().is_some() {
                    info!(name = text, %address, "host name resolves again");
                }
                self.address = Some(address);
            }
            Err(reason) => {
                if self.failure.is_none() {
                    let kept = self.address.map(|address| address.to_string());
                    warn!(name = text, reason, kept, "host name does not resolve");
                }
                self.failure = Some(reason);
            }
        }
    }
}

/// Chooses an address that a socket bound to `local` can dial. A change of address closes the connections, so the
/// current one stays as long as DNS lists it.
fn choose(local: SocketAddr, current: Option<SocketAddr>, found: &[SocketAddr]) -> Option<SocketAddr> {
    let same_family = found.iter().find(|address| address.is_ipv4() == local.is_ipv4());
    let is_dual_stack = local.is_ipv6() && local.ip().is_unspecified();
    let other_family = found.first().filter(|_| is_dual_stack);
    current.filter(|current| found.contains(current)).or(same_family.or(other_family).copied())
}

#[cfg(test)]
mod tests {
    use super::*;

    const V4: &str = "10.0.0.2:7400";
    const OTHER_V4: &str = "10.0.0.3:7400";
    const V6: &str = "[fd00::2]:7400";

    /// A resolver for a socket at `local`, and a function that sets the answer of DNS. An empty one is a failure.
    fn resolver(local: &str) -> (Arc<Resolver>, impl Fn(&[&str])) {
        let records = Arc::new(Mutex::new(Vec::new()));
        let seen = records.clone();
        let sockets = SocketFactory::udp().with_names(move |_| match seen.lock().unwrap().clone() {
            found if found.is_empty() => Err(io::Error::other("the resolver is away")),
            found => Ok(found),
        });
        let set = move |found: &[&str]| {
            *records.lock().unwrap() = found.iter().map(|a| a.parse().unwrap()).collect()
        };
        (Resolver::new(sockets, local.parse().unwrap()), set)
    }

    #[tokio::test]
    async fn the_last_good_address_stays_while_dns_fails_or_still_lists_it() {
        let (resolver, set) = resolver("0.0.0.0:7400");
        let answers: [(&[&str], _, _); 6] = [
            (&[], None, true),
            (&[V4], Some(V4), false),
            (&[], Some(V4), true),
            (&[V6], Some(V4), true),
            (&[OTHER_V4, V4], Some(V4), false),
            (&[OTHER_V4], Some(OTHER_V4), false),
        ];
        for (found, expected, fails) in answers {
            set(found);
            assert_eq!(
                resolver.resolve("node2:7400").await,
                expected.map(|a| a.parse().unwrap()),
                "{found:?}"
            );
            assert_eq!(resolver.failures().contains_key("node2:7400"), fails, "{found:?}");
        }
    }

    #[tokio::test]
    async fn the_alternatives_are_the_other_addresses_that_the_socket_can_dial() {
        for (local, expected) in [("0.0.0.0:7400", &[V4, OTHER_V4][..]), ("[::]:7400", &[V6, V4, OTHER_V4])] {
            let (resolver, set) = resolver(local);
            set(&[V4, V6, OTHER_V4]);
            let all = resolver.with_alternatives(resolver.resolve("node2:7400").await.unwrap());
            assert_eq!(Vec::from_iter(all.iter().map(ToString::to_string)), expected);
        }
    }

    #[tokio::test]
    async fn the_address_is_one_that_the_socket_can_dial() {
        let cases: [(_, &[&str], _); 5] = [
            ("0.0.0.0:7400", &[V6, V4], Some(V4)),
            ("[fd00::1]:7400", &[V4, V6], Some(V6)),
            ("[fd00::1]:7400", &[V4], None),
            ("[::]:7400", &[V4, V6], Some(V6)),
            ("[::]:7400", &[V4], Some(V4)),
        ];
        for (local, found, expected) in cases {
            let (resolver, set) = resolver(local);
            set(found);
            assert_eq!(resolver.resolve("node2:7400").await, expected.map(|a| a.parse().unwrap()), "{local}");
        }
    }
}

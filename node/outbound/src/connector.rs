//! Chooses the route to a server, and connects.

use std::error::Error;
use std::io;
use std::time::Duration;

use http::Uri;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::Tunnel;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tokio::time::timeout;
use tower_service::Service as _;

/// A proxy would take these for its own machine.
const LOCAL_HOSTS: &str = "localhost,127.0.0.1,::1";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    Direct,
    Proxy,
}

/// Tries IPv4 and IPv6 side by side (RFC 8305). If a proxy applies, it tries both routes in turn, so that a server
/// in the local network stays reachable if `NO_PROXY` does not list it.
pub struct Connector {
    tcp: HttpConnector,
    proxies: Matcher,
    first: Route,
    time_limit: Duration,
}

impl Connector {
    /// `time_limit` applies to each route.
    pub fn from_environment(first: Route, time_limit: Duration) -> Self {
        let mut tcp = HttpConnector::new();
        tcp.set_connect_timeout(Some(time_limit));
        tcp.set_nodelay(true);
        tcp.enforce_http(false);
        let exceptions = variable("NO_PROXY").replace(char::is_whitespace, ",").replace("*.", ".");
        // The matcher applies `*` only to names, and not to addresses.
        let proxy = if exceptions.split(',').any(|host| host == "*") {
            String::new()
        } else {
            variable("HTTPS_PROXY")
        };
        let proxies = Matcher::builder().https(proxy).no(format!("{LOCAL_HOSTS},{exceptions}")).build_lossy();
        Self { tcp, proxies, first, time_limit }
    }

    /// # Errors
    /// No route works. The message gives the reason for each, and never the password of the proxy.
    pub async fn connect(&self, url: &Uri) -> io::Result<TcpStream> {
        let Some(proxy) = self.proxies.intercept(url) else {
            return self.directly(url).await.map_err(io::Error::other);
        };
        let second = if self.first == Route::Proxy { Route::Direct } else { Route::Proxy };
        let mut failures = Vec::new();
        for route in [self.first, second] {
            let (name, attempt) = match route {
                Route::Direct => ("directly".to_owned(), self.directly(url).await),
                Route::Proxy => {
                    (format!("through the proxy {}", proxy.uri()), self.through(&proxy, url).await)
                }
            };
            match attempt {
                Ok(stream) => return Ok(stream),
                Err(reason) => failures.push(format!("{name}: {reason}")),
            }
        }
        Err(io::Error::other(failures.join("; ")))
    }

    async fn directly(&self, url: &Uri) -> Result<TcpStream, String> {
        // The name is resolved before the connector's own limit begins.
        within(2 * self.time_limit, self.tcp.clone().call(url.clone())).await
    }

    async fn through(&self, proxy: &Intercept, url: &Uri) -> Result<TcpStream, String> {
        if proxy.uri().scheme_str() != Some("http") {
            return Err("HTTPS_PROXY must be an http:// URL".to_owned());
        }
        let mut tunnel = Tunnel::new(proxy.uri().clone(), self.tcp.clone());
        if let Some(password) = proxy.basic_auth() {
            tunnel = tunnel.with_auth(password.clone());
        }
        within(self.time_limit, tunnel.call(url.clone())).await
    }
}

/// As in curl, the name in lower case comes first.
fn variable(name: &str) -> String {
    let values = [name.to_lowercase(), name.to_owned()].map(|name| std::env::var(name).unwrap_or_default());
    values.iter().map(|value| value.trim()).find(|value| !value.is_empty()).unwrap_or_default().to_owned()
}

async fn within(
    time_limit: Duration,
    connecting: impl Future<Output = Result<TokioIo<TcpStream>, impl Error + 'static>>,
) -> Result<TcpStream, String> {
    let connected = timeout(time_limit, connecting).await.map_err(|_| "timed out")?;
    connected.map(TokioIo::into_inner).map_err(|error| root_cause(&error))
}

fn root_cause(error: &(dyn Error + 'static)) -> String {
    match error.downcast_ref::<io::Error>() {
        Some(error) if error.kind() == io::ErrorKind::TimedOut => "timed out".to_owned(),
        _ => error.source().map_or_else(|| error.to_string(), root_cause),
    }
}

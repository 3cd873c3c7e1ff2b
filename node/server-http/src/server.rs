//! The HTTP server of both endpoints of a node, with limits, time-outs, TLS, and a stop in order.

use std::convert::Infallible;
use std::net::SocketAddr;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use anyhow::Context as _;
use axum::Router;
use axum::body::Body;
use futures_util::FutureExt as _;
use http::{HeaderValue, Request, Response, StatusCode, Version, header};
use hyper::body::{Body as _, Incoming};
use hyper::server::conn::http1;
use hyper_util::rt::{TokioIo, TokioTimer};
use mucura_s3::{ClientChain, Connection};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::{Instant, sleep, timeout_at};
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;
use tower_service::Service as _;

use crate::connections::{Connections, Place};
use crate::handshake::Tls;
use crate::linger::linger;
use crate::proxies::TrustedProxies;
use crate::response_body::{BusyPlace, ResponseBody};
use crate::wire::Wire;

/// How long a client may take to send the head of a request, and how long a connection may be idle.
const HEAD_TIMEOUT: Duration = Duration::from_secs(60);
/// The longest head of a request, bytes. A client that never ends its head holds as much.
const HEAD_BYTES_MAX: usize = 64 << 10;
/// The most that is read from a connection at once, bytes.
const READ_BYTES_MAX: usize = 256 << 10;
/// The most headers of a request.
const HEADERS_MAX: usize = 128;
/// Pause after an error of `accept`, such as too many open files, which would otherwise repeat without end.
const AFTER_ERROR: Duration = Duration::from_millis(100);
/// Time between two warnings that connections are not accepted.
const WARN_EVERY: Duration = Duration::from_secs(60);

/// Serves HTTP/1.1 on a listener. Handlers find the [`Connection`] of a request in its extensions.
pub struct HttpServer {
    cancel: CancellationToken,
    connections: TaskTracker,
}

/// What the tasks of all connections of a listener share.
#[derive(Clone)]
struct Serving {
    router: Router,
    /// None if the listener speaks plain HTTP.
    tls: Option<Tls>,
    proxies: Arc<TrustedProxies>,
    cancel: CancellationToken,
}

impl HttpServer {
    pub async fn bind(addr: SocketAddr) -> anyhow::Result<TcpListener> {
        TcpListener::bind(addr).await.with_context(|| format!("listen on {addr}"))
    }

    /// Accepts and serves connections until [`HttpServer::stop`], at most `connections_max` at once.
    pub fn start(
        listener: TcpListener,
        router: Router,
        tls: Option<Tls>,
        proxies: TrustedProxies,
        connections_max: usize,
    ) -> Self {
        let server = Self { cancel: CancellationToken::new(), connections: TaskTracker::new() };
        let serving = Serving { router, tls, proxies: Arc::new(proxies), cancel: server.cancel.clone() };
        let places = Connections::new(connections_max);
        let accept = accept(listener, serving, places, server.connections.clone());
        server.connections.spawn(accept);
        server
    }

    /// Accepts no more connections, and waits until all requests under way are finished or the deadline has
    /// passed. Returns whether all were finished.
    pub async fn stop(&self, deadline: Instant) -> bool {
        self.cancel.cancel();
        self.connections.close();
        timeout_at(deadline, self.connections.wait()).await.is_ok()
    }
}

async fn accept(listener: TcpListener, serving: Serving, places: Arc<Connections>, connections: TaskTracker) {
    let mut warned: Option<Instant> = None;
    loop {
        let accepted = tokio::select! {
            () = serving.cancel.cancelled() => return,
            accepted = listener.accept() => accepted,
        };
        match accepted {
            Ok((stream, peer)) => {
                connections.spawn(serving.clone().welcome(stream, peer, places.clone()));
            }
            Err(error) => {
                if warned.is_none_or(|at| at.elapsed() >= WARN_EVERY) {
                    tracing::warn!(%error, "connections cannot be accepted");
                    warned = Some(Instant::now());
                }
                places.close_one();
                sleep(AFTER_ERROR).await;
            }
        }
    }
}

impl Serving {
    /// Serves a connection once there is a place for it.
    async fn welcome(self, stream: TcpStream, peer: SocketAddr, places: Arc<Connections>) {
        let place = tokio::select! {
            () = self.cancel.cancelled() => return,
            place = places.enter(peer.ip()) => place,
        };
        match place {
            Some(place) => self.serve(stream, peer, place).await,
            None => {
                tracing::debug!(%peer, "a connection was refused, because the connection limit is reached")
            }
        }
    }

    /// Serves a connection until either side ends it, or its place is needed for another.
    async fn serve(self, stream: TcpStream, peer: SocketAddr, place: Place) {
        let place = Arc::new(place);
        tokio::select! {
            // The connection comes first, so that an idle one can close itself in order.
            biased;
            () = self.begin(stream, peer, &place) => {}
            () = place.closed() => {}
        }
        if place.closed().now_or_never().is_some() {
            tracing::debug!(%peer, "a connection was closed to make space for a new one");
        }
    }

    async fn begin(self, mut stream: TcpStream, peer: SocketAddr, place: &Arc<Place>) {
        let begun = tokio::select! {
            () = self.cancel.cancelled() => return,
            begun = self.proxies.begin(&mut stream, peer) => begun,
        };
        let over = match begun {
            Ok(over) => over,
            Err(error) => return tracing::debug!(%peer, %error, "a proxy did not send a valid PROXY header"),
        };
        let wire = Wire::new(stream, place.is_sending.clone());
        let Some(tls) = self.tls.clone() else {
            return self.speak(wire, over, None, place).await;
        };
        let shaken = tokio::select! {
            () = self.cancel.cancelled() => return,
            shaken = tls.accept(wire) => shaken,
        };
        match shaken {
            Ok(stream) => {
                let shown = stream.get_ref().1.peer_certificates().filter(|shown| !shown.is_empty());
                let chain = shown.map(|shown| ClientChain(shown.iter().map(|der| der.to_vec()).collect()));
                self.speak(stream, Connection { secure: true, ..over }, chain, place).await;
            }
            Err(error) => tracing::debug!(%peer, %error, "the client did not complete a TLS handshake"),
        }
    }

    /// Answers the requests of one connection until either side ends it.
    async fn speak(
        self,
        stream: impl AsyncRead + AsyncWrite + Unpin,
        over: Connection,
        chain: Option<ClientChain>,
        place: &Arc<Place>,
    ) {
        let (router, proxies) = (self.router, self.proxies);
        let last_had_body = &AtomicBool::new(false);
        let service = hyper::service::service_fn(move |mut request: Request<Incoming>| {
            last_had_body.store(!request.body().is_end_stream(), Ordering::Relaxed);
            let mut router = router.clone();
            let client = proxies.client(over, request.headers());
            place.set_address(client.peer.ip());
            let busy = BusyPlace::of(place);
            request.extensions_mut().insert(client);
            if let Some(chain) = &chain {
                request.extensions_mut().insert(chain.clone());
            }
            async move {
                if !names_its_host(&request) {
                    let mut refusal = Response::new(ResponseBody::new(Body::empty(), busy));
                    *refusal.status_mut() = StatusCode::BAD_REQUEST;
                    return Ok(refusal);
                }
                // `poll_ready` is left out, as a router is always ready.
                let mut response =
                    router.call(request.map(Body::new)).await.map_err(|never: Infallible| never)?;
                if busy.is_wanted() {
                    response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
                }
                Ok::<_, Infallible>(response.map(|body| ResponseBody::new(body, busy)))
            }
        });
        let mut connection = http1::Builder::new()
            .timer(TokioTimer::new())
            .header_read_timeout(HEAD_TIMEOUT)
            .max_headers(HEADERS_MAX)
            .max_header_size(HEAD_BYTES_MAX)
            .max_buf_size(READ_BYTES_MAX)
            .serve_connection(TokioIo::new(stream), service);
        let ended = tokio::select! {
            ended = &mut connection => ended,
            () = place.closed() => {
                if place.is_idle() {
                    close_idle(connection.into_parts().io.into_inner());
                }
                return;
            }
            () = self.cancel.cancelled() => {
                std::pin::Pin::new(&mut connection).graceful_shutdown();
                (&mut connection).await
            }
        };
        if let Err(error) = ended {
            tracing::debug!(%error, "connection ended");
            if error.is_timeout() {
                close_idle(connection.into_parts().io.into_inner());
            }
        } else if last_had_body.load(Ordering::Relaxed) {
            let stream = connection.into_parts().io.into_inner();
            self.cancel.run_until_cancelled(Box::pin(linger(stream))).await;
        }
    }
}

/// Sends the TLS alert `close_notify`, without waiting. If it is missing, gfal fails its next request instead of connecting again.
/// A response that breaks off must not get it, because it could then seem complete.
fn close_idle(mut stream: impl AsyncWrite + Unpin) {
    stream.shutdown().now_or_never();
}

/// Whether a request has one `Host` header, as HTTP/1.1 demands (RFC 9112, section 3.2). Of two, a proxy in front of
/// the node may go by the other one.
fn names_its_host(request: &Request<Incoming>) -> bool {
    match request.headers().get_all(header::HOST).iter().count() {
        0 => request.version() < Version::HTTP_11,
        count => count == 1,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use axum::routing::get;
    use futures_util::stream;
    use tokio::io::AsyncReadExt as _;
    use tokio::net::TcpSocket;
    use tokio::sync::Semaphore;

    const PLACES: usize = 16;

    async fn start(router: Router) -> (HttpServer, SocketAddr) {
        let listener = HttpServer::bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let addr = listener.local_addr().unwrap();
        (HttpServer::start(listener, router, None, TrustedProxies::default(), PLACES), addr)
    }

    async fn ask(addr: SocketAddr, head: &str) -> String {
        ask_on(TcpStream::connect(addr).await.unwrap(), head).await
    }

    async fn ask_on(mut stream: TcpStream, head: &str) -> String {
        // The write fails if the server refuses the request before it has read all of it.
        stream.write_all(head.as_bytes()).await.ok();
        let mut answer = String::new();
        stream.read_to_string(&mut answer).await.ok();
        answer
    }

    #[tokio::test]
    async fn a_request_under_way_finishes_when_the_server_stops() {
        let (begun, go) = (Arc::new(Semaphore::new(0)), Arc::new(Semaphore::new(0)));
        let (has_begun, may_go) = (begun.clone(), go.clone());
        let slow = move || async move {
            has_begun.add_permits(1);
            may_go.acquire().await.unwrap().forget();
            "done"
        };
        let (server, addr) = start(Router::new().route("/", get(slow))).await;
        let request = tokio::spawn(ask(addr, "GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n"));
        begun.acquire().await.unwrap().forget();
        let early = server.stop(Instant::now() + Duration::from_millis(50)).await;
        assert!(!early, "it did not wait");
        go.add_permits(1);
        assert!(server.stop(Instant::now() + Duration::from_secs(10)).await);
        assert!(request.await.unwrap().ends_with("done"));
        assert!(TcpStream::connect(addr).await.is_err(), "it still listens");
    }

    /// Time is simulated: it jumps ahead whenever all tasks wait.
    #[tokio::test(start_paused = true)]
    async fn a_client_that_takes_nothing_does_not_hold_its_answer_for_ever() {
        let piece = bytes::Bytes::from(vec![0; 1 << 20]);
        let endless = || async { Body::from_stream(stream::repeat(Ok::<_, Infallible>(piece))) };
        let (server, addr) = start(Router::new().route("/", get(endless))).await;
        let mut stream = TcpStream::connect(addr).await.unwrap();
        stream.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
        stream.readable().await.unwrap();
        while server.connections.len() > 1 {
            sleep(Duration::from_secs(1)).await;
        }
        drop(stream);
        server.stop(Instant::now() + Duration::from_secs(5)).await;
    }

    #[tokio::test]
    async fn an_address_whose_connections_are_all_busy_locks_nobody_out() {
        let router = Router::new()
            .route("/endless", get(std::future::pending::<()>))
            .route("/", get(|| async { "done" }));
        let (server, addr) = start(router).await;
        let mut greedy = Vec::new();
        for _ in 0..PLACES + 5 {
            let mut stream = TcpStream::connect(addr).await.unwrap();
            stream.write_all(b"GET /endless HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
            greedy.push(stream);
        }
        // Each of these waits until one of the greedy connections was closed for it.
        for _ in 0..3 {
            let socket = TcpSocket::new_v4().unwrap();
            socket.bind("127.0.0.2:0".parse().unwrap()).unwrap();
            let stream = socket.connect(addr).await.unwrap();
            let answer = ask_on(stream, "GET / HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n");
            let answer = tokio::time::timeout(Duration::from_secs(10), answer).await;
            assert!(answer.expect("it waits behind the others").ends_with("done"));
        }
        server.stop(Instant::now()).await;
    }

    #[tokio::test]
    async fn an_idle_tls_connection_ends_with_close_notify() {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let (certificate, key) =
            (made.cert.der().clone(), made.signing_key.serialize_der().try_into().unwrap());
        let mut roots = rustls::RootCertStore::empty();
        roots.add(certificate.clone()).unwrap();
        let client = rustls::ClientConfig::builder_with_provider(crate::crypto_provider().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_root_certificates(roots)
            .with_no_client_auth();
        let client = tokio_rustls::TlsConnector::from(Arc::new(client));
        let tls = rustls::ServerConfig::builder_with_provider(crate::crypto_provider().into())
            .with_safe_default_protocol_versions()
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![certificate], key)
            .unwrap();
        let listener = HttpServer::bind("127.0.0.1:0".parse().unwrap()).await.unwrap();
        let addr = listener.local_addr().unwrap();
        let _server = HttpServer::start(
            listener,
            Router::new(),
            Some(Tls::new(tls.into())),
            TrustedProxies::default(),
            1,
        );
        let connect = async || {
            let tcp = TcpStream::connect(addr).await.unwrap();
            let mut stream = client.connect("localhost".try_into().unwrap(), tcp).await.unwrap();
            stream.write_all(b"GET / HTTP/1.1\r\nhost: x\r\n\r\n").await.unwrap();
            stream.read_u8().await.unwrap();
            stream
        };

        // Without the alert, rustls reports an unexpected end.
        let (mut evicted, mut timed_out) = (connect().await, connect().await);
        evicted.read_to_end(&mut Vec::new()).await.unwrap();
        tokio::time::pause();
        timed_out.read_to_end(&mut Vec::new()).await.unwrap();
    }

    #[tokio::test]
    async fn a_client_that_keeps_sending_a_refused_body_gets_the_response() {
        let (server, addr) = start(Router::new().fallback(async || StatusCode::FORBIDDEN)).await;
        let body = vec![0; 64 << 20];
        for expect in ["", "expect: 100-continue\r\n"] {
            let mut stream = TcpStream::connect(addr).await.unwrap();
            let head = format!("PUT / HTTP/1.1\r\nhost: x\r\n{expect}content-length: {}\r\n\r\n", body.len());
            stream.write_all(head.as_bytes()).await.unwrap();
            stream.write_all(&body).await.unwrap();
            assert!(ask_on(stream, "").await.contains("HTTP/1.1 403"));
        }
        assert!(server.stop(Instant::now() + Duration::from_secs(5)).await);
    }

    #[tokio::test]
    async fn a_request_names_one_host() {
        let (server, addr) = start(Router::new().route("/", get(|| async { "fine" }))).await;
        for (version, hosts, fine) in [
            ("1.1", "host: x\r\n", true),
            ("1.1", "host: x\r\nhost: x\r\n", false),
            ("1.1", "", false),
            ("1.0", "", true),
            ("1.0", "host: x\r\nhost: y\r\n", false),
        ] {
            let answer =
                ask(addr, &format!("GET / HTTP/{version}\r\n{hosts}connection: close\r\n\r\n")).await;
            let expected = if fine { " 200 OK" } else { " 400 Bad Request" };
            assert_eq!(answer.get(8..8 + expected.len()), Some(expected), "{version} {hosts:?}: {answer}");
        }
        server.stop(Instant::now() + Duration::from_secs(5)).await;
    }

    #[tokio::test]
    async fn a_head_that_is_too_long_is_refused() {
        let (server, addr) = start(Router::new().route("/", get(|| async { "fine" }))).await;
        let long = format!("GET / HTTP/1.1\r\nhost: x\r\nx: {}", "y".repeat(2 * HEAD_BYTES_MAX));
        assert!(ask(addr, &long).await.starts_with("HTTP/1.1 431"));
        assert!(ask(addr, "GET / HTTP/1.1\r\nconnection: close\r\nhost: x\r\n\r\n").await.ends_with("fine"));
        server.stop(Instant::now() + Duration::from_secs(5)).await;
    }
}

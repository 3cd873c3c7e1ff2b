//! Addresses of clients come from trusted proxies, and from nobody else.

use proptest::prelude::*;
use proxy_header::{ProxiedAddress, SslInfo, Tlv};

use super::*;

fn proxies(speak_protocol: bool) -> TrustedProxies {
    TrustedProxies::new(&["10.0.0.0/8".to_owned(), "2001:db8::1".to_owned()], speak_protocol)
}

fn peer(text: &str) -> SocketAddr {
    SocketAddr::new(text.parse().unwrap(), 5000)
}

fn client(from: &str, headers: &[(HeaderName, &str)]) -> (String, bool) {
    let mut map = HeaderMap::new();
    for (name, value) in headers {
        map.append(name, value.parse().unwrap());
    }
    let client = proxies(false).client(Connection::plain(peer(from)), &map);
    (client.peer.ip().to_string(), client.secure)
}

#[test]
fn the_last_address_that_is_no_trusted_proxy_is_the_client() {
    for (from, forwarded, expected) in [
        ("10.0.0.1", &["192.0.2.7"][..], "192.0.2.7"),
        ("10.0.0.1", &["192.0.2.7:1234"], "192.0.2.7"),
        ("10.0.0.1", &["::ffff:192.0.2.7"], "192.0.2.7"),
        ("2001:db8::1", &["[2001:db8::7]:1234"], "2001:db8::7"),
        ("2001:db8::1", &["[2001:db8::7]"], "2001:db8::7"),
        // The first address was written by the client.
        ("10.0.0.1", &["10.0.0.9, 192.0.2.7"], "192.0.2.7"),
        ("10.0.0.1", &["198.51.100.1", "192.0.2.7, 10.0.0.2"], "192.0.2.7"),
        ("10.0.0.1", &["10.0.0.3, 10.0.0.2"], "10.0.0.3"),
        ("10.0.0.1", &["192.0.2.7, unknown"], "10.0.0.1"),
        ("10.0.0.1", &[], "10.0.0.1"),
        ("192.0.2.9", &["10.0.0.1"], "192.0.2.9"),
    ] {
        let headers: Vec<_> = forwarded.iter().map(|value| (FORWARDED_FOR, *value)).collect();
        assert_eq!(client(from, &headers).0, expected, "{from} {forwarded:?}");
    }
}

#[test]
fn only_a_trusted_proxy_says_whether_the_client_spoke_https() {
    for (from, scheme, expected) in [
        ("10.0.0.1", "https", true),
        ("10.0.0.1", "HTTPS", true),
        ("10.0.0.1", "https, http", false),
        ("10.0.0.1", "http", false),
        ("192.0.2.9", "https", false),
    ] {
        assert_eq!(client(from, &[(FORWARDED_PROTO, scheme)]).1, expected, "{from} {scheme}");
    }
}

async fn begin(from: &str, bytes: &[u8]) -> io::Result<(Connection, Vec<u8>)> {
    let mut rest = bytes;
    let connection = proxies(true).begin(&mut rest, peer(from)).await?;
    Ok((connection, rest.to_vec()))
}

fn header(source: &str) -> ProxyHeader<'static> {
    let destination = if source.contains(':') { "[::1]:80" } else { "10.0.0.1:80" };
    let source = SocketAddr::new(source.parse().unwrap(), 4242);
    let address = ProxiedAddress::stream(source, destination.parse().unwrap());
    ProxyHeader::with_tlvs(Some(address), [Tlv::Ssl(SslInfo::new(true, false, false, 0))])
}

#[tokio::test]
async fn a_header_of_either_version_is_read_to_its_end_and_no_further() {
    for source in ["192.0.2.7", "2001:db8::7"] {
        let (mut v1, mut v2) = (Vec::new(), Vec::new());
        let address = header(source).proxied_address().unwrap().clone();
        ProxyHeader::with_address(address).encode_v1(&mut v1).unwrap();
        header(source).encode_v2(&mut v2).unwrap();
        for (header, secure) in [(v1, false), (v2, true)] {
            let (over, rest) = begin("10.0.0.1", &[&header[..], b"GET /"].concat()).await.unwrap();
            assert_eq!((over.peer.ip().to_string().as_str(), over.secure), (source, secure));
            assert_eq!(rest, b"GET /");
            assert!(begin("10.0.0.1", &header[..header.len() - 1]).await.is_err(), "it is cut");
        }
    }
    let mut own = Vec::new();
    ProxyHeader::with_local().encode_v2(&mut own).unwrap();
    for header in [&own[..], b"PROXY UNKNOWN\r\n"] {
        assert_eq!(begin("10.0.0.1", header).await.unwrap().0, Connection::plain(peer("10.0.0.1")));
    }
}

#[tokio::test]
async fn a_proxy_must_send_a_header_and_others_cannot() {
    let forged = b"PROXY TCP4 10.9.9.9 10.0.0.1 1 80\r\nGET / HTTP/1.1\r\n\r\n";
    let (over, rest) = begin("192.0.2.9", forged).await.unwrap();
    assert_eq!((over, rest), (Connection::plain(peer("192.0.2.9")), forged.to_vec()));
    let long = [&SIGNATURE_V2[..], b"\x21\x11\xff\xff", &[0; 70_000]].concat();
    let endless = [&b"PROXY TCP4 "[..], &[b'1'; 200]].concat();
    for bytes in [&b"GET / HTTP/1.1\r\nhost: x\r\n\r\n"[..], &long, &endless, b""] {
        assert!(begin("10.0.0.1", bytes).await.is_err());
    }
}

proptest! {
    #[test]
    fn arbitrary_bytes_never_panic(
        start in prop_oneof![Just(&b"PROXY TCP4 "[..]), Just(&b"PROXY "[..]), Just(&SIGNATURE_V2[..]), Just(&b""[..])],
        bytes: Vec<u8>,
        text in "[ -~]{0,40}",
    ) {
        let runtime = tokio::runtime::Builder::new_current_thread().enable_time().build().unwrap();
        runtime.block_on(begin("10.0.0.1", &[start, &bytes].concat())).ok();
        client("10.0.0.1", &[(FORWARDED_FOR, &text)]);
    }
}

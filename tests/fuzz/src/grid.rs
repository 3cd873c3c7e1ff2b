//! Certificates and VOMS attributes in DER, the files of a trust directory, and the bodies of WebDAV requests.

use std::sync::LazyLock;

use mucura_grid::{Trust, TrustFiles, public_key, unverified_attributes};
use mucura_s3_wire::RequestHead;
use mucura_s3_wire::dav::sync::SyncUrl;
use mucura_s3_wire::dav::{
    Entry, LockRequest, MacaroonRequest, Propfind, Proppatch, StatedChecksums, redirected,
};

const NOW_MS: u64 = 1_800_000_000_000;
const CA: &[u8] = include_bytes!("../examples/trust/ca.pem");
const POLICY: &[u8] = include_bytes!("../examples/trust/signing-policy");

fn trust_with(name: &str, content: &[u8]) -> Trust {
    let files = [("00000000.0", CA), ("00000000.signing_policy", POLICY), (name, content)];
    Trust::read(&TrustFiles {
        authorities: files.map(|(name, content)| (name.to_owned(), content.to_vec())).into(),
        voms_servers: [(("juno".to_owned(), "voms.lsc".to_owned()), content.to_vec())].into(),
    })
}

/// Reads the bytes as a chain of certificates, and as the VOMS extension of a proxy.
pub(crate) fn read_der(bytes: &[u8]) {
    static TRUST: LazyLock<Trust> = LazyLock::new(|| trust_with("unused", &[]));
    let (mut chain, mut rest) = (Vec::new(), bytes);
    while let [0x30, 0x82, high, low, ..] = rest {
        let (first, after) =
            rest.split_at(rest.len().min(4 + usize::from(u16::from_be_bytes([*high, *low]))));
        public_key(first);
        chain.push(first.to_vec());
        rest = after;
    }
    if let Ok(holder) = TRUST.verify(&chain, &[], NOW_MS) {
        assert_eq!(holder.subject, "/C=FR/O=Grid/CN=Ada", "a certificate was forged");
        assert!(holder.memberships.is_empty(), "attributes count without an .lsc file");
    }
    unverified_attributes(bytes);
}

/// Reads the bytes as each kind of file.
pub(crate) fn read_trust_file(bytes: &[u8]) {
    for name in ["00000000.0", "00000000.r0", "00000000.signing_policy"] {
        trust_with(name, bytes);
    }
}

/// The names of requested properties go into the response, where they must not open or close an element.
pub(crate) fn read_webdav(body: &[u8]) {
    MacaroonRequest::parse(body).ok();
    SyncUrl::parse(&String::from_utf8_lossy(body)).ok();
    if let Ok(value) = http::HeaderValue::from_bytes(body) {
        let headers = ["location", "digest"]
            .map(|name| (http::HeaderName::from_static(name), value.clone()))
            .into_iter()
            .collect();
        StatedChecksums::of_response(&headers);
        if let Some((url, is_same_server)) = redirected(&http::Uri::from_static("https://se/a/b"), &headers) {
            assert_eq!(url.scheme_str(), Some("https"));
            assert!(!is_same_server || url.host().is_some_and(|host| host.eq_ignore_ascii_case("se")));
        }
    }
    if let Ok(patch) = Proppatch::parse(body) {
        assert_eq!(patch.response("/bucket/").matches("</D:response>").count(), 1);
    }
    if let Ok(Some(lock)) = LockRequest::parse(&RequestHead::from(&http::Request::new(())), body) {
        assert!(!lock.owner.trim_start_matches("<D:href>").trim_end_matches("</D:href>").contains('<'));
    }
    if let Ok(request) = Propfind::parse(body) {
        let xml = Entry {
            path: "/bucket/".to_owned(),
            modified_ms: NOW_MS,
            space: Some((1, Some(2))),
            ..Entry::default()
        }
        .to_xml(&request);
        assert_eq!(xml.matches('<').count(), xml.matches('>').count());
        assert_eq!(xml.matches("</D:response>").count(), 1);
    }
}

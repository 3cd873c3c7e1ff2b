//! The call by which a client gets a nonce for its next request.

use http::Method;

use crate::call::{Call, Declaration, Role};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<GetNonce>()];

object! {
    /// Returns a nonce for the next `POST`. This call itself needs no nonce. A client that does not verify
    /// the node's certificate against the site's CA can instead ask the node to prove that it knows the
    /// secret key.
    #[serde(deny_unknown_fields)]
    pub struct GetNonce {
        /// SHA-256 of the certificate that the client received, in hexadecimal digits. The call fails if this
        /// is not the node's certificate.
        pub certificate: Option<String>,
        /// A random string, which is included in the proof.
        pub challenge: Option<String>,
    }
}

object! {
    /// A nonce. It is valid for one request to the node that issued it, within one minute.
    pub struct Nonce {
        /// The nonce: 32 hexadecimal digits.
        pub nonce: String,
        /// HMAC-SHA256 of the certificate, the challenge and the nonce, separated by line feeds, in
        /// hexadecimal digits. The HMAC key is `MUCURA-NODE` followed by the secret key. `null` if the
        /// request names no certificate.
        pub proof: Option<String>,
    }
}

impl Call for GetNonce {
    type Answer = Nonce;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Nonce) {
        let nonce = "5d1f0c6be8a24e0f9c37d2a1b4860e73".to_owned();
        (Self { certificate: None, challenge: None }, Nonce { nonce, proof: None })
    }
}

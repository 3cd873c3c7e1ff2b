//! The cryptography of all TLS and QUIC connections.

/// The ring provider of rustls.
#[expect(
    deprecated,
    reason = "it lacks post-quantum key exchange, but the alternative is a second, large C library"
)]
pub fn tls_provider() -> rustls::crypto::CryptoProvider {
    rustls::crypto::ring::default_provider()
}

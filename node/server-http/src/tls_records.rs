//! The cipher suites that encrypt the TLS records of an HTTPS endpoint.
//!
//! rustls copies the bytes of a response into a record and encrypts them there. For a large download that copy is
//! costly, because its source is not in the processor's cache. With AWS-LC, the suite that nearly all clients get
//! therefore encrypts straight from the response's buffer. Keys, nonces and decryption remain those of rustls.

use std::borrow::Cow;

use aws_lc_rs::aead::{self, AES_128_GCM, Aad, TlsProtocolId, TlsRecordSealingKey};
use mucura_runtime::CipherLibrary;
use rustls::crypto::aws_lc_rs::{DEFAULT_CIPHER_SUITES, cipher_suite};
use rustls::crypto::cipher::{
    AeadKey, Iv, MessageDecrypter, MessageEncrypter, Nonce, OutboundChunks, OutboundOpaqueMessage,
    OutboundPlainMessage, PrefixedPayload, Tls13AeadAlgorithm, UnsupportedOperationError, make_tls13_aad,
};
use rustls::crypto::{CipherSuiteCommon, ring};
use rustls::{
    CipherSuite, ConnectionTrafficSecrets, ContentType, Error, ProtocolVersion, SupportedCipherSuite,
    Tls13CipherSuite,
};

/// The content type and the tag, which follow the content of a record (RFC 8446, 5.2).
const TRAILER_BYTES: usize = 1 + 16;
/// As many zeros as the longest record has bytes.
static ZEROS: [u8; (1 << 14) + TRAILER_BYTES] = [0; _];

static STANDARD: &Tls13CipherSuite = match cipher_suite::TLS13_AES_128_GCM_SHA256 {
    SupportedCipherSuite::Tls13(suite) => suite,
    SupportedCipherSuite::Tls12(_) => unreachable!(),
};

static WITHOUT_COPY: Tls13CipherSuite =
    Tls13CipherSuite { common: CipherSuiteCommon { ..STANDARD.common }, aead_alg: &Aes128Gcm, ..*STANDARD };

/// The default suites of rustls, cheapest first.
pub fn cipher_suites() -> Vec<SupportedCipherSuite> {
    suites_of(CipherLibrary::fastest())
}

fn suites_of(library: CipherLibrary) -> Vec<SupportedCipherSuite> {
    let (cheapest, mut suites) = match library {
        CipherLibrary::AwsLc => (SupportedCipherSuite::Tls13(&WITHOUT_COPY), DEFAULT_CIPHER_SUITES.to_vec()),
        CipherLibrary::Ring => {
            (ring::cipher_suite::TLS13_AES_128_GCM_SHA256, ring::DEFAULT_CIPHER_SUITES.to_vec())
        }
    };
    suites.retain(|suite| suite.suite() != STANDARD.common.suite);
    // Most clients ask for AES-256 first, which takes more processor time on both sides.
    let cheap = [
        CipherSuite::TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256,
        CipherSuite::TLS_ECDHE_RSA_WITH_AES_128_GCM_SHA256,
    ];
    suites.sort_by_key(|suite| !cheap.contains(&suite.suite()));
    suites.insert(0, cheapest);
    suites
}

struct Aes128Gcm;

impl Tls13AeadAlgorithm for Aes128Gcm {
    fn encrypter(&self, key: AeadKey, iv: Iv) -> Box<dyn MessageEncrypter> {
        match TlsRecordSealingKey::new(&AES_128_GCM, TlsProtocolId::TLS13, key.as_ref()) {
            Ok(key) => Box::new(Encrypter { key, iv }),
            Err(_) => STANDARD.aead_alg.encrypter(key, iv),
        }
    }

    fn decrypter(&self, key: AeadKey, iv: Iv) -> Box<dyn MessageDecrypter> {
        STANDARD.aead_alg.decrypter(key, iv)
    }

    fn key_len(&self) -> usize {
        STANDARD.aead_alg.key_len()
    }

    fn extract_keys(
        &self,
        key: AeadKey,
        iv: Iv,
    ) -> Result<ConnectionTrafficSecrets, UnsupportedOperationError> {
        STANDARD.aead_alg.extract_keys(key, iv)
    }
}

struct Encrypter {
    /// This type of key rejects a nonce that is used again.
    key: TlsRecordSealingKey,
    iv: Iv,
}

impl MessageEncrypter for Encrypter {
    fn encrypt(
        &mut self,
        message: OutboundPlainMessage<'_>,
        sequence: u64,
    ) -> Result<OutboundOpaqueMessage, Error> {
        let plaintext = contiguous(&message.payload);
        let len = self.encrypted_payload_len(plaintext.len());
        let mut record = PrefixedPayload::with_capacity(len);
        record.extend_from_slice(ZEROS.get(..len).ok_or(Error::EncryptError)?);
        let (ciphertext, trailer) = record.as_mut().split_at_mut(plaintext.len());
        let nonce = aead::Nonce::assume_unique_for_key(Nonce::new(&self.iv, sequence).0);
        let (header, content_type) = (Aad::from(make_tls13_aad(len)), [u8::from(message.typ)]);
        self.key
            .seal_out_of_place_scatter(nonce, header, &plaintext, ciphertext, &content_type, trailer)
            .map_err(|_| Error::EncryptError)?;
        // Every encrypted record of TLS 1.3 has this outer type and version.
        Ok(OutboundOpaqueMessage::new(ContentType::ApplicationData, ProtocolVersion::TLSv1_2, record))
    }

    fn encrypted_payload_len(&self, payload_len: usize) -> usize {
        payload_len + TRAILER_BYTES
    }
}

/// Copies the content of a record only if it spans several buffers.
fn contiguous<'a>(content: &OutboundChunks<'a>) -> Cow<'a, [u8]> {
    match *content {
        OutboundChunks::Single(bytes) => Cow::Borrowed(bytes),
        OutboundChunks::Multiple { chunks, start, end } => {
            let mut offset = 0;
            let within_one = chunks.iter().find_map(|chunk| {
                let first = offset;
                offset += chunk.len();
                chunk.get(start.checked_sub(first)?..end.checked_sub(first)?)
            });
            within_one.map_or_else(|| Cow::Owned(content.to_vec()), Cow::Borrowed)
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::IoSlice;
    use std::sync::Arc;

    use proptest::prelude::*;
    use rustls::crypto::CryptoProvider;
    use rustls::{ClientConfig, RootCertStore, ServerConfig};
    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
    use tokio_rustls::{TlsAcceptor, TlsConnector};

    use super::*;

    proptest! {
        #[test]
        fn every_range_of_several_buffers_has_its_own_bytes(
            buffers in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..6), 0..5),
            skip in 0..12_usize,
            take in 0..12_usize,
        ) {
            let buffers: Vec<_> = buffers.iter().map(Vec::as_slice).collect();
            let content = OutboundChunks::new(&buffers).split_at(skip).1.split_at(take).0;
            let expected: Vec<_> = buffers.concat().into_iter().skip(skip).take(take).collect();
            prop_assert_eq!(contiguous(&content), expected);
        }
    }

    #[test]
    fn every_default_suite_is_offered_once_and_aes_128_first() {
        let names = |suites: &[SupportedCipherSuite]| {
            let mut names: Vec<_> = suites.iter().map(|suite| u16::from(suite.suite())).collect();
            names.sort_unstable();
            names
        };
        for suites in [CipherLibrary::AwsLc, CipherLibrary::Ring].map(suites_of) {
            assert_eq!(names(&suites), names(DEFAULT_CIPHER_SUITES));
            assert_eq!(suites[0].suite(), CipherSuite::TLS13_AES_128_GCM_SHA256);
        }
    }

    #[tokio::test]
    async fn a_client_with_another_crypto_library_reads_all_records_also_after_a_key_update() {
        let made = rcgen::generate_simple_self_signed(["localhost".to_owned()]).unwrap();
        let provider =
            CryptoProvider { cipher_suites: suites_of(CipherLibrary::AwsLc), ..ring::default_provider() };
        let server =
            ServerConfig::builder_with_provider(provider.into()).with_safe_default_protocol_versions();
        let key = made.signing_key.serialize_der().try_into().unwrap();
        let mut server = server
            .unwrap()
            .with_no_client_auth()
            .with_single_cert(vec![made.cert.der().clone()], key)
            .unwrap();
        server.ignore_client_order = true;
        let mut roots = RootCertStore::empty();
        roots.add(made.cert.der().clone()).unwrap();
        let client = ClientConfig::builder_with_provider(ring::default_provider().into());
        let client = client.with_safe_default_protocol_versions().unwrap().with_root_certificates(roots);
        let connector = TlsConnector::from(Arc::new(client.with_no_client_auth()));
        let (near, far) = tokio::io::duplex(1 << 20);
        let connect = connector.connect("localhost".try_into().unwrap(), far);
        let (server, client) = tokio::join!(TlsAcceptor::from(Arc::new(server)).accept(near), connect);
        let (mut server, mut client) = (server.unwrap(), client.unwrap());
        assert!(std::ptr::eq(
            server.get_ref().1.negotiated_cipher_suite().unwrap().tls13().unwrap(),
            &WITHOUT_COPY
        ));

        let (bytes, mut sent) = ((0..=250).cycle().take(40_000).collect::<Vec<u8>>(), Vec::new());
        for len in [1, 15, 16, 16_383, 16_384, 16_385, 40_000] {
            let (head, body) = bytes[..len].split_at(len / 100);
            assert_eq!(server.write_vectored(&[IoSlice::new(head), IoSlice::new(body)]).await.unwrap(), len);
            sent.extend_from_slice(&bytes[..len]);
            server.get_mut().1.refresh_traffic_keys().unwrap();
        }
        server.shutdown().await.unwrap();
        let mut received = Vec::new();
        client.read_to_end(&mut received).await.unwrap();
        assert!(received == sent);
    }
}

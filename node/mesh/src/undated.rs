//! Checks certificates of nodes, but not their dates, nor who signed those of
//! known keys.
//!
//! The address book decides by number and key which nodes may connect. If an
//! expired certificate kept a node out, a site that was off for a year could
//! never start again: its nodes need each other to renew their certificates.
//! The same holds for a node that was off while the authority of the site was
//! changed.

use std::sync::{Arc, Weak};
use std::time::Duration;

use rustls::client::WebPkiServerVerifier;
use rustls::client::danger::{HandshakeSignatureValid, ServerCertVerified, ServerCertVerifier};
use rustls::pki_types::{CertificateDer, ServerName, UnixTime};
use rustls::server::danger::{ClientCertVerified, ClientCertVerifier};
use rustls::{DigitallySignedStruct, DistinguishedName, Error, SignatureScheme};

use crate::book::AddressBook;
use crate::identity::{NodeCertificate, Validity, dns_name};

/// Has another verifier check each certificate as if it were within its dates,
/// unless the address book knows the node by this key.
#[derive(Debug)]
pub(crate) struct Undated<V: ?Sized> {
    pub(crate) verifier: Arc<V>,
    /// It does not keep the book: the book has the connections, which have this.
    pub(crate) book: Weak<AddressBook>,
    /// Whether a server may be another node than the one that was dialled. The dialler then refuses it
    /// after the handshake, and so learns which node has that address now.
    pub(crate) accepts_any_name: bool,
}

impl<V: ?Sized> Undated<V> {
    fn is_known(&self, cert: &CertificateDer<'_>) -> bool {
        let certificate = NodeCertificate::read(cert).ok();
        let (Some(certificate), Some(book)) = (certificate, self.book.upgrade()) else { return false };
        book.knows(certificate.name.node, certificate.key)
    }
}

fn own_name(cert: &CertificateDer<'_>) -> Option<ServerName<'static>> {
    let name = NodeCertificate::read(cert).ok()?.name;
    ServerName::try_from(dns_name(name.site, name.node)).ok()
}

/// The moment nearest to now at which the certificate is valid.
pub(crate) fn valid_moment(cert: &CertificateDer<'_>, now: UnixTime) -> UnixTime {
    let clamp = |validity: Validity| {
        // The dates are whole seconds.
        let seconds = now.as_secs().min(validity.until_ms / 1000).max(validity.from_ms / 1000);
        UnixTime::since_unix_epoch(Duration::from_secs(seconds))
    };
    Validity::read(cert).map_or(now, clamp)
}

impl ServerCertVerifier for Undated<WebPkiServerVerifier> {
    fn verify_server_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        server_name: &ServerName<'_>,
        ocsp_response: &[u8],
        now: UnixTime,
    ) -> Result<ServerCertVerified, Error> {
        if self.is_known(end_entity) {
            return Ok(ServerCertVerified::assertion());
        }
        let now = valid_moment(end_entity, now);
        let own_name = own_name(end_entity).filter(|_| self.accepts_any_name);
        let name = own_name.as_ref().unwrap_or(server_name);
        self.verifier.verify_server_cert(end_entity, intermediates, name, ocsp_response, now)
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}

impl ClientCertVerifier for Undated<dyn ClientCertVerifier> {
    fn client_auth_mandatory(&self) -> bool {
        self.verifier.client_auth_mandatory()
    }

    fn root_hint_subjects(&self) -> &[DistinguishedName] {
        self.verifier.root_hint_subjects()
    }

    fn verify_client_cert(
        &self,
        end_entity: &CertificateDer<'_>,
        intermediates: &[CertificateDer<'_>],
        now: UnixTime,
    ) -> Result<ClientCertVerified, Error> {
        if self.is_known(end_entity) {
            return Ok(ClientCertVerified::assertion());
        }
        self.verifier.verify_client_cert(end_entity, intermediates, valid_moment(end_entity, now))
    }

    fn verify_tls12_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls12_signature(message, cert, dss)
    }

    fn verify_tls13_signature(
        &self,
        message: &[u8],
        cert: &CertificateDer<'_>,
        dss: &DigitallySignedStruct,
    ) -> Result<HandshakeSignatureValid, Error> {
        self.verifier.verify_tls13_signature(message, cert, dss)
    }

    fn supported_verify_schemes(&self) -> Vec<SignatureScheme> {
        self.verifier.supported_verify_schemes()
    }
}

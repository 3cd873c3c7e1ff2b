//! The site's certificate authority, and the certificates that name its nodes.
//!
//! Keys are ECDSA P-256. ring draws them from the system's randomness and
//! cannot use another source.

mod certificate;

use std::time::Duration;

use mucura_types::{NodeId, PublicKeyHash, SiteId};
use rcgen::string::Ia5String;
use rcgen::{
    BasicConstraints, CertificateParams, CertificateSigningRequestParams, DnType, ExtendedKeyUsagePurpose,
    IsCa, Issuer, KeyPair, KeyUsagePurpose, PublicKeyData, SanType, SerialNumber,
};
use ring::digest;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

pub use certificate::{NodeCertificate, Validity};

use crate::error::IdentityError;

/// Certificates are valid from this long before they are made, because the
/// clocks of nodes differ.
const BACKDATE_MS: u64 = 3_600_000;
/// The CA is valid for twenty years, as nobody may think of replacing it.
const CA_LIFE: Duration = Duration::from_secs(20 * 365 * 86_400);

/// The site's certificate authority. Anybody who has its key can pose as any
/// node.
#[derive(Clone)]
pub struct SiteCa {
    /// The certificate in PEM.
    pub cert_pem: String,
    /// The private key in PEM (PKCS #8).
    pub key_pem: String,
}

impl SiteCa {
    /// Reads the certificate and the key from one text, in this order.
    ///
    /// # Errors
    /// [`IdentityError::Malformed`].
    pub fn parse(pem: &str) -> Result<Self, IdentityError> {
        let (cert, key) = pem.split_at(pem.rfind("-----BEGIN").unwrap_or(0));
        read_cert(cert, "CA certificate")?;
        KeyPair::from_pem(key).map_err(|e| malformed("CA key", e))?;
        Ok(Self { cert_pem: cert.to_owned(), key_pem: key.to_owned() })
    }
}

/// The certificate and key of a node, and the CA against which it checks its
/// peers.
#[derive(Clone, PartialEq, Eq)]
pub struct NodeIdentity {
    /// The certificate of the site's CA in PEM.
    pub ca_cert_pem: String,
    /// The node's certificate in PEM.
    pub cert_pem: String,
    /// The node's private key in PEM (PKCS #8).
    pub key_pem: String,
}

/// A new key and the request to certify it.
pub struct KeyRequest {
    /// The private key in PEM (PKCS #8). It never leaves the machine that made
    /// it.
    pub key_pem: String,
    /// The signing request in PEM, signed with the key to prove its possession.
    pub csr_pem: String,
}

/// The site and node that a certificate names.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeName {
    pub site: SiteId,
    pub node: NodeId,
}

/// Creates the CA of a site.
///
/// # Errors
/// [`IdentityError::Crypto`]: no key could be made.
pub fn make_ca(site: SiteId, now_ms: u64) -> Result<SiteCa, IdentityError> {
    let key = new_key()?;
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name(format!("Mucura site {site} CA"));
    params.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    params.key_usages = vec![KeyUsagePurpose::KeyCertSign, KeyUsagePurpose::CrlSign];
    set_life(&mut params, now_ms, CA_LIFE);
    params.serial_number = Some(serial(&key, now_ms));
    let cert = params.self_signed(&key).map_err(|e| crypto("sign the CA certificate", e))?;
    Ok(SiteCa { cert_pem: cert.pem(), key_pem: key.serialize_pem() })
}

/// Creates a key for a node and certifies it for `life` from now.
///
/// # Errors
/// [`IdentityError`]: the CA cannot be read, or no key could be made.
pub fn issue(
    ca: &SiteCa,
    site: SiteId,
    node: NodeId,
    now_ms: u64,
    life: Duration,
) -> Result<NodeIdentity, IdentityError> {
    let key = new_key()?;
    let cert_pem = certify(ca, &key, NodeName { site, node }, now_ms, life)?;
    Ok(NodeIdentity { ca_cert_pem: ca.cert_pem.clone(), cert_pem, key_pem: key.serialize_pem() })
}

/// Certifies the key of a node anew, for `life` from now. The key stays the same,
/// because the other nodes know the node by it.
///
/// # Errors
/// [`IdentityError`]: the CA or the node's key and certificate cannot be read.
pub fn renew(
    ca: &SiteCa,
    identity: &NodeIdentity,
    now_ms: u64,
    life: Duration,
) -> Result<NodeIdentity, IdentityError> {
    let key = KeyPair::from_pem(&identity.key_pem).map_err(|e| malformed("private key", e))?;
    let cert_pem = certify(ca, &key, identity.name()?, now_ms, life)?;
    Ok(NodeIdentity { ca_cert_pem: ca.cert_pem.clone(), cert_pem, key_pem: identity.key_pem.clone() })
}

/// Creates a key and a request to certify it, for joining.
///
/// # Errors
/// [`IdentityError::Crypto`]: no key could be made.
pub fn request() -> Result<KeyRequest, IdentityError> {
    let key = new_key()?;
    Ok(KeyRequest { key_pem: key.serialize_pem(), csr_pem: signing_request(&key)? })
}

/// Creates a request to certify the key of a node anew.
///
/// # Errors
/// [`IdentityError::Malformed`]: the node's key cannot be read.
pub fn request_renewal(identity: &NodeIdentity) -> Result<String, IdentityError> {
    signing_request(&KeyPair::from_pem(&identity.key_pem).map_err(|e| malformed("private key", e))?)
}

fn signing_request(key: &KeyPair) -> Result<String, IdentityError> {
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name("Mucura node".to_owned());
    let csr = params.serialize_request(key).map_err(|e| crypto("sign the request", e))?;
    csr.pem().map_err(|e| crypto("sign the request", e))
}

/// The hash of the key in a signing request.
///
/// # Errors
/// [`IdentityError::Malformed`]: the request is not one, or is not signed by its
/// own key.
pub fn requested_key(csr_pem: &str) -> Result<PublicKeyHash, IdentityError> {
    let csr =
        CertificateSigningRequestParams::from_pem(csr_pem).map_err(|e| malformed("signing request", e))?;
    Ok(PublicKeyHash(sha256(&csr.public_key.subject_public_key_info())))
}

/// Certifies the key of a signing request for `life` from now. Names in the
/// request are ignored: the signer decides which node it is for.
///
/// # Errors
/// [`IdentityError::Malformed`]: the request is not one, or is not signed by
/// its own key; else as [`issue`].
pub fn sign_request(
    ca: &SiteCa,
    csr_pem: &str,
    site: SiteId,
    node: NodeId,
    now_ms: u64,
    life: Duration,
) -> Result<String, IdentityError> {
    let csr =
        CertificateSigningRequestParams::from_pem(csr_pem).map_err(|e| malformed("signing request", e))?;
    certify(ca, &csr.public_key, NodeName { site, node }, now_ms, life)
}

/// The SHA-256 of a CA certificate, by which a joining machine recognises the
/// site.
///
/// # Errors
/// [`IdentityError::Malformed`].
pub fn fingerprint(ca_cert_pem: &str) -> Result<[u8; 32], IdentityError> {
    Ok(fingerprint_der(&read_cert(ca_cert_pem, "CA certificate")?))
}

pub(crate) fn fingerprint_der(cert: &[u8]) -> [u8; 32] {
    sha256(cert)
}

fn sha256(data: &[u8]) -> [u8; 32] {
    let mut bytes = [0; 32];
    bytes.copy_from_slice(digest::digest(&digest::SHA256, data).as_ref());
    bytes
}

impl NodeIdentity {
    /// Checks that the texts are a CA certificate, a node certificate and a
    /// key.
    ///
    /// # Errors
    /// [`IdentityError::Malformed`].
    pub fn parse(ca_cert_pem: &str, cert_pem: &str, key_pem: &str) -> Result<Self, IdentityError> {
        let identity = Self {
            ca_cert_pem: ca_cert_pem.to_owned(),
            cert_pem: cert_pem.to_owned(),
            key_pem: key_pem.to_owned(),
        };
        identity.ca_cert()?;
        identity.key()?;
        identity.name()?;
        Ok(identity)
    }

    /// The node that the certificate names.
    ///
    /// # Errors
    /// [`IdentityError::Malformed`].
    pub fn name(&self) -> Result<NodeName, IdentityError> {
        Ok(self.certificate()?.name)
    }

    /// What the certificate says.
    ///
    /// # Errors
    /// [`IdentityError::Malformed`].
    pub fn certificate(&self) -> Result<NodeCertificate, IdentityError> {
        NodeCertificate::parse(&self.cert_pem)
    }

    pub(crate) fn ca_cert(&self) -> Result<CertificateDer<'static>, IdentityError> {
        read_cert(&self.ca_cert_pem, "CA certificate")
    }

    pub(crate) fn cert(&self) -> Result<CertificateDer<'static>, IdentityError> {
        read_cert(&self.cert_pem, "certificate")
    }

    pub(crate) fn key(&self) -> Result<PrivateKeyDer<'static>, IdentityError> {
        PrivateKeyDer::from_pem_slice(self.key_pem.as_bytes()).map_err(|e| malformed("private key", e))
    }
}

/// The DNS name that TLS checks when this node is dialled.
pub(crate) fn dns_name(site: SiteId, node: NodeId) -> String {
    format!("node-{node}.site-{site}.mucura")
}

fn uri(name: NodeName) -> String {
    format!("mucura://site-{}/node-{}", name.site, name.node)
}

fn certify(
    ca: &SiteCa,
    key: &impl PublicKeyData,
    name: NodeName,
    now_ms: u64,
    life: Duration,
) -> Result<String, IdentityError> {
    let ca_key = KeyPair::from_pem(&ca.key_pem).map_err(|e| malformed("CA key", e))?;
    let issuer =
        Issuer::from_ca_cert_pem(&ca.cert_pem, ca_key).map_err(|e| malformed("CA certificate", e))?;
    let text = |text: String| Ia5String::try_from(text).map_err(|e| crypto("name the node", e));
    let mut params = CertificateParams::default();
    params.distinguished_name = common_name(format!("Mucura site {} node {}", name.site, name.node));
    params.subject_alt_names =
        vec![SanType::URI(text(uri(name))?), SanType::DnsName(text(dns_name(name.site, name.node))?)];
    params.key_usages = vec![KeyUsagePurpose::DigitalSignature];
    params.extended_key_usages =
        vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    params.use_authority_key_identifier_extension = true;
    params.serial_number = Some(serial(key, now_ms));
    set_life(&mut params, now_ms, life);
    let cert = params.signed_by(key, &issuer).map_err(|e| crypto("sign the certificate", e))?;
    Ok(cert.pem())
}

fn new_key() -> Result<KeyPair, IdentityError> {
    KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).map_err(|e| crypto("generate a key", e))
}

fn common_name(name: String) -> rcgen::DistinguishedName {
    let mut dn = rcgen::DistinguishedName::new();
    dn.push(DnType::CommonName, name);
    dn
}

fn set_life(params: &mut CertificateParams, now_ms: u64, life: Duration) {
    let epoch = rcgen::date_time_ymd(1970, 1, 1);
    let now = Duration::from_millis(now_ms);
    params.not_before = epoch + now.saturating_sub(Duration::from_millis(BACKDATE_MS));
    params.not_after = epoch + (now + life);
}

/// A serial number that differs with key and time, so that a renewed
/// certificate gets a new one.
fn serial(key: &impl PublicKeyData, now_ms: u64) -> SerialNumber {
    let mut hash = digest::Context::new(&digest::SHA256);
    hash.update(key.der_bytes());
    hash.update(&now_ms.to_be_bytes());
    let mut bytes = hash.finish().as_ref()[..16].to_vec();
    // X.509 wants a positive number; the second bit keeps its length constant.
    bytes[0] = bytes[0] & 0x7f | 0x40;
    SerialNumber::from(bytes)
}

pub(crate) fn read_cert(pem: &str, what: &'static str) -> Result<CertificateDer<'static>, IdentityError> {
    CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|e| malformed(what, e))
}

fn malformed(what: &'static str, reason: impl std::fmt::Display) -> IdentityError {
    IdentityError::Malformed { what, reason: reason.to_string() }
}

pub(crate) fn crypto(what: &'static str, reason: impl std::fmt::Display) -> IdentityError {
    IdentityError::Crypto { what, reason: reason.to_string() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    const NOW: u64 = 1_790_000_000_000;
    const DAY: Duration = Duration::from_secs(86_400);

    #[test]
    fn a_node_certificate_names_its_node_and_renews_at_two_thirds() {
        let ca = make_ca(SiteId(7), NOW).unwrap();
        let identity = issue(&ca, SiteId(7), NodeId(3), NOW, 30 * DAY).unwrap();
        assert_eq!(identity.name().unwrap(), NodeName { site: SiteId(7), node: NodeId(3) });
        let validity = identity.certificate().unwrap().validity;
        let two_thirds = 20 * 86_400_000 - BACKDATE_MS / 3;
        let due = |now_ms| u64::try_from(validity.renewal_in(now_ms).as_millis()).unwrap();
        assert!(due(NOW).abs_diff(two_thirds) < 3000, "{}", due(NOW));
        assert_eq!(due(NOW + 21 * 86_400_000), 0, "late in its life");
        assert_eq!(due(NOW + 31 * 86_400_000), 0, "expired");
        assert_eq!(due(NOW - 2 * BACKDATE_MS), 0, "not valid yet");
        let again =
            NodeIdentity::parse(&identity.ca_cert_pem, &identity.cert_pem, &identity.key_pem).unwrap();
        assert!(again == identity);
        assert!(NodeIdentity::parse(&identity.ca_cert_pem, &identity.key_pem, &identity.cert_pem).is_err());
    }

    #[test]
    fn a_signed_request_names_the_node_the_signer_chose() {
        let ca = make_ca(SiteId(7), NOW).unwrap();
        let request = request().unwrap();
        let cert_pem = sign_request(&ca, &request.csr_pem, SiteId(7), NodeId(9), NOW, DAY).unwrap();
        let identity = NodeIdentity::parse(&ca.cert_pem, &cert_pem, &request.key_pem).unwrap();
        let key = identity.certificate().unwrap().key;
        assert_eq!(requested_key(&request.csr_pem).unwrap(), key);
        assert_eq!(requested_key(&request_renewal(&identity).unwrap()).unwrap(), key);
        assert_eq!(identity.name().unwrap().node, NodeId(9));
        // A CA certificate names no node.
        assert!(NodeCertificate::read(&identity.ca_cert().unwrap()).is_err());
        assert!(sign_request(&ca, &ca.cert_pem, SiteId(7), NodeId(9), NOW, DAY).is_err());
    }

    #[test]
    fn a_renewed_certificate_keeps_name_and_key() {
        let ca = make_ca(SiteId(7), NOW).unwrap();
        let first = issue(&ca, SiteId(7), NodeId(3), NOW, DAY).unwrap();
        let second = renew(&ca, &first, NOW + 400 * 86_400_000, DAY).unwrap();
        let (before, after) = (first.certificate().unwrap(), second.certificate().unwrap());
        assert_eq!((before.name, before.key), (after.name, after.key));
        assert!(!before.validity.contains(after.validity.until_ms - 1000));
        assert_ne!(after.key, issue(&ca, SiteId(7), NodeId(3), NOW, DAY).unwrap().certificate().unwrap().key);
    }

    #[test]
    fn names_have_one_spelling() {
        let name = NodeName { site: SiteId(1), node: NodeId(3) };
        assert_eq!(uri(name), "mucura://site-1/node-3");
        assert_eq!(certificate::parse_uri("mucura://site-1/node-3"), Some(name));
        for bad in
            ["mucura://site-01/node-3", "mucura://site-1/node-+3", "mucura://site-1/node-3/", "site-1/node-3"]
        {
            assert_eq!(certificate::parse_uri(bad), None, "{bad}");
        }
    }

    proptest! {
        #[test]
        fn no_bytes_make_the_certificate_reader_panic(bytes: Vec<u8>, cut in 0usize..900, flip in 0usize..900) {
            drop(NodeCertificate::read(&bytes));
            let mut cert = CERT.with(|cert| cert.to_vec());
            cert.truncate(cut);
            if let Some(byte) = cert.get_mut(flip) {
                *byte ^= 0x55;
            }
            drop(NodeCertificate::read(&cert));
        }
    }

    thread_local! {
        static CERT: CertificateDer<'static> = {
            let ca = make_ca(SiteId(7), NOW).unwrap();
            issue(&ca, SiteId(7), NodeId(3), NOW, DAY).unwrap().cert().unwrap()
        };
    }
}

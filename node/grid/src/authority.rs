//! One CA of the trust directory, with its signing policy and its revocation list.

use std::collections::BTreeSet;

use rustls_pki_types::pem::PemObject as _;
use rustls_pki_types::{CertificateDer, CertificateRevocationListDer};
use x509_parser::oid_registry::OID_PKCS1_SHA1WITHRSA;
use x509_parser::prelude::{CertificateRevocationList, FromDer as _, X509Certificate};

use crate::certificate::{Signed, parse, to_ms};
use crate::name::one_line;
use crate::signing_policy::SigningPolicy;

#[derive(Clone, Debug)]
pub(crate) struct Authority {
    pub(crate) der: CertificateDer<'static>,
    pub(crate) subject: String,
    pub(crate) subject_der: Vec<u8>,
    pub(crate) is_root: bool,
    pub(crate) policy: SigningPolicy,
    /// The serial numbers of the certificates that it has revoked.
    pub(crate) revoked: BTreeSet<Vec<u8>>,
    /// When its CRL expires; `None` if it has no CRL.
    pub(crate) crl_expires_ms: Option<u64>,
    pub(crate) has_sha1_crl: bool,
}

impl Authority {
    /// Reads a CA from the texts of its files. An error says why the CA cannot be trusted.
    pub(crate) fn read(pem: &str, policies: &[String], crls: &BTreeSet<&[u8]>) -> Result<Self, &'static str> {
        let not_x509 = "it is not a certificate in PEM";
        let der = CertificateDer::from_pem_slice(pem.as_bytes()).map_err(|_| not_x509)?;
        let certificate = parse(&der).map_err(|_| not_x509)?;
        let subject = one_line(certificate.subject());
        let policy = policies.iter().find_map(|text| SigningPolicy::parse(text, &subject));
        let policy = policy.ok_or("it has no .signing_policy file with rules for it")?;
        let (mut revoked, mut crl_expires_ms, mut has_sha1_crl) = (BTreeSet::new(), None, false);
        for file in crls {
            let list = CertificateRevocationListDer::from_pem_slice(text_of(file).as_bytes());
            let list = list.as_deref().unwrap_or(file);
            let (_, crl) = CertificateRevocationList::from_der(list).map_err(|_| "its CRL is corrupt")?;
            let is_sha1 = is_signed_with_sha1(&crl, &certificate);
            has_sha1_crl |= is_sha1;
            if is_sha1 || Signed::parse(list).is_some_and(|signed| signed.is_signed_by(&certificate)) {
                revoked.extend(crl.iter_revoked_certificates().map(|entry| entry.raw_serial().to_vec()));
                crl_expires_ms = crl_expires_ms.max(Some(crl.next_update().map_or(u64::MAX, to_ms)));
            }
        }
        if !crls.is_empty() && crl_expires_ms.is_none() {
            return Err("the signature of its CRL is wrong, or uses SHA-1 although its certificate does not");
        }
        let subject_der = certificate.subject().as_raw().to_vec();
        let is_root = subject_der == certificate.issuer().as_raw();
        Ok(Self {
            der: der.clone(),
            subject,
            subject_der,
            is_root,
            policy,
            revoked,
            crl_expires_ms,
            has_sha1_crl,
        })
    }
}

/// Older CAs of the IGTF use SHA-1 for their own certificate, and some also for their CRL. No other CA may use it.
fn is_signed_with_sha1(crl: &CertificateRevocationList<'_>, ca: &X509Certificate<'_>) -> bool {
    [&crl.signature_algorithm, &ca.signature_algorithm]
        .iter()
        .all(|used| used.algorithm == OID_PKCS1_SHA1WITHRSA)
        && crl.verify_signature(ca.public_key()).is_ok()
}

/// Decodes a file as an editor may have saved it, and trims its lines.
pub(crate) fn text_of(file: &[u8]) -> String {
    let text =
        mucura_types::text::decode(file).unwrap_or_else(|_| String::from_utf8_lossy(file).into_owned());
    text.lines().flat_map(|line| [line.trim(), "\n"]).collect()
}

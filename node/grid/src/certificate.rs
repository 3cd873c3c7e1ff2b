//! Parses certificates, and verifies what they have signed.

use x509_parser::prelude::{ASN1Time, FromDer as _, X509Certificate};

use crate::der::{BIT_STRING, Element, Reader, SEQUENCE};
use crate::error::ChainError;

/// How far the clock of the machine that created a proxy or attributes may be ahead.
pub(crate) const SKEW_S: i64 = 300;

pub(crate) fn parse(der: &[u8]) -> Result<X509Certificate<'_>, ChainError> {
    match X509Certificate::from_der(der) {
        Ok(([], certificate)) => Ok(certificate),
        _ => Err(ChainError::Malformed),
    }
}

/// The SubjectPublicKeyInfo of a certificate. Unlike the parser of rustls, this accepts proxies.
pub fn public_key(certificate: &[u8]) -> Option<&[u8]> {
    Some(parse(certificate).ok()?.tbs_certificate.subject_pki.raw)
}

pub(crate) fn to_ms(time: ASN1Time) -> u64 {
    u64::try_from(time.timestamp()).unwrap_or(0).saturating_mul(1000)
}

pub(crate) fn to_s(ms: u64) -> i64 {
    i64::try_from(ms / 1000).unwrap_or(i64::MAX)
}

/// The outer structure of certificates, CRLs and attribute certificates.
pub(crate) struct Signed<'a> {
    pub(crate) body: Element<'a>,
    pub(crate) algorithm: &'a [u8],
    signature: &'a [u8],
}

impl<'a> Signed<'a> {
    pub(crate) fn parse(der: &'a [u8]) -> Option<Self> {
        let mut fields = Reader(der).enter(SEQUENCE)?;
        let (body, algorithm) = (fields.take(SEQUENCE)?, fields.take(SEQUENCE)?.content);
        let signature = fields.take(BIT_STRING)?.content.strip_prefix(&[0])?;
        fields.is_empty().then_some(Self { body, algorithm, signature })
    }

    /// Verifies the signature with the algorithms of TLS, which exclude SHA-1 and RSA keys under 2,048 bits.
    pub(crate) fn is_signed_by(&self, signer: &X509Certificate<'_>) -> bool {
        let split = || {
            let mut fields = Reader(signer.public_key().raw).enter(SEQUENCE)?;
            Some((fields.take(SEQUENCE)?.content, fields.take(BIT_STRING)?.content.strip_prefix(&[0])?))
        };
        let Some((key_algorithm, key)) = split() else { return false };
        webpki::ALL_VERIFICATION_ALGS.iter().any(|algorithm| {
            algorithm.signature_alg_id().as_ref() == self.algorithm
                && algorithm.public_key_alg_id().as_ref() == key_algorithm
                && algorithm.verify_signature(key, self.body.encoded, self.signature).is_ok()
        })
    }
}

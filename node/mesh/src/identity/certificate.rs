//! Reads what the certificate of a node says.

use std::time::Duration;

use mucura_types::PublicKeyHash;
use x509_parser::prelude::{FromDer, GeneralName, X509Certificate};

use super::{NodeName, malformed, read_cert, sha256, uri};
use crate::error::IdentityError;

/// What the certificate of a node says. Who signed it is not checked here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NodeCertificate {
    pub name: NodeName,
    pub key: PublicKeyHash,
    pub validity: Validity,
}

/// The first and the last moment at which a certificate is valid, in Unix
/// milliseconds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Validity {
    pub from_ms: u64,
    pub until_ms: u64,
}

impl NodeCertificate {
    /// Reads a certificate in PEM.
    ///
    /// # Errors
    /// As [`NodeCertificate::read`].
    pub fn parse(pem: &str) -> Result<Self, IdentityError> {
        Self::read(&read_cert(pem, "certificate")?)
    }

    /// Reads a certificate in DER.
    ///
    /// # Errors
    /// [`IdentityError::Malformed`]: it names no node, or several.
    pub fn read(der: &[u8]) -> Result<Self, IdentityError> {
        let (_, cert) = X509Certificate::from_der(der).map_err(|e| malformed("certificate", e))?;
        Ok(Self {
            name: node_name(&cert)?,
            key: PublicKeyHash(sha256(cert.public_key().raw)),
            validity: Validity::of(&cert),
        })
    }
}

impl Validity {
    /// Reads the dates of a certificate in DER; none if it cannot be read.
    pub fn read(der: &[u8]) -> Option<Self> {
        X509Certificate::from_der(der).ok().map(|(_, cert)| Self::of(&cert))
    }

    fn of(cert: &X509Certificate<'_>) -> Self {
        let ms = |seconds: i64| u64::try_from(seconds).unwrap_or(0).saturating_mul(1000);
        Self {
            from_ms: ms(cert.validity().not_before.timestamp()),
            until_ms: ms(cert.validity().not_after.timestamp()),
        }
    }

    pub fn contains(self, now_ms: u64) -> bool {
        (self.from_ms..=self.until_ms).contains(&now_ms)
    }

    /// The time until the certificate should be renewed: at two thirds of its
    /// life, or at once if it is not valid now. One that is not valid yet was
    /// issued while a clock was wrong.
    pub fn renewal_in(self, now_ms: u64) -> Duration {
        let at_ms = self.from_ms + self.until_ms.saturating_sub(self.from_ms) / 3 * 2;
        match self.contains(now_ms) {
            true => Duration::from_millis(at_ms.saturating_sub(now_ms)),
            false => Duration::ZERO,
        }
    }
}

fn node_name(cert: &X509Certificate<'_>) -> Result<NodeName, IdentityError> {
    let names = cert.subject_alternative_name().map_err(|e| malformed("certificate", e))?;
    let mut uris = names.iter().flat_map(|names| &names.value.general_names).filter_map(|name| match name {
        GeneralName::URI(uri) => Some(*uri),
        _ => None,
    });
    match (uris.next(), uris.next()) {
        (Some(uri), None) => {
            parse_uri(uri).ok_or_else(|| malformed("certificate", format!("its name is {uri:?}")))
        }
        _ => Err(malformed("certificate", "it does not name exactly one node")),
    }
}

pub(super) fn parse_uri(text: &str) -> Option<NodeName> {
    let (site, node) = text.strip_prefix("mucura://site-")?.split_once("/node-")?;
    let name = NodeName { site: site.parse().ok()?, node: node.parse().ok()? };
    // Each node has one spelling, so refuse leading zeros and signs.
    (uri(name) == text).then_some(name)
}

//! The certificate authorities of other sites.

use std::collections::BTreeMap;

use mucura_types::SiteId;
use rustls::RootCertStore;
use rustls::client::verify_server_cert_signed_by_trust_anchor;
use rustls::pki_types::{CertificateDer, UnixTime};
use rustls::server::ParsedCertificate;

use crate::error::IdentityError;
use crate::identity::{crypto, read_cert};
use crate::undated::valid_moment;

/// The authorities that each other site may certify its nodes with: two while one is replaced.
#[derive(Default)]
pub(crate) struct Authorities(BTreeMap<SiteId, Vec<CertificateDer<'static>>>);

impl Authorities {
    /// Reads certificates in PEM.
    pub(crate) fn parse(sites: &BTreeMap<SiteId, Vec<String>>) -> Result<Self, IdentityError> {
        let mut all = BTreeMap::new();
        for (site, pems) in sites {
            let certs: Result<_, _> = pems.iter().map(|pem| read_cert(pem, "CA certificate")).collect();
            all.insert(*site, certs?);
        }
        Ok(Self(all))
    }

    pub(crate) fn all(&self) -> impl Iterator<Item = &CertificateDer<'static>> {
        self.0.values().flatten()
    }

    pub(crate) fn has(&self, site: SiteId) -> bool {
        self.0.contains_key(&site)
    }

    /// Whether an authority of this very site signed a certificate. Any other that this node trusts could else pose as
    /// the site. The dates are not checked.
    pub(crate) fn signed(&self, site: SiteId, cert: &CertificateDer<'_>) -> Result<bool, IdentityError> {
        let mut roots = RootCertStore::empty();
        for authority in self.0.get(&site).into_iter().flatten() {
            roots.add(authority.clone()).map_err(|e| crypto("read a CA certificate", e))?;
        }
        if roots.is_empty() {
            return Ok(false);
        }
        let algorithms = mucura_runtime::tls_provider().signature_verification_algorithms.all;
        let moment = valid_moment(cert, UnixTime::since_unix_epoch(std::time::Duration::ZERO));
        let cert = ParsedCertificate::try_from(cert).map_err(|e| crypto("read a certificate", e))?;
        Ok(verify_server_cert_signed_by_trust_anchor(&cert, &roots, &[], moment, algorithms).is_ok())
    }
}

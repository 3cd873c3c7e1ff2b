//! Finds out whom a certificate chain identifies.

use webpki::KeyUsage;

use crate::certificate::to_ms;
use crate::error::{ChainError, VomsError};
use crate::name::one_line;
use crate::proxy::{Delegation, extension};
use crate::trust::Trust;
use crate::voms::{self, AttributeCertificate};

/// The person or robot behind a valid chain.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Holder {
    /// The subject of the certificate that a CA has issued, without the parts that proxies add.
    pub subject: String,
    pub common_name: Option<String>,
    /// Whether a proxy of the chain is limited, as those of jobs often are.
    pub is_limited: bool,
    /// When the first of the certificates and the accepted attributes expires.
    pub expires_ms: u64,
    pub memberships: Vec<VoAttributes>,
    /// Why some attributes were not accepted.
    pub voms_error: Option<VomsError>,
}

/// What the VOMS server of a VO asserts about the holder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct VoAttributes {
    pub vo: String,
    /// Groups and roles, such as `/juno/Role=production`, without the parts whose value is `NULL`.
    pub fqans: Vec<String>,
}

impl Trust {
    /// Verifies a chain in DER, in the order of TLS. `hosts` are the host names of this site.
    pub fn verify(&self, chain: &[Vec<u8>], hosts: &[String], now_ms: u64) -> Result<Holder, ChainError> {
        let Delegation { proxies, owner, owner_der, is_limited } = Delegation::verify(chain, now_ms)?;
        self.verify_issued(owner_der, KeyUsage::client_auth(), now_ms)?;
        let ends = proxies.iter().map(|proxy| proxy.validity().not_after);
        let common_names = owner.subject().iter_common_name().filter_map(|name| name.as_str().ok());
        let mut holder = Holder {
            subject: one_line(owner.subject()),
            common_name: common_names.last().map(str::to_owned),
            is_limited,
            expires_ms: to_ms(ends.fold(owner.validity().not_after, Ord::min)),
            memberships: Vec::new(),
            voms_error: None,
        };
        // Only the newest proxy with attributes counts, so that a new proxy can drop a role.
        let Some(attributes) = proxies.iter().find_map(|proxy| extension(proxy, voms::EXTENSION)) else {
            return Ok(holder);
        };
        for parsed in AttributeCertificate::parse_all(attributes) {
            match parsed.and_then(|parsed| parsed.verify(self, &owner, hosts, now_ms)) {
                Ok((membership, expires_ms)) => {
                    holder.memberships.push(membership);
                    holder.expires_ms = holder.expires_ms.min(expires_ms);
                }
                Err(error) => holder.voms_error = Some(error),
            }
        }
        Ok(holder)
    }
}

//! Verifies RFC 3820 proxies, from the certificate that a client presents up to the one that a CA has issued.

use std::collections::BTreeSet;

use x509_parser::prelude::X509Certificate;

use crate::certificate::{SKEW_S, Signed, parse, to_s};
use crate::der::{INTEGER, OID, Reader, SEQUENCE, SET};
use crate::error::ChainError::{self, Proxy};

const PROXIES_MAX: usize = 10;

const PROXY_CERT_INFO: &str = "1.3.6.1.5.5.7.1.14";
/// `proxyCertInfo`, key usage, extended key usage and basic constraints.
const MAY_BE_CRITICAL: [&str; 4] = [PROXY_CERT_INFO, "2.5.29.15", "2.5.29.37", "2.5.29.19"];
/// The alternative names of subject and issuer.
const ALTERNATIVE_NAMES: [&str; 2] = ["2.5.29.17", "2.5.29.18"];
/// The policy language 1.3.6.1.5.5.7.21.1.
const INHERIT_ALL: &[u8] = &[0x2b, 6, 1, 5, 5, 7, 21, 1];
/// The policy language 1.3.6.1.4.1.3536.1.1.1.9.
const LIMITED: &[u8] = &[0x2b, 6, 1, 4, 1, 0x9b, 0x50, 1, 1, 1, 9];
const COMMON_NAME: &[u8] = &[0x55, 4, 3];

/// A chain whose proxies are valid. Nothing is known yet about the CA of `owner`.
pub(crate) struct Delegation<'a> {
    /// The proxy that the client presented comes first.
    pub(crate) proxies: Vec<X509Certificate<'a>>,
    pub(crate) owner: X509Certificate<'a>,
    pub(crate) owner_der: &'a [u8],
    pub(crate) is_limited: bool,
}

impl<'a> Delegation<'a> {
    pub(crate) fn verify(chain: &'a [Vec<u8>], now_ms: u64) -> Result<Self, ChainError> {
        let mut rest = chain.iter();
        let mut next = || rest.next().ok_or(ChainError::Incomplete).and_then(|der| Ok((parse(der)?, der)));
        let (mut proxies, mut is_limited) = (Vec::new(), false);
        let (mut current, mut der) = next()?;
        while let Some(info) = extension(&current, PROXY_CERT_INFO) {
            if proxies.len() == PROXIES_MAX {
                return Err(Proxy("the chain has more than 10 proxies"));
            }
            let (signer, signer_der) = next()?;
            is_limited |= check_info(info, proxies.len())?;
            check_extensions(&current)?;
            check_signer(&current, der, &signer)?;
            check_dates(&current, to_s(now_ms))?;
            proxies.push(std::mem::replace(&mut current, signer));
            der = signer_der;
        }
        if extends(&current, current.issuer().as_raw()) && next().is_ok_and(|(signer, _)| !signer.is_ca()) {
            return Err(Proxy("it is not an RFC 3820 proxy; create it with the option -rfc"));
        }
        Ok(Self { proxies, owner: current, owner_der: der, is_limited })
    }
}

/// The value of the extension with this object identifier.
pub(crate) fn extension<'a>(certificate: &X509Certificate<'a>, oid: &str) -> Option<&'a [u8]> {
    certificate.extensions().iter().find(|found| found.oid.to_id_string() == oid).map(|found| found.value)
}

/// Checks the `proxyCertInfo` of a proxy with `below` proxies under it. Returns whether it is limited.
fn check_info(info: &[u8], below: usize) -> Result<bool, ChainError> {
    let read = || {
        let mut fields = Reader(info).enter(SEQUENCE)?;
        let below_max = fields.take(INTEGER).map(|number| number.content);
        let mut policy = fields.enter(SEQUENCE)?;
        Some((below_max, policy.take(OID)?.content, policy.is_empty()))
    };
    let (below_max, language, is_plain) = read().ok_or(Proxy("its proxyCertInfo is malformed"))?;
    let allows_more = match below_max {
        None => true,
        Some([] | [0x80..=0xff, ..]) => false,
        Some(digits) => {
            let add =
                |number: usize, digit: &u8| number.saturating_mul(256).saturating_add(usize::from(*digit));
            below <= digits.iter().fold(0, add)
        }
    };
    match language {
        _ if !allows_more => Err(Proxy("the chain is longer than its path length allows")),
        INHERIT_ALL | LIMITED if is_plain => Ok(language == LIMITED),
        _ => Err(Proxy("its policy is neither inherit-all nor limited")),
    }
}

fn check_extensions(proxy: &X509Certificate<'_>) -> Result<(), ChainError> {
    let mut seen = BTreeSet::new();
    for extension in proxy.extensions() {
        let oid = extension.oid.to_id_string();
        if oid == PROXY_CERT_INFO && !extension.critical {
            return Err(Proxy("its proxyCertInfo is not critical"));
        }
        if ALTERNATIVE_NAMES.contains(&oid.as_str()) {
            return Err(Proxy("it has alternative names"));
        }
        if extension.critical && !MAY_BE_CRITICAL.contains(&oid.as_str()) {
            return Err(Proxy("it has an unknown critical extension"));
        }
        if !seen.insert(oid) {
            return Err(Proxy("it repeats an extension"));
        }
    }
    if proxy.is_ca() { Err(Proxy("it claims to be a CA")) } else { Ok(()) }
}

fn check_signer(
    proxy: &X509Certificate<'_>,
    der: &[u8],
    signer: &X509Certificate<'_>,
) -> Result<(), ChainError> {
    if signer.is_ca() {
        return Err(Proxy("it was signed by a CA"));
    }
    if !signer.key_usage().is_ok_and(|usage| usage.is_none_or(|usage| usage.value.digital_signature())) {
        return Err(Proxy("the key usage of its signer does not allow signatures"));
    }
    if proxy.issuer().as_raw() != signer.subject().as_raw() {
        return Err(Proxy("its issuer is not the next certificate of the chain"));
    }
    if !extends(proxy, signer.subject().as_raw()) {
        return Err(Proxy("its subject is not that of its signer with one CN added"));
    }
    if !Signed::parse(der).is_some_and(|signed| signed.is_signed_by(signer)) {
        return Err(Proxy("its signature is wrong, or uses SHA-1 or an RSA key under 2,048 bits"));
    }
    Ok(())
}

/// Whether the subject of the certificate is `name` followed by exactly one common name.
fn extends(certificate: &X509Certificate<'_>, name: &[u8]) -> bool {
    let compare = || {
        let subject = Reader(certificate.subject().as_raw()).take(SEQUENCE)?.content;
        let mut added = Reader(subject.strip_prefix(Reader(name).take(SEQUENCE)?.content)?);
        let mut attributes = added.enter(SET)?;
        let kind = attributes.enter(SEQUENCE)?.take(OID)?.content;
        Some(kind == COMMON_NAME && attributes.is_empty() && added.is_empty())
    };
    compare() == Some(true)
}

fn check_dates(proxy: &X509Certificate<'_>, now_s: i64) -> Result<(), ChainError> {
    if proxy.validity().not_after.timestamp() <= now_s {
        return Err(ChainError::ProxyExpired);
    }
    if proxy.validity().not_before.timestamp() > now_s.saturating_add(SKEW_S) {
        return Err(ChainError::ProxyNotYetValid);
    }
    Ok(())
}

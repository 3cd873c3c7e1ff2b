//! The CAs and the VOMS servers that a site trusts.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use rustls_pki_types::{CertificateDer, TrustAnchor, UnixTime};
use webpki::{EndEntityCert, KeyUsage, anchor_from_trusted_cert};
use x509_parser::prelude::X509Certificate;

use crate::authority::{Authority, text_of};
use crate::certificate::parse;
use crate::error::ChainError;
use crate::name::{normalise_subject, one_line};

/// The contents of the trust directory and of the VOMS directory.
#[derive(Clone, Debug, Default)]
pub struct TrustFiles {
    /// The files for which [`is_trust_file`] holds, by name.
    pub authorities: BTreeMap<String, Vec<u8>>,
    /// The `.lsc` files, by VO and file name.
    pub voms_servers: BTreeMap<(String, String), Vec<u8>>,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum FileKind {
    Certificate,
    Crl,
    SigningPolicy,
}

/// Splits a name such as `1a2b3c4d.r0` into the hash of a subject and the kind of file.
fn split_name(name: &str) -> Option<(&str, FileKind)> {
    let (hash, extension) = name.split_once('.')?;
    let kind = match extension.as_bytes() {
        [b'0'..=b'9'] => FileKind::Certificate,
        [b'r', b'0'..=b'9'] => FileKind::Crl,
        b"signing_policy" => FileKind::SigningPolicy,
        _ => return None,
    };
    (hash.len() == 8 && hash.bytes().all(|byte| byte.is_ascii_hexdigit())).then_some((hash, kind))
}

/// Whether a file of the trust directory is read: `HASH.0`, `HASH.r0` or `HASH.signing_policy`.
pub fn is_trust_file(name: &str) -> bool {
    split_name(name).is_some()
}

/// What a site trusts. The default trusts nobody.
#[derive(Debug, Default)]
pub struct Trust {
    authorities: Vec<Authority>,
    roots: Vec<TrustAnchor<'static>>,
    intermediates: Vec<CertificateDer<'static>>,
    /// The VO, subject and issuer of each VOMS server.
    voms_servers: BTreeSet<(String, String, String)>,
    ignored: Vec<String>,
    /// Whether a CA is disabled while its CRL has expired.
    pub rejects_expired_crls: bool,
}

impl Trust {
    /// Reads the files. A CA with a faulty file is left out, so that it cannot hold up the CRLs of the others.
    pub fn read(files: &TrustFiles) -> Self {
        let mut trust = Self::default();
        // Distributions list each CA under two hashes, and a CRL may be under only one of them.
        let mut names_by_content = BTreeMap::<String, Vec<&str>>::new();
        for (name, content) in &files.authorities {
            if matches!(split_name(name), Some((_, FileKind::Certificate))) {
                names_by_content.entry(text_of(content)).or_default().push(name);
            }
        }
        for (pem, names) in names_by_content {
            if let Err(reason) = trust.add_authority(&pem, &names, files) {
                trust.ignored.push(format!("the CA in {} is not trusted: {reason}", names.join(" and ")));
            }
        }
        for ((vo, name), content) in &files.voms_servers {
            match read_lsc(&text_of(content)) {
                Some(servers) => {
                    let servers = servers.into_iter().map(|(subject, issuer)| (vo.clone(), subject, issuer));
                    trust.voms_servers.extend(servers);
                }
                None => trust.ignored.push(format!(
                    "{vo}/{name} is ignored: it must have a subject and its issuer, each on a line that begins with /"
                )),
            }
        }
        trust.ignored.sort();
        trust
    }

    fn add_authority(&mut self, pem: &str, names: &[&str], files: &TrustFiles) -> Result<(), &'static str> {
        let hashes: Vec<&str> = names.iter().filter_map(|name| Some(split_name(name)?.0)).collect();
        let of_kind = |wanted: FileKind| {
            let hashes = &hashes;
            files.authorities.iter().filter_map(move |(name, content)| {
                let (hash, kind) = split_name(name)?;
                (kind == wanted && hashes.contains(&hash)).then_some(content.as_slice())
            })
        };
        let policies: Vec<String> = of_kind(FileKind::SigningPolicy).map(text_of).collect();
        let authority = Authority::read(pem, &policies, &of_kind(FileKind::Crl).collect())?;
        if authority.is_root {
            let anchor = anchor_from_trusted_cert(&authority.der).map_err(|_| "it is not a valid root CA")?;
            self.roots.push(anchor.to_owned());
        } else {
            self.intermediates.push(authority.der.clone());
        }
        self.authorities.push(authority);
        Ok(())
    }

    /// The certificates of all CAs, with which the servers of other grid sites are verified.
    pub fn certificates(&self) -> impl Iterator<Item = &CertificateDer<'static>> {
        self.authorities.iter().map(|authority| &authority.der)
    }

    pub fn has_voms_server(&self, vo: &str) -> bool {
        self.voms_servers.iter().any(|(known, ..)| known == vo)
    }

    pub(crate) fn is_voms_server(&self, vo: &str, signer: &X509Certificate<'_>) -> bool {
        self.voms_servers.contains(&(vo.to_owned(), one_line(signer.subject()), one_line(signer.issuer())))
    }

    /// One sentence for each file that could not be used.
    pub fn ignored(&self) -> &[String] {
        &self.ignored
    }

    /// The subjects of the CAs that have no CRL, and of those whose CRL has expired.
    pub fn outdated_crls(&self, now_ms: u64) -> (Vec<&str>, Vec<&str>) {
        let subjects = |is_wanted: &dyn Fn(Option<u64>) -> bool| {
            let wanted = self.authorities.iter().filter(|authority| is_wanted(authority.crl_expires_ms));
            wanted.map(|authority| authority.subject.as_str()).collect()
        };
        (subjects(&|expires| expires.is_none()), subjects(&|expires| expires.is_some_and(|ms| ms < now_ms)))
    }

    /// The subjects of the CAs whose CRL is signed with SHA-1.
    pub fn sha1_crls(&self) -> impl Iterator<Item = &str> {
        self.authorities
            .iter()
            .filter(|authority| authority.has_sha1_crl)
            .map(|authority| &*authority.subject)
    }

    /// Verifies a certificate that a CA has issued to a person or a host for this usage.
    pub(crate) fn verify_issued(&self, der: &[u8], usage: KeyUsage, now_ms: u64) -> Result<(), ChainError> {
        let certificate = parse(der)?;
        let explain = |error: webpki::Error| match error {
            webpki::Error::UnknownIssuer => ChainError::UnknownCa(one_line(certificate.issuer())),
            webpki::Error::CertExpired { .. } | webpki::Error::CertNotValidYet { .. } => {
                ChainError::Dates(one_line(certificate.subject()))
            }
            other => {
                let reason = other.to_string().chars().take_while(char::is_ascii_alphabetic).collect();
                ChainError::Invalid { subject: one_line(certificate.subject()), reason }
            }
        };
        let (der, now) =
            (CertificateDer::from(der), UnixTime::since_unix_epoch(Duration::from_millis(now_ms)));
        let end_entity = EndEntityCert::try_from(&der).map_err(explain)?;
        let algorithms = webpki::ALL_VERIFICATION_ALGS;
        let path = end_entity
            .verify_for_usage(algorithms, &self.roots, &self.intermediates, now, usage, None, None)
            .map_err(explain)?;
        self.check_with_issuer(&certificate, now_ms)?;
        path.intermediate_certificates().try_for_each(|ca| self.check_with_issuer(&parse(&ca.der())?, now_ms))
    }

    /// Applies the CRL and the signing policy of the issuer. CAs that share a subject must all agree.
    fn check_with_issuer(&self, certificate: &X509Certificate<'_>, now_ms: u64) -> Result<(), ChainError> {
        let (subject, issuer) = (one_line(certificate.subject()), certificate.issuer().as_raw());
        for authority in self.authorities.iter().filter(|authority| authority.subject_der == issuer) {
            if authority.revoked.contains(certificate.raw_serial()) {
                return Err(ChainError::Revoked(subject));
            }
            if self.rejects_expired_crls && authority.crl_expires_ms.is_some_and(|ms| ms < now_ms) {
                return Err(ChainError::ExpiredCrl(authority.subject.clone()));
            }
            if !authority.policy.allows(&subject) {
                return Err(ChainError::SigningPolicy(subject));
            }
        }
        Ok(())
    }
}

/// The subject and the issuer with which each chain of an `.lsc` file begins.
fn read_lsc(text: &str) -> Option<Vec<(String, String)>> {
    let lines = text.lines().filter(|line| !line.is_empty() && !line.starts_with('#'));
    let lines: Vec<&str> = lines.map(|line| line.trim_matches('"')).collect();
    let first_pair = |chain: &[&str]| match chain {
        [subject, issuer, ..] if chain.iter().all(|line| line.starts_with('/')) => {
            Some((normalise_subject(subject), normalise_subject(issuer)))
        }
        _ => None,
    };
    let chains = lines.split(|line| line.starts_with('-')).filter(|chain| !chain.is_empty());
    chains.map(first_pair).collect::<Option<Vec<_>>>().filter(|servers| !servers.is_empty())
}

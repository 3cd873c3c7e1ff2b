//! Samples what expires or lies outside the site: certificates, CRLs, outside services and backups.

use mucura_identity::{AccountError, Accounts, backups};
use mucura_mesh::identity::Validity;
use mucura_metadata::placement::backends;
use mucura_telemetry::DependencySample;
use mucura_types::Endpoint;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use crate::outside_services::Service;
use crate::serve::Node;

const CRL_NOTICE_MS: u64 = 86_400_000;

#[derive(Default)]
struct Stored {
    site_ca_until_ms: Option<u64>,
    backend_ca_until_ms: Option<u64>,
    backup_age_s: Option<u64>,
}

pub(super) async fn sample(node: &Node) -> DependencySample {
    let (now_ms, grid) = (node.runtime.clock.now_ms(), &node.accounts.config().grid);
    let stored = node.store.read_accounts(read_stored).await.ok().and_then(Result::ok).unwrap_or_default();
    let trust = grid.trust.current();
    // Distributions keep expired CAs for a while, which would make an alert fire all that time.
    let grid_cas = trust.certificates().filter_map(|der| Validity::read(der));
    let ends = [
        ("node", Some(node.store.certificate_until_ms())),
        ("site-ca", stored.site_ca_until_ms),
        ("grid", first_end(node.grid_certificate())),
        ("grid-ca", first_end(grid_cas.filter(|dates| dates.until_ms > now_ms))),
        ("extra-ca", first_end(node.extra_authorities.iter().copied())),
        ("backend-ca", stored.backend_ca_until_ms),
    ];
    let left = ends.into_iter().filter_map(|(name, end)| Some((name, end?.saturating_sub(now_ms) / 1000)));
    let mut sample = DependencySample {
        certificates_left_s: left.collect(),
        backup_age_s: stored.backup_age_s,
        ..DependencySample::default()
    };
    if grid.url.is_some() {
        let (missing, expired) = trust.outdated_crls(now_ms);
        let expiring = trust.outdated_crls(now_ms + CRL_NOTICE_MS).1.len() - expired.len();
        let counts = [("missing", missing.len()), ("expired", expired.len()), ("expiring", expiring)];
        sample.crls = counts.map(|(state, count)| (state, count as u64)).into();
    }
    for (service, result) in node.outside_services.last() {
        match service {
            Service::Issuer(name) => sample.issuers_up.push((name, result.is_ok())),
            Service::Mail => sample.mail_up = Some(result.is_ok()),
        }
    }
    sample
}

fn read_stored(accounts: &Accounts<'_>) -> Result<Stored, AccountError> {
    let of_backends = backends(accounts.view)?.into_values().filter_map(|backend| match backend.endpoint {
        Endpoint::Directory { .. } => None,
        Endpoint::S3(endpoint) => endpoint.ca_certificates,
        Endpoint::Swift(endpoint) => endpoint.ca_certificates,
    });
    Ok(Stored {
        site_ca_until_ms: mucura_metadata::site(accounts.view)?
            .and_then(|site| first_end_in(&site.ca_certificate)),
        backend_ca_until_ms: of_backends.filter_map(|pem| first_end_in(&pem)).min(),
        backup_age_s: Some(backups::age_s(accounts)?),
    })
}

fn first_end(dates: impl IntoIterator<Item = Validity>) -> Option<u64> {
    dates.into_iter().map(|dates| dates.until_ms).min()
}

fn first_end_in(pem: &str) -> Option<u64> {
    first_end(
        CertificateDer::pem_slice_iter(pem.as_bytes())
            .map_while(Result::ok)
            .filter_map(|der| Validity::read(&der)),
    )
}

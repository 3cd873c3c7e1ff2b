//! Reads the CAs that a node trusts in addition to those of its operating system.

use anyhow::{Context as _, ensure};
use mucura_runtime::{Runtime, read_file};
use mucura_types::text;
use rustls::RootCertStore;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject as _;

use crate::config::Settings;

const FILE_BYTES_MAX: usize = 4 << 20;

pub(crate) async fn extra_authorities(
    runtime: &Runtime,
    settings: &Settings,
) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    if settings.node.extra_ca_file.as_os_str().is_empty() {
        return Ok(Vec::new());
    }
    let (path, disk) = (settings.node.dir.join(&settings.node.extra_ca_file), runtime.disk.clone());
    let context = format!("read node.extra_ca_file {}", path.display());
    runtime.blocking.run(move || parse(&read_file(&*disk, &path, FILE_BYTES_MAX)?)).await?.context(context)
}

fn parse(file: &[u8]) -> anyhow::Result<Vec<CertificateDer<'static>>> {
    let pem = text::decode(file)?.lines().map(str::trim).collect::<Vec<_>>().join("\n");
    let certificates: Vec<_> =
        CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<_, _>>().unwrap_or_default();
    let (valid, invalid) = RootCertStore::empty().add_parsable_certificates(certificates.clone());
    ensure!(valid > 0 && invalid == 0, "it must contain one or more complete certificates in PEM format");
    Ok(certificates)
}

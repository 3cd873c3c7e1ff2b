//! Finds the files with which a grid user authenticates: the proxy, and the CAs of the grid.

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use mucura_admin_api::self_service::{GridClient, GridError};

use crate::text_file;

const USUAL_CA_DIR: &str = "/etc/grid-security/certificates";

/// A proxy, or a certificate with its key, in PEM.
pub(super) struct Proxy {
    path: PathBuf,
    pub(super) pem: String,
}

impl Proxy {
    pub(super) fn read(path: &Path) -> anyhow::Result<Self> {
        let text = text_file::read(path)
            .with_context(|| format!("read the proxy {}; voms-proxy-init creates one", path.display()))?;
        Ok(Self { path: path.to_owned(), pem: tidied(&text) })
    }

    /// A client that trusts the CAs of the system, those of `X509_CERT_DIR`, and those in the PEM text `extra_ca`.
    pub(super) fn client(&self, url: &str, extra_ca: Option<&str>) -> anyhow::Result<GridClient> {
        let url = if url.contains("://") {
            url.replacen("davs://", "https://", 1)
        } else {
            format!("https://{url}")
        };
        let authorities = tidied(extra_ca.unwrap_or_default()) + &grid_authorities();
        GridClient::new(&url, &self.pem, &authorities).map_err(|error| match error {
            GridError::BadProxy => {
                anyhow::Error::new(error).context(format!("use the proxy {}", self.path.display()))
            }
            other => other.into(),
        })
    }
}

fn tidied(pem: &str) -> String {
    pem.replace("-----BEGIN ", "\n-----BEGIN ").lines().flat_map(|line| [line.trim(), "\n"]).collect()
}

/// A computer without the grid's CAs can still reach a site whose certificate the system trusts.
fn grid_authorities() -> String {
    let dir = std::env::var_os("X509_CERT_DIR")
        .filter(|dir| !dir.is_empty())
        .unwrap_or_else(|| USUAL_CA_DIR.into());
    let paths = std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path());
    let is_certificate =
        |path: &PathBuf| path.extension().is_some_and(|end| matches!(end.as_encoded_bytes(), [b'0'..=b'9']));
    paths
        .filter(is_certificate)
        .filter_map(|path| text_file::read(&path).ok())
        .map(|pem| tidied(&pem))
        .collect()
}

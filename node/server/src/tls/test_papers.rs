//! Certificates for tests of TLS.

use std::path::Path;
use std::sync::Arc;

use mucura_runtime::{Clock as _, RealDisk, SystemClock};
use rustls::ServerConfig;

use crate::demo::Authority;
use crate::tls::certificate::CertificateFiles;

/// A certificate for this machine with its key, and the certificate authority that signed only it. All PEM.
pub(crate) struct Papers {
    pub(crate) ca: String,
    pub(crate) certificate: String,
    pub(crate) key: String,
}

impl Papers {
    pub(crate) fn issue() -> Self {
        Self::issue_at(SystemClock.now_ms())
    }

    pub(crate) fn issue_at(now_ms: u64) -> Self {
        let authority = Authority::make(now_ms).unwrap();
        let (certificate, key) = authority.issue(now_ms).unwrap();
        Self { ca: authority.certificate_pem(), certificate, key }
    }

    /// Configures a TLS server that presents the certificate.
    pub(crate) fn server_config(&self) -> Arc<ServerConfig> {
        let dir = tempfile::tempdir().unwrap();
        let files = files_in(dir.path(), &self.certificate, &self.key);
        files.server_config(&files.read(&RealDisk).unwrap()).unwrap().config
    }
}

/// Writes the files of an endpoint with these contents.
pub(crate) fn files_in(dir: &Path, certificate: &str, key: &str) -> CertificateFiles {
    let files = CertificateFiles { certificate: dir.join("s3.pem"), key: dir.join("s3.key") };
    std::fs::write(&files.certificate, certificate).unwrap();
    std::fs::write(&files.key, key).unwrap();
    files
}

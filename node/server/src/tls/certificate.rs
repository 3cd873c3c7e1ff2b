//! Loads the certificate and the private key of an HTTPS endpoint, and says what is wrong with them.

use std::fmt;
use std::io;
use std::path::PathBuf;
use std::sync::Arc;

use mucura_mesh::identity::Validity;
use mucura_runtime::{Disk, read_file};
use mucura_s3_wire::time::iso8601;
use mucura_server_http::crypto_provider;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::{self, PemObject as _};
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::ParsedCertificate;
use rustls::sign::{CertifiedKey, SigningKey, SingleCertAndKey};
use rustls::version::{TLS12, TLS13};
use rustls::{InconsistentKeys, ServerConfig};

use crate::config::{ConfigError, Fault, S3Settings, Settings};
use crate::reload::Fingerprint;

/// The largest certificate or key file that is read, bytes. A usual chain has a few KiB.
const PEM_BYTES_MAX: usize = 1 << 20;

/// The PEM files of an endpoint that speaks HTTPS.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct CertificateFiles {
    /// The endpoint's certificate, followed by the intermediate certificates that sign it.
    pub(crate) certificate: PathBuf,
    /// The private key of the certificate (PKCS #8, PKCS #1 or SEC 1), without a password.
    pub(crate) key: PathBuf,
}

/// The bytes of both files.
pub(crate) struct Contents {
    certificate: Vec<u8>,
    key: Vec<u8>,
}

/// A certificate that can be served.
pub(crate) struct Served {
    pub(crate) config: Arc<ServerConfig>,
    /// When both the certificate and that of its issuer are valid. Clients often replace the rest of a chain.
    pub(crate) validity: Validity,
}

/// Why HTTPS cannot be served with the files: the faults of both at once.
#[derive(Debug, thiserror::Error)]
pub(crate) struct CertificateError(Vec<CertificateFault>);

#[derive(Debug)]
struct CertificateFault {
    file: PemFile,
    path: PathBuf,
    reason: Reason,
}

#[derive(Clone, Copy, Debug)]
enum PemFile {
    Certificate,
    Key,
}

#[derive(Debug, thiserror::Error)]
enum Reason {
    #[error("cannot be read: {0}")]
    Io(io::Error),
    #[error("is not PEM: {0}")]
    NotPem(pem::Error),
    #[error("contains no certificate")]
    NoCertificate,
    #[error("begins with a certificate that is corrupt, or older than X.509 version 3")]
    BadCertificate,
    #[error("contains no private key that can be read without a password")]
    NoKey,
    #[error(
        "contains no private key that can be read without a password: it is encrypted. Decrypt it with `openssl pkey`"
    )]
    EncryptedKey,
    #[error("contains a private key that is corrupt or of an unsupported type")]
    BadKey,
    #[error("is not the key of the certificate in {}", .0.display())]
    Mismatch(PathBuf),
    #[error("contains a certificate that expired at {}", iso8601(*.0))]
    Expired(u64),
    #[error("contains a certificate that is not valid before {}", iso8601(*.0))]
    NotYetValid(u64),
    #[error("cannot be used: {0}")]
    Refused(rustls::Error),
}

impl CertificateFiles {
    /// The files that the settings name; none if the endpoint speaks plain HTTP.
    pub(crate) fn of(settings: &S3Settings) -> Option<Self> {
        settings
            .speaks_https()
            .then(|| Self { certificate: settings.tls_certificate.clone(), key: settings.tls_key.clone() })
    }

    /// The files of the grid port; none if the node has no such port.
    pub(crate) fn of_grid(settings: &Settings) -> Option<Self> {
        let grid = &settings.grid;
        grid.served_url()?;
        match grid.tls_certificate.as_os_str().is_empty() {
            true => Self::of(&settings.s3),
            false => Some(Self { certificate: grid.tls_certificate.clone(), key: grid.tls_key.clone() }),
        }
    }

    /// Reads both files. Blocks.
    pub(crate) fn read(&self, disk: &dyn Disk) -> Result<Contents, CertificateError> {
        let read = |file| {
            let bytes = read_file(disk, self.path(file), PEM_BYTES_MAX);
            bytes.map_err(|error| self.fault(file, Reason::Io(error)))
        };
        let (certificate, key) = both(read(PemFile::Certificate), read(PemFile::Key))?;
        Ok(Contents { certificate, key })
    }

    /// Checks that the files hold a certificate and its key, and configures a TLS server with them.
    pub(crate) fn server_config(&self, contents: &Contents) -> Result<Served, CertificateError> {
        let provider = Arc::new(crypto_provider());
        let chain = chain(&contents.certificate).map_err(|reason| self.fault(PemFile::Certificate, reason));
        let key = signing_key(&contents.key, &provider).map_err(|reason| self.fault(PemFile::Key, reason));
        let (chain, key) = both(chain, key)?;
        let mismatch =
            || CertificateError(vec![self.fault(PemFile::Key, Reason::Mismatch(self.certificate.clone()))]);
        let certified = leaf_first(chain, key).ok_or_else(mismatch)?;
        let dates = certified.cert.iter().take(2).filter_map(|certificate| Validity::read(certificate));
        let validity = dates.fold(Validity { from_ms: 0, until_ms: u64::MAX }, |all, one| Validity {
            from_ms: all.from_ms.max(one.from_ms),
            until_ms: all.until_ms.min(one.until_ms),
        });
        let refused =
            |error| CertificateError(vec![self.fault(PemFile::Certificate, Reason::Refused(error))]);
        let mut config = ServerConfig::builder_with_provider(provider)
            .with_protocol_versions(&[&TLS13, &TLS12])
            .map_err(refused)?
            .with_no_client_auth()
            .with_cert_resolver(Arc::new(SingleCertAndKey::from(certified)));
        config.alpn_protocols = vec![b"http/1.1".to_vec()];
        config.ignore_client_order = true;
        Ok(Served { config: Arc::new(config), validity })
    }

    /// Checks that clients accept a certificate of these files at the time `now_ms`.
    pub(crate) fn check_dates(&self, validity: Validity, now_ms: u64) -> Result<(), CertificateError> {
        let reason = match now_ms {
            now_ms if now_ms > validity.until_ms => Reason::Expired(validity.until_ms),
            now_ms if now_ms < validity.from_ms => Reason::NotYetValid(validity.from_ms),
            _ => return Ok(()),
        };
        Err(CertificateError(vec![self.fault(PemFile::Certificate, reason)]))
    }

    fn path(&self, file: PemFile) -> &PathBuf {
        match file {
            PemFile::Certificate => &self.certificate,
            PemFile::Key => &self.key,
        }
    }

    fn fault(&self, file: PemFile, reason: Reason) -> CertificateFault {
        CertificateFault { file, path: self.path(file).clone(), reason }
    }
}

impl Contents {
    /// Identifies the contents, so that a later change of either file is noticed.
    pub(crate) fn fingerprint(&self) -> Fingerprint {
        Fingerprint::contents([&self.certificate[..], &self.key])
    }
}

/// Returns both values, or the faults of both.
fn both<A, B>(
    a: Result<A, CertificateFault>,
    b: Result<B, CertificateFault>,
) -> Result<(A, B), CertificateError> {
    match (a, b) {
        (Ok(a), Ok(b)) => Ok((a, b)),
        (a, b) => Err(CertificateError(a.err().into_iter().chain(b.err()).collect())),
    }
}

/// Undoes what editors, mail and `cat` do to PEM. The parser would silently skip a certificate whose first line has a
/// byte order mark, is indented, or follows the previous certificate without a line break.
fn tidied(pem: &[u8]) -> Vec<u8> {
    let text = mucura_types::text::decode(pem).unwrap_or_else(|_| String::from_utf8_lossy(pem).into_owned());
    let text = text.replace('\u{feff}', "").replace("-----BEGIN ", "\n-----BEGIN ");
    text.lines().flat_map(|line| [line.trim(), "\n"]).collect::<String>().into_bytes()
}

/// Puts the certificate of `key` first, as TLS requires. None if the chain does not have it.
fn leaf_first(mut chain: Vec<CertificateDer<'static>>, key: Arc<dyn SigningKey>) -> Option<CertifiedKey> {
    let position = chain.iter().position(|certificate| {
        let matches = CertifiedKey::new(vec![certificate.clone()], key.clone()).keys_match();
        matches!(matches, Ok(()) | Err(rustls::Error::InconsistentKeys(InconsistentKeys::Unknown)))
    })?;
    chain.get_mut(..=position)?.reverse();
    Some(CertifiedKey::new(chain, key))
}

fn chain(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, Reason> {
    let chain: Vec<_> =
        CertificateDer::pem_slice_iter(&tidied(pem)).collect::<Result<_, _>>().map_err(Reason::NotPem)?;
    let first = chain.first().ok_or(Reason::NoCertificate)?;
    ParsedCertificate::try_from(first).map_err(|_| Reason::BadCertificate)?;
    Ok(chain)
}

fn signing_key(pem: &[u8], provider: &CryptoProvider) -> Result<Arc<dyn SigningKey>, Reason> {
    let pem = tidied(pem);
    let key = PrivateKeyDer::from_pem_slice(&pem).map_err(|error| match error {
        // PKCS #8 has this word in its label, and PKCS #1 in the header `Proc-Type`.
        _ if String::from_utf8_lossy(&pem).contains("ENCRYPTED") => Reason::EncryptedKey,
        pem::Error::NoItemsFound => Reason::NoKey,
        error => Reason::NotPem(error),
    })?;
    provider.key_provider.load_private_key(key).map_err(|_| Reason::BadKey)
}

impl CertificateError {
    /// Reports the faults as those of the configuration file at `path`, under the keys that name the files.
    pub(crate) fn in_config(&self, path: PathBuf, section: &str) -> ConfigError {
        let fault = |fault: &CertificateFault| {
            let key = match fault.file {
                PemFile::Certificate => "tls_certificate",
                PemFile::Key => "tls_key",
            };
            Fault::at(None, &format!("{section}.{key}"), &fault.to_string())
        };
        ConfigError { path, faults: self.0.iter().map(fault).collect() }
    }
}

impl fmt::Display for CertificateError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (index, fault) in self.0.iter().enumerate() {
            write!(f, "{}{fault}", if index == 0 { "" } else { "; " })?;
        }
        Ok(())
    }
}

impl fmt::Display for CertificateFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.path.display(), self.reason)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tls::test_papers::{Papers, files_in};
    use mucura_runtime::RealDisk;
    use proptest::prelude::*;

    fn error_text(certificate: &str, key: &str) -> String {
        let dir = tempfile::tempdir().unwrap();
        let files = files_in(dir.path(), certificate, key);
        let contents = files.read(&RealDisk).unwrap();
        files.server_config(&contents).map_or_else(|error| error.to_string(), |_| String::new())
    }

    #[test]
    fn a_certificate_and_its_key_can_be_served() {
        let papers = Papers::issue();
        assert_eq!(error_text(&papers.certificate, &papers.key), "");
        let chain = format!("{}{}", papers.certificate, papers.ca);
        let commented = format!("Bag Attributes\n{chain}");
        assert_eq!(error_text(&commented, &papers.key), "");
    }

    #[test]
    fn a_chain_is_read_whole_however_it_was_put_together() {
        let Papers { certificate: leaf, ca, key } = Papers::issue();
        let provider = mucura_runtime::tls_provider();
        let read = |text: String| {
            let key = signing_key(format!("\u{feff}{key}").as_bytes(), &provider).unwrap();
            leaf_first(chain(text.as_bytes()).unwrap(), key).unwrap().cert
        };
        let whole = read(format!("{leaf}{ca}"));
        assert_eq!(whole.len(), 2);
        for text in [
            format!("\u{feff}{leaf}{ca}"),
            format!("{leaf}\u{feff}{ca}"),
            format!("{}{ca}", leaf.trim_end()),
            format!("{}\u{feff}{ca}", leaf.trim_end()),
            format!("{ca}{leaf}"),
            format!("{leaf}{ca}").replace('\n', " \r\n  "),
        ] {
            assert_eq!(read(text.clone()), whole, "{text}");
        }
    }

    #[test]
    fn what_is_wrong_is_said_with_the_files_name() {
        let (one, other) = (Papers::issue(), Papers::issue());
        let cut = &one.certificate[..one.certificate.len() / 2];
        let damaged = one.certificate.replacen("MII", "AAA", 1);
        for (certificate, key, expected) in [
            (one.certificate.as_str(), other.key.as_str(), "s3.key is not the key of the certificate in"),
            ("", &one.key, "s3.pem contains no certificate"),
            (&one.key, &one.key, "s3.pem contains no certificate"),
            (cut, &one.key, "s3.pem is not PEM"),
            (&damaged, &one.key, "s3.pem begins with a certificate that is corrupt"),
            (&one.certificate, "", "s3.key contains no private key"),
            (&one.certificate, &one.certificate, "s3.key contains no private key"),
            (
                &one.certificate,
                "-----BEGIN PRIVATE KEY-----\nAAAA\n-----END PRIVATE KEY-----\n",
                "s3.key contains a private key that is corrupt",
            ),
            (
                &one.certificate,
                "-----BEGIN RSA PRIVATE KEY-----\nProc-Type: 4,ENCRYPTED\nDEK-Info: AES-128-CBC,00\n\nAAAA\n\
                 -----END RSA PRIVATE KEY-----\n",
                "it is encrypted",
            ),
            (
                &one.certificate,
                "-----BEGIN ENCRYPTED PRIVATE KEY-----\nAAAA\n-----END ENCRYPTED PRIVATE KEY-----\n",
                "it is encrypted",
            ),
        ] {
            let text = error_text(certificate, key);
            assert!(text.contains(expected), "{expected:?} is not in {text:?}");
        }
    }

    #[test]
    fn all_faults_are_told_at_once() {
        let files = CertificateFiles { certificate: "/nowhere/c.pem".into(), key: "/nowhere/k.pem".into() };
        let error = files.read(&RealDisk).err().unwrap().in_config("/srv/mucura.toml".into(), "s3");
        let keys: Vec<_> = error.faults.iter().map(|fault| fault.key.as_str()).collect();
        assert_eq!(keys, ["s3.tls_certificate", "s3.tls_key"]);
        assert!(error.to_string().contains("/nowhere/k.pem cannot be read"), "{error}");
        assert!(error_text("", "").contains("; "));
    }

    #[test]
    fn contents_are_told_apart() {
        let contents = |certificate: &str, key: &str| Contents {
            certificate: certificate.as_bytes().to_vec(),
            key: key.as_bytes().to_vec(),
        };
        let one = contents("ab", "c").fingerprint();
        assert_eq!(one, contents("ab", "c").fingerprint());
        assert_ne!(one, contents("a", "bc").fingerprint());
        assert_ne!(one, contents("ab", "d").fingerprint());
    }

    proptest! {
        #[test]
        fn no_bytes_make_the_reader_panic(bytes: Vec<u8>, cut in 0usize..900, flip in 0usize..900) {
            let files = CertificateFiles { certificate: "c".into(), key: "k".into() };
            let spoil = |text: &str| {
                let mut spoilt = text.as_bytes()[..cut.min(text.len())].to_vec();
                if let Some(byte) = spoilt.get_mut(flip) {
                    *byte ^= 0x55;
                }
                spoilt
            };
            PAPERS.with(|papers| {
                drop(files.server_config(&Contents { certificate: bytes.clone(), key: bytes }));
                let certificate = spoil(&papers.certificate);
                drop(files.server_config(&Contents { certificate, key: spoil(&papers.key) }));
            });
        }
    }

    thread_local! {
        static PAPERS: Papers = Papers::issue();
    }
}

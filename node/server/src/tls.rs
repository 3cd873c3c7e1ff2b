//! HTTPS: loads the certificate of the S3 endpoint from files, and follows their changes. The admin API
//! has the certificate of the node.
//!
//! Invariants: only TLS 1.2 and 1.3 are spoken, with the cryptography of ring. A connection keeps the
//! certificate that it began with. While new files cannot be used, the earlier certificate stays in use.

mod certificate;
mod keeper;
mod node_certificate;
#[cfg(test)]
pub(crate) mod test_papers;
#[cfg(test)]
mod tests;

pub(crate) use certificate::CertificateFiles;
pub(crate) use keeper::{CertificateKeeper, Endpoint};
pub(crate) use node_certificate::NodeCertificate;

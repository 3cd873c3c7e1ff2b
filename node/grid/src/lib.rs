//! Verifies the certificates that grid users and jobs present: X.509 certificates, RFC 3820 proxies, and the
//! VOMS attributes in them.
//!
//! [`Trust`] holds what a site's trust directory says. [`Trust::verify`] turns a chain into its [`Holder`].
//! The caller must know from the TLS handshake that the client has the key of the first certificate.
//!
//! The crate keeps these invariants:
//! - No I/O. Files and the time are passed in.
//! - Only CAs of the trust directory count, each for the subjects that its signing policy allows.
//! - VOMS attributes that cannot be verified give no membership, but do not invalidate the chain.
//! - No input makes anything here panic.

mod authority;
mod certificate;
mod der;
mod error;
mod holder;
mod name;
mod proxy;
mod signing_policy;
mod trust;
mod voms;

pub use certificate::public_key;
pub use error::{ChainError, VomsError};
pub use holder::{Holder, VoAttributes};
pub use name::normalise_subject;
pub use trust::{Trust, TrustFiles, is_trust_file};
pub use voms::{normalise_fqan, unverified_attributes};

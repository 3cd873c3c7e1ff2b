//! One node of a site, from its directory up to its store: everything that runs in a node but its front end.
//!
//! [`Member::start`] joins the mesh, the metadata log and the store, hands calls of other nodes to them, and
//! runs what keeps the node in step with its site: the address book, the voters, the certificate.
//! [`new_site`] and [`join()`] give a node its papers, which lie in its directory ([`NodeDir`]).
//!
//! The server, the simulation and the tests all start nodes here, with machines, sockets and intervals of
//! their own.
//!
//! Invariants:
//! - A node does not start if its metadata log is lost or belongs to another node.
//! - Nothing is written to a directory of a format version that this program does not open.
//! - This crate knows nothing of HTTP, configuration files or signals.

mod address_book;
mod authority;
mod dispatch;
mod error;
mod format;
mod join;
mod keepers;
mod member;
mod moved;
mod new_site;
mod node_dir;
mod observer;
mod papers;
mod rebuild;
mod rehearsal;
mod renewal;
mod set_up;
mod site_keys;
mod site_record;
mod stamping;
mod tasks;
mod transport;

pub use address_book::is_host_and_port;
pub use error::MemberError;
pub use format::FormatError;
pub use join::{AdmitError, Applicant, Joined, join, machine_fingerprint};
pub use member::{Member, MemberConfig};
pub use new_site::{CERTIFICATE_LIFE, new_site};
pub use node_dir::{CONFIG_FILE, KnownNode, Membership, NodeDir, NodeDirError, SiteKeys};
pub use observer::Observer;
pub use papers::{LockedDir, Papers};
pub use rebuild::{KeptFiles, SiteCopy};
pub use rehearsal::{Difference, Fate};
pub use renewal::renew_certificate;
pub use site_keys::SiteKeyChange;

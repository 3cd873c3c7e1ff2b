//! The account service of a node: sign-in, enrolment, changes of accounts, and their background jobs.
//!
//! `mucura-identity` decides; this crate reads the metadata for it, proposes its plans, calls identity
//! providers and sends mail. The S3 front end, the console and the admin API all use [`AccountService`].
//!
//! Invariants:
//! - Every decision rests on a linearizable read that began after the request arrived.
//! - A failed sign-in stores nothing.
//! - A node calls only URLs that an operator configured, or that such an issuer has published.

mod attempts;
mod bearer;
mod certificates;
mod contacts;
mod error;
mod grid;
mod jobs;
mod key_uses;
mod lapse_warnings;
mod links;
mod mail;
mod outbox;
mod password_reset;
mod passwords;
mod provider;
mod quota_warnings;
mod refreshes;
mod service;
mod share_notices;
mod sign_in;

pub use certificates::CERTIFICATE_PATH;
pub use contacts::{Contacts, SyncRun};
pub use error::ServiceError;
pub use grid::{GridConfig, SharedTrust};
pub use outbox::{Mail, MailError, Mailer};
pub use password_reset::RESET_LINK_PATH;
pub use provider::{Web, WebRequest};
pub use service::{AccountService, ServiceConfig};
pub use sign_in::{CALLBACK_PATH, Callback, SignInFlow, SignedIn};

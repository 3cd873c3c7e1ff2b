//! Accounts and credentials: who is calling, and how users, keys and groups change.
//!
//! Every kind of credential is turned into one [`Principal`], which `mucura-access` then authorises. A change
//! is worked out on a [`Plan`], which becomes one command of the metadata.
//!
//! Invariants:
//! - No I/O. The metadata, the time, randomness and the site key come in through [`Accounts`].
//! - A session token names its parent (a key, an identity, a VO or a link), which is looked up at every request. So a token
//!   never has a wider scope or a longer life than its parent.
//! - Admin roles and root's tokens rest only on secrets that are never sent to another site.
//! - No error message contains a secret.

mod accounts;
pub mod addresses;
pub mod admin_keys;
pub mod areas;
pub mod authenticate;
pub mod backups;
mod bucket_policy;
pub mod buckets;
pub mod certificates;
pub mod cleanup;
pub mod colleagues;
pub mod computers;
pub mod deferred;
pub mod demo_links;
pub mod device;
pub mod enrolment;
mod error;
mod grant;
pub mod groups;
mod heirs;
pub mod home_quotas;
pub mod identities;
pub mod issuers;
pub mod jwt;
pub mod keys;
pub mod lapses;
pub mod link_changes;
pub mod link_urls;
pub mod links;
pub mod macaroon;
pub mod mounts;
pub mod names;
pub mod operators;
pub mod password;
pub mod password_reset;
pub mod personal;
mod plan;
mod policy_cache;
mod principal;
pub mod quotas;
pub mod sessions;
pub mod shares;
pub mod signed;
mod standing;
pub mod suspensions;
pub mod sync_login;
pub mod trash;
pub mod users;
pub mod vos;
pub mod wlcg;

pub use accounts::{Accounts, Vault};
pub use bucket_policy::{BucketPolicy, renames_lifting_deny};
pub use error::{AccountError, Denial, Message, Reason};
pub use grant::Caller;
pub use plan::Plan;
pub use policy_cache::PolicyCache;
pub use principal::{
    ANONYMOUS_NAME, ANONYMOUS_USER, Credential, CredentialKind, Principal, ROOT_NAME, ROOT_USER,
};
pub use standing::Standing;

const MINUTE_MS: u64 = 60_000;
const HOUR_MS: u64 = 60 * MINUTE_MS;
const DAY_MS: u64 = 24 * HOUR_MS;

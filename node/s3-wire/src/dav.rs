//! WebDAV (RFC 4918) as grid tools and file managers use it, with HTTP third-party copies and macaroon requests.

mod conditions;
mod copy;
mod credential;
mod digest;
mod elements;
mod lock;
mod macaroon;
mod method;
mod multistatus;
pub mod names;
mod propfind;
mod proppatch;
mod redirect;
pub mod sync;

pub use conditions::{DavConditions, ResourceLists, ResourceState};
pub use copy::{CopyRequest, Direction, Marker, ThirdParty, may_overwrite, outcome_line, stated_mtime};
pub use credential::{DirectCredential, is_from_web_page};
pub use digest::{KnownChecksums, StatedChecksums};
pub use elements::DAV;
pub use lock::{
    ActiveLock, LOCK_SECONDS_MAX, LockRequest, lock_response, lock_seconds, lock_token_text, parse_lock_token,
};
pub use macaroon::{Activity, MacaroonRequest, macaroon_response};
pub use method::{ALLOW, DavMethod, is_dav_agent, is_office};
pub use multistatus::{Dialect, Entry, NEXTCLOUD, OWNCLOUD, encode_path};
pub use propfind::{Depth, Propfind};
pub use proppatch::Proppatch;
pub use redirect::redirected;

/// The longest body of PROPFIND, PROPPATCH, LOCK or a macaroon request.
pub const BODY_BYTES_MAX: usize = 16 << 10;

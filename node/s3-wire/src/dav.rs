//! WebDAV (RFC 4918) as grid tools and file managers use it, with HTTP third-party copies and macaroon requests.

mod conditions;
mod copy;
mod credential;
mod macaroon;
mod method;
mod multistatus;
mod propfind;

pub use conditions::{DavConditions, ResourceLists, ResourceState};
pub use copy::{
    CopyRequest, Direction, Marker, ThirdParty, adler32_of, may_overwrite, outcome_line, redirected,
    stated_mtime,
};
pub use credential::{DirectCredential, is_from_web_page};
pub use macaroon::{Activity, MacaroonRequest, macaroon_response};
pub use method::{ALLOW, DavMethod};
pub use multistatus::{Entry, MULTISTATUS_END, encode_path, multistatus_start};
pub use propfind::{Depth, Propfind};

/// The longest body of a PROPFIND or of a macaroon request.
pub const BODY_BYTES_MAX: usize = 16 << 10;

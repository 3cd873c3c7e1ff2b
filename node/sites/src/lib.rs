//! Links a site with others, and follows their changes.
//!
//! Each node has a mesh of its own for nodes of other sites, which listens on another port than that of its site. The node
//! that leads a site asks the others for what has changed and has the metadata take it over; any node answers. The rule by
//! which versions are merged is in `metadata`.
//!
//! Invariants:
//! - A site believes another only about what that one decides over, and about the versions of buckets that both have.
//! - The position in the changes of another site is stored with what they changed. So whoever leads next goes on from
//!   there, and a repetition has no effect.
//! - Only a forwarded request waits for another site: while the line is cut, each serves its clients with what it has.

mod accounts;
mod address_book;
mod announce;
mod audit;
mod audits;
mod buckets;
mod cache;
mod check;
mod copies;
mod error;
mod far_bodies;
mod fetch;
mod first_response;
mod follow;
mod forward;
mod gaps;
mod home;
mod invitation;
mod limit_feed;
mod link;
mod losses;
mod lost_bodies;
mod news;
mod one_space;
mod pace;
mod paths;
mod problems;
mod protocol;
mod read_through;
mod recover;
mod serve;
mod share;
mod sites;
mod spare_copies;
mod speed_test;
mod spread;
mod stewards;
mod switchover;

pub use audit::{Audited, Difference};
pub use buckets::SharedBucket;
pub use check::CheckedLine;
pub use copies::{CopyContents, CopyState, IncomingCopy};
pub use error::SitesError;
pub use home::TakenOver;
pub use link::{NewInvitation, OtherSite};
pub use losses::{LostBucket, LostObject};
pub use one_space::{CacheStatus, Consent, KeptBucket};
pub use pace::HourlyLimit;
pub use problems::Problem;
pub use recover::Recovery;
pub use share::{Shared, Sharing};
pub use sites::{PeerStatus, Sites};
pub use speed_test::SpeedTest;
pub use switchover::{Direction, SwitchoverPlan, SwitchoverStep};

//! Decides who may do what in S3. No other crate does.
//!
//! [`decide`] answers a [`Question`] about an action, with the reason, from the bucket's policy, the owners
//! and the access control lists. The functions `check_...` refuse new lists and policies that the settings of
//! the bucket forbid.
//!
//! Invariant: pure. Nothing here reads the metadata, a clock or the network: the caller passes in all that is
//! known of the request, the bucket and the object. A request is refused unless a statement, ownership, a
//! grant or a share allows it.
//!
//! See "How Amazon S3 authorizes a request" of the S3 user guide.

mod canned;
mod capability;
mod decide;
mod decision;
mod grant;
mod guard;
mod limits;
mod link;
mod member;
pub mod policy;
mod question;
mod request_context;
mod resolve;
mod rights;
mod self_service;
mod share;
mod way;

pub use canned::expand_canned;
pub use capability::{Ability, Capabilities, Capability, Intent};
pub use decide::{decide, decide_missing};
pub use decision::{Decision, Reason};
pub use grant::reaches;
pub use guard::{
    bucket_is_public, check_acl_supported, check_bucket_acl_fits, check_public_acl, check_public_policy,
};
pub use limits::Limits;
pub use link::{LinkLimit, LinkMaker};
pub use question::{BucketFacts, ObjectFacts, Question};
pub use request_context::{RequestFacts, context_of, set_request_retention, set_request_tags};
pub use resolve::resolve;
pub use rights::AclOf;
pub use share::SharedFolder;
pub use way::{is_on_the_way, leads_to_permitted_path};

pub use crate::policy::{Action, Context, Requester, Resource};

#[cfg(test)]
mod limits_tests;
#[cfg(test)]
mod model_tests;
#[cfg(test)]
mod share_tests;
#[cfg(test)]
mod tests;

//! Bucket policies: JSON documents that say who may do what with a bucket and its objects.
//!
//! [`Policy::parse`] makes the checks that AWS makes, and [`Policy::evaluate`] says whether a policy allows
//! or denies a request. [`Context`] holds the values of the request's condition keys. Policies are stored with the ids
//! of the users that clients name ([`with_ids`]).
//!
//! Invariant: evaluation takes time linear in the size of the policy and of each compared value, whatever
//! wildcards the policy has.
//!
//! See "Policies and permissions in Amazon S3" and "IAM JSON policy elements reference".

mod action;
mod condition;
mod context;
mod document;
mod json;
mod key;
mod moment;
mod network;
mod operand;
mod operator;
mod pattern;
mod principal;
mod public;
mod reference;
mod refusal;
mod rename;
mod requester;
mod resource;
mod statement;
mod stored;
mod verdict;

pub use action::{Action, Level};
pub use context::Context;
pub use document::Policy;
#[cfg(test)]
pub(crate) use key::ever_set;
pub use network::Network;
pub use requester::Requester;
pub use resource::Resource;
pub use stored::{
    for_bucket, names_of_users, rename_foreign_principals, rename_principals, users_by_name, with_ids,
    with_names,
};
pub use verdict::{MatchedStatement, PolicyQuestion, PrincipalMatch, Verdict};

#[cfg(test)]
mod tests;

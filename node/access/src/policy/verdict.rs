//! The question that a policy is evaluated for, and its verdict.

use std::fmt;

use crate::policy::{Action, Context, Requester, Resource};

/// Whether the policy allows or denies this action to this requester.
#[derive(Clone, Copy, Debug)]
pub struct PolicyQuestion<'a> {
    pub requester: Requester<'a>,
    pub action: Action,
    pub resource: Resource<'a>,
    /// The values of condition keys.
    pub context: &'a Context,
}

impl<'a> PolicyQuestion<'a> {
    /// The prefix of a listing; empty if the request has none.
    pub(crate) fn listed_prefix(&self) -> &'a str {
        self.context.get("s3:prefix").first().map_or("", String::as_str)
    }
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// A `Deny` statement applies: it outweighs every `Allow`, grant and ownership.
    Deny(MatchedStatement),
    Allow(MatchedStatement),
    /// No statement applies.
    Silent,
}

/// The statement that decided, and why it applies to the requester.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct MatchedStatement {
    /// The position of the statement in the policy, from 1.
    pub number: usize,
    /// The `Sid` of the statement, if it has one that is not empty.
    pub sid: Option<String>,
    pub principal: PrincipalMatch,
}

/// Why a statement applies to a requester.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum PrincipalMatch {
    /// Its principal is everyone.
    Everyone,
    /// Its principals include the requester by id or name.
    Named,
    /// It has a `NotPrincipal`, which does not include the requester.
    NotExcepted,
}

impl fmt::Display for MatchedStatement {
    /// `statement "NoWrites" of the bucket policy, which speaks of everyone`
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.sid {
            // Escaped, so that the text stays on one line.
            Some(sid) => write!(f, "statement {sid:?}")?,
            None => write!(f, "statement {}", self.number)?,
        }
        f.write_str(match self.principal {
            PrincipalMatch::Everyone => " of the bucket policy, which applies to everyone",
            PrincipalMatch::Named => " of the bucket policy, which names the caller",
            PrincipalMatch::NotExcepted => {
                " of the bucket policy, whose NotPrincipal does not exempt the caller"
            }
        })
    }
}

//! The decision about a request, and the reason for it.

use std::fmt;

use mucura_types::{Grantee, GroupRole, Permission};

use crate::policy::MatchedStatement;
use crate::rights::AclOf;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Decision {
    /// If not, the client gets `AccessDenied`.
    pub allowed: bool,
    /// Logged for operators; clients do not learn it.
    pub reason: Reason,
}

impl Decision {
    pub(super) fn allow(reason: Reason) -> Self {
        Self { allowed: true, reason }
    }

    pub(super) fn refuse(reason: Reason) -> Self {
        Self { allowed: false, reason }
    }
}

/// Why something is allowed or refused. Displayed, it is one line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Reason {
    /// Allowed: operators may do everything.
    Operator,
    /// Allowed by a statement of the policy.
    PolicyAllows(MatchedStatement),
    /// Allowed: the owner can always read and replace the policy, since a policy could otherwise lock out
    /// everyone.
    OwnerKeepsPolicy,
    /// Allowed: the caller owns the bucket.
    OwnsBucket,
    /// Allowed: the caller owns the object.
    OwnsObject,
    /// Allowed: the caller started the multipart upload.
    StartedUpload,
    /// Allowed by a grant of an access control list.
    AclGrants { of: AclOf, grantee: Grantee, permission: Permission },
    /// Refused by a statement of the policy.
    PolicyDenies(MatchedStatement),
    /// Refused: the policy would allow it, but it is public, and the bucket restricts public policies.
    PublicPolicyRestricted,
    /// Refused: the policy would allow it, but the object does not belong to the owner of the bucket.
    PolicyOfAnotherOwner,
    /// Refused: only a public grant would allow it, and the bucket ignores public grants.
    PublicAclsIgnored,
    /// Refused: a grant would allow it, but access control lists are disabled in this bucket.
    AclsDisabled,
    /// Refused: nothing allows it.
    NothingAllows,
    /// Allowed: a group owns the bucket, and the caller has this role in it.
    MemberOfOwner(GroupRole),
    /// Refused: the access key has a scope that does not cover the request.
    OutsideScope,
    /// Refused: no statement of a session policy allows it.
    OutsideSessionPolicy,
    /// Refused by this statement of a session policy, counted from 1.
    SessionPolicyDenies { statement: usize },
    /// Refused: a WLCG token, a macaroon or the role in a VO does not cover the request.
    OutsideCapabilities,
    /// The key lies in an area of a VO that has its own writers.
    ReadOnlyArea,
    /// Allowed: this folder is shared with the caller.
    Shared { prefix: String },
    /// Allowed for a listing above a shared folder, which then shows only what is shared.
    LeadsToShare,
    /// Refused: the credential came from a link, which does not cover the request.
    OutsideLink,
    /// Allowed: a link covers it, and its maker may do it.
    Linked,
    /// Refused: only the owner, or a member of the owning group with this role, may use the trash or share.
    NeedsRole(GroupRole),
    /// Refused: the trash and sharing are closed to access keys and tokens.
    NeedsLogin,
    /// Refused for now: a share or link covers it, but the site has yet to receive or check its files.
    ShareWaits,
    /// Refused: a recipient cannot move a shared folder or file itself, or end its shares.
    SharedItself,
}

impl Reason {
    /// Whether this refuses the request whatever other permissions the caller has.
    pub fn is_final(&self) -> bool {
        matches!(
            self,
            Self::PolicyDenies(_)
                | Self::OutsideScope
                | Self::OutsideCapabilities
                | Self::ReadOnlyArea
                | Self::OutsideLink
                | Self::OutsideSessionPolicy
                | Self::SessionPolicyDenies { .. }
        )
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Operator => f.write_str("the caller is an operator"),
            Self::PolicyAllows(by) => write!(f, "allowed by {by}"),
            Self::OwnerKeepsPolicy => {
                f.write_str("the caller owns the bucket and can always manage its policy")
            }
            Self::OwnsBucket => f.write_str("the caller owns the bucket"),
            Self::OwnsObject => f.write_str("the caller owns the object"),
            Self::StartedUpload => f.write_str("the caller started the upload"),
            Self::AclGrants { of, grantee, permission } => write!(f, "{of} grants {permission} to {grantee}"),
            Self::PolicyDenies(by) => write!(f, "denied by {by}"),
            Self::PublicPolicyRestricted => {
                f.write_str("the bucket policy is public and is therefore ignored (RestrictPublicBuckets)")
            }
            Self::PolicyOfAnotherOwner => f.write_str(
                "the bucket owner does not own the object, so the bucket policy cannot grant access to it",
            ),
            Self::PublicAclsIgnored => f.write_str("ACL grants to everyone are ignored (IgnorePublicAcls)"),
            Self::AclsDisabled => f.write_str("ACLs are disabled for the bucket (BucketOwnerEnforced)"),
            Self::MemberOfOwner(role) => {
                write!(f, "the caller is a {role} of the group that owns the bucket")
            }
            Self::OutsideScope => f.write_str("the scope of the access key does not cover it"),
            Self::OutsideCapabilities => f.write_str("the paths of the token or of the VO do not cover it"),
            Self::Shared { prefix } if prefix.is_empty() => {
                f.write_str("the owner has shared the whole bucket with the caller")
            }
            Self::Shared { prefix } => write!(f, "the owner has shared the folder {prefix} with the caller"),
            Self::LeadsToShare => {
                f.write_str("the listing shows only the folders that are shared with the caller")
            }
            Self::ReadOnlyArea => f.write_str("only the writers of this area of the VO may change it"),
            Self::ShareWaits => f.write_str("the share is waiting for changes from another site"),
            Self::SharedItself => f.write_str("only its owner can move the shared folder or file itself"),
            Self::OutsideLink => f.write_str("the link does not cover it"),
            Self::Linked => f.write_str("the link covers it, and its maker may do it"),
            Self::NeedsRole(role) => {
                write!(f, "only the owner of the bucket, or a {role} of its group, may do it")
            }
            Self::NeedsLogin => f.write_str("it needs a login, so an access key or a token cannot do it"),
            Self::OutsideSessionPolicy => f.write_str("the session policy does not allow it"),
            Self::SessionPolicyDenies { statement } => {
                write!(f, "denied by statement {statement} of the session policy")
            }
            Self::NothingAllows => f.write_str("no policy, ACL or ownership allows it"),
        }
    }
}

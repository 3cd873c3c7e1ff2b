//! The settings of S3 that control access besides policies: ownership, the public access block, and access
//! control lists.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::{UserId, words};

/// The most grants of one access control list.
pub const GRANTS_MAX: usize = 100;

words! {
    /// Who owns the objects that other users write into a bucket.
    #[derive(Serialize, Deserialize)]
    pub enum Ownership {
        /// The bucket's owner owns every object, and access control lists have no effect.
        BucketOwnerEnforced = "BucketOwnerEnforced",
        /// The bucket's owner, if the object was uploaded with the list `bucket-owner-full-control`.
        BucketOwnerPreferred = "BucketOwnerPreferred",
        /// The user who uploaded the object.
        ObjectWriter = "ObjectWriter",
    }
}

/// The ways of making a bucket or its objects public that are blocked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct PublicAccessBlock {
    /// Refuse requests that set a public access control list.
    pub block_public_acls: bool,
    /// Decide as if public grants did not exist.
    pub ignore_public_acls: bool,
    /// Refuse requests that set a public policy.
    pub block_public_policy: bool,
    /// While the bucket's policy is public, let it allow nothing to anyone but the owner.
    pub restrict_public_buckets: bool,
}

words! {
    /// What a grant permits. What each permission means differs between buckets and objects.
    #[derive(Serialize, Deserialize)]
    pub enum Permission {
        /// All other permissions.
        FullControl = "FULL_CONTROL",
        /// List the bucket, or read the object.
        Read = "READ",
        /// Create, overwrite and delete objects of the bucket. It has no effect on an object.
        Write = "WRITE",
        /// Read the access control list.
        ReadAcp = "READ_ACP",
        /// Replace the access control list.
        WriteAcp = "WRITE_ACP",
    }
}

impl Permission {
    /// Whether a grant of this permission also gives `wanted`.
    pub fn includes(self, wanted: Self) -> bool {
        self == wanted || self == Self::FullControl
    }
}

impl fmt::Display for Permission {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// To whom a grant gives its permission: one user, or a group that S3 defines.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub enum Grantee {
    User(UserId),
    /// Everyone, including anonymous requests.
    AllUsers,
    /// Everyone who signs with a valid key.
    AuthenticatedUsers,
    /// The service that writes access logs.
    LogDelivery,
}

impl Grantee {
    const GROUPS: [(Self, &'static str); 3] = [
        (Self::AllUsers, "http://acs.amazonaws.com/groups/global/AllUsers"),
        (Self::AuthenticatedUsers, "http://acs.amazonaws.com/groups/global/AuthenticatedUsers"),
        (Self::LogDelivery, "http://acs.amazonaws.com/groups/s3/LogDelivery"),
    ];

    /// The URI that names a group in requests; `None` for a user.
    pub fn uri(self) -> Option<&'static str> {
        Self::GROUPS.iter().find(|(group, _)| *group == self).map(|(_, uri)| *uri)
    }

    pub fn from_uri(uri: &str) -> Option<Self> {
        Self::GROUPS.iter().find(|(_, known)| *known == uri).map(|(group, _)| *group)
    }

    /// Whether AWS calls a grant to this grantee public.
    pub fn is_public(self) -> bool {
        matches!(self, Self::AllUsers | Self::AuthenticatedUsers)
    }
}

impl fmt::Display for Grantee {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::AllUsers => f.write_str("all users"),
            Self::AuthenticatedUsers => f.write_str("authenticated users"),
            Self::LogDelivery => f.write_str("log delivery"),
            Self::User(id) => write!(f, "user {id}"),
        }
    }
}

/// One line of an access control list.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub struct Grant {
    pub grantee: Grantee,
    pub permission: Permission,
}

/// The access control list of a bucket or object.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Acl {
    pub grants: Vec<Grant>,
}

impl Acl {
    /// Makes a list that has the grants to groups first. Their order has no meaning, but clients expect this
    /// one. `None` if there are more than [`GRANTS_MAX`].
    pub fn new(mut grants: Vec<Grant>) -> Option<Self> {
        if grants.len() > GRANTS_MAX {
            return None;
        }
        grants.sort_by_key(|grant| matches!(grant.grantee, Grantee::User(_)));
        Some(Self { grants })
    }

    /// The list of a bucket or object that was created without one: full control for the owner alone.
    pub fn private(owner: UserId) -> Self {
        let grantee = Grantee::User(owner);
        Self { grants: vec![Grant { grantee, permission: Permission::FullControl }] }
    }

    /// The same grants, each to the user that `map` gives for its own.
    #[must_use]
    pub fn with_users(mut self, map: impl Fn(UserId) -> UserId) -> Self {
        for grant in &mut self.grants {
            if let Grantee::User(user) = &mut grant.grantee {
                *user = map(*user);
            }
        }
        self
    }

    /// Whether the list grants something to all users, or to all authenticated users.
    pub fn is_public(&self) -> bool {
        self.grants.iter().any(|grant| grant.grantee.is_public())
    }

    /// Whether the list grants nothing to anyone but this user.
    pub fn is_private_to(&self, owner: UserId) -> bool {
        self.grants.iter().all(|grant| grant.grantee == Grantee::User(owner))
    }
}

words! {
    /// An access control list that S3 has a name for, as in the header `x-amz-acl`.
    pub enum CannedAcl {
        Private = "private",
        PublicRead = "public-read",
        PublicReadWrite = "public-read-write",
        AuthenticatedRead = "authenticated-read",
        /// On AWS it lets a service read that does not exist here, so only the owner has access.
        AwsExecRead = "aws-exec-read",
        BucketOwnerRead = "bucket-owner-read",
        BucketOwnerFullControl = "bucket-owner-full-control",
        LogDeliveryWrite = "log-delivery-write",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn full_control_is_every_permission_and_no_other_is_more_than_itself() {
        for &wanted in Permission::ALL {
            assert!(Permission::FullControl.includes(wanted));
            for &given in Permission::ALL {
                assert_eq!(given.includes(wanted), given == wanted || given == Permission::FullControl);
            }
        }
    }

    #[test]
    fn groups_stand_first_and_lists_are_bounded() {
        let to = |grantee| Grant { grantee, permission: Permission::Read };
        let acl = Acl::new(vec![to(Grantee::User(UserId(1))), to(Grantee::AllUsers)]).unwrap();
        assert_eq!(acl.grants[0].grantee, Grantee::AllUsers);
        assert!(acl.is_public() && !acl.is_private_to(UserId(1)));
        let private = Acl::private(UserId(1));
        assert!(
            !private.is_public() && private.is_private_to(UserId(1)) && !private.is_private_to(UserId(2))
        );
        assert!(Acl::new(vec![to(Grantee::AllUsers); GRANTS_MAX]).is_some());
        assert!(Acl::new(vec![to(Grantee::AllUsers); GRANTS_MAX + 1]).is_none());
    }

    #[test]
    fn groups_are_named_by_uri_and_users_are_not() {
        for group in [Grantee::AllUsers, Grantee::AuthenticatedUsers, Grantee::LogDelivery] {
            assert_eq!(group.uri().and_then(Grantee::from_uri), Some(group));
        }
        assert_eq!(Grantee::User(UserId(1)).uri(), None);
        assert_eq!(Grantee::from_uri("http://example.org"), None);
    }
}

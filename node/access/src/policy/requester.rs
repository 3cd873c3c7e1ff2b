//! The sender of a request, as decisions about access see it.

use mucura_types::{GroupRole, Membership, UserId};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Requester<'a> {
    /// The request was not signed.
    Anonymous,
    /// A user, who is an account of their own.
    User {
        /// The canonical id.
        id: UserId,
        name: &'a str,
        groups: &'a [Membership],
    },
    /// A part of the system that acts on behalf of a bucket, such as `logging.s3.amazonaws.com`.
    Service(&'a str),
    /// An operator of the site, who may do everything.
    Operator,
    /// Somebody who has opened a link. No policy or grant that names a user means a visitor.
    Visitor,
}

impl Requester<'_> {
    /// Whether this is the user with that canonical id.
    pub fn is_user(&self, wanted: UserId) -> bool {
        matches!(self, Self::User { id, .. } if *id == wanted)
    }

    /// The requester's role in the group with that id; `None` for anybody but a member.
    pub fn role_in(&self, group: UserId) -> Option<GroupRole> {
        let Self::User { groups, .. } = self else { return None };
        groups.iter().filter(|membership| membership.group == group).map(|membership| membership.role).max()
    }

    /// Whether a policy or a grant that names this user or group means the requester.
    pub(crate) fn is_named_by(&self, id: UserId) -> bool {
        self.is_user(id) || self.role_in(id).is_some()
    }
}

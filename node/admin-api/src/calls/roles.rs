//! Calls about the users who may call the admin API of this site.

use crate::call::{Declaration, Role, call};
use crate::calls::Deleted;
use crate::calls::keys::KeyCreated;
use crate::description::object;

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<ListRoles>(), Declaration::of::<GrantRole>(), Declaration::of::<RevokeRole>()];

const EXAMPLE_KEY: &str = "MUAABCDEFGHIJKLMNOPQ";

object! {
    /// A user with a role at this site.
    pub struct RoleHolder {
        /// The name of the user.
        pub user: String,
        /// The role: `auditor` or `operator`.
        pub role: Role,
        /// The admin key that has the role.
        pub access_key: String,
        /// When the role was granted.
        pub granted: String,
    }
}

object! {
    /// All users with a role at this site.
    pub struct RoleHolders {
        /// The users, by name.
        pub holders: Vec<RoleHolder>,
    }
}

object! {
    /// Lists the auditors and operators of this site.
    #[serde(deny_unknown_fields)]
    pub struct ListRoles {}
}

call!(ListRoles => RoleHolders, GET, Auditor, {
    let (access_key, granted) = (EXAMPLE_KEY.to_owned(), "2027-03-01T12:00:00.000Z".to_owned());
    let holder = RoleHolder { user: "alice".to_owned(), role: Role::Operator, access_key, granted };
    (Self {}, RoleHolders { holders: vec![holder] })
});

object! {
    /// Gives a user a role, and returns a key that works only with the admin API of this site. An earlier admin
    /// key of the user stops working.
    #[serde(deny_unknown_fields)]
    pub struct GrantRole {
        /// The name or the ID of the user.
        pub user: String,
        /// The role: `auditor` or `operator`.
        pub role: Role,
    }
}

call!(GrantRole => KeyCreated, POST, Root, {
    let created = KeyCreated { access_key: EXAMPLE_KEY.to_owned(), ..KeyCreated::example() };
    (Self { user: "alice".to_owned(), role: Role::Operator }, created)
});

object! {
    /// Takes the role of a user away, and deletes the admin key.
    #[serde(deny_unknown_fields)]
    pub struct RevokeRole {
        /// The name or the ID of the user.
        pub user: String,
    }
}

call!(RevokeRole => Deleted, POST, Root, {
    (Self { user: "alice".to_owned() }, Deleted { deleted: "alice".to_owned() })
});

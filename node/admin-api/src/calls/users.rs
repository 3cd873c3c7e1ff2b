//! Calls about users.

use http::Method;

use crate::call::{Call, Declaration, Role, call};
use crate::calls::Deleted;
use crate::calls::accounts::{AccountState, UserDetails};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListUsers>(),
    Declaration::of::<CreateUser>(),
    Declaration::of::<RenameUser>(),
    Declaration::of::<SetUserEmail>(),
    Declaration::of::<DeleteUser>(),
];

object! {
    /// Lists all users. The root user and groups are not among them.
    #[serde(deny_unknown_fields)]
    pub struct ListUsers {}
}

object! {
    /// All users of the site.
    pub struct Users {
        /// The users, by ID.
        pub users: Vec<User>,
    }
}

object! {
    /// One user of the site.
    pub struct User {
        /// The ID of the user, 16 hexadecimal digits.
        pub id: String,
        /// The name of the user.
        pub name: String,
        /// The email address of the user; empty if none was given.
        pub email: String,
        /// When the user was created.
        pub created: String,
        /// Whether the account is active, suspended, expired or banned; `null` from a release before 0.5.0.
        pub state: Option<AccountState>,
    }
}

impl Call for ListUsers {
    type Answer = Users;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Users) {
        let user = User {
            id: "5f0c2a9be1774d36".to_owned(),
            name: "alice".to_owned(),
            email: "alice@example.org".to_owned(),
            created: "2026-03-01T12:00:00.000Z".to_owned(),
            state: Some(AccountState::Active),
        };
        (Self {}, Users { users: vec![user] })
    }
}

object! {
    /// Creates a user with a first access key.
    #[serde(deny_unknown_fields)]
    pub struct CreateUser {
        /// 1 to 64 lower-case letters, digits and `- _ . @`. The name must be unique.
        pub name: String,
        /// The email address of the user. Clients can name the user by it in ACLs.
        pub email: Option<String>,
    }
}

object! {
    /// A user that was created, with the first access key.
    pub struct UserCreated {
        /// The ID of the user, 16 hexadecimal digits.
        pub id: String,
        /// The name of the user.
        pub name: String,
        /// The email address of the user; empty if none was given.
        pub email: String,
        /// The access key.
        pub access_key: String,
        /// The secret key. No later response contains it.
        pub secret_key: String,
    }
}

impl Call for CreateUser {
    type Answer = UserCreated;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, UserCreated) {
        let (name, email) = ("alice".to_owned(), "alice@example.org".to_owned());
        let created = UserCreated {
            id: "5f0c2a9be1774d36".to_owned(),
            name: name.clone(),
            email: email.clone(),
            access_key: "MUCABCDEFGHIJKLMNOPQ".to_owned(),
            secret_key: "the-secret-key".to_owned(),
        };
        (Self { name, email: Some(email) }, created)
    }
}

object! {
    /// Renames a user. Access keys, policies and ACLs continue to refer to the same user.
    #[serde(deny_unknown_fields)]
    pub struct RenameUser {
        /// The name or the ID of the user.
        pub user: String,
        /// The new name, as for `CreateUser`.
        pub name: String,
    }
}

object! {
    /// A user with a new name.
    pub struct UserRenamed {
        /// The ID of the user, 16 hexadecimal digits.
        pub id: String,
        /// The new name of the user.
        pub name: String,
    }
}

impl Call for RenameUser {
    type Answer = UserRenamed;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, UserRenamed) {
        let name = "alice.lyon".to_owned();
        let renamed = UserRenamed { id: "5f0c2a9be1774d36".to_owned(), name: name.clone() };
        (Self { user: "alice--24415".to_owned(), name }, renamed)
    }
}

object! {
    /// Deletes a user and the user's access keys. A user who owns buckets is not deleted.
    #[serde(deny_unknown_fields)]
    pub struct DeleteUser {
        /// The name or the ID of the user.
        pub user: String,
    }
}

impl Call for DeleteUser {
    type Answer = Deleted;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Deleted) {
        (Self { user: "alice".to_owned() }, Deleted { deleted: "5f0c2a9be1774d36".to_owned() })
    }
}

object! {
    /// Changes the address at which a user gets mail, and by which others can share with the user.
    #[serde(deny_unknown_fields)]
    pub struct SetUserEmail {
        /// The name or the ID of the user.
        pub user: String,
        /// The new address, which no other user may have. An empty text removes the address.
        pub email: String,
    }
}

call!(SetUserEmail => UserDetails, POST, Root, {
    (Self { user: "alice".to_owned(), email: "alice@example.org".to_owned() }, UserDetails::example())
});

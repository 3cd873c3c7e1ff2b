//! Calls about the access keys of users.

use http::Method;

use crate::call::{Call, Declaration};
use crate::calls::Deleted;
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListKeys>(),
    Declaration::of::<CreateKey>(),
    Declaration::of::<SetKeyEnabled>(),
    Declaration::of::<DeleteKey>(),
];

const EXAMPLE_KEY: &str = "MUCABCDEFGHIJKLMNOPQ";

object! {
    /// Lists the access keys of a user, without their secrets.
    #[serde(deny_unknown_fields)]
    pub struct ListKeys {
        /// The name or the ID of the user.
        pub user: String,
    }
}

object! {
    /// The access keys of one user.
    pub struct Keys {
        /// The access keys.
        pub keys: Vec<Key>,
    }
}

object! {
    /// One access key.
    pub struct Key {
        /// The access key.
        pub access_key: String,
        /// Whether requests that are signed with it are accepted.
        pub enabled: bool,
        /// When the key was created.
        pub created: String,
    }
}

impl Call for ListKeys {
    type Answer = Keys;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, Keys) {
        let created = "2026-03-01T12:00:00.000Z".to_owned();
        let key = Key { access_key: EXAMPLE_KEY.to_owned(), enabled: true, created };
        (Self { user: "alice".to_owned() }, Keys { keys: vec![key] })
    }
}

object! {
    /// Creates another access key for a user.
    #[serde(deny_unknown_fields)]
    pub struct CreateKey {
        /// The name or the ID of the user.
        pub user: String,
    }
}

object! {
    /// An access key that was created.
    pub struct KeyCreated {
        /// The ID of the user, 16 hexadecimal digits.
        pub id: String,
        /// The access key.
        pub access_key: String,
        /// The secret key. No later response contains it.
        pub secret_key: String,
    }
}

impl Call for CreateKey {
    type Answer = KeyCreated;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, KeyCreated) {
        let created = KeyCreated {
            id: "5f0c2a9be1774d36".to_owned(),
            access_key: EXAMPLE_KEY.to_owned(),
            secret_key: "the-secret-key".to_owned(),
        };
        (Self { user: "alice".to_owned() }, created)
    }
}

object! {
    /// Disables an access key, or enables it again.
    #[serde(deny_unknown_fields)]
    pub struct SetKeyEnabled {
        /// The access key.
        pub access_key: String,
        /// Whether requests that are signed with it are accepted from now on.
        pub enabled: bool,
    }
}

object! {
    /// An access key that was enabled or disabled.
    pub struct KeySet {
        /// The access key.
        pub access_key: String,
        /// Whether requests that are signed with it are accepted now.
        pub enabled: bool,
    }
}

impl Call for SetKeyEnabled {
    type Answer = KeySet;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, KeySet) {
        let access_key = EXAMPLE_KEY.to_owned();
        (Self { access_key: access_key.clone(), enabled: false }, KeySet { access_key, enabled: false })
    }
}

object! {
    /// Deletes an access key.
    #[serde(deny_unknown_fields)]
    pub struct DeleteKey {
        /// The access key.
        pub access_key: String,
    }
}

impl Call for DeleteKey {
    type Answer = Deleted;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, Deleted) {
        (Self { access_key: EXAMPLE_KEY.to_owned() }, Deleted { deleted: EXAMPLE_KEY.to_owned() })
    }
}

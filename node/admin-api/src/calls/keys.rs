//! Calls about the access keys of users.

use http::Method;

use crate::call::{Call, Declaration, Role};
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
        /// The name that was given to the key; empty if it has none.
        #[serde(default)]
        pub name: String,
        /// When the key expires; `null` if it never does.
        pub expires: Option<String>,
        /// When the key or one of its tokens was last used, to within an hour; `null` if no use is known.
        pub last_used: Option<String>,
        /// What the key is limited to; empty if it has all permissions of its user.
        #[serde(default)]
        pub scope: Vec<ScopePart>,
        /// Whether `mucuractl login` made the key. Such a key cannot sign S3 requests.
        #[serde(default)]
        pub login: bool,
    }
}

object! {
    /// One part of the scope of a key. The key can do only what a part covers and its user may do.
    #[serde(deny_unknown_fields)]
    pub struct ScopePart {
        /// The name of a bucket, or `*` for all buckets.
        pub bucket: String,
        /// Only object keys that begin with this text are covered; empty for the whole bucket.
        pub prefix: String,
        /// Whether the key may list and read objects.
        pub read: bool,
        /// Whether the key may write and delete objects.
        pub write: bool,
    }
}

impl ScopePart {
    pub(crate) fn example() -> Self {
        Self { bucket: "user-alice".to_owned(), prefix: "results/".to_owned(), read: true, write: true }
    }
}

impl Keys {
    pub(crate) fn example() -> Self {
        let key = Key {
            access_key: EXAMPLE_KEY.to_owned(),
            enabled: true,
            created: "2026-03-01T12:00:00.000Z".to_owned(),
            name: "grid jobs".to_owned(),
            expires: Some("2026-03-31T12:00:00.000Z".to_owned()),
            last_used: Some("2026-03-02T08:15:00.000Z".to_owned()),
            scope: vec![ScopePart::example()],
            login: false,
        };
        Self { keys: vec![key] }
    }
}

impl Call for ListKeys {
    type Answer = Keys;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, Keys) {
        (Self { user: "alice".to_owned() }, Keys::example())
    }
}

object! {
    /// Creates another access key for a user.
    #[serde(deny_unknown_fields)]
    pub struct CreateKey {
        /// The name or the ID of the user.
        pub user: String,
        /// A name that says what the key is for.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub name: Option<String>,
        /// Seconds after which the key expires. By default it never does.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub lifetime_s: Option<u64>,
        /// What the key is limited to. By default it has all permissions of its user.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub scope: Vec<ScopePart>,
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
        /// When the key expires; `null` if it never does.
        pub expires: Option<String>,
    }
}

impl KeyCreated {
    pub(crate) fn example() -> Self {
        Self {
            id: "5f0c2a9be1774d36".to_owned(),
            access_key: EXAMPLE_KEY.to_owned(),
            secret_key: "the-secret-key".to_owned(),
            expires: Some("2026-03-31T12:00:00.000Z".to_owned()),
        }
    }
}

impl Call for CreateKey {
    type Answer = KeyCreated;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, KeyCreated) {
        let (name, scope) = (Some("grid jobs".to_owned()), vec![ScopePart::example()]);
        (Self { user: "alice".to_owned(), name, lifetime_s: Some(2_592_000), scope }, KeyCreated::example())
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
    const ROLE: Role = Role::Root;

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
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Deleted) {
        (Self { access_key: EXAMPLE_KEY.to_owned() }, Deleted { deleted: EXAMPLE_KEY.to_owned() })
    }
}

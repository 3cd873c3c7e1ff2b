//! The self-service API, with which users manage their own accounts and groups on the console's port.
//!
//! Its calls are declared like those of the admin API, and share their types.

mod client;
pub mod computers;
pub mod files;
mod grid_client;
pub mod keeping;
pub mod storage;

pub use client::{DeviceCode, DeviceToken, SelfServiceClient};
pub use grid_client::{GridClient, GridError, ProcessCredentials};

use crate::call::{Declaration, call};
use crate::calls::Deleted;
use crate::calls::accounts::UserDetails;
use crate::calls::groups::{Group, GroupRole, Groups};
use crate::calls::issuers::{EnrolmentDecided, Enrolments};
use crate::calls::keys::{KeyCreated, Keys, ScopePart};
use crate::description::object;

/// Every call has this path, with its name after it.
pub const PATH_PREFIX: &str = "/api/v1/";
/// The device authorization endpoint of RFC 8628.
pub const DEVICE_PATH: &str = "/auth/device";
/// The token endpoint of RFC 8628.
pub const TOKEN_PATH: &str = "/auth/token";
pub const DEVICE_GRANT: &str = "urn:ietf:params:oauth:grant-type:device_code";

/// Every call, by group, in the order of the OpenAPI document.
pub const GROUPS: &[(&str, &[Declaration])] = &[
    ("Own account", OWN),
    ("Computers", computers::CALLS),
    ("Managed groups", MANAGED),
    ("Usage", storage::USAGE),
    ("Files", files::CALLS),
    ("Folders at several sites", keeping::CALLS),
    ("Trash", storage::TRASH),
    ("Sharing", storage::SHARING),
];

const OWN: &[Declaration] = &[
    Declaration::of::<GetAccount>(),
    Declaration::of::<GetCredentials>(),
    Declaration::of::<ListOwnKeys>(),
    Declaration::of::<CreateOwnKey>(),
    Declaration::of::<DeleteOwnKey>(),
    Declaration::of::<RevokeOwnCredentials>(),
    Declaration::of::<UnlinkOwnIdentity>(),
    Declaration::of::<SignOut>(),
];

const MANAGED: &[Declaration] = &[
    Declaration::of::<ListManagedGroups>(),
    Declaration::of::<SetManagedMember>(),
    Declaration::of::<CreateManagedBucket>(),
    Declaration::of::<ListManagedEnrolments>(),
    Declaration::of::<DecideManagedEnrolment>(),
];

object! {
    /// The account of the caller, and how to reach the site.
    pub struct Account {
        /// The state, identities, groups and buckets of the caller.
        pub user: UserDetails,
        /// The name of this site.
        pub site: String,
        /// The URL of the S3 endpoint.
        pub s3_url: String,
        /// The region that clients sign for.
        pub region: String,
        /// The URL of the port that accepts certificates; `null` if the site has none.
        pub grid_url: Option<String>,
        /// The areas to which the paths in WLCG tokens are relative, each as `BUCKET` or `BUCKET/PREFIX`.
        #[serde(default)]
        pub token_base_paths: Vec<String>,
    }
}

object! {
    /// Returns the account of the caller, and the S3 endpoint of the site.
    #[serde(deny_unknown_fields)]
    pub struct GetAccount {}
}

call!(GetAccount => Account, GET, User, {
    let (site, s3_url, region) = ("lyon".to_owned(), "https://s3.example.org".to_owned(), "us-east-1".to_owned());
    let (grid_url, token_base_paths) = (Some("https://grid.example.org:8443".to_owned()), vec!["group-juno/grid".to_owned()]);
    (Self {}, Account { user: UserDetails::example(), site, s3_url, region, grid_url, token_base_paths })
});

object! {
    /// Temporary credentials for S3.
    pub struct Credentials {
        /// The temporary access key.
        pub access_key: String,
        /// The temporary secret key.
        pub secret_key: String,
        /// The token that must be sent with each request.
        pub session_token: String,
        /// When the credentials expire.
        pub expires: String,
    }
}

object! {
    /// Returns temporary credentials for S3. The caller must use a login key, and they end with that key.
    #[serde(deny_unknown_fields)]
    pub struct GetCredentials {
        /// Seconds for which they are valid: 900 to 43200, and 3600 by default.
        pub lifetime_s: Option<u32>,
    }
}

call!(GetCredentials => Credentials, POST, User, {
    let credentials = Credentials {
        access_key: "MUTABCDEFGHIJKLMNOPQ".to_owned(),
        secret_key: "the-secret-key".to_owned(),
        session_token: "the-token".to_owned(),
        expires: "2027-03-01T13:00:00Z".to_owned(),
    };
    (Self { lifetime_s: Some(3600) }, credentials)
});

object! {
    /// Lists the keys of the caller, without their secrets.
    #[serde(deny_unknown_fields)]
    pub struct ListOwnKeys {}
}

call!(ListOwnKeys => Keys, GET, User, {
    (Self {}, Keys::example())
});

object! {
    /// Creates an access key for the caller, who must have signed in within the last ten minutes.
    #[serde(deny_unknown_fields)]
    pub struct CreateOwnKey {
        /// A name that says what the key is for.
        pub name: String,
        /// Seconds after which the key expires. By default it never does.
        pub lifetime_s: Option<u64>,
        /// What the key is limited to. By default it has all permissions of its user.
        #[serde(default)]
        pub scope: Vec<ScopePart>,
    }
}

call!(CreateOwnKey => KeyCreated, POST, User, {
    let scope = vec![ScopePart::example()];
    (Self { name: "grid jobs".to_owned(), lifetime_s: Some(2_592_000), scope }, KeyCreated::example())
});

object! {
    /// Deletes a key of the caller. The tokens that came from it end.
    #[serde(deny_unknown_fields)]
    pub struct DeleteOwnKey {
        /// The access key to delete.
        pub access_key: String,
    }
}

call!(DeleteOwnKey => Deleted, POST, User, {
    let access_key = KeyCreated::example().access_key;
    (Self { access_key: access_key.clone() }, Deleted { deleted: access_key })
});

object! {
    /// The response of a call that has nothing to return.
    pub struct Done {}
}

object! {
    /// Revokes all keys, tokens and sessions of the caller at all sites, including the one in use.
    #[serde(deny_unknown_fields)]
    pub struct RevokeOwnCredentials {}
}

call!(RevokeOwnCredentials => Done, POST, User, {
    (Self {}, Done {})
});

object! {
    /// Removes an identity of the caller, who must have another and must have signed in within ten minutes.
    #[serde(deny_unknown_fields)]
    pub struct UnlinkOwnIdentity {
        /// The identity, as `GetAccount` returns it.
        pub identity: String,
    }
}

call!(UnlinkOwnIdentity => Deleted, POST, User, {
    (Self { identity: "password".to_owned() }, Deleted { deleted: "password".to_owned() })
});

object! {
    /// Ends the browser session, or deletes the login key, that makes this call.
    #[serde(deny_unknown_fields)]
    pub struct SignOut {}
}

call!(SignOut => Done, POST, User, {
    (Self {}, Done {})
});

object! {
    /// Lists the groups that the caller manages.
    #[serde(deny_unknown_fields)]
    pub struct ListManagedGroups {}
}

call!(ListManagedGroups => Groups, GET, GroupManager, {
    (Self {}, Groups { groups: vec![Group::example()] })
});

object! {
    /// Adds a member to a group that the caller manages, changes the role of one, or removes one.
    #[serde(deny_unknown_fields)]
    pub struct SetManagedMember {
        /// The name or the ID of the group.
        pub group: String,
        /// The name or the ID of the user.
        pub user: String,
        /// The role in the group; `null` removes the member.
        pub role: Option<GroupRole>,
    }
}

call!(SetManagedMember => Group, POST, GroupManager, {
    (Self { group: "juno".to_owned(), user: "alice".to_owned(), role: Some(GroupRole::Manager) }, Group::example())
});

object! {
    /// Creates another bucket for a group that the caller manages.
    #[serde(deny_unknown_fields)]
    pub struct CreateManagedBucket {
        /// The name or the ID of the group.
        pub group: String,
        /// The name of the new bucket.
        pub bucket: String,
    }
}

call!(CreateManagedBucket => Group, POST, GroupManager, {
    (Self { group: "juno".to_owned(), bucket: "group-juno".to_owned() }, Group::example())
});

object! {
    /// Lists the requests for an account that the caller may decide.
    #[serde(deny_unknown_fields)]
    pub struct ListManagedEnrolments {}
}

call!(ListManagedEnrolments => Enrolments, GET, GroupManager, {
    (Self {}, Enrolments::example())
});

object! {
    /// Approves or rejects a request for an account that the caller may decide.
    #[serde(deny_unknown_fields)]
    pub struct DecideManagedEnrolment {
        /// The ID of the request.
        pub id: String,
        /// `true` creates the account, and `false` rejects the request.
        pub approve: bool,
        /// The user name, if it is not to be the suggested one.
        pub name: Option<String>,
    }
}

call!(DecideManagedEnrolment => EnrolmentDecided, POST, GroupManager, {
    (Self { id: "9f2c41d07be35a68".to_owned(), approve: true, name: None }, EnrolmentDecided::example())
});

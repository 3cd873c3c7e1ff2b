//! Calls that replace the keys which all nodes of the site share.

use std::path::PathBuf;

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration, Role};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<RotateRootKey>(),
    Declaration::of::<RotateSiteKey>(),
    Declaration::of::<RotateAuthority>(),
];

object! {
    /// Replaces the root key. The old key becomes invalid, both for S3 and for this API.
    #[serde(deny_unknown_fields)]
    pub struct RotateRootKey {}
}

object! {
    /// The new access key of the root user. Each node also writes it into its `root.key`.
    pub struct RootKeyRotated {
        /// The access key.
        pub access_key: String,
        /// The secret key, which is not shown again.
        pub secret_key: String,
    }
}

impl Call for RotateRootKey {
    type Answer = RootKeyRotated;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, RootKeyRotated) {
        let (access_key, secret_key) = ("MUC7Q2M4XKZB3VNT6RWA".to_owned(), "kR3v+example/secret".to_owned());
        (Self {}, RootKeyRotated { access_key, secret_key })
    }
}

object! {
    /// Replaces the site key, with which nodes encrypt small objects, the secret keys of users and, unless
    /// other encryption keys are configured, the data keys of objects. Existing data is not re-encrypted and
    /// stays readable.
    #[serde(deny_unknown_fields)]
    pub struct RotateSiteKey {}
}

object! {
    /// The progress of replacing the site key. The replacement continues automatically.
    pub struct SiteKeyRotated {
        /// The number of the new key, as `GetStatus` lists it.
        pub number: u32,
        /// Whether the nodes use the new key.
        pub is_used: bool,
        /// The nodes that do not have the new key yet. It is not used until all nodes have it.
        pub waits_for: Vec<NodeId>,
    }
}

impl Call for RotateSiteKey {
    type Answer = SiteKeyRotated;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, SiteKeyRotated) {
        (Self {}, SiteKeyRotated { number: 4_000_000_001, is_used: false, waits_for: vec![NodeId(3)] })
    }
}

object! {
    /// Replaces the CA of the site. Within seconds, each node gets a certificate from the new CA. Earlier
    /// join tokens become invalid.
    #[serde(deny_unknown_fields)]
    pub struct RotateAuthority {}
}

object! {
    /// The location of the new CA's private key.
    pub struct AuthorityRotated {
        /// The called node, which is the only node that has the key.
        pub node: NodeId,
        /// The file with the key, on that node. Keep a copy of this file in a safe place.
        pub file: PathBuf,
    }
}

impl Call for RotateAuthority {
    type Answer = AuthorityRotated;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, AuthorityRotated) {
        (Self {}, AuthorityRotated { node: NodeId(1), file: "/srv/mucura/recovery.pem".into() })
    }
}

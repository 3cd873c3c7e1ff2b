//! Calls about who may do what in S3.

use std::collections::BTreeMap;
use std::net::IpAddr;

use http::Method;

use crate::call::{Call, Declaration, Role};
use crate::calls::accounts::UserGroup;
use crate::calls::keys::ScopePart;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<ExplainAccess>()];

object! {
    /// Returns whether an S3 request would be allowed now, and why. The request is not executed.
    #[serde(deny_unknown_fields)]
    pub struct ExplainAccess {
        /// The name or the ID of a user, `root`, or `anonymous` for a request without a signature.
        pub user: String,
        /// The action, named as in policies, such as `s3:GetObject`.
        pub action: String,
        /// `BUCKET`, `BUCKET/KEY`, or the ARN of either. A key refers to its current version.
        pub resource: String,
        /// The IP address of the client. By default the request has no address for conditions to test.
        pub source_ip: Option<IpAddr>,
        /// Whether the request uses TLS; `false` by default.
        pub secure: Option<bool>,
        /// Headers of the request, which conditions may test.
        pub headers: Option<BTreeMap<String, String>>,
        /// The prefix of a listing.
        pub prefix: Option<String>,
        /// An access key of the user, whose scope and state then count.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub access_key: Option<String>,
        /// The JSON text of a session policy that limits the request.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub session_policy: Option<String>,
    }
}

choice! {
    /// Whether the requested object exists.
    pub enum ObjectState {
        /// The object exists. Its owner and its ACL are evaluated.
        Found = "found",
        /// The object does not exist. A user who may not list the bucket gets `AccessDenied` instead of
        /// `NoSuchKey`.
        Missing = "missing",
        /// The action does not apply to an object.
        NotAsked = "not asked",
    }
}

object! {
    /// A user, as ACLs name one.
    pub struct Owner {
        /// The ID of the user.
        pub id: String,
        /// The name of the user.
        pub name: String,
    }
}

object! {
    /// The decision on a request, and the permissions that were evaluated.
    pub struct AccessExplained {
        /// Whether the request would be allowed.
        pub allowed: bool,
        /// The reason, in one sentence.
        pub reason: String,
        /// The user who makes the request.
        pub user: Owner,
        /// The action, as policies spell it.
        pub action: String,
        /// The ARN of the bucket or the object.
        pub resource: String,
        /// The owner of the bucket.
        pub bucket_owner: Owner,
        /// Whether the object exists.
        pub object: ObjectState,
        /// The owner of the object; `null` if there is no object.
        pub object_owner: Option<Owner>,
        /// The setting `ObjectOwnership` of the bucket.
        pub object_ownership: String,
        /// The settings of the public access block that are enabled.
        pub public_access_block: Vec<String>,
        /// The ACL grants that apply to the user, including those that are ignored.
        pub acl_grants: Vec<String>,
        /// The result of the bucket policy: `none` if there is no policy, `says nothing of this` if no
        /// statement applies, or the statement that allows or denies the request.
        pub policy: String,
        /// The groups of the user.
        #[serde(default)]
        pub groups: Vec<UserGroup>,
        /// The scope of the access key; empty if it has none.
        #[serde(default)]
        pub scope: Vec<ScopePart>,
    }
}

impl Call for ExplainAccess {
    type Answer = AccessExplained;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, AccessExplained) {
        let request = Self {
            user: "alice".to_owned(),
            action: "s3:GetObject".to_owned(),
            resource: "photos/a.jpg".to_owned(),
            source_ip: Some(IpAddr::from([192, 0, 2, 7])),
            secure: Some(true),
            headers: Some(BTreeMap::from([("referer".to_owned(), "https://example.org/".to_owned())])),
            prefix: None,
            access_key: Some("MUCABCDEFGHIJKLMNOPQ".to_owned()),
            session_policy: None,
        };
        let owner = |id: &str, name: &str| Owner { id: id.to_owned(), name: name.to_owned() };
        let answer = AccessExplained {
            allowed: true,
            reason: "the bucket's ACL grants it".to_owned(),
            user: owner("5f0c2a9be1774d36", "alice"),
            action: "s3:GetObject".to_owned(),
            resource: "arn:aws:s3:::photos/a.jpg".to_owned(),
            bucket_owner: owner("81d4e0b7326fca59", "bob"),
            object: ObjectState::Found,
            object_owner: Some(owner("81d4e0b7326fca59", "bob")),
            object_ownership: "ObjectWriter".to_owned(),
            public_access_block: vec!["BlockPublicPolicy".to_owned()],
            acl_grants: vec!["the object's ACL grants READ to alice".to_owned()],
            policy: "none".to_owned(),
            groups: Vec::new(),
            scope: Vec::new(),
        };
        (request, answer)
    }
}

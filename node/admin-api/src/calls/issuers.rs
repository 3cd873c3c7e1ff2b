//! Calls about identity providers, and about the people who wait for an account.

use crate::call::{Declaration, call};
use crate::calls::Deleted;
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListIssuers>(),
    Declaration::of::<SetIssuer>(),
    Declaration::of::<RemoveIssuer>(),
    Declaration::of::<ListEnrolments>(),
    Declaration::of::<DecideEnrolment>(),
];

object! {
    /// Says who may enrol through an issuer.
    #[serde(deny_unknown_fields)]
    pub struct EnrolmentRule {
        /// A group that the issuer must assert; `null` matches everybody.
        pub group: Option<String>,
        /// Whether the person must wait for an operator or a manager.
        pub needs_approval: bool,
        /// The group whose managers may approve, besides operators.
        pub approvers: Option<String>,
        /// Seconds after which the account expires; `null` if it never does.
        pub lifetime_s: Option<u64>,
        /// Whether the personal bucket is replicated to all linked sites.
        pub replicate: bool,
    }
}

object! {
    /// An OpenID Connect provider that this site trusts.
    #[serde(deny_unknown_fields)]
    pub struct Issuer {
        /// 1 to 32 lower-case letters, digits and hyphens. The sign-in page shows it.
        pub name: String,
        /// The URL of the issuer, exactly as in the claim `iss` of its tokens.
        pub url: String,
        /// Earlier URLs of the issuer. Identities and mappings under them stay valid.
        #[serde(default)]
        pub former_urls: Vec<String>,
        /// The client ID of this site at the issuer.
        pub client_id: String,
        /// Audiences that are accepted in web identity tokens, besides the client ID.
        #[serde(default)]
        pub audiences: Vec<String>,
        /// The scopes that a sign-in asks for; `openid email profile` if empty.
        #[serde(default)]
        pub scopes: Vec<String>,
        /// The claim that lists the groups of a person; `groups` by default.
        pub groups_claim: Option<String>,
        /// The first rule that matches decides. If none matches, the person cannot enrol.
        #[serde(default)]
        pub rules: Vec<EnrolmentRule>,
        /// Whether a new user's mail address is kept even if the claim `email_verified` is missing.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub trust_email: bool,
        /// Whether the client secret is sent in the body of token requests, and not in a header.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub client_secret_post: bool,
    }
}

object! {
    /// The issuers of this site.
    pub struct Issuers {
        /// The issuers, by name.
        pub issuers: Vec<Issuer>,
        /// The redirect URI to register at each issuer; `null` if this node has no console.
        pub redirect_uri: Option<String>,
    }
}

fn issuer() -> Issuer {
    let (group, approvers) = (Some("/juno".to_owned()), Some("juno".to_owned()));
    Issuer {
        name: "iam".to_owned(),
        url: "https://iam.example.org/".to_owned(),
        former_urls: vec!["https://login.example.org/".to_owned()],
        client_id: "mucura".to_owned(),
        audiences: vec!["https://s3.example.org".to_owned()],
        scopes: vec!["openid".to_owned(), "wlcg.groups".to_owned()],
        groups_claim: Some("wlcg.groups".to_owned()),
        rules: vec![EnrolmentRule {
            group,
            needs_approval: true,
            approvers,
            lifetime_s: None,
            replicate: true,
        }],
        trust_email: true,
        client_secret_post: true,
    }
}

fn issuers() -> Issuers {
    Issuers {
        issuers: vec![issuer()],
        redirect_uri: Some("https://console.example.org/auth/callback".to_owned()),
    }
}

object! {
    /// Lists the identity providers that this site trusts, without their client secrets.
    #[serde(deny_unknown_fields)]
    pub struct ListIssuers {}
}

call!(ListIssuers => Issuers, GET, Auditor, {
    (Self {}, issuers())
});

object! {
    /// Adds an issuer, or replaces its settings. The node first fetches its discovery document and keys.
    #[serde(deny_unknown_fields)]
    pub struct SetIssuer {
        /// All settings of the issuer.
        pub issuer: Issuer,
        /// The client secret. By default the stored one stays; a new issuer then has none.
        pub client_secret: Option<String>,
    }
}

call!(SetIssuer => Issuers, POST, Root, {
    (Self { issuer: issuer(), client_secret: Some("the-secret".to_owned()) }, issuers())
});

object! {
    /// Removes an issuer. Its users keep their accounts and keys, but cannot sign in through it.
    #[serde(deny_unknown_fields)]
    pub struct RemoveIssuer {
        /// The name of the issuer.
        pub name: String,
    }
}

call!(RemoveIssuer => Deleted, POST, Root, {
    (Self { name: "iam".to_owned() }, Deleted { deleted: "iam".to_owned() })
});

object! {
    /// A person who has signed in and waits for an account.
    pub struct Enrolment {
        /// The ID of the request.
        pub id: String,
        /// The user name that the issuer suggests.
        pub name: String,
        /// The address that the issuer has verified; empty if there is none.
        pub email: String,
        /// The full name and the address as the issuer states them, which nobody may have verified; or else the identity.
        #[serde(default)]
        pub person: String,
        /// The name of the issuer.
        pub issuer: String,
        /// The identity that the account will have.
        pub identity: String,
        /// When the person first signed in.
        pub requested: String,
    }
}

object! {
    /// The requests that wait for approval.
    pub struct Enrolments {
        /// The requests, the oldest first.
        pub enrolments: Vec<Enrolment>,
    }
}

impl Enrolments {
    pub(crate) fn example() -> Self {
        let enrolment = Enrolment {
            id: "9f2c41d07be35a68".to_owned(),
            name: "alice".to_owned(),
            email: "alice@example.org".to_owned(),
            person: "Alice Martin <alice@example.org>".to_owned(),
            issuer: "iam".to_owned(),
            identity: "oidc https://iam.example.org/ 73f16d93".to_owned(),
            requested: "2027-03-01T12:00:00.000Z".to_owned(),
        };
        Self { enrolments: vec![enrolment] }
    }
}

object! {
    /// Lists the people who wait for an account.
    #[serde(deny_unknown_fields)]
    pub struct ListEnrolments {}
}

call!(ListEnrolments => Enrolments, GET, Auditor, {
    (Self {}, Enrolments::example())
});

object! {
    /// The result of a decision about an enrolment.
    pub struct EnrolmentDecided {
        /// The ID of the request.
        pub id: String,
        /// The name of the new user; `null` if the request was rejected.
        pub user: Option<String>,
        /// The personal bucket of the new user; `null` if the request was rejected.
        pub bucket: Option<String>,
    }
}

impl EnrolmentDecided {
    pub(crate) fn example() -> Self {
        Self {
            id: "9f2c41d07be35a68".to_owned(),
            user: Some("alice".to_owned()),
            bucket: Some("user-alice".to_owned()),
        }
    }
}

object! {
    /// Approves or rejects a request for an account.
    #[serde(deny_unknown_fields)]
    pub struct DecideEnrolment {
        /// The ID of the request.
        pub id: String,
        /// `true` creates the account, and `false` rejects the request.
        pub approve: bool,
        /// The user name, if it is not to be the suggested one.
        pub name: Option<String>,
    }
}

call!(DecideEnrolment => EnrolmentDecided, POST, Operator, {
    (Self { id: "9f2c41d07be35a68".to_owned(), approve: true, name: None }, EnrolmentDecided::example())
});

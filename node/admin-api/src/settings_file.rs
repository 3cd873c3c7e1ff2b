//! The contents of a settings file. In the admin API they are JSON, and on disk TOML.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::calls::groups::GroupRole;
use crate::description::object;

object! {
    /// The settings of a site. Each table has its items by name.
    #[serde(deny_unknown_fields)]
    pub struct SettingsFile {
        /// The site-wide settings. The parts of a name may be nested tables.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub settings: BTreeMap<String, Value>,
        /// The default limits for `user`, `group`, `guest` and `bucket`.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub default_quotas: BTreeMap<String, BTreeMap<String, Value>>,
        /// The users that are created if they are missing, because roles or webhooks name them.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub users: BTreeMap<String, UserSection>,
        /// The users who are an `auditor` or an `operator`.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub roles: BTreeMap<String, String>,
        /// The groups that this site manages.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub groups: BTreeMap<String, GroupSection>,
        /// The identity providers through which people sign in.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub issuers: BTreeMap<String, IssuerSection>,
        /// The virtual organisations.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub vos: BTreeMap<String, VoSection>,
        /// The drives of each pool, as numbers or as `NODE:PATH`.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub pools: BTreeMap<String, Vec<Value>>,
        /// The external back ends.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub backends: BTreeMap<String, BackendSection>,
        /// The storage classes that have a place of their own.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub classes: BTreeMap<String, ClassSection>,
        /// The URLs to which buckets can send notifications.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub webhooks: BTreeMap<String, WebhookSection>,
    }
}

object! {
    /// A user that must exist. The file does not manage the account.
    #[serde(deny_unknown_fields)]
    pub struct UserSection {}
}

object! {
    /// A group, without the members that were added by name.
    #[serde(deny_unknown_fields)]
    pub struct GroupSection {
        /// The buckets that are created besides `group-NAME`.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub buckets: Vec<String>,
        /// Whether buckets that are created are replicated to all linked sites.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub replicate: bool,
        /// The limits of the group.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub quota: BTreeMap<String, Value>,
        /// The groups of issuers and VOs whose members belong to this group.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub mappings: Vec<MappingSection>,
    }
}

object! {
    /// Gives a role to the members of a group at an issuer or in a VO.
    #[serde(deny_unknown_fields)]
    pub struct MappingSection {
        /// The name of the issuer, or `vo:NAME`.
        pub issuer: String,
        /// The group at the issuer, or an FQAN.
        pub asserted: String,
        /// The role that its members get.
        pub role: GroupRole,
    }
}

object! {
    /// Says who may enrol.
    #[serde(deny_unknown_fields)]
    pub struct RuleSection {
        /// A group or FQAN that the person must have. Without one, the rule matches everybody.
        pub group: Option<String>,
        /// Whether the person must wait for an operator or a manager.
        pub needs_approval: bool,
        /// The group whose managers may approve, besides operators.
        pub approvers: Option<String>,
        /// The time after which the account expires, such as `730d`.
        pub lifetime: Option<String>,
        /// Whether the personal bucket is replicated to all linked sites.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub replicate: bool,
    }
}

object! {
    /// An identity provider, with the fields of `SetIssuer`.
    #[serde(deny_unknown_fields)]
    pub struct IssuerSection {
        /// The URL of the issuer, exactly as in its tokens.
        pub url: String,
        /// Earlier URLs of the issuer.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub former_urls: Vec<String>,
        /// The client ID of this site.
        pub client_id: String,
        /// The file with the client secret.
        pub client_secret_file: Option<String>,
        /// Whether the secret is sent in the body of requests.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub client_secret_post: bool,
        /// Whether mail addresses count as verified.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub trust_email: bool,
        /// Audiences that are accepted besides the client ID.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub audiences: Vec<String>,
        /// The scopes that a sign-in asks for.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub scopes: Vec<String>,
        /// The claim that lists the groups of a person.
        pub groups_claim: Option<String>,
        /// The first rule that matches decides.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub rules: Vec<RuleSection>,
    }
}

object! {
    /// A VO, with the fields of `SetVo`.
    #[serde(deny_unknown_fields)]
    pub struct VoSection {
        /// The main area, as `BUCKET` or `BUCKET/PREFIX`.
        pub area: String,
        /// The URL of the issuer of its tokens.
        pub issuer: Option<String>,
        /// Audiences that are accepted besides the URLs of the site.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub audiences: Vec<String>,
        /// Whether the paths in its tokens begin with the bucket.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub full_paths: bool,
        /// Who may enrol with a certificate.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub rules: Vec<RuleSection>,
        /// The further areas of the VO.
        #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
        pub areas: BTreeMap<String, AreaSection>,
    }
}

object! {
    /// A further area of a VO.
    #[serde(deny_unknown_fields)]
    pub struct AreaSection {
        /// `BUCKET` or `BUCKET/PREFIX`.
        pub path: String,
        /// A group in which the writers of the area must be writers too.
        pub only_writers_of: Option<String>,
    }
}

object! {
    /// A back end. It has exactly one of `directory`, `s3` and `swift`.
    #[serde(deny_unknown_fields)]
    pub struct BackendSection {
        /// The path of a shared directory.
        pub directory: Option<String>,
        /// The URL of a bucket.
        pub s3: Option<String>,
        /// The URL of Keystone, or of Swift's own authentication.
        pub swift: Option<String>,
        /// For Swift, the container.
        pub container: Option<String>,
        /// For Swift, the project at Keystone.
        pub project: Option<String>,
        /// For Swift, the domain at Keystone.
        pub domain: Option<String>,
        /// The region of the other store.
        pub region: Option<String>,
        /// The file with the access key and the secret key.
        pub keys_file: Option<String>,
        /// The file with the CA of the other store.
        pub ca_file: Option<String>,
    }
}

object! {
    /// Where a storage class is stored: in a pool with a code, or on a back end.
    #[serde(deny_unknown_fields)]
    pub struct ClassSection {
        /// The pool; by default `default`.
        pub pool: Option<String>,
        /// The erasure code. Without one, the site chooses once.
        pub code: Option<String>,
        /// The name of the back end.
        pub backend: Option<String>,
        /// Whether locked versions go to the back end too.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub allow_locked: bool,
    }
}

object! {
    /// A URL that events are sent to.
    #[serde(deny_unknown_fields)]
    pub struct WebhookSection {
        /// An `http` or `https` URL.
        pub url: String,
        /// The file with the secret that signs the requests.
        pub secret_file: Option<String>,
        /// The users besides root whose buckets may send events there, or `*`.
        #[serde(default, skip_serializing_if = "Vec::is_empty")]
        pub users: Vec<String>,
    }
}

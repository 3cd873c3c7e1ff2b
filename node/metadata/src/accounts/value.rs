//! The values of account entries.

use std::collections::BTreeMap;

use mucura_types::{BucketId, GroupRole, ScopePart, SiteId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::computer::{Computer, Deletions, OfferedMount, RenameChecks, ScopedDeletions};
use super::entry::Kind;
use super::history::History;
use crate::keeping::SiteChoice;
use crate::shares::Anchor;
use crate::usage::{HomeQuota, Quota, Rate};
use crate::usual_homes::UsualHome;

/// For each site, how often it has revoked all credentials of a user. A credential stores the numbers that
/// were known when it was issued, and is void once one of them has grown.
pub type Generations = BTreeMap<SiteId, u64>;

/// What an entry says. Variants are only appended, each with a new format version.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Value {
    Account(Account),
    Ban {
        reason: String,
    },
    Generation(u64),
    SignIn(SignIn),
    Group,
    Key(Key),
    /// Another site than the author of the key has deleted it.
    KeyRevoked,
    /// Another site than the author of the key has disabled it.
    KeyDisabled,
    KeyUse(Timestamp),
    /// The entry's secret is the hash of the password, if the identity is a password.
    Identity {
        linked: Timestamp,
    },
    Member(GroupRole),
    Mapping(GroupRole),
    /// The key is replaced when the site key or the time of the last metadata rebuild differs from these.
    TokenKey {
        site_key: u32,
        rebuilt: Timestamp,
    },
    ConsoleUrl(String),
    SuspendedKey,
    AdminKey(AdminKey),
    SignOut,
    Invitation {
        expires: Timestamp,
    },
    Device {
        generations: Generations,
        expires: Timestamp,
        is_collected: bool,
    },
    LocalKey,
    Issuer(Issuer),
    IssuerMetadata(IssuerMetadata),
    Enrolment(Enrolment),
    Vo(Vo),
    Quota(Quota),
    Rate(Rate),
    BucketSettings(BucketSettings),
    Share(Share),
    /// Ends the share or link of the same name, whichever site made it.
    ShareRevoked,
    LinkOpenings(u64),
    QuotaWarning,
    HomeQuota(HomeQuota),
    SharePlace(SharePlace),
    Area(Area),
    IssuerOptions(IssuerOptions),
    StatedPerson(StatedPerson),
    BackupKey {
        access_key: String,
    },
    LastBackup(Timestamp),
    ShareAnchor(Box<Anchor>),
    ShareNotice,
    /// `None` if the user had no personal bucket before inheriting others.
    PersonalBucket(Option<BucketId>),
    RoleHolder(UserId),
    /// The key is disabled only while its account is not active.
    BlockedKey,
    UsualHome(UsualHome),
    Heir(UserId),
    Computer(Box<Computer>),
    ComputerMount(Box<OfferedMount>),
    ComputerDeletions(Box<Deletions>),
    /// When the memberships lapse.
    LapseWarning(Timestamp),
    ScopedDeletions(Box<ScopedDeletions>),
    /// Somebody has disabled the key itself, so it stays disabled when its account is resumed.
    DisabledPlainKey,
    History(History),
    LinkSecret,
    ComputerRenames(Box<RenameChecks>),
    OneSpace(bool),
    SiteChoice(SiteChoice),
}

impl Value {
    pub fn kind(&self) -> Kind {
        match self {
            Self::Account(_) => Kind::Account,
            Self::Ban { .. } => Kind::Ban,
            Self::Generation(_) => Kind::Generation,
            Self::SignIn(_) => Kind::SignIn,
            Self::Group => Kind::Group,
            Self::Key(_) | Self::KeyRevoked | Self::KeyDisabled => Kind::Key,
            Self::KeyUse(_) => Kind::KeyUse,
            Self::Identity { .. } => Kind::Identity,
            Self::Member(_) => Kind::Member,
            Self::Mapping(_) => Kind::Mapping,
            Self::TokenKey { .. } => Kind::TokenKey,
            Self::ConsoleUrl(_) => Kind::ConsoleUrl,
            Self::SuspendedKey => Kind::SuspendedKey,
            Self::AdminKey(_) => Kind::AdminKey,
            Self::SignOut => Kind::SignOut,
            Self::Invitation { .. } => Kind::Invitation,
            Self::Device { .. } => Kind::Device,
            Self::LocalKey => Kind::LocalKey,
            Self::Issuer(_) => Kind::Issuer,
            Self::IssuerMetadata(_) => Kind::IssuerMetadata,
            Self::Enrolment(_) => Kind::Enrolment,
            Self::Vo(_) => Kind::Vo,
            Self::Quota(_) => Kind::Quota,
            Self::Rate(_) => Kind::Rate,
            Self::BucketSettings(_) => Kind::BucketSettings,
            Self::Share(_) | Self::ShareRevoked => Kind::Share,
            Self::LinkOpenings(_) => Kind::LinkOpenings,
            Self::QuotaWarning => Kind::QuotaWarning,
            Self::HomeQuota(_) => Kind::HomeQuota,
            Self::SharePlace(_) => Kind::SharePlace,
            Self::Area(_) => Kind::Area,
            Self::IssuerOptions(_) => Kind::IssuerOptions,
            Self::StatedPerson(_) => Kind::StatedPerson,
            Self::BackupKey { .. } => Kind::BackupKey,
            Self::LastBackup(_) => Kind::LastBackup,
            Self::ShareAnchor(_) => Kind::ShareAnchor,
            Self::ShareNotice => Kind::ShareNotice,
            Self::PersonalBucket(_) => Kind::PersonalBucket,
            Self::RoleHolder(_) => Kind::RoleHolder,
            Self::BlockedKey | Self::DisabledPlainKey => Kind::BlockedKey,
            Self::UsualHome(_) => Kind::UsualHome,
            Self::Heir(_) => Kind::Heir,
            Self::Computer(_) => Kind::Computer,
            Self::ComputerMount(_) => Kind::ComputerMount,
            Self::ComputerDeletions(_) | Self::ScopedDeletions(_) => Kind::ComputerDeletions,
            Self::LapseWarning(_) => Kind::LapseWarning,
            Self::History(_) => Kind::History,
            Self::LinkSecret => Kind::LinkSecret,
            Self::ComputerRenames(_) => Kind::ComputerRenames,
            Self::OneSpace(_) => Kind::OneSpace,
            Self::SiteChoice(_) => Kind::SiteChoice,
        }
    }
}

/// The state of a user's account. A user without this entry is active and never expires.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Account {
    /// The reason, if an operator has suspended the account.
    pub suspended: Option<String>,
    pub expires: Option<Timestamp>,
    /// Whether the user's keys stop working when the user has not signed in through an issuer for long.
    pub needs_sign_in: bool,
}

/// The last sign-in of one identity at one site.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SignIn {
    pub at: Timestamp,
    pub groups: Vec<Asserted>,
}

/// A group that an issuer has asserted, through one mapping of that group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Asserted {
    pub group: UserId,
    /// A hash of the name of the mapping. The membership ends when the mapping is removed.
    pub mapping: u64,
}

/// An access key with a name, and perhaps a scope and an expiry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Key {
    pub label: String,
    pub form: KeyForm,
    pub created: Timestamp,
    pub expires: Option<Timestamp>,
    /// Empty if the key has all permissions of its user.
    pub scope: Vec<ScopePart>,
    pub generations: Generations,
    pub enabled: bool,
    /// Whether the user made the key. Only such keys count towards the user's limit.
    pub is_self_made: bool,
}

/// Where the secret of a key is, and what the key is for.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyForm {
    /// The key is in the table of access keys, which sites of every release replicate.
    /// The entry only describes it.
    Plain,
    /// The entry holds the secret, so a site that cannot read the scope never gets the key.
    Signing,
    /// The key only fetches session tokens and calls the self-service API. No site stores its secret.
    Login { secret_hash: [u8; 32] },
}

/// What the holder of an admin key may do.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminRole {
    Auditor,
    Operator,
    /// From format version 15.
    HelpDesk,
}

/// A key for the admin API of this site alone. The entry holds its secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AdminKey {
    pub role: AdminRole,
    pub created: Timestamp,
    pub generations: Generations,
}

/// An OpenID Connect provider that this site trusts. The entry holds the client secret.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Issuer {
    pub url: String,
    /// Identities and mappings that were stored under these URLs stay valid.
    pub former_urls: Vec<String>,
    pub client_id: String,
    /// Audiences that are accepted in web identity tokens, besides the client id.
    pub audiences: Vec<String>,
    pub scopes: Vec<String>,
    pub groups_claim: String,
    /// The first rule that matches decides. If none matches, the person cannot enrol.
    pub rules: Vec<Rule>,
}

/// Further settings of an issuer, or of a VO's issuer. The entry exists only if one of them is set.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuerOptions {
    /// Whether a mail address counts as verified if the claim `email_verified` is missing.
    pub trusts_email: bool,
    /// Whether the client secret is sent in the body of a request, and not in a header.
    pub posts_secret: bool,
    /// Whether all paths in tokens begin with the bucket.
    pub has_full_paths: bool,
}

/// Who may enrol through an issuer.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Rule {
    /// A group that the issuer must assert; `None` matches everybody.
    pub group: Option<String>,
    pub needs_approval: bool,
    /// The managers of this group may approve, besides operators.
    pub approvers: Option<UserId>,
    pub account: NewAccount,
}

/// The settings of an account that is yet to be created.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewAccount {
    pub lifetime_s: Option<u64>,
    /// Whether the personal bucket is replicated to all linked sites.
    pub replicate: bool,
}

/// The endpoints and public keys that an issuer has published. They are stored so that tokens can be
/// verified while the issuer is unreachable.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct IssuerMetadata {
    pub authorization_endpoint: String,
    pub token_endpoint: String,
    pub userinfo_endpoint: Option<String>,
    /// A JSON Web Key Set.
    pub keys: String,
}

/// A person who has signed in and waits for approval.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Enrolment {
    pub identity: String,
    pub issuer: String,
    /// The user name that the issuer suggests.
    pub name: String,
    pub email: String,
    pub requested: Timestamp,
    pub approvers: Option<UserId>,
    pub account: NewAccount,
}

/// What an issuer says about a person, for the approver. Nothing has verified it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct StatedPerson {
    pub name: Option<String>,
    pub email: Option<String>,
}

/// An area that a VO has besides its main one.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Area {
    pub vo: String,
    pub bucket: BucketId,
    /// Empty, or ends with a slash.
    pub prefix: String,
    /// If set, a writer of the bucket must also be a writer in this group to change anything in the area.
    pub writers: Option<UserId>,
}

/// A virtual organisation whose VOMS attributes and WLCG tokens this site accepts.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Vo {
    /// The group that owns the bucket of the area.
    pub group: UserId,
    pub bucket: BucketId,
    /// Where the area begins in the bucket. It is empty, or ends with a slash.
    pub prefix: String,
    /// The URL of the issuer of the VO's tokens, if it has one.
    pub issuer: Option<String>,
    /// Audiences that are accepted besides the URLs of the site.
    pub audiences: Vec<String>,
    /// Who may enrol with a certificate. The group of a rule is an FQAN.
    pub rules: Vec<Rule>,
    /// When the area or the issuer was last changed. Sessions from before then are void.
    pub since: Timestamp,
}

/// The settings of a bucket that S3 does not know. They apply at every site that has the bucket.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketSettings {
    pub quota: Quota,
    /// For how many days the trash keeps a version. It always keeps it for the site's grace period.
    pub trash_days: u32,
}

/// Access to a part of a bucket. It ends if the bucket gets another owner.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Share {
    pub maker: UserId,
    pub bucket: BucketId,
    /// A folder, which is empty or ends with a slash. Any other path is the key of one object.
    pub path: String,
    pub audience: Audience,
    pub created: Timestamp,
    pub expires: Option<Timestamp>,
}

/// Where a share or link is after a rename or a deletion. This overrides its own path and expiry.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SharePlace {
    pub path: String,
    pub expires: Option<Timestamp>,
    /// When its folder or file was deleted. It allows nothing from then on, unless its owner reinstates it.
    pub ended: Option<Timestamp>,
    /// The path before the last rename, and the time of that rename.
    pub former: Option<(String, Timestamp)>,
}

impl SharePlace {
    /// The share as sites below format version 11 must see it. For them, one that has ended is expired.
    pub(super) fn for_older_sites(&self, share: &Share) -> Share {
        let expires = if self.ended.is_some() { Some(share.created) } else { self.expires };
        Share { path: self.path.clone(), expires, ..share.clone() }
    }
}

/// Who a share is for, and what they may do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Audience {
    /// A user, or all members of a group.
    Account { id: UserId, may_write: bool },
    /// Whoever has the secret. The entry's own secret is the hash of the password, if there is one.
    Link {
        /// A drop box only takes uploads. Other links only read.
        is_drop_box: bool,
        openings_max: Option<u64>,
        /// The link ends when its maker revokes all credentials.
        generations: Generations,
    },
}

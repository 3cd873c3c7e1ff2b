//! The authenticated caller, whatever credential the request carried.

use mucura_access::{Limits, Requester};
use mucura_metadata::ClientId;
use mucura_metadata::accounts::{AdminRole, Asserted, Generations};
use mucura_types::{Membership, SiteId, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::MINUTE_MS;
use crate::accounts::Accounts;
use crate::error::{AccountError, Message};

/// The operator, whose access key is in the configuration file.
pub const ROOT_USER: UserId = UserId::ROOT;
/// The name under which [`ROOT_USER`] is listed.
pub const ROOT_NAME: &str = "root";
/// Stands for clients that do not sign their requests and for the visitors of links, where something must have a user.
pub const ANONYMOUS_USER: UserId = UserId(2);

/// The name under which [`ANONYMOUS_USER`] is listed.
pub const ANONYMOUS_NAME: &str = "anonymous";
/// New keys and identities need a sign-in that is at most this old.
const RECENT_MS: u64 = 10 * MINUTE_MS;

/// A user who has proved their identity, with all that decides what the request may do.
#[derive(Clone, Debug, PartialEq)]
pub struct Principal {
    pub user: UserId,
    pub name: String,
    pub groups: Vec<Membership>,
    pub limits: Limits,
    pub credential: Credential,
}

/// What the caller authenticated with. A session that is derived from it inherits the private fields.
#[derive(Clone, Debug, PartialEq)]
pub struct Credential {
    pub kind: CredentialKind,
    /// The site that issued the credential.
    pub site: SiteId,
    pub issued: Timestamp,
    pub expires: Option<Timestamp>,
    /// Empty unless a role was assumed.
    pub session_name: String,
    pub(crate) parent: Parent,
    pub(crate) generations: Generations,
    /// Session policies, and capabilities in their text form.
    pub(crate) policies: Vec<String>,
    /// The groups of a web identity token or a proxy. `None`: those of the user's last sign-ins count.
    pub(crate) asserted: Option<Vec<Asserted>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CredentialKind {
    AccessKey,
    SessionToken,
    /// A token of an identity provider, or a certificate.
    WebIdentity,
    BrowserSession {
        id: [u8; 12],
    },
    /// The key that `mucuractl login` stores.
    LoginKey,
    AdminKey(AdminRole),
}

/// What a session depends on. The session ends when its parent is no longer valid.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Parent {
    /// A hash of the root user's access key.
    Root([u8; 16]),
    Key(String),
    /// `linked` tells the identity from one of the same name that is linked later.
    Identity {
        name: String,
        linked: Timestamp,
    },
    /// The caller acts for a VO, without an account. `identity` is the name that an account would know it by.
    Vo {
        name: String,
        since: Timestamp,
        identity: String,
    },
    /// The caller has opened a link. `folder` is the one that a visitor of a drop box gets.
    Link {
        name: String,
        folder: String,
    },
}

impl Principal {
    /// Identifies the key or the sign-in behind the request, also across its session tokens.
    pub fn client_id(&self) -> ClientId {
        let mut id = [0; 16];
        let text = format!("{} {:?}", self.user, self.credential.parent);
        blake3::Hasher::new().update(text.as_bytes()).finalize_xof().fill(&mut id);
        ClientId(id)
    }

    /// The caller as access decisions see it.
    pub fn requester(&self) -> Requester<'_> {
        match self.user {
            _ if self.limits.link.is_some() => Requester::Visitor,
            ROOT_USER => Requester::Operator,
            id => Requester::User { id, name: &self.name, groups: &self.groups },
        }
    }

    /// The ids of the user and of the user's groups.
    pub fn ids(&self) -> Vec<UserId> {
        [self.user].into_iter().chain(self.groups.iter().map(|membership| membership.group)).collect()
    }

    /// Whether the caller has no account, and acts for the group of a VO.
    pub fn acts_for_vo(&self) -> bool {
        matches!(self.credential.parent, Parent::Vo { .. })
    }

    /// The access key that the credential is or came from, unless that is the root key.
    pub fn parent_key(&self) -> Option<&str> {
        match &self.credential.parent {
            Parent::Key(access_key) => Some(access_key),
            Parent::Root(_) | Parent::Identity { .. } | Parent::Vo { .. } | Parent::Link { .. } => None,
        }
    }

    /// Whether the credential is a key from the browser login of a sync client, which serves only that computer.
    pub fn is_of_one_computer(&self) -> bool {
        self.parent_key().is_some_and(|access_key| access_key.starts_with(crate::keys::SYNC_KEY_PREFIX))
    }

    /// The identity that the credential is or came from, such as the subject of a certificate.
    pub fn identity(&self) -> Option<&str> {
        match &self.credential.parent {
            Parent::Identity { name: identity, .. }
            | Parent::Vo { identity, .. }
            | Parent::Link { name: identity, .. } => Some(identity),
            Parent::Root(_) | Parent::Key(_) => None,
        }
    }

    /// Whether a person has signed in at this site, in a browser or with `mucuractl login`.
    pub fn has_login_at(&self, site: SiteId) -> bool {
        let is_person =
            matches!(self.credential.kind, CredentialKind::BrowserSession { .. } | CredentialKind::LoginKey);
        is_person && self.credential.site == site
    }

    /// Fails unless the person has signed in at this site. Access keys and session tokens manage nothing, as
    /// jobs carry them and linked sites know their secrets.
    pub fn check_signed_in_here(&self, accounts: &Accounts<'_>) -> Result<(), AccountError> {
        if self.has_login_at(accounts.site) {
            return Ok(());
        }
        Err(AccountError::Forbidden(Message::because("SignInNeeded", "this needs a sign-in at this site")))
    }

    /// Like [`Principal::check_signed_in_here`], and the sign-in must be recent.
    pub fn check_recent_sign_in(&self, accounts: &Accounts<'_>) -> Result<(), AccountError> {
        self.check_signed_in_here(accounts)?;
        if accounts.now.since_ms(self.credential.issued) <= RECENT_MS {
            return Ok(());
        }
        let how = match self.credential.kind {
            CredentialKind::LoginKey => "run `mucuractl login` again",
            _ => "sign in again",
        };
        Err(AccountError::Forbidden(Message::because(
            "SignInNeeded",
            format!("this needs a sign-in within the last 10 minutes; {how}"),
        )))
    }
}

//! Who sent a request, as far as that is known, for the audit log.

use std::sync::OnceLock;

use mucura_identity::Principal;
use mucura_types::UserId;

/// Filled in while the request is served, and read when it has ended.
#[derive(Debug, Default)]
pub(crate) struct Sender {
    /// The access key that the request names, whether its signature is right or not.
    access_key: OnceLock<String>,
    /// The user whose signature was verified.
    user: OnceLock<(UserId, String)>,
    /// The certificate or the subject of an issuer behind the credential.
    identity: OnceLock<String>,
    /// Why a request with a valid certificate counts as anonymous.
    why_anonymous: OnceLock<String>,
}

impl Sender {
    pub(crate) fn names_key(&self, access_key: Option<&str>) {
        if let Some(key) = access_key {
            self.access_key.get_or_init(|| key.to_owned());
        }
    }

    pub(crate) fn is(&self, principal: &Principal) {
        self.user.get_or_init(|| (principal.user, principal.name.clone()));
        if let Some(identity) = principal.identity() {
            self.identity.get_or_init(|| identity.to_owned());
        }
    }

    pub(crate) fn stays_anonymous(&self, why: String) {
        self.why_anonymous.get_or_init(|| why);
    }

    pub(crate) fn why_anonymous(&self) -> Option<&str> {
        self.why_anonymous.get().map(String::as_str)
    }

    pub(crate) fn identity(&self) -> Option<&str> {
        self.identity.get().map(String::as_str)
    }

    pub(crate) fn access_key(&self) -> Option<&str> {
        self.access_key.get().map(String::as_str)
    }

    pub(crate) fn user(&self) -> Option<&(UserId, String)> {
        self.user.get()
    }
}

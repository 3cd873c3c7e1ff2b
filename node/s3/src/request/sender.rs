//! Who sent a request, as far as that is known, for the audit log and the usage reports.

use std::sync::OnceLock;

use http::StatusCode;
use mucura_identity::Principal;
use mucura_store::Pacer;
use mucura_types::{BucketId, UserId};

/// Filled in while the request is served, and read when it has ended.
#[derive(Default)]
pub struct Sender {
    /// The access key that the request names, whether its signature is right or not.
    access_key: OnceLock<String>,
    /// The user whose signature was verified.
    user: OnceLock<(UserId, String)>,
    /// The certificate or the subject of an issuer behind the credential.
    identity: OnceLock<String>,
    /// Why a request with a valid certificate counts as anonymous.
    why_anonymous: OnceLock<String>,
    is_visitor: OnceLock<bool>,
    /// The first bucket that the request has used, which for a copy is its destination.
    bucket: OnceLock<BucketId>,
    /// Set if the request has used a bucket for whose owner the sender does not act.
    is_guest: OnceLock<()>,
    quota_status: OnceLock<StatusCode>,
    pacer: OnceLock<Option<Pacer>>,
}

impl Sender {
    pub(crate) fn names_key(&self, access_key: Option<&str>) {
        if let Some(key) = access_key {
            self.access_key.get_or_init(|| key.to_owned());
        }
    }

    pub(crate) fn is(&self, principal: &Principal) {
        self.user.get_or_init(|| (principal.user, principal.name.clone()));
        self.is_visitor.get_or_init(|| principal.limits.link.is_some());
        if let Some(identity) = principal.identity() {
            self.identity.get_or_init(|| identity.to_owned());
        }
    }

    /// Whether the sender is anonymous or has opened a link, and so may learn nothing about the bucket's owner.
    pub fn is_visitor(&self) -> bool {
        self.is_visitor.get() != Some(&false)
    }

    pub(crate) fn uses(&self, bucket: BucketId, acts_for_owner: bool) {
        self.bucket.get_or_init(|| bucket);
        if !acts_for_owner {
            self.is_guest.get_or_init(|| ());
        }
    }

    /// Whether the quota that a write has met may be that of somebody else.
    pub(crate) fn is_guest(&self) -> bool {
        self.is_guest.get().is_some()
    }

    /// Has a full quota reported with this status instead of that of S3.
    pub fn set_quota_status(&self, status: StatusCode) {
        self.quota_status.get_or_init(|| status);
    }

    pub(crate) fn quota_status(&self) -> Option<StatusCode> {
        self.quota_status.get().copied()
    }

    pub(crate) fn bucket(&self) -> Option<BucketId> {
        self.bucket.get().copied()
    }

    pub(crate) fn is_paced_by(&self, pacer: Option<Pacer>) {
        self.pacer.get_or_init(|| pacer);
    }

    /// What limits the bandwidth of the request, once it has been admitted.
    pub fn pacer(&self) -> Option<Pacer> {
        self.pacer.get()?.clone()
    }

    pub(crate) fn stays_anonymous(&self, why: String) {
        self.why_anonymous.get_or_init(|| why);
    }

    pub fn why_anonymous(&self) -> Option<&str> {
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

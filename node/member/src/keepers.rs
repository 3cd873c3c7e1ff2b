//! What keeps a running node in step with its site: who is in it, who votes, by which certificate the node is known, and
//! with which key it seals.

mod certificate;
mod choice_of_voters;
mod membership;
mod site_keys;
mod voters;

pub(crate) use certificate::CertificateKeeper;
pub(crate) use membership::MembershipKeeper;
pub(crate) use site_keys::SiteKeysKeeper;
pub(crate) use voters::VotersKeeper;

//! Finds the account of a certificate's holder, or enrols the holder by the rules of a VO.

use mucura_grid::Holder;
use mucura_metadata::accounts::{Asserted, StatedPerson};
use mucura_types::{Timestamp, UserId};
use serde::{Deserialize, Serialize};

use crate::accounts::{Accounts, check_text};
use crate::enrolment::{self, Admission, Applicant};
use crate::error::{AccountError, Message};
use crate::identities::{self, Link};
use crate::plan::Plan;
use crate::principal::Principal;
use crate::vos::{self, Grant, KnownVo};

/// Begins the name of an identity that is a certificate.
pub const KIND: &str = "x509";
const SUBJECT_BYTES_MAX: usize = 512;

/// The holder of a verified certificate, as far as accounts depend on it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Certified {
    subject: String,
    common_name: Option<String>,
    /// The FQANs, by VO.
    memberships: Vec<(String, Vec<String>)>,
    is_limited: bool,
    expires: Timestamp,
    /// Why VOMS attributes were not accepted, if there were such.
    voms_error: Option<String>,
}

impl From<Holder> for Certified {
    fn from(holder: Holder) -> Self {
        Self {
            subject: holder.subject,
            common_name: holder.common_name,
            memberships: holder.memberships.into_iter().map(|found| (found.vo, found.fqans)).collect(),
            is_limited: holder.is_limited,
            expires: Timestamp(holder.expires_ms),
            voms_error: holder.voms_error.map(|error| error.to_string()),
        }
    }
}

/// The name of the identity. It leaves out the CA, so that a person keeps the account when the CA changes.
fn identity_of(subject: &str) -> Result<String, AccountError> {
    check_text("the subject of a certificate", subject, SUBJECT_BYTES_MAX)?;
    Ok(format!("{KIND} {subject}"))
}

/// Lets the holder of a certificate act as a user. An operator has typed the subject.
pub fn link(plan: &mut Plan<'_>, user: UserId, subject: &str) -> Result<Link, AccountError> {
    let subject = mucura_grid::normalise_subject(subject);
    if !subject.starts_with('/') || !subject.contains('=') {
        return Err(AccountError::Invalid(
            "the subject must have the form /C=FR/O=CNRS/CN=Name, as `voms-proxy-info -identity` prints it"
                .into(),
        ));
    }
    identities::link_named(plan, user, &[identity_of(&subject)?])
}

impl Certified {
    /// Adds the certificate to a user's identities.
    pub fn link(&self, plan: &mut Plan<'_>, user: UserId) -> Result<Link, AccountError> {
        identities::link_named(plan, user, &[identity_of(&self.subject)?])
    }

    /// The VOs of this site in which the holder is a member, each with the holder's FQANs.
    fn vos(&self, accounts: &Accounts<'_>) -> Result<Vec<(KnownVo, &[String])>, AccountError> {
        let mut found = Vec::new();
        for (name, fqans) in &self.memberships {
            found.extend(vos::find(accounts, name)?.map(|known| (known, fqans.as_slice())));
        }
        Ok(found)
    }

    /// The group mappings that the VOMS attributes match.
    pub fn asserted(&self, accounts: &Accounts<'_>) -> Result<Vec<Asserted>, AccountError> {
        let mut asserted = Vec::new();
        for (known, fqans) in self.vos(accounts)? {
            asserted.extend(known.asserted(accounts, fqans)?);
        }
        Ok(asserted)
    }

    /// The holder as a user, or else as a member of the first VO that gives the holder a role.
    pub fn principal(&self, accounts: &Accounts<'_>) -> Result<Option<Principal>, AccountError> {
        let identity = identity_of(&self.subject)?;
        if let Some(link) = identities::find_named(accounts, std::slice::from_ref(&identity))? {
            let mut principal = identities::proved(accounts, &link, Some(self.asserted(accounts)?))?;
            principal.credential.expires = Some(self.expires);
            return Ok(Some(principal));
        }
        for (known, fqans) in self.vos(accounts)? {
            let asserted = known.asserted(accounts, fqans)?;
            if known.has_role(accounts, &asserted)? {
                return known
                    .principal(accounts, identity, Grant::Groups(asserted), Some(self.expires))
                    .map(Some);
            }
        }
        Ok(None)
    }

    /// Says why the holder has no principal.
    pub fn why_unknown(&self) -> String {
        let reason = match (&self.voms_error, self.memberships.first()) {
            (Some(error), _) => format!("its VOMS attributes are not accepted, because {error}"),
            (None, Some((vo, _))) => format!("its FQANs in the VO {vo} have no role at this site"),
            (None, None) => "its certificate has no VOMS attributes".to_owned(),
        };
        format!("{} has no account here, and {reason}", self.subject)
    }

    /// Fails for a limited proxy, which jobs carry and which must not change an account.
    pub fn check_unlimited(&self) -> Result<(), AccountError> {
        match self.is_limited {
            true => Err(AccountError::Forbidden(Message::because(
                "CertificateRejected",
                "a limited proxy cannot enrol or sign in",
            ))),
            false => Ok(()),
        }
    }

    /// Finds the holder's account, or applies the first rule of a VO that matches. Rules for FQANs come first.
    pub fn admit(&self, plan: &mut Plan<'_>, may_wait: bool) -> Result<Admission, AccountError> {
        self.check_unlimited()?;
        let identity = identity_of(&self.subject)?;
        if let Some(link) = identities::find_named(plan, std::slice::from_ref(&identity))? {
            return Ok(Admission::Known(link));
        }
        let by_fqan = self.vos(plan)?.into_iter().map(|(known, fqans)| (known, Some(fqans)));
        let for_anybody = vos::all(plan)?.into_iter().map(|known| (known, None));
        for (known, fqans) in by_fqan.chain(for_anybody) {
            let mut rules = known.vo.rules.iter();
            let rule = rules.find(|rule| match (&rule.group, fqans) {
                (Some(group), Some(fqans)) => fqans.contains(group),
                (group, fqans) => group.is_none() && fqans.is_none(),
            });
            if let Some(rule) = rule {
                let (names, issuer) = (self.common_name.iter().cloned().collect(), known.as_asserter().url);
                return enrolment::apply(
                    plan,
                    Applicant { identity, issuer, names, email: None, stated: StatedPerson::default() },
                    rule,
                    may_wait,
                );
            }
        }
        Err(AccountError::Forbidden(Message::because(
            "NoAccount",
            format!("{}; no rule of this site admits it", self.why_unknown()),
        )))
    }
}

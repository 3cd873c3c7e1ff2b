//! Changes the end and the password of a link. Its URL stays the same.

use mucura_metadata::accounts::{Audience, EntryId, Kind, Share, SharePlace, Value, share_place};
use mucura_types::Timestamp;

use crate::error::{AccountError, Message};
use crate::grant::Caller;
use crate::plan::Plan;
use crate::{links, users};

/// What becomes of the password of a link.
#[derive(Clone)]
pub enum PasswordChange {
    Keep,
    Remove,
    /// The hash of the new password.
    Set(String),
}

/// Changes the link with this id. `lifetime_s` counts from now; without it, the link keeps its end.
pub fn change(
    plan: &mut Plan<'_>,
    caller: &Caller,
    id: &str,
    lifetime_s: Option<u64>,
    password: &PasswordChange,
) -> Result<(), AccountError> {
    let known = links::managed_by(plan, caller, id)?;
    let EntryId { subject, name, author, .. } = &known.entry.id;
    let manager = links::managing_site(plan, *author)?;
    if manager != plan.site {
        let site = plan.site_name(manager)?;
        return Err(AccountError::Conflict(Message::about(
            "OtherSiteDecides",
            &site,
            format!("only the site {site}, which made this link, can change it"),
        )));
    }
    let expires = lifetime_s.map(|seconds| users::expiry(plan, seconds)).transpose()?.or(known.share.expires);
    // The place and the count of the link must be kept for as long as any site may have its entry.
    let keep_until = expires.max(known.entry.record.keep_until);
    let hash = match password {
        PasswordChange::Keep if known.has_password() => Some(plan.secret(&known.entry)?),
        PasswordChange::Keep | PasswordChange::Remove => None,
        PasswordChange::Set(hash) => Some(hash.clone().into_bytes()),
    };
    // The later date makes this site's entry replace that of the lost site.
    let created = Timestamp(known.share.created.0 + u64::from(*author != plan.site));
    let share = Value::Share(Share { expires, created, ..known.share.clone() });
    match hash {
        Some(hash) => plan.put_secret(*subject, name, share, &hash, keep_until)?,
        None => plan.put_until(*subject, name, share, keep_until),
    }
    let (place, version) = share_place(plan.view, *subject, name, &known.share)?;
    if version > 0 {
        plan.depend_on(*subject, Kind::SharePlace);
        plan.put_until(*subject, name, Value::SharePlace(SharePlace { expires, ..place }), keep_until);
    }
    if matches!(known.share.audience, Audience::Link { openings_max: Some(_), .. }) {
        plan.put_until(*subject, name, Value::LinkOpenings(links::openings(plan, &known)?), keep_until);
    }
    Ok(())
}

//! Tells owners about suspended shares, shows what a share would open, and resumes it.

use mucura_access::Action;
use mucura_metadata::accounts::{Audience, EntryId, Kind, entries_named, indexed};
use mucura_metadata::shares::{FORMAT_VERSION, Suspension, covers};
use mucura_metadata::{AccountStep, ListPage, ListQuery, current_version, list_objects};

use crate::accounts::{Accounts, check_text};
use crate::error::AccountError;
use crate::grant::{BucketGrant, Caller};
use crate::plan::Plan;
use crate::shares::{self, KnownShare};

/// How many keys a preview counts.
const PREVIEW_KEYS_MAX: usize = 10_000;

/// The reason for a suspension, for its owner.
pub fn explanation(reason: Suspension) -> &'static str {
    match reason {
        Suspension::Departed => "its folder or file was renamed or deleted, and it could not follow",
        Suspension::ForeignFile => "a file has appeared there that may not be meant for its recipients",
        Suspension::Conflict => "two sites have moved or ended it at the same time",
        Suspension::LostChanges => "a failure has undone changes, so deleted files may be back",
        Suspension::Recovered => "files were recovered after a failure, and may belong to another folder",
        Suspension::DenyLifted => "a rename at another site has taken files out of a Deny statement",
    }
}

/// Finds an ended or suspended share, and checks that the caller may share its path, or `path`.
fn authorise(
    accounts: &Accounts<'_>,
    caller: &Caller,
    id: &str,
    path: Option<&str>,
) -> Result<(KnownShare, BucketGrant), AccountError> {
    let known = shares::ended(accounts, &caller.principal)?.into_iter().find(|known| known.id() == id.trim());
    let known = known.ok_or_else(|| {
        AccountError::NotFound("no share or link with this ID has ended or is suspended".into())
    })?;
    let path = match path {
        None => known.share.path.clone(),
        Some(path) if known.is_file() => path.to_owned(),
        Some(path) => shares::as_folder(path),
    };
    let is_link = matches!(known.share.audience, Audience::Link { .. });
    let action = if is_link { Action::CreateLink } else { Action::CreateShare };
    let grant = shares::grant(accounts, caller, action, (&known.bucket_name, &path))?;
    if path != known.share.path {
        check_text("a path", &path, shares::PATH_BYTES_MAX)?;
        let (view, bucket) = (accounts.view, known.bucket.id);
        let (kind, exists) = match known.is_file() {
            true => {
                ("file", !path.ends_with('/') && current_version(view, bucket, path.as_bytes())?.is_some())
            }
            false => {
                ("folder", !path.is_empty() && mucura_metadata::has_keys(view, bucket, path.as_bytes())?)
            }
        };
        if !exists {
            return Err(AccountError::NotFound(
                format!("there is no {kind} {path:?} in {}", known.bucket_name).into(),
            ));
        }
    }
    Ok((known, grant))
}

/// The share as [`resume`] would leave it, and the first files that it would open.
pub fn preview(
    accounts: &Accounts<'_>,
    caller: &Caller,
    id: &str,
    path: Option<&str>,
) -> Result<(KnownShare, ListPage), AccountError> {
    let (mut known, grant) = authorise(accounts, caller, id, path)?;
    grant.require(Action::ListBucket, grant.path(), caller.context.clone())?;
    grant.path().clone_into(&mut known.share.path);
    let max = if known.is_file() { 1 } else { PREVIEW_KEYS_MAX };
    let query = ListQuery { prefix: known.share.path.clone().into(), max, ..ListQuery::default() };
    let mut page = list_objects(accounts.view, known.bucket.id, &query)?;
    page.objects
        .retain(|it| covers(&query.prefix, &it.key) && (it.summary.size > 0 || !it.key.ends_with(b"/")));
    page.truncated &= !known.is_file();
    Ok((known, page))
}

/// Puts a share or link back in force, at its path or at `path`. A link keeps its URL.
pub fn resume(
    plan: &mut Plan<'_>,
    caller: &Caller,
    id: &str,
    path: Option<&str>,
) -> Result<(), AccountError> {
    let (known, grant) = authorise(plan, caller, id, path)?;
    shares::check_count(plan, known.bucket.owner)?;
    let EntryId { subject, name, .. } = known.entry.id;
    match plan.require_format(FORMAT_VERSION, "shares that are resumed at another path") {
        Ok(()) => plan.step(AccountStep::ResumeShare { subject, name, path: grant.path().to_owned() }),
        Err(_) if grant.path() == known.share.path => {
            plan.step(AccountStep::ReinstateShare { subject, name })
        }
        Err(error) => return Err(error),
    }
    Ok(())
}

/// What one owner has not been told yet.
pub struct Notice {
    entries: Vec<EntryId>,
    /// The shares that are still suspended.
    pub shares: Vec<KnownShare>,
}

pub fn notices(accounts: &Accounts<'_>) -> Result<Vec<Notice>, AccountError> {
    let mut ids =
        Vec::from_iter(indexed(accounts.view, Kind::ShareNotice, None)?.into_iter().map(|entry| entry.id));
    ids.sort();
    let mut found = Vec::new();
    for entries in ids.chunk_by(|one, other| one.subject == other.subject) {
        let mut suspended = Vec::new();
        for EntryId { subject, name, .. } in entries {
            suspended.extend(shares::unrevoked(
                accounts,
                entries_named(accounts.view, *subject, Kind::Share, name)?,
            )?);
        }
        suspended.retain(|known| known.suspension().is_some());
        found.push(Notice { entries: entries.to_vec(), shares: suspended });
    }
    Ok(found)
}

pub fn note_sent(plan: &mut Plan<'_>, notice: &Notice) {
    notice.entries.iter().for_each(|id| plan.step(AccountStep::Drop(id.clone())));
}

//! Restores deleted files as a part of an operation.

use mucura_access::context_of;
use mucura_identity::trash::TrashGrant;
use mucura_identity::{AccountError, Caller};
use mucura_metadata::OriginKind;
use mucura_metadata::operations::{Action, Entry, RestoreScope, SkipReason, Skips};
use mucura_s3::front_end::{Call, Failure, text};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{RestoreSelection, Undelete, UndeletePlace, UndeletedPage};

use super::survey::Survey;
use super::walk::{Walk, is_folder};

/// A page of the trash counts as this many objects towards the limit of a plan.
const EXAMINED_PER_PAGE: u64 = 1000;

/// How a page of the trash is handled.
#[derive(Clone, Copy)]
pub(super) enum Restoring {
    DryRun,
    For { origin: OriginKind, has_consent: bool },
}

pub(crate) async fn trash_grant(call: &Call<'_>, bucket: &str, prefix: &str) -> Result<TrashGrant, Failure> {
    let principal = call.principal().ok_or(ErrorCode::AccessDenied)?.clone();
    let context = context_of(&call.facts.head, principal.requester(), &call.facts.request)?;
    let (caller, bucket, prefix) = (Caller { principal, context }, bucket.to_owned(), prefix.to_owned());
    let grant = call.fresh.read_accounts(move |accounts| {
        match TrashGrant::new(accounts, &caller, &bucket, &prefix) {
            Err(error @ (AccountError::Forbidden(_) | AccountError::NotFound(_))) => Ok(Err(error)),
            grant => grant.map(Ok),
        }
    });
    Ok(grant.await?.map_err(|error| {
        let denied = S3Error::with_message(ErrorCode::AccessDenied, format!("Access Denied: {error}."));
        error.reason().into_iter().fold(denied, |denied, reason| denied.because(&reason.code, &reason.value))
    })?)
}

pub(super) fn add_skips(page: &UndeletedPage, skips: &mut Skips) {
    for (key, reason) in page.keys.iter().filter(|(key, _)| !key.ends_with(b"/")) {
        reason.iter().for_each(|reason| skips.add(&text(key), *reason));
    }
}

impl Walk<'_> {
    /// Restores one page of a path in the source bucket. `token` is empty for the first.
    pub(super) async fn restore_page(
        &self,
        path: &str,
        token: &str,
        how: Restoring,
    ) -> Result<UndeletedPage, Failure> {
        let (since, scope) = match self.action {
            Action::Restore { since, scope } => (since, scope),
            _ => (self.undoes.map(|undone| undone.started).unwrap_or_default(), RestoreScope::Paths),
        };
        let (origin, has_consent) = match how {
            Restoring::DryRun => (OriginKind::Plain, false),
            Restoring::For { origin, has_consent } => (origin, has_consent),
        };
        let wanted = Undelete {
            grant: trash_grant(self.call, &self.source.name, path).await?,
            since,
            replaced: scope == RestoreScope::PrefixesWithReplaced,
            is_dry_run: matches!(how, Restoring::DryRun),
            has_consent,
            place: UndeletePlace::parse(Some(token).filter(|token| !token.is_empty()))
                .ok_or(ErrorCode::InternalError)?,
            selection: RestoreSelection {
                is_one_key: scope == RestoreScope::Paths && !is_folder(path),
                removed_by: self.undoes.map(|undone| undone.id),
                of_user: None,
                origin,
            },
        };
        Ok(self.call.store().undelete(&wanted, self.call.deadline()).await?)
    }
}

impl Survey {
    pub(super) async fn add_restored(&mut self, walk: &Walk<'_>, entry: Entry) -> Result<(), Failure> {
        let mut next = Some(String::new());
        while let Some(token) = next.take().filter(|_| !self.is_cut_short()) {
            let mut page = walk.restore_page(&entry.from, &token, Restoring::DryRun).await?;
            page.keys.dedup();
            for (_, reason) in page.keys.iter_mut().filter(|(key, _)| !key.ends_with(b"/")) {
                self.opened +=
                    u64::from(reason.take_if(|reason| *reason == SkipReason::NewReaders).is_some());
                self.total.files += u64::from(reason.is_none());
            }
            add_skips(&page, &mut self.skips);
            let is_small = page.next.is_none() || !is_folder(&entry.from);
            self.examined += if is_small { page.keys.len().max(1) as u64 } else { EXAMINED_PER_PAGE };
            next = page.next.as_ref().map(UndeletePlace::to_token);
        }
        self.entries.push(entry);
        Ok(())
    }
}

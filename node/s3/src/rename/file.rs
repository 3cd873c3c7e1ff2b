//! Renames one file.

use std::sync::Arc;

use http::header;
use mucura_access::Intent;
use mucura_access::policy::Action;
use mucura_metadata::{Links, Rejection, RenameVersion, Replaces};
use mucura_s3_wire::request::check_new_key;
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{Keeper, ObjectInfo, StoreError, Verdict};

use super::check_destination;
use super::copying::{Item, refuse_customer_key};
use crate::access::moves::GrantedMove;
use crate::answer::quoted;
use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::object::conditions::may_not_overwrite;
use crate::request::call::Call;
use crate::request::plain_head::PlainHead;

/// How often a rename is tried while other clients change its source or destination.
const ATTEMPTS_MAX: u32 = 8;

/// Evaluates a client's conditions for the source, and for the destination if it exists.
pub type Conditions<'a> = &'a (dyn Fn(&ObjectInfo, Option<&ObjectInfo>) -> Result<(), S3Error> + Sync);

pub struct FileMove<'a> {
    pub bucket: &'a str,
    pub from: &'a str,
    pub to: &'a str,
    pub may_overwrite: bool,
    pub conditions: Option<Conditions<'a>>,
    /// Whether the conditions tell the caller more about the destination than that it exists.
    pub reveals_destination: bool,
    /// Whether the caller sees folders, so that the new name must not hide one, or lie below a file.
    pub sees_folders: bool,
    /// Whether this site decides the conditions even if it is not the bucket's home. What another site writes meanwhile
    /// then stays as a conflict.
    pub decides_locally: bool,
    /// The first half identifies the client's token, and the second the rest of its request.
    pub token: Option<[u8; 16]>,
}

impl FileMove<'_> {
    /// Returns whether a file was replaced. The conditions are evaluated for the versions that the command then names,
    /// so they hold at the moment of the change.
    pub async fn perform(&self, outer: &Call<'_>) -> Result<bool, Failure> {
        check_new_key(self.to)?;
        let head = PlainHead::of(&outer.incoming.head);
        for attempt in 0..ATTEMPTS_MAX {
            let fresh = if attempt == 0 {
                outer.fresh.fork(outer.deadline())
            } else {
                outer.incoming.fresh().await?
            };
            let mut call = Call::new(outer.incoming, fresh, outer.signer.clone(), head.borrow());
            call.intent = Intent::Move { to: self.to };
            let bucket = Arc::new(Bucket::find(&call, self.bucket, None).await?);
            if let Some(is_replaced) = Box::pin(self.attempt(&call, &bucket)).await? {
                return Ok(is_replaced);
            }
        }
        Err(ErrorCode::ConditionalRequestConflict.into())
    }

    /// Returns `None` if the source or the destination has changed since they were read.
    async fn attempt(&self, call: &Call<'_>, bucket: &Arc<Bucket>) -> Result<Option<bool>, Failure> {
        if self.is_repeated(call, bucket).await? {
            return Ok(Some(false));
        }
        let granted = call.grant_move(bucket, self.from, self.to).await?;
        let (replaces, is_conditional) = self.check(call, bucket, &granted).await?;
        let links = match call.may_for_move(bucket, Action::GetObject, self.to, self.to)? {
            false => Links::End,
            true if !call.incoming.options.may_be_editor => Links::Follow,
            true if call.fresh.knows_clients().await? => call.editor().map_or(Links::Follow, Links::ByClient),
            true => Links::FollowUnlessSaved,
        };
        if let Err(error) = bucket.check_keeps_denials([self.from, self.to])
            && call.fresh.is_shared_file(&bucket.record, self.from).await?
        {
            return Err(error.into());
        }
        let is_replaced = granted.replaced.is_some();
        let rename = RenameVersion {
            bucket: bucket.record.id,
            from: self.from.to_owned().into(),
            to: self.to.to_owned().into(),
            source: granted.source.order,
            // The status says whether a file was replaced, so a new file at the destination needs another attempt.
            replaces: if is_replaced { replaces } else { Replaces::Nothing },
            is_conditional,
            wrapped_key: None,
            token: self.token,
            links,
            by: call.user,
        };
        if granted.verdict == Verdict::RenameElsewhere
            && let Some(keeper) = self.keeper(call, bucket, &rename).await?
        {
            let size = granted.source.record.summary.size;
            match call.store().at_keeper(&keeper, &call.origin(), (rename.clone(), size)).await {
                Ok(_) => return Ok(Some(is_replaced)),
                Err(StoreError::Rejected(Rejection::PreconditionFailed | Rejection::NoSuchKey)) => {
                    return Ok(None);
                }
                // A third site may have the data.
                Err(StoreError::Rejected(Rejection::NotRenamable) | StoreError::Elsewhere) => {}
                Err(error) => return Err(error.into()),
            }
        }
        if granted.verdict != Verdict::Rename || !call.fresh.can_rename().await? {
            self.copy_and_delete(call, &granted, replaces).await?;
            call.store()
                .vacate(
                    &bucket.record,
                    self.from,
                    Some((self.to.to_owned().into(), links)),
                    None,
                    call.deadline(),
                )
                .await?;
            return Ok(Some(is_replaced));
        }
        match call.store().rename_file(rename, &granted.source.record, call.origin(), call.deadline()).await {
            Ok(_) => Ok(Some(is_replaced)),
            Err(StoreError::Rejected(
                Rejection::PreconditionFailed | Rejection::NoSuchKey | Rejection::NotRenamable,
            )) => Ok(None),
            Err(error) => Err(error.into()),
        }
    }

    /// The site that can rename a file whose data is not here. Only this site can decide a condition as the home site, and
    /// see the upload that completes an editor's save of a shared file.
    async fn keeper(
        &self,
        call: &Call<'_>,
        bucket: &Bucket,
        rename: &RenameVersion,
    ) -> Result<Option<Keeper>, Failure> {
        let may_be_save = !matches!(rename.links, Links::Follow | Links::End);
        if rename.is_conditional
            || (may_be_save && call.fresh.is_shared_file(&bucket.record, self.from).await?)
        {
            return Ok(None);
        }
        Ok(call.store().keeper(bucket.record.id, &call.origin()).await?)
    }

    async fn is_repeated(&self, call: &Call<'_>, bucket: &Bucket) -> Result<bool, Failure> {
        let Some(token) = self.token else { return Ok(false) };
        if let Some(is_same) = call.fresh.is_same_rename(bucket.record.id, token, self.to).await? {
            return if is_same { Ok(true) } else { Err(ErrorCode::IdempotencyParameterMismatch.into()) };
        }
        // A rename at another site, or before format version 15, has left its token only here.
        match call.destination_of_move(bucket, self.to).await?.and_then(|it| it.record.lineage.renamed?.token)
        {
            Some(stored) if stored == token => Ok(true),
            Some(stored) if stored[..8] == token[..8] => Err(ErrorCode::IdempotencyParameterMismatch.into()),
            _ => Ok(false),
        }
    }

    /// Checks the destination and the conditions. Returns what the command must find at the destination, and whether
    /// only the bucket's home site can decide it.
    async fn check(
        &self,
        call: &Call<'_>,
        bucket: &Bucket,
        granted: &GrantedMove,
    ) -> Result<(Replaces, bool), Failure> {
        let replaced = granted.replaced.as_ref();
        if self.sees_folders {
            check_destination(call.name_clash(bucket, self.to).await?)?;
        }
        if replaced.is_some() && !self.may_overwrite {
            return Err(S3Error::with_message(ErrorCode::PreconditionFailed, "A file of this name exists.")
                .because("NameUnavailable", "")
                .into());
        }
        let is_create_only = !call.limits().allows_overwriting(bucket.record.id, self.to);
        if replaced.is_some() && is_create_only {
            return Err(may_not_overwrite());
        }
        if self.reveals_destination
            && !call.decide_on_key(bucket, Action::GetObject, self.to, None, replaced)?.allowed
        {
            return Err(ErrorCode::AccessDenied.into());
        }
        self.conditions.map_or(Ok(()), |check| check(&granted.source, replaced))?;
        if self.may_overwrite && !is_create_only && self.conditions.is_none() {
            return Ok((Replaces::Anything, false));
        }
        let is_conditional = !self.decides_locally;
        call.fresh.check_write(&bucket.record, is_conditional).await?;
        Ok((replaced.map_or(Replaces::Nothing, |replaced| Replaces::Version(replaced.order)), is_conditional))
    }

    async fn copy_and_delete(
        &self,
        call: &Call<'_>,
        granted: &GrantedMove,
        replaces: Replaces,
    ) -> Result<(), Failure> {
        refuse_customer_key(self.from, &granted.source.record)?;
        let item = Item::new(self.from.to_owned(), self.to.to_owned(), &granted.source);
        let copy = item.copy(call, [self.bucket; 2], true);
        let condition_needs_home = self.decides_locally && !call.incoming.options.decides_locally;
        let copy = match &granted.replaced {
            _ if replaces == Replaces::Anything || condition_needs_home => copy,
            Some(replaced) => copy.with(header::IF_MATCH, &quoted(replaced.record.summary.etag)),
            None => copy.overwriting(false),
        };
        copy.perform().await?;
        item.deletion(call, self.bucket).perform().await
    }
}

//! Authorises the rename of a folder, and hands it to the store.

use bytes::Bytes;
use mucura_access::Intent;
use mucura_access::policy::Action;
use mucura_metadata::rename::{FOLDER_PAGE, FolderRename};
use mucura_metadata::usage::Amount;
use mucura_metadata::{BeginFolderRename, ListQuery, Rejection};
use mucura_s3::front_end::{
    Bucket, Call, Failure, Granted, PlainHead, Step, check_destination, destination_exists,
    refuse_customer_key,
};
use mucura_s3_wire::request::{OBJECT_PART_LEN_MAX, check_new_key};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{COPIES_AT_ONCE, FolderFile, Keeper, NameClash, StoreError, Verdict};

use crate::files::Files;
use crate::path::{denied, invalid};
use crate::requester::{Authority, StoredRequester};

/// How often a rename goes back to waiting because an overlapping one has begun first.
const ATTEMPTS_MAX: u32 = 4;
/// The most files that one rename copies because they cannot be renamed.
const COPIES_MAX: usize = 10_000;

pub struct FolderMove<'a> {
    pub bucket: &'a str,
    /// Both prefixes end with a slash.
    pub from: &'a str,
    pub to: &'a str,
    /// Whether the client has set a condition, which only the bucket's home site decides.
    pub is_conditional: bool,
    /// The stamp that the folder must still have.
    pub stamp: Option<u64>,
}

/// What the check of all keys has found.
#[derive(Default)]
struct Survey {
    keys: u64,
    /// The site that renames the folder if it has files whose data is not here.
    keeper: Option<Keeper>,
    needs_keeper: bool,
    copies: usize,
    copied_bytes: u64,
    largest_copy: u64,
}

impl Survey {
    /// The most that the copies add to the usage of the bucket.
    fn growth(&self, bucket: &Bucket) -> Amount {
        if bucket.keeps_versions() {
            // Each source stays, below a delete marker.
            return Amount { bytes: self.copied_bytes, objects: 2 * self.copies as u64 };
        }
        let objects = self.copies.min(COPIES_AT_ONCE) as u64;
        Amount { bytes: self.copied_bytes.min(self.largest_copy.saturating_mul(objects)), objects }
    }
}

/// Fails if a rename has left files under the old name.
fn check_complete(left: u64) -> Result<(), Failure> {
    if left == 0 {
        return Ok(());
    }
    let message = format!(
        "The folder was renamed, but at least {left} of its files kept the old name: they were changed or denied \
         meanwhile, could not be copied, or their new names were taken."
    );
    Err(S3Error::with_message(ErrorCode::PathConflict, message).into())
}

impl FolderMove<'_> {
    /// Renames the folder. All keys are authorised first, so that a missing permission changes nothing.
    pub async fn perform(&self, files: &Files, outer: &Call<'_>) -> Result<(), Failure> {
        if self.to.starts_with(self.from) {
            return Err(denied("Access Denied: the destination is the source, or lies inside it."));
        }
        check_new_key(self.to)?;
        let head = PlainHead::of(&outer.incoming.head);
        for _ in 0..ATTEMPTS_MAX {
            let id = self.grant_listing(outer).await?.record.id;
            if let Some(left) = outer.store().await_renames(id, [self.from, self.to]).await? {
                return check_complete(left);
            }
            let _permit = files.tree_permit(outer).await?;
            let call =
                Call::new(outer.incoming, outer.incoming.fresh().await?, outer.signer.clone(), head.borrow());
            match Box::pin(self.attempt(files, &call)).await {
                Err(Failure::Store(StoreError::Rejected(Rejection::RenameInProgress))) => {}
                result => return result,
            }
        }
        Err(StoreError::Rejected(Rejection::RenameInProgress).into())
    }

    async fn grant_listing(&self, call: &Call<'_>) -> Result<Granted<Bucket>, Failure> {
        let listing =
            Step::listing(call, self.bucket, self.from, true)?.intending(Intent::Move { to: self.to });
        let bucket = listing.authorise().await?.2.bucket()?;
        match bucket.only_folders {
            Some(_) => Err(denied("Access Denied: only a part of this folder is shared with you.")),
            None => Ok(bucket),
        }
    }

    async fn attempt(&self, files: &Files, call: &Call<'_>) -> Result<(), Failure> {
        let bucket = self.grant_listing(call).await?;
        call.fresh.check_write(&bucket.record, self.is_conditional).await?;
        let may = |action, key| call.may_for_move(&bucket, action, key, self.to);
        call.refuse_moving_share(&bucket, self.from)?;
        let survey = self.survey(call, &bucket).await?;
        // A shared folder exists even without keys.
        if survey.keys == 0 && !(may(Action::DeleteObject, self.from)? && may(Action::PutObject, self.to)?) {
            return Err(ErrorCode::AccessDenied.into());
        }
        if self.from.starts_with(self.to) {
            return Err(destination_exists());
        }
        match call.name_clash(&bucket, self.to).await? {
            Some(NameClash::File(path)) if self.to.strip_suffix('/') == Some(&path) => {
                return Err(destination_exists());
            }
            clash => check_destination(clash)?,
        }
        bucket.check_keeps_denials([self.from, self.to])?;
        if survey.copies > 0 {
            call.fresh.check_copies(&bucket.record, survey.growth(&bucket)).await?;
        }
        let rename = FolderRename {
            bucket: bucket.record.id,
            from: self.from.to_owned().into(),
            to: self.to.to_owned().into(),
            by: call.user,
            requester: StoredRequester::of(call).encode(),
        };
        let shares_follow = may(Action::GetObject, self.to)?;
        let (is_conditional, stamp) = (self.is_conditional, self.stamp);
        let begin = BeginFolderRename { rename, is_conditional, stamp, shares_follow, page: None };
        let renamed = match survey.keeper.filter(|_| survey.needs_keeper) {
            Some(keeper) => {
                call.store().at_keeper(&keeper, &call.origin(), (begin, 0)).await.map(|it| it.left)
            }
            None => call.store().rename_folder(begin, &Authority(files.s3().clone())).await,
        };
        match renamed {
            Ok(left) => check_complete(left),
            Err(StoreError::Rejected(Rejection::PreconditionFailed)) if stamp.is_none() => {
                Err(destination_exists())
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Checks every key of the folder, with one page in memory at a time.
    async fn survey(&self, call: &Call<'_>, bucket: &Granted<Bucket>) -> Result<Survey, Failure> {
        let keeper =
            call.store().keeper(bucket.record.id, &call.origin()).await?.filter(|_| !self.is_conditional);
        let (mut survey, mut after) = (Survey { keeper, ..Survey::default() }, Some(Bytes::new()));
        while let Some(last) = after.take() {
            let query = ListQuery {
                prefix: self.from.to_owned().into(),
                after: last,
                max: FOLDER_PAGE,
                ..ListQuery::default()
            };
            let page = bucket.files(&call.fresh, query).await?;
            after = page.truncated.then_some(page.last);
            for file in page.objects {
                self.check_file(call, bucket, &file.into(), &mut survey)?;
            }
        }
        Ok(survey)
    }

    fn check_file(
        &self,
        call: &Call<'_>,
        bucket: &Bucket,
        file: &FolderFile,
        survey: &mut Survey,
    ) -> Result<(), Failure> {
        let (key, record) = (&file.key, &file.info.record);
        let new_key = format!("{}{}", self.to, key.strip_prefix(self.from).unwrap_or_default());
        check_new_key(&new_key)?;
        survey.keys += 1;
        match call.decide_on_move(bucket, (key, &file.info), &new_key)? {
            Verdict::Rename => return Ok(()),
            Verdict::Denied => return Err(ErrorCode::AccessDenied.into()),
            Verdict::RenameElsewhere if survey.keeper.is_some() => {
                survey.needs_keeper = true;
                return Ok(());
            }
            Verdict::RenameElsewhere | Verdict::Copy => {}
        }
        refuse_customer_key(key, record)?;
        survey.copies += 1;
        survey.largest_copy = survey.largest_copy.max(record.summary.size);
        survey.copied_bytes = survey.copied_bytes.saturating_add(record.summary.size);
        if survey.copies > COPIES_MAX || survey.copied_bytes > OBJECT_PART_LEN_MAX {
            return Err(invalid(format!(
                "More than {COPIES_MAX} files or 5 GiB of the folder would have to be copied, such as {key}. Files \
                 are copied if they are locked, have not arrived from another site, or need a permission that you lack."
            )));
        }
        Ok(())
    }
}

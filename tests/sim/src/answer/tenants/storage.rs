//! Carries out the requests of a user about the objects, the trash and the quota of her personal bucket.

use mucura_identity::quotas::{self, Target};
use mucura_identity::trash::TrashGrant;
use mucura_identity::{AccountError, Accounts};
use mucura_metadata::usage::{Measure, bucket_usage};
use mucura_metadata::{DeleteCondition, DeleteObject, Origin, Rejection};
use mucura_store::{BodySize, PutObjectRequest, StoreError};

use super::sign_in;
use crate::answer::Handler;
use crate::requests::Sent;

/// The outcomes of a restore. A third one is that the trash has no such version.
pub(crate) const RESTORED: &str = "restored";
pub(crate) const TRASH_IS_FULL: &str = "the trash is full";

type Error = Box<dyn std::error::Error + Send + Sync>;

#[derive(Clone, Copy, Debug)]
pub(crate) enum StorageAsk {
    /// Store so many bytes, which are few enough to need no shards.
    Put(&'static str, usize),
    Delete(&'static str),
    DeleteBucket,
    /// Restore the last version of a key, and return the outcome.
    Restore(&'static str),
    LimitBytes(u64),
    EndTrashPeriod,
    /// Return the bytes in the bucket, and those in its trash.
    Usage,
}

impl Handler {
    pub(super) async fn storage(&self, user: &'static str, ask: StorageAsk) -> Result<Vec<String>, Error> {
        let (store, name) = (&self.store, format!("user-{user}"));
        let fresh = store.fresh(self.deadline).await?;
        let record = fresh.bucket(&name).await?.ok_or(Rejection::NoSuchBucket)?;
        let (bucket, owner) = (record.id, record.owner);
        let origin = Origin { user: Some(owner), ..Origin::default() };
        match ask {
            StorageAsk::Put(key, len) => {
                let (attributes, condition, seal) = Default::default();
                let (key, size) = (key.to_owned(), BodySize::Exact(len as u64));
                let request =
                    PutObjectRequest { bucket, key, owner, size, attributes, condition, seal, origin };
                store.put_object(request, &mut Sent::at_once(vec![7; len].into()).body()).await?;
            }
            StorageAsk::Delete(key) => {
                let condition = DeleteCondition::default();
                let delete = DeleteObject {
                    bucket,
                    key: key.into(),
                    version: None,
                    by: owner,
                    bypass: false,
                    condition,
                };
                store.delete_object(delete, origin, self.deadline).await?;
            }
            StorageAsk::DeleteBucket if fresh.has_unguarded_trash(bucket).await? => {
                return Err(Rejection::TrashProtected.into());
            }
            StorageAsk::DeleteBucket => store.delete_bucket(&name, bucket, origin, self.deadline).await?,
            StorageAsk::Restore(key) => return Ok(vec![self.restore(user, name, key).await?.to_owned()]),
            StorageAsk::LimitBytes(bytes) => {
                let change = self.change(move |plan| {
                    quotas::change(plan, Target::Owner(owner), |it| it.quota.bytes = Some(bytes))
                });
                change.await.map_err(|failure| format!("{failure:?}"))?;
            }
            StorageAsk::EndTrashPeriod => {
                let change = self
                    .change(move |plan| quotas::change(plan, Target::Bucket(bucket), |it| it.trash_days = 0));
                change.await.map_err(|failure| format!("{failure:?}"))?;
            }
            StorageAsk::Usage => {
                let usage = self
                    .consensus
                    .read(move |view, _| bucket_usage(view, bucket))
                    .await??
                    .ok_or("no counter")?
                    .usage;
                return Ok(vec![usage.total().bytes.to_string(), usage.trash.bytes.to_string()]);
            }
        }
        Ok(Vec::new())
    }

    async fn restore(
        &self,
        user: &'static str,
        bucket: String,
        key: &'static str,
    ) -> Result<&'static str, Error> {
        let find = move |accounts: &Accounts<'_>| {
            let grant = TrashGrant::new(accounts, &sign_in(accounts, user)?, &bucket, key)?;
            Ok::<_, AccountError>((grant.list(accounts, None, 1)?.pop(), grant))
        };
        let (Some(found), grant) = self.store.read_accounts(find).await?? else {
            return Ok("the trash has no such version");
        };
        match self
            .store
            .restore_version(
                grant,
                found.place,
                mucura_store::RestoreOptions { to: None, only_if_deleted: false, has_consent: true },
                self.deadline,
            )
            .await
        {
            Err(StoreError::Rejected(Rejection::QuotaExceeded(excess)))
                if excess.measure == Measure::Trash =>
            {
                Ok(TRASH_IS_FULL)
            }
            restored => Ok(restored?.map(|()| RESTORED)?),
        }
    }
}

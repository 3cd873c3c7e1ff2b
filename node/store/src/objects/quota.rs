//! Rejects large writes over a quota before their bodies are read, and reads what a bucket's users may know of usage.

use mucura_metadata::imports::is_importing;
use mucura_metadata::usage::{Allowance, Amount, check_copies, check_early, unused_reservation};
use mucura_metadata::{BucketRecord, Rejection, View, part};
use mucura_types::{BucketId, UserId, WriteId};

use crate::body::request_body::BodySize;
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::objects::Objects;

/// For a smaller body the check would cost more than it can save.
const CHECKED_BYTES_MIN: u64 = 1 << 20;

impl Objects {
    /// Fails if an object, or this part of an upload, would exceed a quota now, or if the bucket is importing. The commit decides again.
    pub(crate) async fn check_quota(
        &self,
        (bucket, key): (BucketId, &str),
        of_upload: Option<(WriteId, u16)>,
        size: BodySize,
    ) -> Result<(), StoreError> {
        let BodySize::Exact(bytes @ CHECKED_BYTES_MIN..) = size else { return Ok(()) };
        let (site, key) = (self.metadata.site, key.to_owned());
        let check = move |view: &dyn View| {
            if is_importing(view, bucket)? {
                return Ok(Some(Rejection::Importing));
            }
            let counted = |(upload, number)| {
                let old = part(view, upload, number)?.map_or(0, |old| old.size);
                unused_reservation(view, upload).map(|unused| unused.saturating_add(old))
            };
            let excess = check_early(
                view,
                site,
                (bucket, key.as_bytes()),
                bytes,
                of_upload.map(counted).transpose()?,
            )?;
            Ok(excess.map(|excess| Rejection::QuotaExceeded(Box::new(excess))))
        };
        self.metadata.look_up(check).await?.map_or(Ok(()), |rejection| Err(rejection.into()))
    }
}

impl Fresh {
    /// The bytes that a bucket uses, and how many more its quota and its owner's allow, if there is a limit.
    pub async fn space_of_bucket(&self, bucket: &BucketRecord) -> Result<(u64, Option<u64>), StoreError> {
        let (site, id, owner) = (self.store.config().site, bucket.id, bucket.owner);
        self.read(move |view| Allowance::space(view, site, id, owner)).await
    }

    /// Fails if these copies would exceed a quota.
    pub async fn check_copies(&self, bucket: &BucketRecord, copies: Amount) -> Result<(), StoreError> {
        let (site, bucket) = (self.site(), bucket.clone());
        let excess = self.read(move |view| check_copies(view, site, &bucket, copies)).await?;
        excess.map_or(Ok(()), |excess| Err(Rejection::QuotaExceeded(Box::new(excess)).into()))
    }

    /// Like [`Fresh::space_of_bucket`], for all buckets of a user or group.
    pub async fn space_of_owner(&self, owner: UserId) -> Result<(u64, Option<u64>), StoreError> {
        let site = self.store.config().site;
        let allowance = self.read(move |view| Allowance::of_owner(view, site, owner)).await?;
        Ok((allowance.usage.total().bytes, allowance.bytes_left()))
    }
}

//! Carries out the requests about the keeper and the cache, and recounts the spare copies.

use std::collections::BTreeSet;

use mucura_metadata::cache::{SpareSums, cache_size, copies_by_time, recent_reads, spare_sums};
use mucura_metadata::keeping::keeping;
use mucura_metadata::rename::BodyOwner;
use mucura_metadata::usage::Amount;
use mucura_metadata::{Body, ExecuteError, View, site, versions_from};
use mucura_types::{BucketId, Timestamp};

use super::{BUCKET, Handler};
use crate::requests::{Failure, Reply};

#[derive(Clone, Debug)]
pub(crate) enum CacheAsk {
    Limit(u64),
    MoveKeeper(String),
    /// Succeed only if the site has no unmarked version that it could drop.
    CheckEmpty,
}

fn refused(error: impl ToString) -> Failure {
    Failure::Refused(error.to_string())
}

fn check_empty(
    view: &dyn View,
    bucket: BucketId,
    now: Timestamp,
) -> Result<Result<Reply, Failure>, ExecuteError> {
    let (own, keeping) = (site(view)?.unwrap().site, keeping(view, bucket)?.unwrap());
    let [cached, unconfirmed] =
        [true, false].map(|it| copies_by_time(view, it, (None, Timestamp(u64::MAX)), usize::MAX));
    let (cached, unconfirmed) = (cached?, unconfirmed?);
    let sum = |copies: &[mucura_metadata::cache::SpareCopy]| {
        copies.iter().fold(Amount::default(), |sum, copy| sum.plus(Amount::object(copy.bytes)))
    };
    let (sums @ SpareSums { cached: live, cached_trash, .. }, size) =
        (spare_sums(view, bucket)?, cache_size(view)?);
    if (live.plus(cached_trash), sums.unconfirmed, size.cached)
        != (sum(&cached), sum(&unconfirmed), sum(&cached).bytes)
    {
        return Ok(Err(Failure::Wrong(format!("{sums:?} and {size:?} for {cached:?} and {unconfirmed:?}"))));
    }
    for copy in cached.iter().chain(&unconfirmed) {
        if copy.version(view)?.is_none() {
            return Ok(Err(Failure::Wrong(format!("no version has the body of {copy:?}"))));
        }
    }
    // A copy in the trash stays if the keeper never had it, or has it no more.
    if size.reserved > 0 || cached.iter().any(|copy| matches!(copy.place, BodyOwner::Version(_))) {
        return Ok(Err(refused(format!("the cache has {size:?}: {cached:?}"))));
    }
    let mut events = BTreeSet::from_iter((recent_reads(view, now)?.hits > 0).then_some("cache hit"));
    for listed in versions_from(view, bucket, None, usize::MAX)? {
        let is_spare = !keeping.is_kept_at(own, &listed.key)
            && listed.version.attributes.lock.allows_deletion(now, false);
        if is_spare && listed.version.body.write().is_some() {
            return Ok(Err(refused(format!("it still has {} of {unconfirmed:?}", listed.order))));
        }
        if listed.version.body == Body::Elsewhere && listed.order.site == own {
            events.insert("upload that its writer has dropped");
        }
    }
    Ok(Ok(Reply::Events(events)))
}

impl Handler {
    pub(super) async fn cache(&self, ask: CacheAsk) -> Result<Reply, Failure> {
        match ask {
            CacheAsk::Limit(bytes) => {
                let value = bytes.to_string();
                self.store
                    .change_setting("replication.cache_bytes", Some(&value), self.deadline)
                    .await
                    .map_err(refused)?;
            }
            CacheAsk::MoveKeeper(to) => drop(self.sites()?.move_keeper(BUCKET, &to).await.map_err(refused)?),
            CacheAsk::CheckEmpty => {
                let (bucket, now) =
                    (self.bucket(&self.fresh().await?).await?, Timestamp(self.consensus.clock().now_ms()));
                let checked = self.consensus.read(move |view, _| check_empty(view, bucket, now)).await;
                return checked.map_err(refused)?.map_err(|error| Failure::Wrong(error.to_string()))?;
            }
        }
        Ok(Reply::Done)
    }
}

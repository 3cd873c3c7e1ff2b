//! Compares what two sites have of a bucket, though they should have the same.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata as metadata;
use mucura_metadata::{
    ExecuteError, Lock, Rejection, RenewVersion, Scope, View, bucket_by_id, exchange, is_shared, peers,
    scope, versions_from,
};
use mucura_store::StoreError;
use mucura_types::{BucketId, NodeId, Order, SiteId, Timestamp};
use serde::{Deserialize, Serialize};
use tokio::time::{Instant, sleep};

use crate::error::SitesError;
use crate::protocol::{AskVersion, DIGEST, TELL_AGAIN, decode, encode};
use crate::share::ANSWER;
use crate::sites::{Sites, find};

/// Versions of which one digest is made.
const RANGE: usize = 2000;
/// Ranges that one call compares at most.
const RANGES: usize = 20;
/// What differed before both sites had all changes of each other, and still does so long after, is no change on its way.
const SETTLED_MS: u64 = 20_000;
/// How often a range that differs is looked at, with a rest between, until the sites have to be compared later.
const LOOKS: usize = 40;
const REST: Duration = Duration::from_secs(2);

/// A version, in the order of key, then newest first.
type Place = (Bytes, Reverse<Order>);
type Hash = [u8; 16];

/// Asks for the versions behind `after`, up to `through`.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct AskDigest {
    pub(crate) bucket: BucketId,
    after: Option<Place>,
    /// None: up to the end of the bucket.
    through: Option<Place>,
    /// Whether each version is told, and not only the digest of all.
    lists: bool,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct RangeDigest {
    /// Up to which version this goes; it may be earlier than what was asked for.
    through: Option<Place>,
    digest: [u8; 32],
    versions: Vec<(Place, Hash)>,
    /// How long ago the site and each other one that has the bucket had all changes of each other; none: it still lacks some, or
    /// an operator holds them.
    in_step_ms: Option<u64>,
}

/// A version of which two sites that are in step have not the same.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    pub key: Bytes,
    pub order: Order,
    pub is_here: bool,
    pub is_there: bool,
}

/// What came of comparing a part of a bucket.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Audited {
    /// Versions that were compared.
    pub versions: u64,
    /// Each was told to both sites once more.
    pub differences: Vec<Difference>,
    /// The place behind which to go on; none: this was the end.
    pub next: Option<(Bytes, Order)>,
}

impl Sites {
    /// Compares a part of a bucket with what another site has. What differs is mended: no version is removed by it.
    ///
    /// # Errors
    /// `NoSuchSite`; `NotInStep`; `Unreachable`; `Store`: the two do not share such a bucket.
    pub fn audit<'a>(
        &'a self,
        bucket: &'a str,
        with: &'a str,
        after: Option<(Bytes, Order)>,
    ) -> BoxFuture<'a, Result<Audited, SitesError>> {
        Box::pin(async move {
            let name = bucket.to_owned();
            let (known, record) =
                self.read(move |view| Ok((peers(view)?, metadata::bucket(view, &name)?))).await?;
            let record = record.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?;
            let (site, peer) = find(&known, with)?;
            self.check_shared(record.id, site).await?;
            let nodes = peer.nodes.iter().map(|(node, _)| NodeId::at_site(site, *node));
            // One that is connected answers at once.
            let node = nodes.clone().find(|node| self.mesh().is_reachable(*node)).or(nodes.clone().next());
            self.audit_part(record.id, node.ok_or(SitesError::NoSuchSite)?, after).await
        })
    }

    async fn audit_part(
        &self,
        bucket: BucketId,
        node: NodeId,
        after: Option<(Bytes, Order)>,
    ) -> Result<Audited, SitesError> {
        let mut after: Option<Place> = after.map(|(key, order)| (key, Reverse(order)));
        let mut audited = Audited { versions: 0, differences: Vec::new(), next: None };
        for _ in 0..RANGES {
            let (through, count, differences) = self.compare(bucket, node, after.clone()).await?;
            audited.versions += count;
            for difference in differences {
                self.mend(bucket, node, &difference).await?;
                audited.differences.push(difference);
            }
            audited.next = through.clone().map(|(key, Reverse(order))| (key, order));
            if through.is_none() {
                break;
            }
            after = through;
        }
        Ok(audited)
    }

    /// Compares one range until what differs is gone, or certainly no change on its way. Gives the end of the range, how many
    /// versions are in it, and what differs.
    async fn compare(
        &self,
        bucket: BucketId,
        node: NodeId,
        after: Option<Place>,
    ) -> Result<(Option<Place>, u64, Vec<Difference>), SitesError> {
        // The wall clock may jump, and a version whose deletion is on its way would then come back.
        let mut begun = Instant::now();
        let mut suspects: Option<BTreeMap<Place, (Option<Hash>, Option<Hash>)>> = None;
        for look in 0..LOOKS {
            let own = self.range(bucket, after.clone(), None).await?;
            let ask =
                AskDigest { bucket, after: after.clone(), through: own.through.clone(), lists: look > 0 };
            let theirs: RangeDigest = self.ask_digest(node, &ask).await?;
            let through = theirs.through.clone();
            let own = own.until(through.as_ref());
            let count = u64::try_from(own.versions.len()).unwrap_or(u64::MAX);
            if own.digest == theirs.digest {
                return Ok((through, count, Vec::new()));
            }
            if look > 0 {
                let found = differences(&own.versions, &theirs.versions);
                let left: BTreeMap<_, _> = match suspects {
                    None => found,
                    Some(before) => {
                        found.into_iter().filter(|(place, is)| before.get(place) == Some(is)).collect()
                    }
                };
                // A third site may have removed it, of which only one of the two has heard.
                let ages = [own.in_step_ms, theirs.in_step_ms];
                // A time in the future looks recent once the clock has reached it.
                if ages.contains(&Some(u64::MAX)) {
                    begun = Instant::now();
                }
                let passed = u64::try_from(begun.elapsed().as_millis()).unwrap_or(u64::MAX);
                let is_settled = ages
                    .into_iter()
                    .all(|ago| ago.is_some_and(|ago| passed.saturating_sub(ago) > SETTLED_MS));
                if left.is_empty() || is_settled {
                    let difference =
                        |((key, Reverse(order)), (here, there)): (Place, (Option<Hash>, Option<Hash>))| {
                            Difference { key, order, is_here: here.is_some(), is_there: there.is_some() }
                        };
                    return Ok((through, count, left.into_iter().map(difference).collect()));
                }
                suspects = Some(left);
            }
            sleep(REST).await;
        }
        Err(SitesError::NotInStep)
    }

    async fn ask_digest(&self, node: NodeId, ask: &AskDigest) -> Result<RangeDigest, SitesError> {
        let deadline = Instant::now() + 4 * ANSWER;
        let answer = self.mesh().call(node, DIGEST, encode(ask), deadline).await;
        decode(&answer.map_err(SitesError::Unreachable)?)
    }

    /// Has the site that has a version tell it once more, as a new change. The other one takes it then.
    async fn mend(&self, bucket: BucketId, node: NodeId, difference: &Difference) -> Result<(), SitesError> {
        let Difference { key, order, is_here, is_there } = difference.clone();
        tracing::warn!(%bucket, %order, is_here, is_there, "two sites differ in a version; replicating it again");
        if is_here {
            self.tell_again(bucket, key.clone(), order).await?;
        }
        if !is_there {
            return Ok(());
        }
        let request = encode(&AskVersion { bucket, key, order });
        let answer = self.mesh().call(node, TELL_AGAIN, request, Instant::now() + ANSWER).await;
        answer.map(drop).map_err(SitesError::Unreachable)
    }

    pub(crate) async fn tell_again(
        &self,
        bucket: BucketId,
        key: Bytes,
        order: Order,
    ) -> Result<(), SitesError> {
        match self.propose(RenewVersion { bucket, key, order }).await {
            // It was removed meanwhile.
            Err(SitesError::Store(StoreError::Rejected(Rejection::NoSuchVersion))) => Ok(()),
            done => done,
        }
    }

    pub(crate) async fn answer_digest(&self, request: AskDigest) -> Result<RangeDigest, SitesError> {
        let AskDigest { bucket, after, through, lists } = request;
        let mut found = self.range(bucket, after, through).await?;
        if !lists {
            found.versions.clear();
        }
        Ok(found)
    }

    async fn range(
        &self,
        bucket: BucketId,
        after: Option<Place>,
        through: Option<Place>,
    ) -> Result<RangeDigest, SitesError> {
        let (site, now) = (self.inner().site, self.now());
        let read = move |view: &dyn View| {
            let in_step_ms = in_step_ms(view, bucket, site, now)?;
            let from = after.as_ref().map(|(key, order)| (&key[..], order.0));
            let found = versions_from(view, bucket, from, RANGE)?;
            let is_full = found.len() == RANGE;
            let versions = found.into_iter().map(|listed| {
                let state = listed.version.merge_state(listed.order);
                let dots: Vec<(_, Lock)> = state.dots.iter().map(|(dot, lock)| (dot, *lock)).collect();
                let values = (state.tags, state.acl, state.storage_class);
                let hash = blake3::hash(&encode(&(&listed.key, listed.order, dots, values)));
                let mut short = Hash::default();
                short.copy_from_slice(&hash.as_bytes()[..16]);
                ((listed.key, Reverse(listed.order)), short)
            });
            let versions: Vec<(Place, Hash)> = versions.collect();
            let last = versions.last().filter(|_| is_full).map(|(place, _)| place.clone());
            // The range ends where either of the two has its last version.
            let through = last.into_iter().chain(through).min();
            let range = RangeDigest { through: through.clone(), digest: [0; 32], versions, in_step_ms };
            Ok(range.until(through.as_ref()))
        };
        self.read(read).await
    }

    pub(crate) async fn check_shared(&self, bucket: BucketId, peer: SiteId) -> Result<(), SitesError> {
        match self.read(move |view| is_shared(view, bucket, peer)).await? {
            true => Ok(()),
            false => Err(SitesError::Store(Rejection::NotShared.into())),
        }
    }
}

impl RangeDigest {
    /// Shortens the range, and makes its digest.
    fn until(mut self, through: Option<&Place>) -> Self {
        self.versions.retain(|(place, _)| through.is_none_or(|through| place <= through));
        let mut digest = blake3::Hasher::new();
        for (_, hash) in &self.versions {
            digest.update(hash);
        }
        Self { through: through.cloned(), digest: *digest.finalize().as_bytes(), ..self }
    }
}

/// How long ago a site had all changes of each other one that has the bucket, and they its own.
fn in_step_ms(
    view: &dyn View,
    bucket: BucketId,
    own: SiteId,
    now: Timestamp,
) -> Result<Option<u64>, ExecuteError> {
    let record = scope(view, Scope::Bucket(bucket))?;
    if !record.brake.held.is_empty() || record.comparison.is_some() || record.lost_through > 0 {
        return Ok(None);
    }
    let replication = bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication);
    let mut longest = 0;
    for other in replication.iter().flat_map(|replication| &replication.sites).filter(|other| **other != own)
    {
        let in_step = exchange(view, *other)?.in_step;
        // A time in the future was noted while the clock was ahead.
        let ago = if in_step <= now { now.since_ms(in_step) } else { u64::MAX };
        longest = longest.max(ago);
    }
    Ok(Some(longest))
}

fn differences(
    here: &[(Place, Hash)],
    there: &[(Place, Hash)],
) -> BTreeMap<Place, (Option<Hash>, Option<Hash>)> {
    let (here, there): (BTreeMap<_, _>, BTreeMap<_, _>) =
        (here.iter().cloned().collect(), there.iter().cloned().collect());
    let all: BTreeSet<&Place> = here.keys().chain(there.keys()).collect();
    all.into_iter()
        .map(|place| (place.clone(), (here.get(place).copied(), there.get(place).copied())))
        .filter(|(_, (here, there))| here != there)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn place(key: &'static str, sequence: u64) -> Place {
        (Bytes::from_static(key.as_bytes()), Reverse(Order { sequence, ..Order::default() }))
    }

    #[test]
    fn what_differs_is_found_and_ranges_end_alike() {
        let same = (place("a", 1), [1; 16]);
        let here = [same.clone(), (place("b", 2), [2; 16]), (place("c", 3), [3; 16])];
        let there = [same.clone(), (place("c", 3), [4; 16]), (place("d", 4), [5; 16])];
        let found = differences(&here, &there);
        let expected = [
            (place("b", 2), (Some([2; 16]), None)),
            (place("c", 3), (Some([3; 16]), Some([4; 16]))),
            (place("d", 4), (None, Some([5; 16]))),
        ];
        assert!(found.into_iter().eq(expected));
        let range = |versions: &[(Place, Hash)]| {
            let versions = versions.to_vec();
            let all = RangeDigest { through: None, digest: [0; 32], versions, in_step_ms: None };
            all.until(Some(&place("a", 1)))
        };
        assert_eq!(range(&here).digest, range(&there).digest);
        assert_eq!(range(&here).versions, [same]);
    }
}

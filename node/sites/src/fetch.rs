//! Background work of every node that gets the bytes of versions which other sites have made.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use mucura_metadata::keeping::{guest_room, keeping};
use mucura_metadata::{
    ETag, ExecuteError, MissingBody, PeerRecord, Rejection, Replication, VersionPlace, View, bucket_by_id,
    missing_bodies, nodes, parts_of_upload, peers, version_at,
};
use mucura_store::{
    Next, Pausing, Purpose, RunsOn, StepFailed, StoreError, TakenVersion, Work, WorkKind, WorkRun,
};
use mucura_types::{BucketId, NodeId, Order, SiteId};
use tokio::task::{self, JoinError, JoinSet};
use tokio::time::{Instant, timeout_at};

use crate::error::SitesError;
use crate::far_bodies::FarBodies;
use crate::protocol::AskBody;
use crate::sites::Sites;

/// Time between two looks for missing bytes.
const LOOK: Duration = Duration::from_millis(500);
const REST_MAX: Duration = Duration::from_secs(10);
/// A version whose bytes could not be had is left alone for so long.
const RETRY: Duration = Duration::from_secs(10);
/// Versions of one bucket that are read at a time, and about how many of all buckets.
const PAGE: usize = 256;
const RECORDS_PER_LOOK: usize = 16 * PAGE;
/// Versions that a node gets at once: enough that small ones keep a long line full.
const SMALL_AT_ONCE: usize = 32;
/// Large ones have places of their own, so that small ones need not wait for hours behind them.
const LARGE_AT_ONCE: usize = 8;
const LARGE_BYTES: u64 = 16 << 20;
/// Further places of each kind for buckets that have no transfer running.
const SPARE_PLACES: usize = 2;
/// How long one node is to get the bytes of a version, before it is the turn of another.
const TURN_MS: u64 = 5 * 60 * 1000;

pub(crate) struct FetchBodies {
    sites: Sites,
    /// The buckets take turns, so that the backlog of one does not delay the others. The next step begins after this one.
    last_bucket: Option<BucketId>,
    /// The version after which each bucket with a long backlog goes on.
    cursors: BTreeMap<BucketId, Order>,
    /// They end when this is dropped.
    tasks: JoinSet<Result<(), SitesError>>,
    under_way: HashMap<task::Id, Fetched>,
    /// Versions whose bytes could not be had, and when they are tried again.
    resting: BTreeMap<Order, Instant>,
    /// Why the last one failed, if none has come since. It is logged once, as a line may be cut for days.
    failure: String,
}

#[derive(Clone, Copy)]
struct Fetched {
    bucket: BucketId,
    order: Order,
    is_large: bool,
}

/// Versions of one bucket whose bytes are at other sites.
struct MissingPage {
    bucket: BucketId,
    missing: Vec<MissingBody>,
    /// The version after which the next page begins.
    next: Option<Order>,
}

impl FetchBodies {
    pub(crate) fn new(sites: Sites) -> Self {
        let (tasks, under_way, resting) = (JoinSet::new(), HashMap::new(), BTreeMap::new());
        Self {
            sites,
            last_bucket: None,
            cursors: BTreeMap::new(),
            tasks,
            under_way,
            resting,
            failure: String::new(),
        }
    }

    /// Begins to get versions whose turn it is, as far as there are places. Returns whether there may be more of them.
    async fn begin(&mut self) -> Result<bool, SitesError> {
        let (pages, next_bucket) = self.sites.missing(self.last_bucket, self.cursors.clone()).await?;
        let nodes: Vec<NodeId> = self.sites.read(nodes).await?.into_keys().collect();
        let now_ms = self.sites.now().0;
        let mut taken = self.sites.inner().store.fetched_by_others();
        taken.extend(self.under_way.values().map(|fetched| fetched.order));
        self.resting.retain(|_, until| *until > Instant::now());
        let is_ours = |missing: &MissingBody| {
            let is_free = !taken.contains(&missing.order) && !self.resting.contains_key(&missing.order);
            is_free && whose_turn(&nodes, missing, now_ms) == Some(self.sites.node())
        };
        let (mut candidates, mut next_pages) = (Vec::new(), BTreeMap::new());
        for MissingPage { bucket, missing, next } in pages {
            next_pages.insert(bucket, next);
            let running = self.under_way.values().filter(|fetched| fetched.bucket == bucket).count();
            candidates.extend(
                (running..)
                    .zip(missing.into_iter().filter(is_ours))
                    .map(|(rank, missing)| (rank, bucket, missing)),
            );
        }
        // The buckets with the fewest transfers come first.
        candidates.sort_by_key(|(rank, _, _)| *rank);
        let mut has_left = false;
        for (rank, bucket, missing) in candidates {
            let fetched = Fetched { bucket, order: missing.order, is_large: missing.bytes >= LARGE_BYTES };
            let running = self.under_way.values().filter(|other| other.is_large == fetched.is_large).count();
            let most = if fetched.is_large { LARGE_AT_ONCE } else { SMALL_AT_ONCE };
            if running >= most + if rank == 0 { SPARE_PLACES } else { 0 } {
                has_left = true;
                next_pages.remove(&bucket);
                continue;
            }
            let sites = self.sites.clone();
            let task = self.tasks.spawn(async move { sites.fetch(bucket, missing).await });
            self.under_way.insert(task.id(), fetched);
        }
        self.note();
        // What cannot be had now must not keep the others from coming.
        let has_pages = next_pages.values().any(Option::is_some);
        for (bucket, next) in next_pages {
            self.cursors.remove(&bucket);
            self.cursors.extend(next.map(|order| (bucket, order)));
        }
        self.last_bucket = next_bucket;
        Ok(has_left || has_pages || next_bucket.is_some())
    }

    fn small_under_way(&self) -> usize {
        self.under_way.values().filter(|fetched| !fetched.is_large).count()
    }

    /// Tells the other nodes what this one is getting.
    fn note(&self) {
        let orders: BTreeSet<Order> = self.under_way.values().map(|fetched| fetched.order).collect();
        self.sites.inner().store.note_fetches(orders);
    }

    /// Waits until half of the places for small versions are free or it is time for the next look. Returns how many versions
    /// have come, and why another one has not.
    async fn wait(&mut self) -> (usize, Option<SitesError>) {
        let look = Instant::now() + LOOK;
        let (mut done, mut failure) = (0, None);
        let mut next = timeout_at(look, self.tasks.join_next_with_id()).await.ok().flatten();
        while let Some(ended) = next {
            let id = ended.as_ref().map_or_else(JoinError::id, |(id, _)| *id);
            let mut failed = self.under_way.remove(&id);
            match ended {
                Ok((_, Ok(()))) => {
                    done += 1;
                    failed = None;
                }
                Ok((_, Err(error))) => failure = Some(error),
                Err(error) => tracing::error!(%error, "the transfer of a version's data panicked"),
            }
            self.resting.extend(failed.map(|fetched| (fetched.order, Instant::now() + RETRY)));
            next = match self.tasks.try_join_next_with_id() {
                None if self.small_under_way() > SMALL_AT_ONCE / 2 => {
                    timeout_at(look, self.tasks.join_next_with_id()).await.ok().flatten()
                }
                more => more,
            };
        }
        self.note();
        (done, failure)
    }
}

impl Drop for FetchBodies {
    fn drop(&mut self) {
        self.sites.inner().store.note_fetches(BTreeSet::new());
    }
}

impl Work for FetchBodies {
    const KIND: WorkKind = WorkKind {
        name: "site-bytes",
        runs_on: RunsOn::EveryNode,
        pausing: Pausing::Allowed,
        rest_max: REST_MAX,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let has_more = self.begin().await.map_err(StepFailed::new)?;
        let (done, failure) = self.wait().await;
        for _ in 0..done {
            run.count("take_body");
            self.failure.clear();
        }
        match failure {
            // Each version that failed rests by itself, and none of the others waits for it.
            Some(error) if done == 0 => {
                let reason = error.to_string();
                if self.failure != reason {
                    run.note_failure(&reason);
                    self.failure = reason;
                }
                Ok(Next::after(LOOK))
            }
            _ if has_more || !self.tasks.is_empty() => Ok(Next::now()),
            _ => Ok(Next::after(LOOK)),
        }
    }
}

/// The node that is to get the bytes of a version. After a while it is another one, as the first may be down.
fn whose_turn(nodes: &[NodeId], missing: &MissingBody, now_ms: u64) -> Option<NodeId> {
    let turn = now_ms.saturating_sub(missing.since.0) / TURN_MS;
    let place = missing.order.sequence.wrapping_add(turn) % u64::try_from(nodes.len()).ok()?.max(1);
    nodes.get(usize::try_from(place).ok()?).copied()
}

impl Sites {
    /// A page of each of the next buckets after `last_bucket` whose bytes can be had from other sites, and the bucket
    /// after which to go on; none: that was the last.
    async fn missing(
        &self,
        mut last_bucket: Option<BucketId>,
        cursors: BTreeMap<BucketId, Order>,
    ) -> Result<(Vec<MissingPage>, Option<BucketId>), SitesError> {
        let own = self.inner().site;
        let end = Order { site: SiteId(u16::MAX), sequence: u64::MAX, ..Order::default() };
        let read = move |view: &dyn View| {
            let (mut pages, mut records) = (Vec::new(), 0);
            while records < RECORDS_PER_LOOK {
                let before = last_bucket.map(|bucket| (bucket, end));
                let Some((bucket, _)) = missing_bodies(view, before, 1)?.pop() else {
                    return Ok((pages, None));
                };
                (last_bucket, records) = (Some(bucket), records + 1);
                let replication = bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication);
                // The bytes of other buckets were only at a site that is lost. There may be millions.
                let Some(replication) = replication.filter(Replication::has_peers) else { continue };
                let after = cursors.get(&bucket).map(|order| (bucket, *order)).or(before);
                let found = missing_bodies(view, after, PAGE)?;
                records += found.len();
                let mut missing: Vec<_> =
                    found.into_iter().filter(|(of, _)| *of == bucket).map(|(_, missing)| missing).collect();
                let next = missing.get(PAGE - 1).map(|missing| missing.order);
                missing.retain(|missing| !missing.is_given_up || replication.includes(missing.order.site));
                let room = guest_room(view, own, bucket)?;
                missing.retain(|missing| room.is_none_or(|room| room.fits(missing.bytes)));
                // A bucket whose quota is full must not keep this job busy with all its pages.
                let next = next.filter(|_| room.is_none() || !missing.is_empty());
                pages.push(MissingPage { bucket, missing, next });
            }
            Ok((pages, last_bucket))
        };
        self.scan(read).await
    }

    async fn fetch(&self, bucket: BucketId, missing: MissingBody) -> Result<(), SitesError> {
        let MissingBody { key, order, upload, .. } = missing;
        let last_part = move |view: &dyn View| {
            let parts = upload.map(|upload| parts_of_upload(view, upload, 0, usize::MAX)).transpose()?;
            Ok(parts.unwrap_or_default().last().map_or(0, |(number, _)| *number))
        };
        let (version, after) = (VersionPlace { key, order }, self.read(last_part).await?);
        if self.fetch_from_any(bucket, &version, after, Purpose::Keep).await? {
            return Ok(());
        }
        let others = self.read(move |view| likely_holders(view, bucket, order)).await?;
        self.give_up(bucket, version, &others).await
    }

    /// Gets the bytes of a version after the part `after` from any site of its bucket. Returns false if they are still needed,
    /// and no site has them.
    pub(crate) async fn fetch_from_any(
        &self,
        bucket: BucketId,
        place: &VersionPlace,
        after: u16,
        purpose: Purpose,
    ) -> Result<bool, SitesError> {
        let (key, order) = (place.key.clone(), place.order);
        let read = move |view: &dyn View| {
            Ok((version_at(view, bucket, &key, order)?, likely_holders(view, bucket, order)?))
        };
        let (Some(version), others) = self.read(read).await? else { return Ok(true) };
        let taken = TakenVersion { bucket, key: place.key.clone(), order, owner: version.summary.owner };
        let plain = version.attributes.encryption.is_none().then_some(version.summary.etag);
        let mut failure = None;
        for (site, record) in &others {
            let nodes = in_turn(record, order).map(|node| NodeId::at_site(*site, node)).collect();
            let request = AskBody { bucket, key: place.key.clone(), order, after, start: 0 };
            match self.fetch_from(nodes, (request, purpose), &taken, plain).await {
                Ok(true) => return Ok(true),
                // That site does not have the bytes either.
                Ok(false) => {}
                Err(SitesError::Store(StoreError::Rejected(
                    Rejection::NoSuchVersion | Rejection::NoSuchBucket | Rejection::BytesElsewhere,
                ))) => return Ok(true),
                Err(error) => failure = Some(error),
            }
        }
        failure.map_or(Ok(false), Err)
    }

    async fn fetch_from(
        &self,
        nodes: Vec<NodeId>,
        (request, purpose): (AskBody, Purpose),
        taken: &TakenVersion,
        plain: Option<ETag>,
    ) -> Result<bool, SitesError> {
        let (mut far, bodies) = FarBodies::open(self, nodes, request, purpose).await?;
        let count = bodies.len();
        for (place, sent) in bodies.into_iter().enumerate() {
            let md5 = plain.map(|etag| sent.part.as_ref().map_or(etag.md5, |(_, part)| part.md5));
            let mut body = far.body(sent.clone(), md5);
            self.inner().store.take_body(taken, &sent, (place + 1 == count, purpose), &mut body).await?;
            far.has(&sent);
        }
        Ok(count > 0)
    }
}

/// The other sites of a bucket. Its keeper comes first, and then the site that has written the version.
pub(crate) fn likely_holders(
    view: &dyn View,
    bucket: BucketId,
    order: Order,
) -> Result<Vec<(SiteId, PeerRecord)>, ExecuteError> {
    let replication = bucket_by_id(view, bucket)?.and_then(|bucket| bucket.replication);
    let (mut others, keeper) = (Vec::from_iter(peers(view)?), keeping(view, bucket)?.map(|it| it.keeper));
    others.retain(|(site, _)| replication.as_ref().is_some_and(|shared| shared.includes(*site)));
    others.sort_by_key(|(site, _)| (Some(*site) != keeper, *site != order.site));
    Ok(others)
}

/// The nodes of another site, beginning with another one for each version: the line of a single node would else be the limit.
pub(crate) fn in_turn(record: &PeerRecord, order: Order) -> impl Iterator<Item = NodeId> + '_ {
    let count = record.nodes.len();
    let first = usize::try_from(order.sequence).unwrap_or(0) % count.max(1);
    record.nodes.iter().cycle().skip(first).take(count).map(|(node, _)| *node)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_nodes_of_another_site_are_asked_and_each_is_the_first_in_turn() {
        let nodes = (1..=3).map(|node| (NodeId(node), String::new())).collect();
        let record = PeerRecord { name: String::new(), ca_certificates: Vec::new(), nodes };
        let asked = |sequence| {
            let order = Order { sequence, ..Order::default() };
            in_turn(&record, order).map(|node| node.0).collect::<Vec<_>>()
        };
        assert_eq!([asked(0), asked(1), asked(5)], [[1, 2, 3], [2, 3, 1], [3, 1, 2]]);
        let nobody = PeerRecord { nodes: Vec::new(), ..record.clone() };
        assert_eq!(in_turn(&nobody, Order::default()).count(), 0);
    }
}

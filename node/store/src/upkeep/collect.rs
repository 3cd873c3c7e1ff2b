//! Background work of the leader that removes garbage: shards that nothing refers to any more, and the rows
//! that list them.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use futures_util::stream::{self, StreamExt};
use mucura_metadata::hold::hold;
use mucura_metadata::{
    Completion, ExecuteError, ForgetGarbage, Garbage, GarbageClass, GarbageItem, RedateGarbage, View,
    chunks_of_write, garbage, site_clock,
};
use mucura_types::{HybridTime, Timestamp, WriteId};
use tokio::time::{Instant, sleep_until, timeout};

use crate::error::StoreError;
use crate::shards::{ShardClient, ShardFault, ShardRef};
use crate::site::chunk_records::{due_before, is_held};
use crate::site::health::HealthBoard;
use crate::site::metadata::SiteMetadata;
use crate::site::topology::{Target, Topology};
use crate::upkeep::pace::Throttle;
use crate::work::{Bell, Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two looks for garbage. Ringing the bell of this job begins one at once.
const PERIOD: Duration = Duration::from_secs(2);
pub(super) const HELD_PERIOD_MAX: Duration = Duration::from_secs(600);
/// The fewest and the most garbage items of a page. It grows with the site, so that all drives have enough to do.
const PAGE: usize = 256;
const PAGE_MAX: usize = 16_384;
const ITEMS_PER_DRIVE: usize = 16;
const SHARDS_PER_CALL: usize = 32;
const COMMANDS_AT_ONCE: usize = 256;
/// The longest rest after a look that left garbage behind, because its shards are on drives that do not
/// answer.
const REST_MAX: Duration = Duration::from_secs(20);
/// Garbage that arose so long after the present time was dated by a wrong clock: 30 days. After a shorter time it may be the
/// present clock that is wrong.
const FUTURE_MS: u64 = 30 * 86_400_000;
const REMOVE_TIMEOUT: Duration = Duration::from_secs(10);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

/// Removes the shards of what the metadata lists as garbage, and then the rows that list it.
#[derive(Clone)]
pub(crate) struct CollectGarbage {
    pub(crate) metadata: Arc<SiteMetadata>,
    pub(crate) health: HealthBoard,
    pub(crate) shards: ShardClient,
    pub(crate) throttle: Throttle,
    /// Wakes the garbage collection.
    pub(crate) garbage: Bell,
}

impl Work for CollectGarbage {
    const KIND: WorkKind =
        WorkKind { name: "garbage", runs_on: RunsOn::Leader, pausing: Pausing::Allowed, rest_max: REST_MAX };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (mut left, mut failure, begun) = (0, None, Instant::now());
        run.begin("items", 0, Some(0));
        let moved = self.metadata.topology.last().has_placement.then_some(GarbageClass::Moved);
        for class in
            [GarbageClass::AtOnce, GarbageClass::AfterGrace, GarbageClass::Tombstone].into_iter().chain(moved)
        {
            // An item that fails again and again must not keep the garbage of the other classes.
            match self.collect_class(class, run).await {
                Ok(count) => left += count,
                Err(error) => failure = Some(error),
            }
        }
        if let Some(error) = failure {
            return Err(error.into());
        }
        match left {
            0 => {
                run.completed(self.metadata.clock.now_ms());
                // Each pass reads all garbage that is held.
                let is_held = self.metadata.read(hold).await?.is_some();
                Ok(Next::after(if is_held {
                    PERIOD.max(begun.elapsed() * 10).min(HELD_PERIOD_MAX)
                } else {
                    PERIOD
                }))
            }
            _ => Err(StepFailed::new("some shards of deleted data are on unreachable drives")),
        }
    }
}

/// A page of the garbage that is due and not held.
#[derive(Default)]
struct DuePage {
    items: Vec<GarbageItem>,
    /// The shards on each drive, each with the index of its item.
    shards: BTreeMap<Target, Vec<(usize, ShardRef)>>,
    /// The item after which the next page begins.
    last: Option<GarbageItem>,
}

fn due_page(
    view: &dyn View,
    topology: &Topology,
    class: GarbageClass,
    after: Option<GarbageItem>,
    before: HybridTime,
) -> Result<DuePage, ExecuteError> {
    let size = (ITEMS_PER_DRIVE * topology.drives.len()).clamp(PAGE, PAGE_MAX);
    let (items, hold) = (garbage(view, class, after, before, size)?, hold(view)?);
    let (mut page, mut chunks) = (DuePage { last: items.get(size - 1).copied(), ..DuePage::default() }, 0);
    for item in items {
        if let Some(write) = item.garbage.chunks() {
            if is_held(view, hold.as_ref(), write)? {
                continue;
            }
            for (chunk, record) in chunks_of_write(view, write)? {
                chunks += 1;
                for position in 0..record.profile.data + record.profile.parity {
                    if let Some(target) = topology.location(chunk, &record, usize::from(position)) {
                        page.shards
                            .entry(target)
                            .or_default()
                            .push((page.items.len(), ShardRef { chunk, position }));
                    }
                }
            }
        }
        page.items.push(item);
        if chunks >= size {
            page.last = Some(item);
            break;
        }
    }
    Ok(page)
}

impl CollectGarbage {
    /// Removes the garbage of a class that is due. Returns how many items had to be left, for want of a
    /// drive.
    async fn collect_class(&self, class: GarbageClass, run: &WorkRun) -> Result<u32, StoreError> {
        let settled = match class {
            GarbageClass::AtOnce => Timestamp::default(),
            GarbageClass::AfterGrace | GarbageClass::Tombstone | GarbageClass::Moved => {
                let time = self.metadata.site_time().await?;
                self.redate_future(class, time.now).await?;
                time.settled
            }
        };
        let (mut after, mut left) = (None, 0);
        loop {
            // An operator may have decided meanwhile to keep it for longer.
            let before = due_before(class, settled, &self.metadata.settings().await?);
            let topology = self.metadata.topology.clone();
            let page = self
                .metadata
                .scan(move |view| due_page(view, &*topology.of(view)?, class, after, before))
                .await?;
            let last = page.last;
            if after.is_none() {
                run.expect(page.items.len() as u64 + self.count_garbage_behind(last, before).await?);
            }
            let begun = Instant::now();
            let (gone, left_here) = self.remove_page(page).await;
            left += u32::try_from(left_here).unwrap_or(u32::MAX);
            run.advance(left_here as u64);
            // While a drive is full, clients need the space more than the speed.
            let rests = last.is_some()
                && self.metadata.topology().await?.targets().all(|target| self.health.writable(target));
            let rest = if rests {
                self.throttle.rest_for_clients(begun.elapsed(), run).await
            } else {
                Duration::ZERO
            };
            // The records are deleted while the drives rest.
            let resume_at = Instant::now() + rest;
            self.forget_all(gone, run).await?;
            sleep_until(resume_at).await;
            match last {
                Some(last) => after = Some(last),
                None => return Ok(left),
            }
        }
    }

    /// Counts the garbage that follows an item in its class, and arose before a time.
    async fn count_garbage_behind(
        &self,
        mut last: Option<GarbageItem>,
        before: HybridTime,
    ) -> Result<u64, StoreError> {
        let mut count = 0;
        while let Some(item) = last {
            let items =
                self.metadata.read(move |view| garbage(view, item.class, Some(item), before, PAGE)).await?;
            (count, last) = (count + items.len() as u64, items.last().copied());
        }
        Ok(count)
    }

    /// Dates garbage anew that arose while the site's clock was far ahead. Once the clock is set back, it would
    /// stay until time has reached its date.
    async fn redate_future(&self, class: GarbageClass, now: Timestamp) -> Result<(), StoreError> {
        // It is dated by the last time that the site gave, which may itself lie in the future.
        let last = self.metadata.read(site_clock).await?.last.timestamp();
        let since = HybridTime::default().next(Timestamp(now.max(last).0.saturating_add(FUTURE_MS)));
        let after = GarbageItem { class, since, garbage: Garbage::Write(WriteId::default()) };
        let end = HybridTime(u64::MAX);
        for item in self.metadata.read(move |view| garbage(view, class, Some(after), end, PAGE)).await? {
            let deadline = Instant::now() + PROPOSE_TIMEOUT;
            self.metadata.gateway.repeatable(RedateGarbage { item }, deadline).await?;
        }
        Ok(())
    }

    /// Removes the shards of items from all drives at once. Returns the items whose shards are all gone, and how many
    /// are left.
    async fn remove_page(&self, page: DuePage) -> (Vec<GarbageItem>, usize) {
        let removals = page.shards.into_iter().map(|(target, shards)| self.remove_shards(target, shards));
        let left: BTreeSet<usize> = join_all(removals).await.into_iter().flatten().collect();
        let gone = page.items.into_iter().enumerate().filter(|(index, _)| !left.contains(index));
        (gone.map(|(_, item)| item).collect(), left.len())
    }

    async fn forget_all(&self, items: Vec<GarbageItem>, run: &WorkRun) -> Result<(), StoreError> {
        let gone: Vec<_> = items.into_iter().map(|item| self.forget(item)).collect();
        // The leader puts commands that wait together into one log entry.
        let mut forgotten = stream::iter(gone).buffer_unordered(COMMANDS_AT_ONCE);
        while let Some(result) = forgotten.next().await {
            result?;
            run.advance(1);
            run.count("remove_garbage");
        }
        Ok(())
    }

    async fn forget(&self, item: GarbageItem) -> Result<(), StoreError> {
        let command = ForgetGarbage { item };
        if self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?
            == Completion::More
        {
            self.garbage.ring();
        }
        tracing::debug!(?item, "garbage removed");
        Ok(())
    }

    /// Removes shards from a drive. Returns the items of those that may be left.
    async fn remove_shards(&self, target: Target, shards: Vec<(usize, ShardRef)>) -> Vec<usize> {
        let (mut left, mut is_reachable) = (Vec::new(), true);
        for batch in shards.chunks(SHARDS_PER_CALL) {
            if is_reachable && self.health.readable(target) {
                let names = batch.iter().map(|(_, shard)| *shard).collect();
                // A drive of this node that hangs would not notice the deadline.
                let removal = timeout(
                    REMOVE_TIMEOUT,
                    self.shards.remove(target, names, Instant::now() + REMOVE_TIMEOUT),
                );
                let Err(fault) = removal.await.unwrap_or(Err(ShardFault::Unreachable)) else { continue };
                tracing::info!(drive = %target.drive, %fault, "remove garbage; retrying soon");
                is_reachable = fault == ShardFault::Busy;
            }
            left.extend(batch.iter().map(|(item, _)| *item));
        }
        left
    }
}

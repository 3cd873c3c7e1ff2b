//! Background work of the leader that removes garbage: shards that nothing refers to any more, and the rows
//! that list them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use mucura_metadata::hold::hold;
use mucura_metadata::{
    Completion, ExecuteError, ForgetGarbage, Garbage, GarbageClass, GarbageItem, RedateGarbage, View,
    chunks_of_write, garbage, site_clock,
};
use mucura_types::{HybridTime, Timestamp, WriteId};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::shards::{ShardClient, ShardRef};
use crate::site::chunk_records::{due_before, is_held};
use crate::site::health::HealthBoard;
use crate::site::metadata::SiteMetadata;
use crate::site::topology::Target;
use crate::upkeep::pace::Throttle;
use crate::work::{Bell, Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Time between two looks for garbage. Ringing the bell of this job begins one at once.
const PERIOD: Duration = Duration::from_secs(2);
pub(super) const HELD_PERIOD_MAX: Duration = Duration::from_secs(600);
/// Garbage items that one read of the metadata returns at most.
const PAGE: usize = 256;
/// Garbage items that are removed side by side.
const AT_ONCE: usize = 16;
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

/// A page of the garbage that is due and not held, and the item after which the next page begins.
fn due_page(
    view: &dyn View,
    class: GarbageClass,
    after: Option<GarbageItem>,
    before: HybridTime,
) -> Result<(Vec<GarbageItem>, Option<GarbageItem>), ExecuteError> {
    let (items, hold, mut due) = (garbage(view, class, after, before, PAGE)?, hold(view)?, Vec::new());
    for item in &items {
        if !item.garbage.chunks().map_or(Ok(false), |write| is_held(view, hold.as_ref(), write))? {
            due.push(*item);
        }
    }
    Ok((due, items.get(PAGE - 1).copied()))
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
            let (items, last) = self.metadata.read(move |view| due_page(view, class, after, before)).await?;
            if after.is_none() {
                run.expect(items.len() as u64 + self.count_garbage_behind(last, before).await?);
            }
            let begun = Instant::now();
            let mut collected =
                stream::iter(items).map(|item| self.collect_item(item)).buffer_unordered(AT_ONCE);
            while let Some(is_gone) = collected.next().await {
                run.advance(1);
                match is_gone? {
                    true => run.count("remove_garbage"),
                    false => left += 1,
                }
            }
            match last {
                Some(last) => after = Some(last),
                None => return Ok(left),
            }
            // While a drive is full, clients need the space more than the speed.
            if self.metadata.topology().await?.targets().all(|target| self.health.writable(target)) {
                tokio::time::sleep(self.throttle.rest_for_clients(begun.elapsed(), run).await).await;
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

    /// Removes the shards of an item, and its row once all of them are gone. Returns whether they are.
    async fn collect_item(&self, item: GarbageItem) -> Result<bool, StoreError> {
        if !self.remove_shards(item).await? {
            return Ok(false);
        }
        let command = ForgetGarbage { item };
        if self.metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?
            == Completion::More
        {
            self.garbage.ring();
        }
        tracing::debug!(?item, "garbage removed");
        Ok(true)
    }

    /// Removes the shards of an item from every drive that answers. Returns whether all of them are gone.
    async fn remove_shards(&self, item: GarbageItem) -> Result<bool, StoreError> {
        let Some(write) = item.garbage.chunks() else {
            return Ok(true);
        };
        let cache = self.metadata.topology.clone();
        let by_target = self
            .metadata
            .read(move |view| {
                let topology = cache.of(view)?;
                let mut by_target: BTreeMap<Target, Vec<ShardRef>> = BTreeMap::new();
                for (chunk, record) in chunks_of_write(view, write)? {
                    for position in 0..record.profile.data + record.profile.parity {
                        if let Some(target) = topology.location(chunk, &record, usize::from(position)) {
                            by_target.entry(target).or_default().push(ShardRef { chunk, position });
                        }
                    }
                }
                Ok(by_target)
            })
            .await?;
        let mut all = true;
        for (target, shards) in by_target {
            if !self.health.readable(target) {
                all = false;
                continue;
            }
            if let Err(fault) = self.shards.remove(target, shards, Instant::now() + REMOVE_TIMEOUT).await {
                tracing::info!(drive = %target.drive, %fault, "remove garbage; retrying soon");
                all = false;
            }
        }
        Ok(all)
    }
}

//! Background work of the leader that removes garbage: shards that nothing refers to any more, and the rows
//! that list them.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use futures_util::future::{join_all, try_join};
use futures_util::stream::{self, StreamExt};
use mucura_metadata::hold::hold;
use mucura_metadata::{
    Completion, ExecuteError, ForgetGarbage, Garbage, GarbageClass, GarbageItem, RedateGarbage, View,
    chunks_of_write, garbage, site_clock,
};
use mucura_types::{HybridTime, Timestamp, WriteId};
use tokio::sync::mpsc;
use tokio::time::{Instant, sleep, timeout};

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
            let (begun, count) = (Instant::now(), page.items.len());
            let (gone, to_forget) = mpsc::channel(count.max(1));
            let remove = async {
                self.remove_page(page, gone).await;
                // While a drive is full, clients need the space more than the speed.
                if last.is_some()
                    && self.metadata.topology().await?.targets().all(|target| self.health.writable(target))
                {
                    sleep(self.throttle.rest_for_clients(begun.elapsed(), run).await).await;
                }
                Ok(())
            };
            let ((), forgotten) = try_join(remove, self.forget_all(to_forget, run)).await?;
            left += u32::try_from(count - forgotten).unwrap_or(u32::MAX);
            run.advance((count - forgotten) as u64);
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

    /// Removes the shards of a page from all drives at once, and sends each item to `gone` when its last shard is removed.
    async fn remove_page(&self, page: DuePage, gone: mpsc::Sender<GarbageItem>) {
        let mut shards_left = vec![0_usize; page.items.len()];
        page.shards.values().flatten().for_each(|(item, _)| shards_left[*item] += 1);
        // The channel holds a whole page. It is closed only if the page has failed.
        let send = |item: usize| gone.try_send(page.items[item]).unwrap_or_default();
        (0..shards_left.len()).filter(|item| shards_left[*item] == 0).for_each(send);
        let shards_left: Vec<_> = shards_left.into_iter().map(AtomicUsize::new).collect();
        let on_removed = |item: usize| {
            if shards_left[item].fetch_sub(1, Ordering::Relaxed) == 1 {
                send(item);
            }
        };
        join_all(page.shards.iter().map(|(target, shards)| self.remove_shards(*target, shards, &on_removed)))
            .await;
    }

    /// Returns how many items were forgotten.
    async fn forget_all(
        &self,
        mut items: mpsc::Receiver<GarbageItem>,
        run: &WorkRun,
    ) -> Result<usize, StoreError> {
        let commands = stream::poll_fn(|context| items.poll_recv(context)).map(|item| self.forget(item));
        // The leader puts commands that wait together into one log entry.
        let (mut results, mut forgotten) = (commands.buffer_unordered(COMMANDS_AT_ONCE), 0);
        while let Some(result) = results.next().await {
            result?;
            forgotten += 1;
            run.advance(1);
            run.count("remove_garbage");
        }
        Ok(forgotten)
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

    /// Removes shards from a drive, and calls `on_removed` with the item of each.
    async fn remove_shards(
        &self,
        target: Target,
        shards: &[(usize, ShardRef)],
        on_removed: &(dyn Fn(usize) + Sync),
    ) {
        for batch in shards.chunks(SHARDS_PER_CALL) {
            if !self.health.readable(target) {
                return;
            }
            let names = batch.iter().map(|(_, shard)| *shard).collect();
            // A drive of this node that hangs would not notice the deadline.
            let removal =
                timeout(REMOVE_TIMEOUT, self.shards.remove(target, names, Instant::now() + REMOVE_TIMEOUT));
            match removal.await.unwrap_or(Err(ShardFault::Unreachable)) {
                Ok(_) => batch.iter().for_each(|(item, _)| on_removed(*item)),
                Err(fault) => {
                    tracing::info!(drive = %target.drive, %fault, "remove garbage; retrying soon");
                    if fault != ShardFault::Busy {
                        return;
                    }
                }
            }
        }
    }
}

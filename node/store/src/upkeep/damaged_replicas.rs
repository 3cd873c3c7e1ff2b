//! The background job that finds the data of replicated buckets which the drives have lost, and has it fetched from a peer.
//!
//! It lists such bodies in the metadata, where peers learn of them, and queues their versions for the mover. No index
//! leads from a chunk to its version. It first looks at the key that a remaining shard names, and then scans the replicated
//! buckets, but only while some chunk is unreadable.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::placement::{MoveKey, current_copy, is_live};
use mucura_metadata::replicas::{DamagedBody, FORMAT_VERSION, damaged_bodies};
use mucura_metadata::{ExecuteError, NoteDamage, QueueMoves, View, chunks_of_write, peers};
use mucura_types::{DriveId, Timestamp};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::shards::DriveServiceState;
use crate::site::misplaced::{Collector, Rules};
use crate::site::survey::Survey;
use crate::site::unreadable::Damage;
use crate::upkeep::lost_chunks::LostChunks;
use crate::upkeep::move_scan::create_placement_record;
use crate::work::walk::{self, Place};
use crate::work::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// How long the result of a scan is used at least while the damage stays the same.
const RESCAN_INTERVAL: Duration = Duration::from_secs(600);
/// The job rests this many times as long as a check or a scan has taken.
const REST_FACTOR: u32 = 10;
const PAGE: usize = 256;
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct RepairFromPeers {
    survey: Arc<Survey>,
    scan: Option<Scan>,
    /// The losses that the last scan has looked for.
    scanned: Arc<Damage>,
    next_scan: Instant,
    /// The last damaged body that was checked again.
    checked: Option<DamagedBody>,
    lost_chunks: LostChunks,
    /// When a running scan is interrupted to look for new damage.
    next_check: Instant,
}

struct Scan {
    place: Place,
    begun: Instant,
}

impl RepairFromPeers {
    pub(crate) fn new(survey: Arc<Survey>) -> Self {
        let now = Instant::now();
        Self {
            survey,
            scan: None,
            scanned: Arc::default(),
            next_scan: now,
            checked: None,
            lost_chunks: LostChunks::default(),
            next_check: now,
        }
    }

    /// The damage that will not go away by itself. A drive that is merely silent may return with its shards.
    async fn lasting(&self, damage: &Damage) -> Result<Damage, StoreError> {
        let topology = self.survey.metadata.topology().await?;
        let is_gone = |drive: &DriveId| {
            let health = topology.target(*drive).and_then(|target| self.survey.health.health(target));
            health.is_some_and(|health| health.state == DriveServiceState::Failed)
                || topology.drives.get(drive).is_none_or(|record| record.leaves || record.given_up)
        };
        let drives = damage.drives.difference(&damage.unchecked).copied().filter(is_gone).collect();
        Ok(Damage { drives, unchecked: BTreeSet::new(), shards: damage.shards.clone() })
    }

    /// Removes a page of bodies from the list if they are no longer damaged.
    async fn check_listed(&mut self, damage: Damage) -> Result<(), StoreError> {
        let (metadata, last) = (&self.survey.metadata, self.checked.take());
        let cache = metadata.topology.clone();
        let read = move |view: &dyn View| {
            let (listed, topology) = (damaged_bodies(view, last.as_ref(), 4 * PAGE)?, cache.of(view)?);
            let (rules, mut ended) = (Rules { view, topology: &topology, now: Timestamp(0) }, Vec::new());
            for it in &listed {
                let is_current = is_live(view, it.body)? && current_copy(view, it.body)? == it.copy;
                if !is_current || !is_unreadable(rules, it, &damage)? {
                    ended.push(*it);
                }
            }
            Ok((ended, listed.get(4 * PAGE - 1).copied()))
        };
        let ended;
        (ended, self.checked) = metadata.scan(read).await?;
        if !ended.is_empty() {
            let command = NoteDamage { found: Vec::new(), ended };
            metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
        }
        Ok(())
    }

    /// Queues the files that the remaining shards of newly lost chunks name. A scan of a large site would take too long.
    async fn queue_named_files(&mut self, losses: &Arc<Damage>, run: &WorkRun) -> Result<(), StoreError> {
        for place in self.lost_chunks.next_places(&self.survey, losses).await? {
            self.scan_page(place, losses.clone(), "shard header", run).await?;
        }
        Ok(())
    }

    async fn begin_scan_if_due(
        &mut self,
        damage: Damage,
        losses: Arc<Damage>,
        is_requested: bool,
    ) -> Result<(), StoreError> {
        let has_grown =
            !losses.drives.is_subset(&self.scanned.drives) || !losses.shards.is_subset(&self.scanned.shards);
        if !has_grown && !is_requested && Instant::now() < self.next_scan {
            self.scanned = losses;
            return Ok(());
        }
        let safety = self.survey.safety(damage).await?;
        if safety.unreadable > 0 {
            self.scan = Some(Scan { place: Place::default(), begun: Instant::now() });
        } else if safety.is_outdated {
            return Ok(());
        }
        (self.scanned, self.next_scan) = (losses, Instant::now() + RESCAN_INTERVAL);
        Ok(())
    }

    /// Lists and queues the lost bodies of one page of versions, and returns where the next page begins.
    async fn scan_page(
        &self,
        place: Place,
        losses: Arc<Damage>,
        found_by: &str,
        run: &WorkRun,
    ) -> Result<Option<Place>, StoreError> {
        let metadata = &self.survey.metadata;
        let cache = metadata.topology.clone();
        let now = Timestamp(metadata.consensus.clock().now_ms());
        let read = move |view: &dyn View| {
            let (mut page, topology) = (Collector::of_replicated_buckets(), cache.of(view)?);
            let next = walk::page(view, place, PAGE, &mut page)?.next;
            let (rules, mut found, mut items) =
                (Rules { view, topology: &topology, now }, Vec::new(), Vec::new());
            for (bucket, key, order, version) in page.versions {
                let mut bytes = 0;
                for piece in rules.pieces(bucket, order, &version)? {
                    let body = piece.as_damaged(bucket, version.body_of(order));
                    if is_unreadable(rules, &body, &losses)? {
                        found.push(body);
                        bytes += piece.size.max(1);
                    }
                }
                if bytes > 0 {
                    let (destination, _) = rules.misplaced(bucket, order, &version, false)?;
                    items.push((MoveKey { destination, bucket, key, order }, bytes));
                }
            }
            Ok((found, items, next))
        };
        let (found, items, next) = metadata.scan(read).await?;
        for (item, _) in &items {
            let key = String::from_utf8_lossy(&item.key);
            tracing::warn!(bucket = %item.bucket, %key, found_by, "an object is unreadable; it will be fetched from another site");
            run.count("queue_repair");
        }
        for bodies in found.chunks(4 * PAGE) {
            let command = NoteDamage { found: bodies.to_vec(), ended: Vec::new() };
            metadata.gateway.repeatable(command, Instant::now() + PROPOSE_TIMEOUT).await?;
        }
        if !items.is_empty() {
            create_placement_record(metadata).await?;
            metadata.gateway.repeatable(QueueMoves { items }, Instant::now() + PROPOSE_TIMEOUT).await?;
        }
        Ok(next)
    }
}

fn is_unreadable(rules: Rules<'_>, body: &DamagedBody, damage: &Damage) -> Result<bool, ExecuteError> {
    if body.copy.backend.is_some() {
        return rules.is_lost_by_backend(body.copy);
    }
    Ok(chunks_of_write(rules.view, body.copy.write)?.iter().any(|(chunk, record)| {
        damage.places_of(*chunk, record, rules.topology).len() < record.profile.data()
    }))
}

impl Work for RepairFromPeers {
    const KIND: WorkKind = WorkKind {
        name: "site-repair",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: Duration::from_secs(30),
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (metadata, begun) = (self.survey.metadata.clone(), Instant::now());
        if let Some(Scan { place, begun: scan_begun }) = &self.scan
            && begun < self.next_check
        {
            let (scan_begun, next) =
                (*scan_begun, self.scan_page(place.clone(), self.scanned.clone(), "scan", run).await?);
            self.scan = next.map(|place| Scan { place, begun: scan_begun });
            self.next_scan = Instant::now() + RESCAN_INTERVAL.max(scan_begun.elapsed() * REST_FACTOR);
            return Ok(Next::More(Instant::now() + begun.elapsed() / 4));
        }
        let read =
            |view: &dyn View| Ok(!peers(view)?.is_empty() || !damaged_bodies(view, None, 1)?.is_empty());
        if metadata.topology.last().format_version < FORMAT_VERSION
            || !metadata.read(read).await?
            || metadata.looks_for_shards().await?
        {
            return Ok(Next::after(POLL_INTERVAL));
        }
        let damage = self.survey.damage().await?;
        let losses = Arc::new(self.lasting(&damage).await?);
        self.queue_named_files(&losses, run).await?;
        self.check_listed(damage.clone()).await?;
        let rest = POLL_INTERVAL.max(begun.elapsed() * REST_FACTOR).min(RESCAN_INTERVAL);
        if self.scan.is_none() {
            self.begin_scan_if_due(damage, losses, run.is_requested()).await?;
        }
        self.next_check = Instant::now() + rest;
        if self.scan.is_some() {
            return Ok(Next::now());
        }
        Ok(Next::after(rest.max(begun.elapsed() * REST_FACTOR).min(RESCAN_INTERVAL)))
    }
}

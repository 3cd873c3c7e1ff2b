//! Compares drives with the metadata. One pass over the chunk records serves all drives of the node.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use mucura_chunks::{Drive, DriveState, ShardName};
use mucura_metadata::hold::hold;
use mucura_metadata::{View, chunks_from};
use mucura_types::{ChunkId, DriveId, StoreId};
use tokio::time::{Instant, sleep, timeout};

use super::missing_window::{LISTED_MAX, MissingWindow};
use super::{READ_TIMEOUT, Repaired, Repairer};
use crate::error::StoreError;
use crate::site::chunk_records::PAGE;

/// A drive that takes longer for one page leaves the pass, and gets a pass of its own.
const PAGE_TIMEOUT: Duration = Duration::from_secs(10);

/// The part of one drive in a pass.
struct Comparison {
    drive: Drive,
    window: MissingWindow,
    missing: usize,
    looks_for_files: bool,
    /// Why the drive has left the pass.
    exit: Option<Exit>,
}

enum Exit {
    TooSlow,
    Failed(String),
}

/// What the metadata places on the drives of a pass, for one page of chunks.
struct ExpectedPage {
    shards: BTreeMap<DriveId, Vec<ShardName>>,
    /// During a hold the metadata may be older than the drives, so shards that it lists may be half removed.
    is_held: bool,
    next: Option<ChunkId>,
}

impl Repairer {
    /// Returns the drives whose audit is due, in groups that share a pass.
    pub(super) fn due_audits<'a>(&self, drives: impl Iterator<Item = &'a Drive>) -> Vec<Vec<Drive>> {
        let (mut groups, mut together) = (Vec::new(), Vec::new());
        let drives: Vec<&Drive> = drives.filter(|drive| !drive.is_hung()).collect();
        let waits_until =
            drives.iter().filter_map(|drive| self.with_audit(drive, |audit| audit.waits_until)).min();
        let is_waiting = waits_until.is_some_and(|until| Instant::now() < until);
        for drive in drives {
            self.with_audit(drive, |audit| {
                if is_waiting && audit.waits_until.is_some() {
                    return;
                }
                audit.waits_until = None;
                let needs_window = audit.unlisted > 0 && audit.missing.is_empty();
                if std::mem::take(&mut audit.due) || !audit.complete || needs_window {
                    audit.may_have_leftovers = false;
                    match std::mem::take(&mut audit.is_slow) {
                        true => groups.push(vec![drive.clone()]),
                        false => together.push(drive.clone()),
                    }
                }
            });
        }
        groups.extend((!together.is_empty()).then_some(together));
        groups
    }

    /// Notes the missing shards of drives for repair, and removes the shards that nothing refers to.
    pub(super) async fn audit(self: &Arc<Self>, drives: Vec<Drive>) -> Vec<(StoreId, Repaired)> {
        let begun = Instant::now();
        // The first audit decides when the site knows that its data is safe. Later ones use half of the time.
        let is_paced = drives.iter().all(|drive| self.with_audit(drive, |audit| audit.complete));
        let mut pass = join_all(drives.into_iter().map(|drive| self.begin_comparison(drive))).await;
        if let Err(error) = self.find_missing(&mut pass, is_paced).await {
            pass.iter_mut().for_each(|part| part.exit = Some(Exit::Failed(error.to_string())));
        }
        join_all(pass.into_iter().map(|part| self.finish_comparison(part, begun, is_paced))).await
    }

    async fn begin_comparison(&self, drive: Drive) -> Comparison {
        let (start, was_rolled_back) =
            self.with_audit(&drive, |audit| (audit.list_after, std::mem::take(&mut audit.was_rolled_back)));
        let mut exit = None;
        if was_rolled_back && let Err(error) = drive.distrust_names().await {
            self.with_audit(&drive, |audit| audit.was_rolled_back = true);
            exit = Some(Exit::Failed(error.to_string()));
        }
        let looks_for_files = self.with_audit(&drive, |audit| std::mem::take(&mut audit.looks_for_files));
        Comparison { drive, looks_for_files, window: MissingWindow::new(start, LISTED_MAX), missing: 0, exit }
    }

    async fn find_missing(&self, pass: &mut [Comparison], is_paced: bool) -> Result<(), StoreError> {
        self.metadata.consensus.linearize(READ_TIMEOUT).await.map_err(StoreError::unavailable)?;
        let (mut after, limit) = (None, if pass.len() > 1 { PAGE_TIMEOUT } else { Duration::MAX });
        while pass.iter().any(|part| part.exit.is_none()) {
            let (begun, drives) =
                (Instant::now(), pass.iter().map(|part| part.drive.identity().drive).collect());
            let ExpectedPage { mut shards, is_held, next } = self.expected_page(drives, after).await?;
            let parts = pass.iter_mut().filter(|part| part.exit.is_none()).map(|part| {
                let expected = shards.remove(&part.drive.identity().drive).unwrap_or_default();
                async move {
                    part.exit = timeout(limit, self.compare(part, expected, is_held))
                        .await
                        .unwrap_or(Some(Exit::TooSlow));
                }
            });
            join_all(parts.collect::<Vec<_>>()).await;
            after = next;
            if after.is_none() {
                break;
            }
            if is_paced {
                sleep(begun.elapsed()).await;
            }
        }
        Ok(())
    }

    async fn expected_page(
        &self,
        drives: Vec<DriveId>,
        after: Option<ChunkId>,
    ) -> Result<ExpectedPage, StoreError> {
        let topology = self.metadata.topology.clone();
        let read = move |view: &dyn View| {
            let (topology, chunks) = (topology.of(view)?, chunks_from(view, after, PAGE)?);
            let mut shards: BTreeMap<_, Vec<_>> =
                drives.into_iter().map(|drive| (drive, Vec::new())).collect();
            for (chunk, record) in &chunks {
                let mapped = topology.mapped(*chunk, record);
                for position in 0..record.profile.data + record.profile.parity {
                    if let Some(own) =
                        record.location(position.into(), mapped).and_then(|drive| shards.get_mut(&drive))
                    {
                        own.push(ShardName { chunk: *chunk, position });
                    }
                }
            }
            let next = chunks.get(PAGE - 1).map(|(chunk, _)| *chunk);
            Ok(ExpectedPage { shards, is_held: hold(view)?.is_some(), next })
        };
        self.metadata.scan(read).await
    }

    async fn compare(&self, part: &mut Comparison, expected: Vec<ShardName>, is_held: bool) -> Option<Exit> {
        let lacking = match is_held {
            true => part.drive.lacking(expected).await,
            false if part.looks_for_files => part.drive.lacking_files(expected).await,
            false => part.drive.lacking_committed(expected).await,
        };
        let lacking = match lacking {
            Ok(lacking) => lacking,
            Err(error) => return Some(Exit::Failed(error.to_string())),
        };
        part.missing += lacking.len();
        self.with_audit(&part.drive, |audit| {
            lacking.into_iter().for_each(|shard| part.window.add(shard.into(), &mut audit.missing));
        });
        None
    }

    async fn finish_comparison(
        &self,
        part: Comparison,
        begun: Instant,
        is_paced: bool,
    ) -> (StoreId, Repaired) {
        let Comparison { drive, window, missing, looks_for_files, exit } = part;
        self.with_audit(&drive, |audit| audit.looks_for_files |= looks_for_files && exit.is_some());
        let (id, store) = (drive.identity().drive, drive.identity().store);
        let removed = match exit {
            Some(Exit::TooSlow) => {
                self.with_audit(&drive, |audit| (audit.due, audit.is_slow) = (true, true));
                return (store, Repaired::default());
            }
            Some(Exit::Failed(error)) => Err(error),
            // It may have been opened again meanwhile, and needs a new audit then.
            None if matches!(drive.state(), DriveState::Failed { .. }) => {
                Err("the drive has failed".to_owned())
            }
            None => {
                self.with_audit(&drive, |audit| {
                    (audit.unlisted, audit.list_after) = (window.unlisted, window.next_start());
                    audit.complete = !audit.was_rolled_back;
                });
                self.remove_leftovers(&drive, None, is_paced).await.map_err(|error| error.to_string())
            }
        };
        match &removed {
            Ok(removed) => {
                self.with_audit(&drive, |audit| audit.last = Some((Instant::now(), begun.elapsed())));
                let seconds = begun.elapsed().as_secs_f64();
                tracing::info!(drive = %id, missing, removed, seconds, "drive compared with the metadata");
            }
            Err(error) => {
                self.with_audit(&drive, |audit| audit.due = true);
                tracing::info!(drive = %id, error, "compare a drive with the metadata; retrying soon");
            }
        }
        (store, Repaired { done: 0, failed: removed.is_err().into() })
    }
}

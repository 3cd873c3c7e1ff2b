//! Runs one job on a loaded site, and measures it in simulated time.

use std::collections::BTreeSet;
use std::ops::Range;
use std::sync::atomic::Ordering;
use std::time::Duration;

use mucura_metadata::{DeleteObject, chunks_from, tables};
use mucura_runtime::SimFault;
use mucura_store::ROOT_USER;
use mucura_types::DriveId;
use tokio::time::Instant;

use crate::node::drive_dir;
use crate::scale::clients::Operation;
use crate::scale::hardware::Scale;
use crate::scale::loader::key;
use crate::scale::site::{CALL_TIMEOUT, Site};

/// How much a job has done in some time.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Measured {
    pub(crate) units: u64,
    pub(crate) time: Duration,
    /// For how much of that time the busiest disk has worked, also for clients.
    pub(crate) busiest_disk: Duration,
    /// How many shard files were opened or created.
    pub(crate) opens: u64,
}

impl Measured {
    pub(crate) fn per_second(self) -> f64 {
        self.units as f64 / self.time.as_secs_f64()
    }
}

/// How drives leave the site.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Loss {
    DeadDisk,
    DeadNode,
    DrainedNode,
}

impl Site {
    fn begin_measuring(&self) -> Duration {
        self.take_counts();
        self.now()
    }

    fn measured(&self, units: u64, since: Duration) -> Measured {
        let counts = self.take_counts();
        let busiest_disk = counts.iter().map(|counts| counts.busy).max().unwrap_or_default();
        Measured {
            units,
            time: self.now() - since,
            busiest_disk,
            opens: counts.iter().map(|counts| counts.opens).sum(),
        }
    }

    /// Counts the requests of clients that never pause.
    pub(crate) fn saturate(
        &mut self,
        operation: Operation,
        per_node: usize,
        time: Duration,
    ) -> Result<Measured, String> {
        let clients = self.start_clients(operation, per_node, Duration::ZERO)?;
        self.pass(time / 2)?;
        let (before, since) = (clients.done.load(Ordering::Relaxed), self.begin_measuring());
        self.pass(time)?;
        Ok(self.measured(clients.done.load(Ordering::Relaxed) - before, since))
    }

    /// Counts the shards that a scrub verifies when an operator has started it.
    pub(crate) fn scrub(&mut self, time: Duration) -> Result<Measured, String> {
        self.call(0, async |node| node.store.run_work("scrub", Instant::now() + CALL_TIMEOUT).await)?;
        self.pass(Duration::from_secs(1))?;
        let (before, since) = (self.scrubbed()?, self.begin_measuring());
        self.pass(time)?;
        let units = self.scrubbed()? - before;
        Ok(self.measured(units, since))
    }

    fn scrubbed(&mut self) -> Result<u64, String> {
        let nodes = self.call(0, async |node| node.store.works().await)?;
        let jobs = nodes.into_iter().flat_map(|node| node.works.unwrap_or_default());
        Ok(jobs
            .filter(|job| job.name == "scrub")
            .filter_map(|job| job.progress)
            .map(|progress| progress.done)
            .sum())
    }

    /// Cuts the power of all nodes, and measures the time until every drive was compared with the
    /// metadata. Each name and each record costs as much as `entries` of them.
    pub(crate) fn recover_from_power_cut(&mut self, entries: f64) -> Result<Measured, String> {
        (0..self.plan.nodes).for_each(|node| self.cut_power(node));
        self.charge(Scale { entries, ..self.plan.scale });
        let since = self.begin_measuring();
        self.start()?;
        self.await_audits()?;
        self.charge(self.plan.scale);
        Ok(self.measured(0, since))
    }

    /// The drives that [`Site::lose`] takes away.
    pub(crate) fn drives_to_lose(&mut self, loss: Loss) -> Result<BTreeSet<DriveId>, String> {
        self.drives_of(
            self.plan.nodes - 1,
            if loss == Loss::DeadDisk { 1 } else { self.plan.drives_per_node },
        )
    }

    /// Takes drives of the last node away, and returns them.
    pub(crate) fn lose(&mut self, loss: Loss) -> Result<BTreeSet<DriveId>, String> {
        let (node, drives) = (self.plan.nodes - 1, self.drives_to_lose(loss)?);
        self.set("storage.lost_after_s", "10")?;
        match loss {
            Loss::DeadDisk => self.machines[node].disk.fail(drive_dir(0), SimFault::Read),
            Loss::DeadNode => self.cut_power(node),
            Loss::DrainedNode => {
                let drives = drives.clone();
                self.call(0, async move |node| node.store.empty_drives(&drives, true).await)?;
            }
        }
        Ok(drives)
    }

    /// Measures the time from the first shard that leaves these drives to the last.
    pub(crate) fn empty(&mut self, drives: &BTreeSet<DriveId>) -> Result<Measured, String> {
        let (mut left, mut since) = (self.shards_on(drives)?, self.begin_measuring());
        self.until("shards begin to move", |site| {
            let now = site.shards_on(drives)?;
            if now >= left {
                (left, since) = (now, site.begin_measuring());
            }
            Ok(now < left)
        })?;
        self.until("the drives are empty", |site| Ok(site.shards_on(drives)? == 0))?;
        Ok(self.measured(left, since))
    }

    /// Counts the shards that the metadata places on these drives.
    pub(crate) fn shards_on(&mut self, drives: &BTreeSet<DriveId>) -> Result<u64, String> {
        let drives = drives.clone();
        self.read(move |view| {
            let (tables, mut count) = (tables(view)?, 0);
            for (id, record) in chunks_from(view, None, usize::MAX)? {
                let mapped = tables[&record.table].drives(id);
                let places = (0..mapped.len()).filter_map(|position| record.location(position, mapped));
                count += places.filter(|drive| drives.contains(drive)).count() as u64;
            }
            Ok(count)
        })
    }

    /// Deletes some of the loaded objects, and measures how fast their shards are removed.
    pub(crate) fn collect_garbage(&mut self, numbers: Range<u64>) -> Result<Measured, String> {
        let (bucket, objects) = (self.bucket, numbers.end - numbers.start);
        self.call(0, async |node| node.store.pause_work("garbage", Instant::now() + CALL_TIMEOUT).await)?;
        self.pass(Duration::from_secs(2))?;
        let delete = move |number| DeleteObject {
            bucket,
            key: key(number).into(),
            version: None,
            by: ROOT_USER,
            bypass: false,
            condition: Default::default(),
        };
        for first in numbers.clone().step_by(250) {
            let deletes = (first..numbers.end).take(250).map(delete).collect();
            self.call(0, async |node| {
                node.store.delete_objects(deletes, Default::default(), Instant::now() + CALL_TIMEOUT).await
            })?;
        }
        self.call(0, async |node| node.store.run_work("trash", Instant::now() + CALL_TIMEOUT).await)?;
        self.until("the objects have left the trash", |site| Ok(site.garbage()? >= objects))?;
        self.call(0, async |node| node.store.resume_work("garbage", Instant::now() + CALL_TIMEOUT).await)?;
        let since = self.begin_measuring();
        self.until("the garbage is removed", |site| Ok(site.garbage()? == 0))?;
        Ok(self.measured(objects, since))
    }

    fn garbage(&mut self) -> Result<u64, String> {
        use mucura_metadata::{GarbageClass, garbage};
        let end = mucura_types::HybridTime(u64::MAX);
        self.read(move |view| {
            let count = |class| Ok(garbage(view, class, None, end, usize::MAX)?.len() as u64);
            [GarbageClass::AtOnce, GarbageClass::AfterGrace].into_iter().map(count).sum()
        })
    }
}

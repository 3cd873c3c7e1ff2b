//! Checks the usage counters, the folder records, the quota, the trash and the pools in the metadata of every node, throughout a run.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use mucura_consensus::Consensus;
use mucura_metadata::folders::{folder, folders_of};
use mucura_metadata::merge::Dot;
use mucura_metadata::placement::{moved_body, pools_of_drives, pools_of_tables};
use mucura_metadata::usage::{Usage, bucket_usage, owner_usages, quota_of_bucket, recount};
use mucura_metadata::{
    Body, ETag, ExecuteError, Garbage, GarbageClass, ListQuery, VersionSummary, View, all_trash,
    buckets_from, chunks_from, chunks_of_write, drives, format_version, garbage, list_objects,
    parts_of_upload, rebuild, site_clock, tables, versions_from,
};
use mucura_types::{BucketId, HybridTime, Order, SiteId, Timestamp, UserId, WriteId};
use tokio::time::sleep;

use crate::monitor::Monitor;
use crate::node::{GRACE_S, name, true_time_ms};

const INTERVAL: Duration = Duration::from_millis(200);

/// What the auditor of one node remembers from one look to the next.
#[derive(Clone, Default)]
struct Audit {
    /// The owner of each bucket that was ever seen. A removed bucket is charged until its trash is gone.
    owners: BTreeMap<BucketId, UserId>,
    /// The bytes of each version, with its bucket and the site's time when the version was last seen there.
    bodies: BTreeMap<WriteId, (BucketId, u64)>,
    /// What listings showed of each version when it was first seen.
    summaries: BTreeMap<(BucketId, Order), (ETag, Timestamp, u64)>,
    format_version: u32,
    wrong: Vec<String>,
}

/// Audits a node until its process ends.
pub(crate) async fn watch(node: usize, site: SiteId, consensus: Consensus, monitor: Monitor) {
    let (mut audit, mut last_index) = (Audit::default(), None);
    loop {
        sleep(INTERVAL).await;
        let index = consensus.digest().ok().and_then(|(index, _)| index);
        if index == std::mem::replace(&mut last_index, index) {
            continue;
        }
        let (mut next, trusts_clocks) = (audit.clone(), monitor.trusts_clocks());
        match consensus.read(move |view, _| next.look(view, site, trusts_clocks).map(|()| next)).await {
            Ok(Ok(next)) => audit = next,
            Ok(Err(error)) => audit.wrong.push(error.to_string()),
            Err(_) => {}
        }
        monitor.note_format_version(audit.format_version);
        if let Some(what) = audit.wrong.first() {
            return monitor.wrong(format!("{}: {what}", name(node)));
        }
    }
}

impl Audit {
    fn look(&mut self, view: &dyn View, site: SiteId, trusts_clocks: bool) -> Result<(), ExecuteError> {
        self.format_version = format_version(view)?;
        let buckets =
            Vec::from_iter(buckets_from(view, "", usize::MAX)?.into_iter().map(|(_, bucket)| bucket));
        self.owners.extend(buckets.iter().map(|bucket| (bucket.id, bucket.owner)));
        self.check_counters(view)?;
        self.check_pools(view)?;
        for bucket in &buckets {
            self.check_quota_and_note_bodies(view, site, bucket.id)?;
            self.check_folders(view, bucket.id)?;
        }
        self.check_owners(view, buckets.iter().map(|bucket| bucket.id))?;
        self.bodies.retain(|_, (id, _)| trusts_clocks && buckets.iter().any(|bucket| bucket.id == *id));
        self.check_grace(view)
    }

    fn check_folders(&mut self, view: &dyn View, bucket: BucketId) -> Result<(), ExecuteError> {
        if folder(view, bucket, b"")?.is_none() {
            return Ok(());
        }
        let mut counted: BTreeMap<Vec<u8>, (u64, u64)> = BTreeMap::new();
        for file in
            list_objects(view, bucket, &ListQuery { max: usize::MAX, ..ListQuery::default() })?.objects
        {
            for end in (0..=file.key.len()).filter(|end| *end == 0 || file.key[end - 1] == b'/') {
                let (keys, bytes) = counted.entry(file.key[..end].to_vec()).or_default();
                (*keys, *bytes) = (*keys + 1, *bytes + file.summary.size);
            }
        }
        let records = folders_of(view, bucket, (b"", b""), (usize::MAX, |it| it.keys + it.bytes > 0))?;
        let recorded =
            BTreeMap::from_iter(records.iter().map(|(path, it)| (path.to_vec(), (it.keys, it.bytes))));
        if recorded != counted {
            self.wrong
                .push(format!("the folders of {bucket:?} are recorded as {records:?}, but hold {counted:?}"));
        }
        Ok(())
    }

    /// No body belongs to two versions, whether they are in a bucket or in the trash.
    fn check_owners(
        &mut self,
        view: &dyn View,
        buckets: impl Iterator<Item = BucketId>,
    ) -> Result<(), ExecuteError> {
        let mut bodies =
            Vec::from_iter(all_trash(view, None, usize::MAX)?.into_iter().map(|(.., it)| it.version.body));
        for bucket in buckets {
            bodies
                .extend(versions_from(view, bucket, None, usize::MAX)?.into_iter().map(|it| it.version.body));
        }
        let mut owned = BTreeSet::new();
        for body in bodies {
            if let Body::Chunks(write) | Body::Parts(write) = body
                && !owned.insert(write)
            {
                self.wrong.push(format!("two versions own the bytes of {write:?}"));
            }
        }
        Ok(())
    }

    fn check_pools(&mut self, view: &dyn View) -> Result<(), ExecuteError> {
        let pools = pools_of_drives(view)?;
        if pools.is_empty() {
            return Ok(());
        }
        let (tables, table_pools, known) = (tables(view)?, pools_of_tables(view)?, drives(view)?);
        for (id, record) in chunks_from(view, None, usize::MAX)? {
            let mapped = tables[&record.table].drives(id);
            let places =
                (0..record.profile.shards()).filter_map(|position| record.location(position, mapped));
            for drive in places.filter(|drive| known.contains_key(drive)) {
                if pools.get(&drive) != table_pools.get(&record.table) {
                    self.wrong.push(format!("chunk {id} has a shard on drive {drive}, outside its pool"));
                }
            }
        }
        Ok(())
    }

    fn check_counters(&mut self, view: &dyn View) -> Result<(), ExecuteError> {
        let mut sums: BTreeMap<UserId, Usage> = BTreeMap::new();
        for (bucket, owner) in &self.owners {
            let Some(counter) = bucket_usage(view, *bucket)? else { continue };
            let found = recount(view, *bucket)?;
            if counter.is_complete() && counter.usage != found {
                self.wrong.push(format!("{bucket:?} is counted as {:?}, but holds {found:?}", counter.usage));
            }
            let sum = sums.entry(*owner).or_default();
            *sum = sum.plus(counter.usage);
        }
        for (owner, usage) in owner_usages(view, UserId(0), usize::MAX)? {
            // A process that has just started knows nothing of removed buckets, which can still hold something.
            let sum = sums.remove(&owner).unwrap_or_default();
            if usage != sum && !has_removed_bucket(view)? {
                self.wrong
                    .push(format!("{owner} is counted as {usage:?}, but the buckets add up to {sum:?}"));
            }
        }
        Ok(())
    }

    /// The quota is set before the first write. So whatever other sites add, what was written at this site fits.
    fn check_quota_and_note_bodies(
        &mut self,
        view: &dyn View,
        site: SiteId,
        bucket: BucketId,
    ) -> Result<(), ExecuteError> {
        let (now_ms, mut written_here) =
            (site_clock(view)?.last.timestamp().0, recount(view, bucket)?.uploads.bytes);
        for listed in versions_from(view, bucket, None, usize::MAX)? {
            if let Body::Chunks(write) | Body::Parts(write) = listed.version.body {
                self.bodies.insert(write, (bucket, now_ms));
            }
            let VersionSummary { etag, modified, size, .. } = listed.version.summary;
            if *self.summaries.entry((bucket, listed.order)).or_insert((etag, modified, size))
                != (etag, modified, size)
            {
                self.wrong.push(format!("version {} has changed its ETag, date or size", listed.order));
            }
            // A deleted version comes back, under another dot, if another site has locked it meanwhile.
            let dots = listed.version.merge_state(listed.order).dots;
            if listed.order.site == site && dots.iter().any(|(dot, _)| dot == Dot::of(listed.order)) {
                written_here += listed.version.summary.size;
            }
        }
        // Recovered versions are stored whatever the quota says.
        if let Some(limit) = quota_of_bucket(view, site, bucket)?.bytes.filter(|limit| written_here > *limit)
            && rebuild(view)?.is_none()
        {
            self.wrong.push(format!("clients have written {written_here} bytes under a quota of {limit}"));
        }
        Ok(())
    }

    fn check_grace(&mut self, view: &dyn View) -> Result<(), ExecuteError> {
        let now_ms = true_time_ms();
        self.bodies.retain(|_, (_, seen_ms)| now_ms < *seen_ms + GRACE_S * 1000);
        for (write, (_, seen_ms)) in &self.bodies {
            if moved_body(view, *write)?.is_none()
                && chunks_of_write(view, *write)?.is_empty()
                && parts_of_upload(view, *write, 0, 1)?.is_empty()
            {
                let after_ms = now_ms.saturating_sub(*seen_ms);
                self.wrong.push(format!(
                    "the bytes of {write:?} are gone at most {after_ms} ms after their removal"
                ));
            }
        }
        Ok(())
    }
}

fn has_removed_bucket(view: &dyn View) -> Result<bool, ExecuteError> {
    let mut items = Vec::new();
    for class in [GarbageClass::AtOnce, GarbageClass::AfterGrace] {
        items.extend(garbage(view, class, None, HybridTime(u64::MAX), usize::MAX)?);
    }
    Ok(items.iter().any(|item| matches!(item.garbage, Garbage::Bucket(_))))
}

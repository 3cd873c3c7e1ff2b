//! Background work of the leader that removes versions from the trash for good, once nobody can want them back.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::{TrashPlace, TrashedVersion, View, all_trash, first_untaken};
use mucura_types::{BucketId, Timestamp};
use tokio::time::Instant;

use crate::site::metadata::SiteMetadata;
use crate::site::settings::GC_GRACE_S;
use crate::upkeep::lost_versions::give_up_lost;
use crate::work::{Bell, Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

/// Removed versions that one read of the metadata returns at most, and one command removes.
const PAGE: usize = 500;
/// The longest time between two walks through the trash.
const PERIOD_MAX: Duration = Duration::from_secs(3600);
/// Versions that nobody may have looked at, as another site replaced them unseen, stay so many times longer than others.
const CONFLICT_STAYS: u32 = 30;
/// While the disks of the metadata are nearly full, removed versions go after this time.
const SHORT: Duration = Duration::from_secs(3600);
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct EmptyTrash {
    metadata: Arc<SiteMetadata>,
    /// Wakes the garbage collection.
    garbage: Bell,
    after: Option<(BucketId, TrashPlace)>,
}

impl EmptyTrash {
    pub(crate) fn new(metadata: Arc<SiteMetadata>, garbage: Bell) -> Self {
        Self { metadata, garbage, after: None }
    }
}

impl Work for EmptyTrash {
    const KIND: WorkKind =
        WorkKind { name: "trash", runs_on: RunsOn::Leader, pausing: Pausing::Allowed, rest_max: PERIOD_MAX };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        if self.after.is_none() {
            (0..give_up_lost(&self.metadata).await?).for_each(|_| run.count("give_up_bytes"));
        }
        let after = self.after.take();
        let read = move |view: &dyn View| {
            let page = all_trash(view, after.as_ref(), PAGE)?;
            let mut untaken = BTreeMap::new();
            for (bucket, ..) in &page {
                if !untaken.contains_key(bucket) {
                    untaken.insert(*bucket, first_untaken(view, *bucket)?.unwrap_or(u64::MAX));
                }
            }
            Ok((page, untaken))
        };
        let (page, untaken) = self.metadata.scan(read).await?;
        let last =
            (page.len() == PAGE).then(|| page.last().map(|(bucket, place, _)| (*bucket, place.clone())));
        let settled = self.metadata.site_time().await?.settled;
        let grace = self.metadata.settings().await?.seconds(&GC_GRACE_S);
        let mut due: BTreeMap<BucketId, Vec<TrashPlace>> = BTreeMap::new();
        for (bucket, place, trashed) in page {
            // As long as another site has not taken the removal, somebody may still find out that it was a mistake.
            let is_told = untaken.get(&bucket).is_none_or(|first| place.change < *first);
            if self.is_over(&trashed, settled, grace) && (is_told || self.metadata.room.is_short()) {
                due.entry(bucket).or_default().push(place);
            }
        }
        for (bucket, places) in due {
            let count = places.len();
            self.metadata
                .gateway
                .repeatable(mucura_metadata::EmptyTrash { bucket, places }, Instant::now() + TIMEOUT)
                .await?;
            (0..count).for_each(|_| run.count("remove_version"));
        }
        self.garbage.ring();
        self.after = last.flatten();
        match self.after {
            Some(_) => Ok(Next::now()),
            None => Ok(Next::after((grace / 8).clamp(Duration::from_secs(1), PERIOD_MAX))),
        }
    }
}

impl EmptyTrash {
    /// Whether the time is over in which a version can be brought back.
    fn is_over(&self, trashed: &TrashedVersion, settled: Timestamp, grace: Duration) -> bool {
        let stays = match self.metadata.room.is_short() {
            true => grace.min(SHORT),
            false if trashed.was_conflict() => grace * CONFLICT_STAYS,
            false => grace,
        };
        u128::from(settled.since_ms(trashed.removed)) > stays.as_millis()
    }
}

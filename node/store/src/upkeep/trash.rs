//! The background job that removes versions from the trash for good. Their bytes then become garbage.

mod ceiling;
mod due;

use std::sync::Arc;
use std::time::Duration;

use mucura_metadata::hold::hold;
use mucura_metadata::{View, site_clock};
use mucura_types::UserId;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::site::settings::{GC_GRACE_S, TRASH_DAYS_MAX};
use crate::upkeep::lost_versions::give_up_lost;
use crate::work::{Bell, Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use due::{Cursor, OwnerPass, Rules, Search};

/// The longest time between two passes through the trash.
const PERIOD_MAX: Duration = Duration::from_secs(300);
/// How often the job looks whether an operator has changed its settings to free space.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
const TIMEOUT: Duration = Duration::from_secs(10);

pub(crate) struct EmptyTrash {
    metadata: Arc<SiteMetadata>,
    /// Wakes the garbage collection.
    garbage: Bell,
    /// `None` between two passes.
    cursor: Option<Cursor>,
    /// When the last pass began, and by which rules.
    last_pass: Option<(Instant, Rules)>,
}

impl EmptyTrash {
    pub(crate) fn new(metadata: Arc<SiteMetadata>, garbage: Bell) -> Self {
        Self { metadata, garbage, cursor: None, last_pass: None }
    }

    async fn begin_pass(&mut self, rules: Rules, run: &WorkRun) -> Result<Option<Cursor>, StoreError> {
        let period = Duration::from_millis(rules.grace_ms / 8).min(PERIOD_MAX);
        if !run.is_requested()
            && self.last_pass.is_some_and(|(at, before)| before == rules && at.elapsed() < period)
        {
            return Ok(None);
        }
        (0..give_up_lost(&self.metadata).await?).for_each(|_| run.count("give_up_bytes"));
        self.last_pass = Some((Instant::now(), rules));
        Ok(Some(match self.metadata.counts_usage().await? {
            true => Cursor::Indexed { owner: UserId(0), pass: OwnerPass::default() },
            false => Cursor::Plain { last: None },
        }))
    }
}

impl Work for EmptyTrash {
    const KIND: WorkKind =
        WorkKind { name: "trash", runs_on: RunsOn::Leader, pausing: Pausing::Allowed, rest_max: PERIOD_MAX };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let settings = self.metadata.settings().await?;
        let rules = Rules {
            grace_ms: settings.get(&GC_GRACE_S).saturating_mul(1000),
            days_max: settings.get(&TRASH_DAYS_MAX),
            is_short: self.metadata.room.is_short(),
            has_hold: self.metadata.read(hold).await?.is_some(),
        };
        if self.cursor.is_none() {
            self.cursor = self.begin_pass(rules, run).await?;
        }
        let Some(cursor) = self.cursor.clone() else { return Ok(Next::after(POLL_INTERVAL)) };
        let (site, time) = (self.metadata.site, self.metadata.site_time().await?);
        let search = move |view: &dyn View| {
            let latest = site_clock(view)?.last.timestamp().max(time.now);
            Search { view, site, rules, hold: hold(view)?, settled: time.settled, latest }.page(cursor)
        };
        let (due, next) = self.metadata.scan(search).await?;
        for (bucket, places) in due {
            let count = places.len();
            self.metadata
                .gateway
                .repeatable(mucura_metadata::EmptyTrash { bucket, places }, Instant::now() + TIMEOUT)
                .await?;
            (0..count).for_each(|_| run.count("remove_version"));
            self.garbage.ring();
        }
        self.cursor = next;
        Ok(if self.cursor.is_some() { Next::now() } else { Next::after(POLL_INTERVAL) })
    }
}

//! Background work of the leader that carries out lifecycle rules, in passes over all versions and uploads of
//! the buckets that have rules.
//!
//! A pass goes page by page. It reads some rows, decides by the rules as they stand at that moment, and
//! carries out what is due before it reads on. So rules that are removed have no effect after the page that
//! is under way.
//!
//! The metadata makes a change only if the version is still the one that was read, has the tags that the rule
//! asks for, and stands at the same place among the versions of its key. So nothing is lost that was written
//! in between, and two nodes do no harm if both lead for a moment. The metadata also notes how far a pass
//! came, so that the next leader continues it.

mod due_action;
mod page;
mod place;
mod preview;
mod walk;

use std::sync::Arc;
use std::time::Duration;

use futures_util::stream::{self, StreamExt};
use mucura_metadata::hold::hold;
use mucura_metadata::{Origin, OriginKind, View};
use mucura_s3_wire::config::lifecycle::DayLength;
use mucura_types::Timestamp;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::clock::SiteTime;
use crate::site::metadata::SiteMetadata;
use crate::site::settings::{CHANGES_PER_S, LOOKS_PER_S};
use crate::upkeep::lifecycle::due_action::DueAction;
use crate::upkeep::lifecycle::page::{Look, Page, Section};
use crate::upkeep::lifecycle::place::{Place, Progress};
use crate::work::{Bell, Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};

const REAL_DAY: Duration = Duration::from_secs(86_400);
/// The longest time from the beginning of one pass to the next.
const PERIOD_MAX: Duration = Duration::from_secs(3600);
const PERIOD_MIN: Duration = Duration::from_millis(200);
/// The longest time between two looks whether a pass is due.
const LOOK_MAX: Duration = Duration::from_secs(1);
/// Versions, uploads or buckets that a page reads at most.
const PAGE: usize = 256;
/// Due actions that are carried out side by side, at most.
const AT_ONCE: usize = 8;
/// Time between two notes of how far a pass came. They are not written after each page, as reading a page
/// again costs less than a note, and finds nothing due that was done already.
const NOTE_PERIOD: Duration = Duration::from_secs(2);
/// The longest rest after a page that failed.
const REST_MAX: Duration = Duration::from_secs(60);
const READ_TIMEOUT: Duration = Duration::from_secs(10);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

fn day_length(day: Duration) -> DayLength {
    let ms = u64::try_from(day.as_millis()).ok().and_then(std::num::NonZeroU64::new);
    match ms {
        Some(ms) if day != REAL_DAY => DayLength::Shortened(ms),
        _ => DayLength::Real,
    }
}

/// Returns the time from the beginning of one pass to the next, if the rules have days of this length.
fn period(day: Duration) -> Duration {
    (day / 4).clamp(PERIOD_MIN, PERIOD_MAX)
}

/// Finds the actions of lifecycle rules that are due, and carries them out.
#[derive(Clone)]
pub(crate) struct RuleRunner {
    pub(crate) metadata: Arc<SiteMetadata>,
    /// The length of a day in lifecycle rules.
    pub(crate) day: Duration,
    /// Wakes the garbage collection.
    pub(crate) garbage: Bell,
}

/// The background work, with the pass that it is in.
pub(crate) struct Lifecycle {
    rules: RuleRunner,
    pass: Option<Pass>,
    /// Whether the site's time has jumped, and an operator has to accept it.
    has_jumped: bool,
}

/// A pass over all buckets that have rules.
struct Pass {
    begun_ms: u64,
    looked: u64,
    expected: Option<u64>,
    place: Place,
    /// When the metadata was last told how far the pass came.
    noted: Instant,
}

impl Lifecycle {
    pub(crate) fn new(rules: RuleRunner) -> Self {
        Self { rules, pass: None, has_jumped: false }
    }

    /// Whether the site's time has jumped, so that no rule applies until an operator accepts the time.
    fn waits_for_operator(&mut self, time: SiteTime) -> bool {
        if time.has_jumped && !self.has_jumped {
            tracing::warn!(
                "the site's time has jumped by more than a month: lifecycle rules and the expiry of \
                 retention periods are suspended until `mucuractl clock accept`"
            );
        }
        self.has_jumped = time.has_jumped;
        time.has_jumped
    }

    /// Returns the pass that is under way, perhaps begun by another leader, or a new one if it is time for
    /// one or an operator asked for it.
    async fn due_pass(&self, run: &WorkRun) -> Result<Option<Pass>, StoreError> {
        let now_ms = self.rules.metadata.clock.now_ms();
        let period = period(self.rules.day);
        let period_ms = u64::try_from(period.as_millis()).unwrap_or(u64::MAX);
        let new = |expected| Pass {
            begun_ms: now_ms,
            looked: 0,
            expected,
            place: Place::default(),
            noted: Instant::now(),
        };
        Ok(match self.rules.metadata.noted_or_anew(Self::KIND.name).await? {
            Some(Progress::At { begun_ms, looked, expected, place }) => {
                Some(Pass { begun_ms, looked, expected, place, noted: Instant::now() })
            }
            Some(Progress::Done { begun_ms, ended_ms, looked }) => {
                run.completed(ended_ms);
                // A clock that was set back must not stop the work for long.
                let is_due = run.is_requested() || now_ms.abs_diff(begun_ms) >= period_ms;
                is_due.then(|| new(Some(looked)))
            }
            None => Some(new(None)),
        })
    }
}

impl Work for Lifecycle {
    const KIND: WorkKind = WorkKind {
        name: "lifecycle",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: REST_MAX,
    };

    /// Continues the pass by one page, or begins one when it is time.
    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let settings = self.rules.metadata.settings().await?;
        let changes_per_s = settings.get(&CHANGES_PER_S);
        let time = self.rules.metadata.site_time().await?;
        if self.waits_for_operator(time) {
            return Ok(Next::after(LOOK_MAX));
        }
        let pass = match &mut self.pass {
            Some(pass) => pass,
            None => {
                let Some(pass) = self.due_pass(run).await? else {
                    return Ok(Next::after(LOOK_MAX.min(period(self.rules.day) / 2)));
                };
                run.begin("records", pass.looked, pass.expected);
                self.pass.insert(pass)
            }
        };
        let begun = Instant::now();
        let Page { section, looked, next } =
            self.rules.lifecycle_page(pass.place.clone(), time.settled, burst(changes_per_s)).await?;
        let due_actions = section.as_ref().map_or(0, |section| section.due_actions.len());
        if let Some(section) = section {
            self.rules.carry_out(section, time.settled, run).await?;
        }
        run.advance(looked as u64);
        pass.looked += looked as u64;
        let Some(place) = next else {
            let ended_ms = self.rules.metadata.clock.now_ms();
            let done = Progress::Done { begun_ms: pass.begun_ms, ended_ms, looked: pass.looked };
            self.rules.metadata.note(Self::KIND.name, &done).await?;
            run.completed(ended_ms);
            self.pass = None;
            return Ok(Next::now());
        };
        pass.place = place;
        if pass.noted.elapsed() >= NOTE_PERIOD {
            let Pass { begun_ms, looked, expected, .. } = *pass;
            let at = Progress::At { begun_ms, looked, expected, place: pass.place.clone() };
            self.rules.metadata.note(Self::KIND.name, &at).await?;
            pass.noted = Instant::now();
        }
        let pace = share(looked, settings.get(&LOOKS_PER_S)).max(share(due_actions, changes_per_s));
        Ok(Next::More(begun + pace))
    }
}

impl RuleRunner {
    async fn lifecycle_page(
        &self,
        place: Place,
        now: Timestamp,
        actions_max: usize,
    ) -> Result<Page, StoreError> {
        self.metadata.consensus.linearize(READ_TIMEOUT).await?;
        let day = day_length(self.day);
        let look = Look { now_ms: now.0, day, rows: PAGE, actions_max };
        let read = move |view: &dyn View| {
            let mut page = page::read(view, place, look)?;
            if let (Some(section), Some(hold)) = (&mut page.section, hold(view)?) {
                section.due_actions.retain(|action| !action.is_held_by(&hold));
            }
            Ok(page)
        };
        self.metadata.read(read).await
    }

    /// Carries out the actions of a bucket that were due at `due`: those of one key in order, different keys
    /// side by side.
    async fn carry_out(&self, section: Section, due: Timestamp, run: &WorkRun) -> Result<(), StoreError> {
        let Section { bucket, due_actions } = section;
        let by_key: Vec<Vec<DueAction>> =
            due_actions.chunk_by(|one, other| one.key == other.key).map(<[DueAction]>::to_vec).collect();
        let mut done = stream::iter(by_key)
            .map(|due_actions| async { self.carry_out_in_order(&bucket, due_actions, due, run).await })
            .buffer_unordered(AT_ONCE);
        while let Some(result) = done.next().await {
            result?;
        }
        Ok(())
    }

    async fn carry_out_in_order(
        &self,
        bucket: &page::RuledBucket,
        due_actions: Vec<DueAction>,
        due: Timestamp,
        run: &WorkRun,
    ) -> Result<(), StoreError> {
        for due_action in due_actions {
            self.carry_out_action(bucket, due_action, due, run).await?;
        }
        Ok(())
    }

    async fn carry_out_action(
        &self,
        bucket: &page::RuledBucket,
        due_action: DueAction,
        due: Timestamp,
        run: &WorkRun,
    ) -> Result<(), StoreError> {
        let command = due_action.command(bucket.id, bucket.owner);
        let origin = Origin { kind: OriginKind::Lifecycle, ..Origin::default() };
        match self.metadata.gateway.when_due(due, origin, command, Instant::now() + PROPOSE_TIMEOUT).await {
            Ok(_) => {
                tracing::debug!(bucket = %bucket.name, ?due_action, "a lifecycle rule was applied");
                run.count(due_action.action.name());
                if due_action.is_abortion() {
                    self.garbage.ring();
                }
                Ok(())
            }
            // The version has changed since it was read, or is locked. A later pass decides anew.
            Err(StoreError::Rejected(rejection)) => {
                tracing::debug!(bucket = %bucket.name, ?due_action, %rejection, "a lifecycle rule could not be applied");
                Ok(())
            }
            Err(error) => Err(error),
        }
    }
}

/// Returns how many due actions a page may hold. They are few, so that a change of the rules takes effect soon.
fn burst(changes_per_s: u64) -> usize {
    usize::try_from(changes_per_s / 4).unwrap_or(AT_ONCE).clamp(1, AT_ONCE)
}

/// Returns how long `count` items take at this rate.
fn share(count: usize, per_s: u64) -> Duration {
    let per_s = u32::try_from(per_s).unwrap_or(u32::MAX).max(1);
    Duration::from_secs(u64::try_from(count).unwrap_or(u64::MAX)) / per_s
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn passes_follow_each_other_by_the_hour_or_within_a_shortened_day() {
        assert_eq!(period(REAL_DAY), Duration::from_secs(3600));
        assert_eq!(day_length(REAL_DAY), DayLength::Real);
        let short = Duration::from_secs(2);
        assert_eq!(period(short), Duration::from_millis(500));
        assert_eq!(day_length(short).due_ms(5, 2), 4005);
    }

    #[test]
    fn work_takes_its_time() {
        assert_eq!(share(500, 5_000), Duration::from_millis(100));
        assert_eq!(share(8, 200), Duration::from_millis(40));
        assert!(share(usize::MAX, 0) > Duration::from_secs(1));
    }
}

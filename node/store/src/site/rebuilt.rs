//! Tells operators how a site was rebuilt from a copy of its metadata, and lets them start and end the hold on deletions.

use mucura_identity::{ROOT_NAME, ROOT_USER};
use mucura_metadata::hold::{self, Hold};
use mucura_metadata::search::{Fate, Finding, FindingCounts, count_lost_and_found, finding_counts, findings};
use mucura_metadata::{
    EndHold, ExecuteError, FoundWhat, RebuildRecord, StartHold, View, bucket_by_id, bucket_name,
    found_objects, is_searching, rebuild, site, user,
};
use mucura_types::{BucketId, Timestamp};
use tokio::time::Instant;

use crate::error::StoreError;
use crate::store::Store;

/// What became of a site that was rebuilt from a copy of its metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RebuildReport {
    pub record: RebuildRecord,
    /// Up to 1,000 objects whose shards are lost, with their buckets, and what a search before format version 8 has named.
    pub objects: Vec<(FoundWhat, String, String)>,
    pub counts: FindingCounts,
    pub lost_and_found: u64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamedFinding {
    pub finding: Finding,
    /// Empty if it belongs to no bucket.
    pub bucket: String,
    /// Who owns the bucket that has it now.
    pub owner: Option<String>,
    /// `BUCKET/KEY` in a lost-and-found bucket.
    pub location: Option<String>,
    /// The next page follows this position.
    pub position: Vec<u8>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HoldStatus {
    pub hold: Hold,
    /// Whether the hold cannot be ended yet, because the search of a rebuilt site is running.
    pub is_searching: bool,
}

fn name_of(view: &dyn View, bucket: BucketId) -> Result<String, ExecuteError> {
    let unknown = || if bucket == BucketId(0) { String::new() } else { format!("bucket {bucket}") };
    Ok(bucket_name(view, bucket)?.unwrap_or_else(unknown))
}

fn owner_of(view: &dyn View, bucket: BucketId) -> Result<Option<String>, ExecuteError> {
    Ok(match bucket_by_id(view, bucket)?.map(|bucket| bucket.owner) {
        Some(ROOT_USER) => Some(ROOT_NAME.to_owned()),
        Some(owner) => user(view, owner)?.map(|user| user.name),
        None => None,
    })
}

impl Store {
    /// How the site was rebuilt last; none if it never was.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn rebuild_report(&self) -> Result<Option<RebuildReport>, StoreError> {
        let read = |view: &dyn View| {
            let Some(mut record) = rebuild(view)? else { return Ok(None) };
            // The clock of a copy is 0 until the first object is written.
            record.copied = record.copied.max(site(view)?.map(|site| site.created).unwrap_or_default());
            let mut objects = Vec::new();
            for what in [FoundWhat::Lost, FoundWhat::Unknown, FoundWhat::CameBack] {
                for object in found_objects(view, what)? {
                    let key = String::from_utf8_lossy(&object.key).into_owned();
                    objects.push((what, name_of(view, object.bucket)?, key));
                }
            }
            Ok(Some(RebuildReport {
                lost_and_found: count_lost_and_found(view, record.begun)?,
                counts: finding_counts(view, record.begun)?,
                record,
                objects,
            }))
        };
        self.metadata().scan(read).await
    }

    /// Up to `max` findings of the last rebuild that follow the position `after`, which is empty for the first page.
    pub async fn findings(&self, after: Vec<u8>, max: usize) -> Result<Vec<NamedFinding>, StoreError> {
        let read = move |view: &dyn View| {
            let Some(record) = rebuild(view)? else { return Ok(Vec::new()) };
            let named = |(position, finding): (Vec<u8>, Finding)| {
                let (holder, location) = match &finding.fate {
                    Fate::LostAndFound { bucket, key, .. } => (
                        *bucket,
                        Some(format!("{}/{}", name_of(view, *bucket)?, String::from_utf8_lossy(key))),
                    ),
                    _ => (finding.bucket, None),
                };
                Ok(NamedFinding {
                    owner: owner_of(view, holder)?,
                    location,
                    bucket: name_of(view, finding.bucket)?,
                    finding,
                    position,
                })
            };
            findings(view, record.begun, &after, max)?.into_iter().map(named).collect()
        };
        self.metadata().scan(read).await
    }

    /// The hold on deletions, as far as this node has applied the metadata log.
    pub async fn hold(&self) -> Result<Option<HoldStatus>, StoreError> {
        let read = |view: &dyn View| {
            let is_searching = is_searching(view)?;
            Ok(hold::hold(view)?.map(|hold| HoldStatus { hold, is_searching }))
        };
        self.metadata().read(read).await
    }

    pub async fn start_hold(&self, deadline: Instant) -> Result<(), StoreError> {
        tracing::info!("an operator starts a hold on deletions");
        self.metadata().gateway.once(StartHold, deadline).await
    }

    /// Ends the hold of this date.
    ///
    /// # Errors
    /// `PreconditionFailed`: the hold has another date by now. `OutOfTurn`: a search is running.
    pub async fn end_hold(&self, since: Timestamp, deadline: Instant) -> Result<(), StoreError> {
        self.metadata().gateway.repeatable(EndHold { since }, deadline).await?;
        tracing::info!("an operator has ended the hold on deletions");
        self.objects().garbage.ring();
        Ok(())
    }
}

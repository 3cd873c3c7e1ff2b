//! The report of a rebuilt site: one record for everything that it has found, with what became of it.

use std::ops::{ControlFlow, Range};

use bytes::Bytes;
use mucura_types::{BucketId, Timestamp, WriteId};
use serde::{Deserialize, Serialize};

use super::lost_and_found::Doubt;
use crate::decide::{Decided, check_text};
use crate::hold::FORMAT_VERSION;
use crate::keys::{self, FINDING, FINDING_COUNTS};
use crate::overlay::Overlay;
use crate::query::{self, Found, each, get, records};
use crate::reply::{MalformedCommand, Rejection};
use crate::view::View;

const KEY_BYTES_MAX: usize = 2048;

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Finding {
    pub fate: Fate,
    /// 0 for what belongs to no bucket, or to an unknown one.
    pub bucket: BucketId,
    /// The key of the object, or the name of the blob, user or access key.
    pub key: Bytes,
    /// The body or the upload, which tells several findings of one key apart.
    pub write: WriteId,
    pub size: Option<u64>,
    pub written: Option<Timestamp>,
}

/// Variants are only appended.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Fate {
    /// It became the current version.
    Current,
    /// It became a noncurrent version, or a conflict version.
    Older,
    /// A linked site has sent the version, and its data was found here.
    Completed,
    /// A linked site has sent the version again.
    AtOtherSite,
    /// It is in the trash, because its key was written or deleted later.
    Superseded,
    /// It is in the trash, because a linked site lacks it although it had this site's changes of that time.
    MaybeRemoved,
    NoBucket,
    /// It is a part of a multipart upload.
    Part,
    /// It is encrypted with a customer's key.
    CustomerKey,
    /// Its size was not known in advance, so nothing shows whether the upload was complete.
    UnknownSize,
    /// The upload broke off, or too many of its shards or blobs are gone.
    Incomplete,
    /// The site lacks the key of this number.
    UnknownKey(u32),
    /// It was copied from another site or store, which has not sent it again.
    Copy,
    /// Reading or storing it has failed with this error.
    Failed(String),
    /// The metadata copy had it, and a linked site knows that it was removed or disabled since.
    ObjectRemoved,
    UserRemoved,
    AccessKeyRevoked,
    ShareRevoked,
    /// It is a moved copy of a version that was removed before the metadata copy was made.
    RemovedBeforeCopy,
    /// It became the current version, and the one that it had overwritten is in the trash. From format version 15.
    Overwrote,
    /// It has this key in a lost-and-found bucket. From format version 15.
    LostAndFound {
        doubt: Doubt,
        bucket: BucketId,
        key: Bytes,
    },
}

/// The report is sorted by these groups.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
#[repr(u8)]
pub enum FateGroup {
    NotStored = 0,
    InTrash = 1,
    RemovedAgain = 2,
    Recovered = 3,
    AtOtherSite = 4,
    LostAndFound = 5,
}

impl Fate {
    pub fn group(&self) -> FateGroup {
        match self {
            Self::LostAndFound { .. } => FateGroup::LostAndFound,
            Self::Current | Self::Overwrote | Self::Older | Self::Completed => FateGroup::Recovered,
            Self::AtOtherSite => FateGroup::AtOtherSite,
            Self::Superseded | Self::MaybeRemoved => FateGroup::InTrash,
            Self::NoBucket
            | Self::Part
            | Self::CustomerKey
            | Self::UnknownSize
            | Self::Incomplete
            | Self::UnknownKey(_)
            | Self::Copy
            | Self::RemovedBeforeCopy
            | Self::Failed(_) => FateGroup::NotStored,
            Self::ObjectRemoved | Self::UserRemoved | Self::AccessKeyRevoked | Self::ShareRevoked => {
                FateGroup::RemovedAgain
            }
        }
    }
}

/// The number of findings in each group, apart from those that [`count_lost_and_found`] counts.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FindingCounts {
    /// When the rebuild began to which they belong.
    rebuild: Timestamp,
    counts: [u64; 5],
}

impl FindingCounts {
    pub fn of(&self, group: FateGroup) -> u64 {
        self.counts.get(group as usize).copied().unwrap_or(0)
    }

    pub(super) fn change(&mut self, group: FateGroup, by: i64) {
        if let Some(count) = self.counts.get_mut(group as usize) {
            *count = count.saturating_add_signed(by);
        }
    }
}

/// The findings of one rebuild begin with its date.
pub(super) fn of_rebuild(rebuild: Timestamp) -> Vec<u8> {
    keys::key(FINDING, &[&rebuild.0.to_be_bytes()])
}

pub(super) fn of_group(rebuild: Timestamp, group: FateGroup) -> Vec<u8> {
    [of_rebuild(rebuild), vec![group as u8]].concat()
}

fn key_of(rebuild: Timestamp, group: FateGroup, finding: &Finding) -> Vec<u8> {
    let mut key = [&of_group(rebuild, group), &finding.bucket.0.to_be_bytes()[..]].concat();
    keys::escape(&finding.key, &mut key);
    [&key, &[0, 0][..], &finding.write.to_bytes()].concat()
}

pub fn finding_counts(view: &dyn View, rebuild: Timestamp) -> Found<FindingCounts> {
    let stored = get::<FindingCounts>(view, FINDING_COUNTS)?.filter(|counts| counts.rebuild == rebuild);
    Ok(stored.unwrap_or(FindingCounts { rebuild, counts: [0; 5] }))
}

pub fn count_lost_and_found(view: &dyn View, rebuild: Timestamp) -> Found<u64> {
    let mut count = 0;
    each(view, keys::all(&of_group(rebuild, FateGroup::LostAndFound)), |_, _| {
        count += 1;
        Ok(ControlFlow::Continue(()))
    })?;
    Ok(count)
}

/// Up to `max` findings of a rebuild, each with its position in the report. They follow the position `after`, which is
/// empty for the first page.
pub fn findings(
    view: &dyn View,
    rebuild: Timestamp,
    after: &[u8],
    max: usize,
) -> Found<Vec<(Vec<u8>, Finding)>> {
    let prefix = of_rebuild(rebuild);
    let from = if after.is_empty() { prefix.clone() } else { [&prefix, after, &[0]].concat() };
    records(view, (from, keys::after(&prefix)), max, |key| Some(key.get(prefix.len()..)?.to_vec()))
}

/// Whether a search of this rebuild has made the body a version.
pub(super) fn is_recovered(
    view: &dyn View,
    rebuild: Timestamp,
    (bucket, key): (BucketId, &[u8]),
    write: WriteId,
) -> Found<bool> {
    let key = Bytes::copy_from_slice(key);
    let finding = Finding { fate: Fate::Current, bucket, key, write, size: None, written: None };
    Ok(get::<Finding>(view, &key_of(rebuild, FateGroup::Recovered, &finding))?.is_some())
}

/// The ranges of records that a search replaces: those of other rebuilds, and what it will find again.
pub(super) fn replaced_by_search(rebuild: Timestamp) -> [(Range<Vec<u8>>, Option<FateGroup>); 4] {
    let ((first, end), (own, behind)) = (keys::all(&[FINDING]), keys::all(&of_rebuild(rebuild)));
    let group = |group: FateGroup| {
        let (first, end) = keys::all(&of_group(rebuild, group));
        (first..end, Some(group))
    };
    [(first..own, None), (behind..end, None), group(FateGroup::NotStored), group(FateGroup::AtOtherSite)]
}

/// Stores a finding. It replaces one that says that the same body was not stored, as may hold for another copy of it.
pub(super) fn note(rebuild: Timestamp, finding: &Finding, rows: &Overlay<'_>) -> Found<()> {
    let (mut counts, group) = (finding_counts(rows, rebuild)?, finding.fate.group());
    for old in [FateGroup::NotStored, group] {
        let key = key_of(rebuild, old, finding);
        if rows.get(&key)?.is_some() {
            rows.delete(key);
            counts.change(old, -1);
        }
    }
    rows.put(key_of(rebuild, group, finding), finding);
    counts.change(group, 1);
    rows.put(FINDING_COUNTS, &counts);
    Ok(())
}

pub(crate) fn note_findings(findings: &[Finding], rows: &Overlay<'_>) -> Decided {
    let rebuild = query::unended_rebuild(rows)?.ok_or(Rejection::OutOfTurn)?;
    for finding in findings {
        if finding.key.len() > KEY_BYTES_MAX {
            return Err(Rejection::Malformed(MalformedCommand::TextLength).into());
        }
        if let Fate::Failed(error) = &finding.fate {
            check_text(error)?;
        }
        note(rebuild.begun, finding, rows)?;
    }
    Ok(())
}

/// Reports something that the metadata copy brought back, and that a linked site has now made this site remove again.
/// `number` tells things of the same name apart.
pub(crate) fn note_removed_again(
    fate: Fate,
    (bucket, name, number): (BucketId, &[u8], u64),
    created: Option<Timestamp>,
    rows: &Overlay<'_>,
) -> Found<()> {
    if rows.format_version() < FORMAT_VERSION {
        return Ok(());
    }
    let Some(rebuild) = query::unended_rebuild(rows)? else { return Ok(()) };
    if created.is_some_and(|created| created >= rebuild.begun) {
        return Ok(());
    }
    let (key, write) = (Bytes::copy_from_slice(name), WriteId { counter: number, ..WriteId::default() });
    note(rebuild.begun, &Finding { fate, bucket, key, write, size: None, written: created }, rows)
}

//! Starts, continues and ends the import of a bucket.

use mucura_types::BucketId;

use super::record::{ImportCounts, ImportProblem, ImportProgress, ImportState, Severity};
use super::{PROBLEMS_LISTED_MAX, keys, query, versions};
use crate::changes::hide_from_notifications;
use crate::codec::encoded_len;
use crate::command::{BucketChange, Execution, Import, ImportStep, NewBucket, StartImport};
use crate::decide::object::check_attributes;
use crate::decide::{Decided, bucket, upload};
use crate::overlay::Overlay;
use crate::query::{Found, bucket as bucket_named, bucket_name};
use crate::record::BucketRecord;
use crate::reply::{MalformedCommand, Rejection};
use crate::site_clock::Stamps;

/// Keeps the records of sources and problems below 32 KiB.
const RECORD_BYTES_MAX: usize = 28 << 10;

pub(super) fn check_size(record: &impl serde::Serialize) -> Result<(), Rejection> {
    match encoded_len(record) <= RECORD_BYTES_MAX {
        true => Ok(()),
        false => Err(Rejection::Malformed(MalformedCommand::TextLength)),
    }
}

/// Creates the bucket, or begins another pass over a bucket that is importing.
pub(crate) fn start(start: &StartImport, stamps: &Stamps, rows: &Overlay<'_>) -> Decided<BucketId> {
    check_size(&start.source)?;
    let url = start.source.endpoint.to_string();
    let (id, pass) = match bucket_named(rows, &start.name)? {
        None => (bucket::create(&start.name, start.owner, u32::MAX, &NewBucket::default(), stamps, rows)?, 1),
        Some(existing) => match query::progress(rows, existing.id)? {
            // A pass over another source would delete everything.
            Some(last) if query::is_importing(rows, existing.id)? && last.url != url => {
                return Err(Rejection::OtherSource { url: last.url }.into());
            }
            Some(last) if query::is_importing(rows, existing.id)? => {
                (existing.id, last.pass.saturating_add(1))
            }
            _ => return Err(Rejection::BucketExists { by_you: false }.into()),
        },
    };
    rows.put(keys::source(id), &start.source);
    let (state, counts) = (ImportState::Settings, ImportCounts::default());
    rows.put(keys::progress(id), &ImportProgress { url, pass, begun: stamps.timestamp(), state, counts });
    Ok(id)
}

/// The name, record and progress of a bucket that is importing.
fn importing(id: BucketId, rows: &Overlay<'_>) -> Decided<(String, BucketRecord, ImportProgress)> {
    let name = bucket_name(rows, id)?.ok_or(Rejection::NoSuchBucket)?;
    let record = bucket_named(rows, &name)?.ok_or(Rejection::NoSuchBucket)?;
    match query::progress(rows, id)? {
        Some(progress) if query::is_importing(rows, id)? => Ok((name, record, progress)),
        _ => Err(Rejection::NotImporting.into()),
    }
}

pub(crate) fn step(import: &Import, cx: &mut Execution<'_>) -> Decided {
    let (rows, stamps) = (cx.rows, &mut *cx.stamps);
    let (name, record, mut progress) = importing(import.bucket, rows)?;
    if progress.pass != import.pass || matches!(progress.state, ImportState::Copied(_)) {
        return Err(Rejection::NotImporting.into());
    }
    let counts = &mut progress.counts;
    match &import.step {
        ImportStep::Created(created) => {
            rows.put_bucket(&name, &BucketRecord { created: *created, ..record });
            counts.changed += 1;
        }
        ImportStep::Setting(BucketChange::Replication(_)) => return Err(Rejection::Importing.into()),
        ImportStep::Setting(change) => {
            bucket::apply_change(record.id, change, cx.origin, stamps, rows)?;
            counts.changed += 1;
        }
        ImportStep::BeginUpload(create) if create.bucket == record.id => {
            check_attributes(&create.key, &create.attributes)?;
            upload::begin(&record, create, stamps, rows)?;
        }
        ImportStep::Part(part) if part.bucket == record.id => upload::put_part(part, stamps, rows)?,
        ImportStep::BeginUpload(_) | ImportStep::Part(_) => return Err(Rejection::NoSuchBucket.into()),
        ImportStep::Add(version) => {
            versions::add(&record, version, stamps, rows)?;
            counts.copied += 1;
            counts.copied_bytes = counts.copied_bytes.saturating_add(version.summary.size);
        }
        ImportStep::Change { version, attributes } => {
            versions::change(&record, version, attributes, rows)?;
            counts.changed += 1;
        }
        ImportStep::Remove { version, former_id } => {
            versions::remove(&record, version, former_id, stamps, rows)?;
            counts.removed += 1;
        }
        ImportStep::Checkpoint { after, compared, compared_bytes, problems } => {
            counts.compared = counts.compared.saturating_add(*compared);
            counts.compared_bytes = counts.compared_bytes.saturating_add(*compared_bytes);
            problems.iter().try_for_each(|problem| add_problem(record.id, problem, counts, rows))?;
            check_size(after)?;
            progress.state = match after {
                Some(after) => ImportState::Objects { after: after.clone() },
                None => ImportState::Copied(stamps.timestamp()),
            };
        }
    }
    hide_from_notifications(rows);
    rows.put(keys::progress(import.bucket), &progress);
    Ok(())
}

fn add_problem(
    bucket: BucketId,
    problem: &ImportProblem,
    counts: &mut ImportCounts,
    rows: &Overlay<'_>,
) -> Decided {
    check_size(problem)?;
    if counts.problems < PROBLEMS_LISTED_MAX {
        rows.put(keys::problem(bucket, counts.problems), problem);
    }
    counts.problems += 1;
    counts.blocking += u64::from(problem.severity == Severity::Blocking);
    Ok(())
}

/// Opens the bucket to clients, and forgets the keys of the source. `pass` is the one whose problems the operator has seen.
pub(crate) fn finish(id: BucketId, pass: u32, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let (_, _, progress) = importing(id, rows)?;
    if progress.pass != pass {
        return Err(Rejection::NotImporting.into());
    }
    if !matches!(progress.state, ImportState::Copied(_)) || progress.counts.blocking > 0 {
        return Err(Rejection::ImportIncomplete.into());
    }
    rows.delete(keys::source(id));
    rows.put(
        keys::progress(id),
        &ImportProgress { state: ImportState::Finished(stamps.timestamp()), ..progress },
    );
    Ok(())
}

/// Removes an importing bucket with everything in it.
pub(crate) fn cancel(id: BucketId, stamps: &mut Stamps, rows: &Overlay<'_>) -> Decided {
    let (name, record, _) = importing(id, rows)?;
    Ok(bucket::remove(&name, &record, stamps, rows)?)
}

/// Forgets the import of a bucket that is removed. Returns whether there was one, which leaves further records.
pub(crate) fn forget(id: BucketId, rows: &Overlay<'_>) -> Found<bool> {
    let was_imported = query::progress(rows, id)?.is_some();
    if was_imported {
        rows.delete(keys::source(id));
        rows.delete(keys::progress(id));
    }
    Ok(was_imported)
}

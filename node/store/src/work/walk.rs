//! A walk over the uploads and versions of all buckets, page by page.
//!
//! A page returns the place that it ended at. If a work notes that in the metadata, another node can continue
//! the walk.
//!
//! Invariant: a row that exists from the beginning of a walk to its end is visited exactly once, whatever is
//! added or deleted meanwhile. An upload that is completed during the walk is visited as an upload, as a
//! version, or as both, because the uploads of a bucket come before its versions.

use std::ops::ControlFlow;

use bytes::Bytes;
use mucura_metadata::{
    BucketRecord, ExecuteError, ListedUpload, ListedVersion, UploadQuery, VersionRecord, View, bucket,
    buckets_from, list_uploads, visit_versions,
};
use mucura_types::{BucketId, Order, WriteId};
use serde::{Deserialize, Serialize};

/// Buckets that are read at once while the walk looks for one with rows for the visitor.
const BUCKETS: usize = 16;

/// Where the next page of a walk begins.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Place {
    /// The name of a bucket; empty before the first one.
    pub(crate) bucket: String,
    pub(crate) within: Within,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Within {
    /// After the bucket, and all that come before it by name.
    #[default]
    Behind,
    /// After an upload of the bucket, or before all of them if `after` is none. If the bucket was deleted and
    /// another has its name now, the walk passes over that one.
    Uploads { id: BucketId, after: Option<(Bytes, WriteId)> },
    /// After a version of the bucket, or before all of them if `after` is none.
    Versions { id: BucketId, after: Option<VersionPlace> },
}

/// Where a version stands among those of its bucket: its key, and its place
/// among the versions of that key.
pub(crate) type VersionPlace = (Bytes, Order);

/// What a work does with the rows that a walk visits.
pub(crate) trait Visitor {
    /// The walk comes to a bucket, or back to it with a new page. `after` is
    /// the last version that was visited, if there is one.
    fn enter(
        &mut self,
        view: &dyn View,
        name: &str,
        bucket: &BucketRecord,
        after: Option<&VersionPlace>,
    ) -> Result<Wanted, ExecuteError>;

    fn upload(&mut self, upload: &ListedUpload);

    /// Versions come in order of key, then newest first. `next` is the one that
    /// follows, of whatever key.
    fn version(
        &mut self,
        version: &ListedVersion<VersionRecord>,
        next: Option<&ListedVersion<VersionRecord>>,
    );

    /// Whether the page is to end with the row that was visited last.
    fn is_full(&self) -> bool {
        false
    }
}

/// Which rows of a bucket are to be visited.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Wanted {
    pub(crate) uploads: bool,
    pub(crate) versions: bool,
}

/// A part of a walk, read from rows of one index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Page {
    /// How many rows were read.
    pub(crate) looked: usize,
    /// Where the next page begins; none if the walk is over.
    pub(crate) next: Option<Place>,
}

impl Place {
    pub(crate) fn behind(bucket: &str) -> Self {
        Self { bucket: bucket.to_owned(), within: Within::Behind }
    }
}

/// Visits up to `rows` uploads or versions from a place on, all of one bucket.
pub(crate) fn page(
    view: &dyn View,
    place: Place,
    rows: usize,
    visitor: &mut dyn Visitor,
) -> Result<Page, ExecuteError> {
    let stop = match place.within {
        Within::Behind => next_stop(view, place.bucket, rows, visitor)?,
        within => same_stop(view, place.bucket, within, visitor)?,
    };
    match stop {
        Stop::Bucket(stop) => stop.visit(view, rows, visitor),
        Stop::Behind { bucket, looked } => Ok(Page { looked, next: Some(Place::behind(&bucket)) }),
        Stop::End => Ok(Page { looked: 1, next: None }),
    }
}

/// Where the walk is when it begins a page.
enum Stop {
    Bucket(BucketStop),
    /// There was nothing to visit up to this bucket.
    Behind {
        bucket: String,
        looked: usize,
    },
    End,
}

struct BucketStop {
    name: String,
    id: BucketId,
    wanted: Wanted,
    within: Within,
}

/// The bucket that the last page ended in, if it is still there.
fn same_stop(
    view: &dyn View,
    name: String,
    within: Within,
    visitor: &mut dyn Visitor,
) -> Result<Stop, ExecuteError> {
    let (id, after) = match &within {
        Within::Behind => return Ok(Stop::Behind { bucket: name, looked: 1 }),
        Within::Uploads { id, .. } => (*id, None),
        Within::Versions { id, after } => (*id, after.as_ref()),
    };
    let Some(record) = bucket(view, &name)?.filter(|record| record.id == id) else {
        return Ok(Stop::Behind { bucket: name, looked: 1 });
    };
    let wanted = visitor.enter(view, &name, &record, after)?;
    Ok(Stop::Bucket(BucketStop { name, id, wanted, within }))
}

/// The next bucket with rows for the visitor.
fn next_stop(
    view: &dyn View,
    mut after: String,
    most: usize,
    visitor: &mut dyn Visitor,
) -> Result<Stop, ExecuteError> {
    let mut looked = 0;
    while looked < most.max(1) {
        let buckets = buckets_from(view, &after, BUCKETS)?;
        let is_last = buckets.len() < BUCKETS;
        for (name, record) in buckets {
            let wanted = visitor.enter(view, &name, &record, None)?;
            if wanted != Wanted::default() {
                let within = Within::Uploads { id: record.id, after: None };
                return Ok(Stop::Bucket(BucketStop { name, id: record.id, wanted, within }));
            }
            looked += 1;
            after = name;
        }
        if is_last {
            return Ok(Stop::End);
        }
    }
    Ok(Stop::Behind { bucket: after, looked })
}

impl BucketStop {
    /// Visits uploads, or versions if there are no uploads to visit.
    fn visit(self, view: &dyn View, rows: usize, visitor: &mut dyn Visitor) -> Result<Page, ExecuteError> {
        let Self { name, id, wanted, within } = self;
        let after = match within {
            Within::Versions { after, .. } => after,
            Within::Uploads { after, .. } if wanted.uploads => {
                let (looked, last) = uploads(view, id, after, rows, visitor)?;
                if looked > 0 {
                    let within = match last {
                        Some(last) => Within::Uploads { id, after: Some(last) },
                        None => Within::Versions { id, after: None },
                    };
                    return Ok(Page { looked, next: Some(Place { bucket: name, within }) });
                }
                None
            }
            Within::Uploads { .. } | Within::Behind => None,
        };
        let (looked, last) = match wanted.versions {
            true => versions(view, id, after, rows, visitor)?,
            false => (0, None),
        };
        let within = last.map_or(Within::Behind, |last| Within::Versions { id, after: Some(last) });
        Ok(Page { looked: looked.max(1), next: Some(Place { bucket: name, within }) })
    }
}

/// Visits uploads. Returns how many, and the last of them if there are more.
fn uploads(
    view: &dyn View,
    id: BucketId,
    after: Option<(Bytes, WriteId)>,
    rows: usize,
    visitor: &mut dyn Visitor,
) -> Result<(usize, Option<(Bytes, WriteId)>), ExecuteError> {
    let (after, after_id) = after.map_or((Bytes::new(), None), |(key, id)| (key, Some(id)));
    let query = UploadQuery { after, after_id, max: rows, ..UploadQuery::default() };
    let page = list_uploads(view, id, &query)?;
    let count = page.uploads.len();
    for (looked, upload) in (1..).zip(&page.uploads) {
        visitor.upload(upload);
        if looked < count && visitor.is_full() || looked == count && page.truncated {
            return Ok((looked, Some((upload.key.clone(), upload.id))));
        }
    }
    Ok((count, None))
}

/// Visits versions. Returns how many, and the last of them if there are more.
fn versions(
    view: &dyn View,
    id: BucketId,
    after: Option<VersionPlace>,
    rows: usize,
    visitor: &mut dyn Visitor,
) -> Result<(usize, Option<VersionPlace>), ExecuteError> {
    let (mut looked, mut last) = (0, None);
    // A version is visited once it is known what follows it.
    let mut waiting: Option<ListedVersion<VersionRecord>> = None;
    visit_versions(view, id, after.as_ref().map(|(key, order)| (&key[..], *order)), |listed| {
        if let Some(version) = waiting.take() {
            visitor.version(&version, Some(&listed));
            looked += 1;
            if looked == rows || visitor.is_full() {
                last = Some((version.key, version.order));
                return ControlFlow::Break(());
            }
        }
        waiting = Some(listed);
        ControlFlow::Continue(())
    })?;
    if let Some(version) = waiting {
        visitor.version(&version, None);
        looked += 1;
    }
    Ok((looked, last))
}

#[cfg(test)]
#[path = "walk_tests.rs"]
mod tests;

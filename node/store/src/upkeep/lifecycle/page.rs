//! Reads a page of versions or uploads, and decides which actions of lifecycle rules are due.

use mucura_metadata::imports::is_importing;
use mucura_metadata::{
    BucketDocument, BucketRecord, ExecuteError, ListedUpload, ListedVersion, VersionRecord, View,
    bucket_document, places, site, version_modified,
};
use mucura_s3_wire::config::lifecycle::{DayLength, LifecycleConfiguration, UploadFacts};
use mucura_types::{BucketId, Order, UserId};

use crate::upkeep::lifecycle::due_action::{Action, DueAction};
use crate::upkeep::lifecycle::place::{NewerVersions, Place};
use crate::upkeep::lifecycle::walk::{NEWER_MAX, Walk, WalkedKey};
use crate::work::walk::{self, VersionPlace, Visitor, Wanted, Within};

type Found<T> = Result<T, ExecuteError>;

/// By which time a page is decided, and how large it may be.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Look {
    /// The time that ages are counted to, milliseconds since 1970.
    pub(super) now_ms: u64,
    /// The length of a day in the rules.
    pub(super) day: DayLength,
    /// Versions, uploads or buckets that the page reads at most; at least 1.
    pub(super) rows: usize,
    /// Due actions that the page may hold, at least 1. The more there are, the older their decision is when
    /// the last one is carried out.
    pub(super) actions_max: usize,
}

/// What was found in one page of a pass.
pub(super) struct Page {
    /// The bucket that the page lies in, and what is due there; none if the page holds no bucket with rules.
    pub(super) section: Option<Section>,
    /// How many rows were read.
    pub(super) looked: usize,
    /// Where the next page begins; none if the pass is over.
    pub(super) next: Option<Place>,
}

/// A bucket, and the actions that are due there.
pub(super) struct Section {
    pub(super) bucket: RuledBucket,
    /// Those of one key begin with the oldest version: what is due for a version depends on the newer ones,
    /// so these must still be there when it is deleted.
    pub(super) due_actions: Vec<DueAction>,
}

/// A bucket whose rules are carried out.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct RuledBucket {
    pub(super) name: String,
    pub(super) id: BucketId,
    /// The owner of the bucket, and of the delete markers that rules make.
    pub(super) owner: UserId,
}

/// Reads the page that begins at a place, and decides by the rules as they are now. All rows come from the
/// same state of the metadata.
pub(super) fn read(view: &dyn View, place: Place, look: Look) -> Found<Page> {
    read_for(view, place, look, None)
}

/// Like [`read`]. Of the buckets that are importing, only `preview` is judged.
pub(super) fn read_for(view: &dyn View, place: Place, look: Look, preview: Option<BucketId>) -> Found<Page> {
    let mut judge = Judge {
        preview,
        look,
        newer: place.newer,
        walk: Walk::new(look, None),
        bucket: None,
        due_actions: Vec::new(),
    };
    let page = walk::page(view, place.walk, look.rows, &mut judge)?;
    let next = page.next.map(|walk| {
        let is_amid_key = matches!(walk.within, Within::Versions { after: Some(_), .. });
        let newer = judge.walk.key().filter(|_| is_amid_key).map(|walked| walked.newer);
        Place { walk, newer }
    });
    // The walk visits the newest version of a key first, but the oldest one must be deleted first.
    judge.due_actions.reverse();
    let section = judge.bucket.map(|(bucket, _)| Section { bucket, due_actions: judge.due_actions });
    Ok(Page { section, looked: page.looked, next })
}

/// Decides what is due for the versions and uploads of a page.
struct Judge {
    look: Look,
    preview: Option<BucketId>,
    /// What the last page noted of the key that it ended in.
    newer: Option<NewerVersions>,
    walk: Walk,
    bucket: Option<(RuledBucket, LifecycleConfiguration)>,
    due_actions: Vec<DueAction>,
}

impl Visitor for Judge {
    fn enter(
        &mut self,
        view: &dyn View,
        name: &str,
        bucket: &BucketRecord,
        after: Option<&VersionPlace>,
    ) -> Found<Wanted> {
        let Some(rules) = rules_of(view, name, bucket)? else { return Ok(Wanted::default()) };
        if self.preview != Some(bucket.id) && is_importing(view, bucket.id)? {
            return Ok(Wanted::default());
        }
        if let (Some((key, last)), Some(newer)) = (after, self.newer) {
            let walked = WalkedKey { key: key.clone(), last: *last, newer };
            self.walk = Walk::new(self.look, still_walked(view, bucket.id, walked, self.look)?);
        }
        // The home of a bucket that several sites have expires its versions, and the others hear of that. Uploads
        // are known at the site where they began alone.
        let is_home = match &bucket.replication {
            Some(sites) => site(view)?.is_some_and(|site| site.site == sites.home),
            None => true,
        };
        let versions = rules.concerns_versions() && is_home;
        let wanted = Wanted { uploads: rules.concerns_uploads(), versions };
        let bucket = RuledBucket { name: name.to_owned(), id: bucket.id, owner: bucket.owner };
        self.bucket = Some((bucket, rules));
        Ok(wanted)
    }

    fn upload(&mut self, upload: &ListedUpload) {
        let (Some((_, rules)), Ok(key)) = (&self.bucket, std::str::from_utf8(&upload.key)) else { return };
        let facts = UploadFacts { key, initiated_ms: upload.record.created.0 };
        if rules.aborts(&facts, self.look.now_ms, self.look.day).is_some() {
            let action = Action::Abort { upload: upload.id };
            self.due_actions.push(DueAction { key: upload.key.clone(), action, tags: Vec::new() });
        }
    }

    fn version(
        &mut self,
        version: &ListedVersion<VersionRecord>,
        next: Option<&ListedVersion<VersionRecord>>,
    ) {
        if let Some((_, rules)) = &self.bucket {
            self.due_actions.extend(self.walk.step(rules, version, next));
        }
    }

    fn is_full(&self) -> bool {
        self.due_actions.len() >= self.look.actions_max
    }
}

/// Reads the lifecycle rules of a bucket; none if it has none, or if they cannot be read.
fn rules_of(view: &dyn View, name: &str, bucket: &BucketRecord) -> Found<Option<LifecycleConfiguration>> {
    if !bucket.has(BucketDocument::Lifecycle) {
        return Ok(None);
    }
    let Some(text) = bucket_document(view, bucket.id, BucketDocument::Lifecycle)? else { return Ok(None) };
    match LifecycleConfiguration::from_stored(&text) {
        Ok(rules) => Ok(Some(rules)),
        Err(error) => {
            tracing::error!(bucket = name, %error, "the stored lifecycle rules of a bucket cannot be read");
            Ok(None)
        }
    }
}

/// Brings what is known of a half-visited key up to date, as the page before may have been read long ago.
/// Versions that were deleted since no longer count. If no visited version is left, this returns none: the
/// version that follows is the current one.
fn still_walked(view: &dyn View, id: BucketId, walked: WalkedKey, look: Look) -> Found<Option<WalkedKey>> {
    let left = |from, max| -> Found<Vec<Order>> {
        let mut left = places(view, id, &walked.key, from, max)?;
        left.retain(|order| *order >= walked.last);
        Ok(left)
    };
    // A rule can keep at most `NEWER_MAX` newer versions, so it does not matter how many more there are.
    let newer = left(None, NEWER_MAX + 1)?;
    let Some(oldest) = newer.last() else { return Ok(None) };
    // The visited versions older than `stays` were all due to be deleted, so they are no more than a page may
    // delete. If they are gone, and `stays` too, `oldest` may be newer than the true successor of the next
    // version. The metadata then refuses what is decided here, and the next pass decides anew.
    let behind = left(Some(walked.newer.stays), look.actions_max + 1)?;
    let last = *behind.last().unwrap_or(oldest);
    let Some(modified) = version_modified(view, id, &walked.key, last)? else { return Ok(None) };
    let noncurrent = walked.newer.noncurrent;
    let noncurrent = u32::try_from(newer.len() - 1).map_or(noncurrent, |count| noncurrent.min(count));
    Ok(Some(WalkedKey { last, newer: NewerVersions { modified, stays: last, noncurrent }, ..walked }))
}

#[cfg(test)]
#[path = "page_tests.rs"]
mod tests;

//! The anchor of a share, which tells the shared versions from others that have had the same path.

use mucura_types::{BucketId, Order, PlantedBug, SiteId, Timestamp, is_planted};
use serde::{Deserialize, Serialize};

use crate::merge::{Context, Dot};
use crate::record::VersionRecord;

/// Where one site has put a share, and what that site knew of the bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Anchor {
    pub bucket: BucketId,
    pub path: String,
    /// The change that wrote the anchor.
    pub dot: Dot,
    /// Covers the earlier anchors of the share that the site had.
    pub replaces: Context,
    /// The changes of the bucket that the site had applied, including `dot`.
    pub basis: Context,
    /// The oldest version among the first keys of the path. A moved share and one of an empty folder have none.
    pub birth: Option<Dot>,
    pub opening: Opening,
    pub end: Option<End>,
}

/// When a share came to its present path.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Opening {
    /// `None` for a share without an anchor, for which only the time is known.
    pub change: Option<Dot>,
    pub at: Timestamp,
    pub has_moved: bool,
}

/// Since when a share allows nothing. Its owner can resume it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct End {
    pub at: Timestamp,
    /// `None` if its folder or file was deleted.
    pub suspension: Option<Suspension>,
}

/// Why a share was suspended. Variants are only appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Suspension {
    /// Its folder or file was renamed or deleted, and the share could not follow.
    Departed,
    /// A file that nobody has put into the share has appeared under its path.
    ForeignFile,
    /// Two sites have changed its place concurrently.
    Conflict,
    /// It depends on changes that were lost with a site, or in a rollback.
    LostChanges,
    /// A rebuild has recovered a file under its path.
    Recovered,
    /// A rename at another site has taken its files out of a `Deny` statement.
    DenyLifted,
}

/// Whether the writer of a version had applied this change.
pub(super) fn has_seen((order, version): (Order, &VersionRecord), change: Dot) -> bool {
    match order.site == change.site {
        true => order.sequence >= change.sequence,
        false => version.seen.as_ref().is_some_and(|seen| seen.changes.covers(change)),
    }
}

impl Opening {
    /// Whether the share was at its path when this version was put there.
    pub(super) fn precedes(&self, version: (Order, &VersionRecord)) -> bool {
        self.change.map_or_else(|| version.1.arrived() > self.at, |change| has_seen(version, change))
    }
}

impl Anchor {
    /// Whether a version under the path was shared, or was put into the shared folder.
    pub(super) fn includes(&self, version: (Order, &VersionRecord)) -> bool {
        if is_planted(PlantedBug::ShareIncludesForeignFiles) {
            return true;
        }
        if self.opening.precedes(version) {
            return true;
        }
        let Some(birth) = self.birth else { return false };
        if is_planted(PlantedBug::ShareIgnoresBirth) {
            return self.basis.covers(Dot::of(version.0)) || is_upload(version.1);
        }
        self.basis.covers(Dot::of(version.0)) || (has_seen(version, birth) && is_upload(version.1))
    }

    /// Whether a current version belongs to the share, and has not been brought back by a site that did not know it.
    ///
    /// A site that uncovers an old version gives it a new dot. So does a change of its lock, which looks the same.
    pub(super) fn admits(&self, version: (Order, &VersionRecord), informed: &[SiteId]) -> bool {
        let is_unaware = |dot: Dot| {
            let has_opened = self.opening.change.is_some_and(|change| change.site == dot.site);
            dot != Dot::of(version.0)
                && !self.basis.covers(dot)
                && !has_opened
                && !informed.contains(&dot.site)
        };
        let mut dots = version.1.merge.iter().flat_map(|state| state.dots.iter());
        self.includes(version) && (self.opening.precedes(version) || !dots.any(|(dot, _)| is_unaware(dot)))
    }
}

/// A restored version continues a file, although its key was free.
fn is_upload(version: &VersionRecord) -> bool {
    let is_overwrite = version.seen.as_ref().is_some_and(|seen| seen.has_others);
    if is_planted(PlantedBug::ShareTakesRenameForUpload) {
        return true;
    }
    version.lineage.renamed.is_none() && (version.lineage.file.is_none() || is_overwrite)
}

//! The counter in a back end's marker, by which a stale copy of a site notices that the live site has gone on.
//!
//! Each step is stored here first, and then written to the back end. So the marker is never ahead of the site that wrote it.

use mucura_types::{BackendId, PlantedBug, is_planted};
use serde::{Deserialize, Serialize};

use super::query::backend;
use crate::decide::Decided;
use crate::hold::{self, HoldCause};
use crate::keys::{self, MARKER};
use crate::overlay::Overlay;
use crate::query::{Found, get};
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::view::View;

/// A claim skips this many steps, so that the other copy of the site cannot catch up before it has noticed.
const CLAIM_STEPS: u64 = 1000;

/// One value of the marker. Two copies of a site that reach the same counter have different random tokens.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkerStep {
    pub counter: u64,
    pub token: u64,
}

/// It is stored by the back end's name and outlives the back end, like the folder in which the marker is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct MarkerRecord {
    pub current: MarkerStep,
    previous: MarkerStep,
    /// Whether the site has seen a step of another copy. Only a claim ends this.
    pub is_overtaken: bool,
}

impl MarkerRecord {
    /// Whether this site may write and delete blobs while the back end shows this step. An older step may be a late
    /// write of its own, or come from a backup of the back end.
    pub fn accepts(&self, seen: MarkerStep) -> bool {
        if is_planted(PlantedBug::StaleMarkerAccepted) {
            return true;
        }
        let is_own = [self.current, self.previous].contains(&seen) || seen.counter < self.previous.counter;
        is_own && !self.is_overtaken
    }
}

fn key_of(name: &str) -> Vec<u8> {
    keys::key(MARKER, &[name.as_bytes()])
}

pub fn marker(view: &dyn View, backend: &str) -> Found<MarkerRecord> {
    Ok(get(view, &key_of(backend))?.unwrap_or_default())
}

fn marker_of(id: BackendId, rows: &Overlay<'_>) -> Decided<(String, MarkerRecord)> {
    let name = backend(rows, id)?.ok_or(Rejection::NoSuchBackend)?.name;
    let record = marker(rows, &name)?;
    Ok((name, record))
}

pub(crate) fn advance_marker(id: BackendId, from: MarkerStep, token: u64, rows: &Overlay<'_>) -> Decided {
    let (name, record) = marker_of(id, rows)?;
    if record.current != from || record.is_overtaken {
        return Err(Rejection::PreconditionFailed.into());
    }
    let current = MarkerStep { counter: from.counter.saturating_add(1), token };
    rows.put(key_of(&name), &MarkerRecord { current, previous: from, is_overtaken: false });
    Ok(())
}

/// Notes that another copy of the site had written the marker while this one was at the step `own`.
pub(crate) fn note_overtaken(id: BackendId, own: MarkerStep, stamps: &Stamps, rows: &Overlay<'_>) -> Decided {
    let (name, record) = marker_of(id, rows)?;
    if record.current == own && !record.is_overtaken {
        rows.put(key_of(&name), &MarkerRecord { is_overtaken: true, ..record });
        hold::start(HoldCause::StaleCopy(name), stamps, rows)?;
    }
    Ok(())
}

/// Takes a back end whose marker shows the counter `seen` away from any other copy of the site.
pub(crate) fn claim_marker(
    id: BackendId,
    (seen, token): (u64, u64),
    stamps: &Stamps,
    rows: &Overlay<'_>,
) -> Decided {
    let (name, record) = marker_of(id, rows)?;
    let current = MarkerStep { counter: seen.max(record.current.counter).saturating_add(CLAIM_STEPS), token };
    rows.put(key_of(&name), &MarkerRecord { current, previous: current, is_overtaken: false });
    Ok(hold::start(HoldCause::Claim(name), stamps, rows)?)
}

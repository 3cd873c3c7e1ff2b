//! The data fingerprint, which tells sync clients that the site may have lost changes.
//!
//! A client that sees a new fingerprint uploads the files that the site lacks, instead of deleting its own. The
//! fingerprint consists of times, because a counter would be rolled back with the site and repeat a value.

use mucura_types::Timestamp;
use serde::{Deserialize, Serialize};

use super::FORMAT_VERSION;
use crate::keys::{COMPUTERS_SINCE, STATE_LOST};
use crate::overlay::Overlay;
use crate::query::{self, Found, get};
use crate::site_clock::Stamps;
use crate::view::View;

/// When the site last learned that it may have lost changes.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct StateLost(Timestamp);

pub(crate) fn renew_fingerprint(stamps: &Stamps, rows: &Overlay<'_>) -> Found<()> {
    if rows.format_version() >= FORMAT_VERSION {
        let StateLost(last) = get(rows, STATE_LOST)?.unwrap_or_default();
        rows.put(STATE_LOST, &StateLost(stamps.timestamp().max(Timestamp(last.0.saturating_add(1)))));
    }
    Ok(())
}

/// When an existing site enabled the format version with entries for computers.
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct ComputersSince(Timestamp);

/// Runs just before format version 15 is enabled.
pub(crate) fn begin_computers(stamps: &Stamps, rows: &Overlay<'_>) {
    if rows.format_version() >= FORMAT_VERSION {
        rows.put(COMPUTERS_SINCE, &ComputersSince(stamps.timestamp()));
    }
}

/// A key that is older than this may have synchronised without leaving an entry.
pub fn computers_since(view: &dyn View) -> Found<Timestamp> {
    Ok(get::<ComputersSince>(view, COMPUTERS_SINCE)?.unwrap_or_default().0)
}

/// When the data fingerprint last changed.
pub fn last_loss(view: &dyn View) -> Found<Timestamp> {
    Ok(losses(view)?.into_iter().max().unwrap_or_default())
}

pub fn data_fingerprint(view: &dyn View) -> Found<String> {
    let [lost, rebuilt] = losses(view)?;
    Ok(format!("{:x}-{:x}", lost.0, rebuilt.0))
}

/// A rebuild counts by its own record, because it may begin from a copy of an earlier format version.
fn losses(view: &dyn View) -> Found<[Timestamp; 2]> {
    let StateLost(lost) = get(view, STATE_LOST)?.unwrap_or_default();
    let rebuilt = query::rebuild(view)?.map(|rebuild| rebuild.begun).unwrap_or_default();
    Ok([lost, rebuilt])
}

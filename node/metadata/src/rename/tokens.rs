//! Remembers the client tokens of recent renames, so that a repeated request does nothing even if both keys have changed since.

use std::ops::ControlFlow;

use mucura_types::{BucketId, Timestamp};

use crate::keys::{RENAME_TOKEN, RENAME_TOKEN_BY_TIME, key};
use crate::overlay::Overlay;
use crate::query::{Found, each};
use crate::view::View;

const TOKEN_LIFETIME_MS: u64 = 3_600_000;
/// Each new token removes up to so many expired ones.
const REMOVED_AT_ONCE: usize = 4;

/// The first half of a token identifies the client's token, and the second the request without its destination.
fn split(bucket: BucketId, token: [u8; 16], to: &[u8]) -> (Vec<u8>, Vec<u8>) {
    let (name, parameters) = token.split_at(8);
    ([&bucket.0.to_be_bytes(), name].concat(), [parameters, to].concat())
}

/// `None` if the token is new. Otherwise, whether its rename had the same parameters.
pub fn is_same_rename(view: &dyn View, bucket: BucketId, token: [u8; 16], to: &[u8]) -> Found<Option<bool>> {
    let (name, parameters) = split(bucket, token, to);
    Ok(view.get(&key(RENAME_TOKEN, &[&name]))?.map(|stored| stored == parameters))
}

pub(super) fn note(
    bucket: BucketId,
    token: [u8; 16],
    to: &[u8],
    now: Timestamp,
    rows: &Overlay<'_>,
) -> Found<()> {
    let by_time = |ms: u64, name: &[u8]| key(RENAME_TOKEN_BY_TIME, &[&ms.to_be_bytes(), name]);
    let mut expired = Vec::new();
    each(rows, (by_time(0, &[]), by_time(now.0.saturating_sub(TOKEN_LIFETIME_MS), &[])), |row, _| {
        expired.push(row.to_vec());
        Ok(if expired.len() < REMOVED_AT_ONCE { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    for row in expired {
        rows.delete(key(RENAME_TOKEN, &[row.get(9..).unwrap_or_default()]));
        rows.delete(row);
    }
    let (name, parameters) = split(bucket, token, to);
    rows.put_opaque(key(RENAME_TOKEN, &[&name]), parameters.into());
    rows.put_empty(by_time(now.0, &name));
    Ok(())
}

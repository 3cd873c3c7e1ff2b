//! Stops waiting for object data that no site can send any more.

use std::time::Duration;

use futures_util::future::BoxFuture;
use futures_util::stream::{self, StreamExt as _};
use mucura_metadata::keeping::keeping;
use mucura_metadata::{
    BucketRecord, ExecuteError, GiveUpBody, MissingBody, VersionPlace, Versioning, View, bucket_by_id,
    current_version, format_version, is_searching, last_removed, lost_sites, missing_bodies,
};
use mucura_types::SiteId;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::site::metadata::SiteMetadata;
use crate::store::Store;

/// Versions that one read of the metadata returns at most.
const PAGE: usize = 500;
/// Commands that are in progress together.
const AT_ONCE: usize = 32;
const TIMEOUT: Duration = Duration::from_secs(10);

impl Store {
    /// Gives up the versions whose data no site can send any more, and returns their number. The background job
    /// `trash` does the same from time to time.
    ///
    /// # Errors
    /// `Unavailable`, `TimedOut`.
    pub fn give_up_lost_versions(&self) -> BoxFuture<'_, Result<u64, StoreError>> {
        Box::pin(give_up_lost(self.metadata()))
    }
}

pub(super) async fn give_up_lost(metadata: &SiteMetadata) -> Result<u64, StoreError> {
    if metadata.read(is_searching).await? {
        return Ok(0);
    }
    let (own, mut after, mut count) = (metadata.site, None, 0);
    loop {
        let read = move |view: &dyn View| {
            let missing = missing_bodies(view, after, PAGE)?;
            let last = missing.last().filter(|_| missing.len() == PAGE);
            let last = last.map(|(bucket, missing)| (*bucket, missing.order));
            let mut commands = Vec::new();
            for (bucket, missing) in missing {
                let Some(record) = bucket_by_id(view, bucket)? else { continue };
                if is_due(view, own, &record, &missing)? {
                    let sites = record.replication.map(|replication| replication.sites).unwrap_or_default();
                    let asked = sites.into_iter().filter(|site| *site != own).collect();
                    let version = VersionPlace { key: missing.key, order: missing.order };
                    commands.push(GiveUpBody { bucket, version, asked });
                }
            }
            Ok((commands, last))
        };
        let (commands, last) = metadata.scan(read).await?;
        let mut results = stream::iter(commands)
            .map(|command| metadata.gateway.repeatable(command, Instant::now() + TIMEOUT))
            .buffered(AT_ONCE);
        while let Some(result) = results.next().await {
            match result {
                Ok(()) => count += 1,
                // The bucket moves, or has changed since.
                Err(StoreError::Rejected(_)) => {}
                Err(error) => return Err(error),
            }
        }
        after = last;
        if after.is_none() {
            return Ok(count);
        }
    }
}

/// Whether a version is to be given up without asking other sites. That is so if no other site has the bucket, or if all
/// were asked before this site became its home. In a bucket with a keeper, only an operator purges such versions.
fn is_due(
    view: &dyn View,
    own: SiteId,
    bucket: &BucketRecord,
    missing: &MissingBody,
) -> Result<bool, ExecuteError> {
    if !bucket.is_detached() && keeping(view, bucket.id)?.is_some() {
        return Ok(false);
    }
    let removes = format_version(view)? >= 2;
    let Some(replication) = bucket.replication.as_ref().filter(|replication| replication.has_peers()) else {
        return Ok(removes || !missing.is_given_up || has_fallback(view, own, bucket, missing)?);
    };
    let is_lost = replication.home == own
        && !replication.sites.contains(&missing.order.site)
        && lost_sites(view)?.contains_key(&missing.order.site);
    Ok(missing.is_given_up && ((removes && is_lost) || has_fallback(view, own, bucket, missing)?))
}

/// Whether this site can restore the version that the missing one has overwritten.
fn has_fallback(
    view: &dyn View,
    own: SiteId,
    bucket: &BucketRecord,
    missing: &MissingBody,
) -> Result<bool, ExecuteError> {
    let decides = bucket.replication.as_ref().is_some_and(|replication| {
        replication.home == own && !replication.sites.contains(&missing.order.site)
    });
    Ok(decides
        && bucket.versioning != Versioning::Enabled
        && current_version(view, bucket.id, &missing.key)?
            .is_some_and(|(current, _)| current == missing.order)
        && last_removed(view, bucket.id, &missing.key, None, 1)?
            .iter()
            .any(|(place, _)| place.key == missing.key))
}

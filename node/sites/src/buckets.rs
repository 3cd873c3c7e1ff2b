//! Shows how the buckets of this site are shared, and lets changes pass that were held.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::BoxFuture;
use mucura_metadata as metadata;
use mucura_metadata::{
    BucketRecord, COUNTED_CHANGES_MAX, CopyNote, Lag, MissingBytes, Rejection, ReleaseChanges, Replication,
    ReturnReport, Scope, View, WritingSites, buckets_from, copy_note, lag, missing_bytes, return_reports,
    scope,
};
use mucura_store::StoreError;
use mucura_types::{SiteId, Timestamp};

use crate::error::SitesError;
use crate::sites::Sites;

/// How long deletions of other sites pass after an operator has released them.
const RELEASED: Duration = Duration::from_secs(3600);

/// A bucket that this site shares, and how far one of the other sites is with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SharedBucket {
    pub bucket: String,
    /// The name of the site that decides over it.
    pub home: String,
    pub writes_anywhere: bool,
    /// The name of the other site.
    pub site: String,
    /// What the other site lacks of this one's changes.
    pub behind: Lag,
    /// The versions whose bytes this site lacks, whoever has them.
    pub missing: Option<MissingBytes>,
    /// Since when changes of the other site wait here, because it deletes so much that it may be a mistake.
    pub held: Option<Timestamp>,
    /// What the other site reports about its copy.
    pub note: Option<CopyNote>,
}

impl Sites {
    /// All buckets that this site shares, once for each other site.
    ///
    /// # Errors
    /// `Store`.
    pub fn buckets(&self) -> BoxFuture<'_, Result<Vec<SharedBucket>, SitesError>> {
        Box::pin(async move {
            let (own, names) = (self.inner().site, self.names().await?);
            self.scan(move |view| {
                let mut found = Vec::new();
                for (name, bucket) in buckets_from(view, "", usize::MAX)? {
                    if let Some(replication) = bucket.replication.clone().filter(Replication::has_peers) {
                        for site in replication.sites.iter().filter(|site| **site != own) {
                            found.push(status(view, (&name, &bucket), &replication, *site, &names)?);
                        }
                    }
                }
                Ok(found)
            })
            .await
        })
    }

    /// Takes over what other sites deleted in a bucket, though it is so much that it may be a mistake.
    ///
    /// # Errors
    /// `Store`: there is no such bucket.
    pub fn release<'a>(&'a self, bucket: &'a str) -> BoxFuture<'a, Result<(), SitesError>> {
        Box::pin(async move {
            let name = bucket.to_owned();
            let record = self.read(move |view| metadata::bucket(view, &name)).await?;
            let bucket = record.ok_or(StoreError::Rejected(Rejection::NoSuchBucket))?.id;
            let released_ms = u64::try_from(RELEASED.as_millis()).unwrap_or(u64::MAX);
            let until = Timestamp(self.now().0.saturating_add(released_ms));
            self.propose(ReleaseChanges { bucket, until }).await
        })
    }

    /// What was exchanged after each time in which sites could not reach each other, the oldest first.
    ///
    /// # Errors
    /// `Store`.
    pub fn reports(&self) -> BoxFuture<'_, Result<Vec<ReturnReport>, SitesError>> {
        Box::pin(async move { self.read(return_reports).await })
    }
}

fn status(
    view: &dyn View,
    (name, bucket): (&str, &BucketRecord),
    replication: &Replication,
    site: SiteId,
    names: &BTreeMap<SiteId, String>,
) -> Result<SharedBucket, metadata::ExecuteError> {
    let name_of = |site: SiteId| names.get(&site).cloned().unwrap_or_else(|| site.to_string());
    Ok(SharedBucket {
        bucket: name.to_owned(),
        home: name_of(replication.home),
        writes_anywhere: replication.writes == WritingSites::Any,
        site: name_of(site),
        behind: lag(view, bucket.id, site, COUNTED_CHANGES_MAX)?,
        missing: missing_bytes(view, bucket.id)?,
        held: scope(view, Scope::Bucket(bucket.id))?.brake.held.get(&site).copied(),
        note: copy_note(view, site, bucket.id)?,
    })
}

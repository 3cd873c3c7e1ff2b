//! Keeps old versions out of the shares that came to their path later.

use mucura_access::{Action, Reason};
use mucura_metadata::{VersionPage, VersionPlace};
use mucura_types::Order;

use crate::bucket::Bucket;
use crate::bucket::listing::text;
use crate::errors::Failure;
use crate::request::call::Call;

impl Call<'_> {
    /// The bucket with only those of the caller's shares that open all these versions of a key.
    pub(super) async fn with_shares_of(
        &self,
        bucket: &Bucket,
        key: &str,
        orders: &[Order],
    ) -> Result<Bucket, Failure> {
        let places = orders.iter().map(|&order| VersionPlace { key: key.to_owned().into(), order }).collect();
        let verdicts = self.fresh.opened_versions(bucket.record.id, places, bucket.openings.clone()).await?;
        let all = bucket.shares.iter().cloned().zip(bucket.openings.iter().copied()).enumerate();
        let (shares, openings) =
            all.filter(|(index, _)| verdicts.iter().all(|opens| opens[*index])).map(|(_, it)| it).unzip();
        Ok(Bucket { shares, openings, ..bucket.clone() })
    }

    /// Whether nothing but a share allows this listing of versions.
    pub fn lists_versions_by_share(&self, bucket: &Bucket) -> Result<bool, Failure> {
        Ok(matches!(self.decide_on_bucket(bucket, Action::ListBucketVersions)?.reason, Reason::Shared { .. }))
    }

    /// For each version, whether one of the caller's shares opens it.
    pub async fn are_shared(&self, bucket: &Bucket, places: Vec<VersionPlace>) -> Result<Vec<bool>, Failure> {
        let verdicts =
            self.fresh.opened_versions(bucket.record.id, places.clone(), bucket.openings.clone()).await?;
        let is_shared = |(place, opens): (&VersionPlace, Vec<bool>)| {
            let key = text(&place.key);
            bucket
                .shares
                .iter()
                .zip(opens)
                .any(|(share, opens)| opens && !share.is_waiting && share.covers(&key))
        };
        Ok(places.iter().zip(verdicts).map(is_shared).collect())
    }

    /// Removes the versions that no share opens from a page. It then ends at its last entry, if one is left.
    pub(crate) async fn keep_shared(&self, bucket: &Bucket, page: &mut VersionPage) -> Result<(), Failure> {
        let places = page.versions.iter().map(|it| VersionPlace { key: it.key.clone(), order: it.order });
        let mut are_shared = self.are_shared(bucket, places.collect()).await?.into_iter();
        page.versions.retain(|_| are_shared.next() == Some(true));
        let version = page.versions.last().map(|it| (it.key.clone(), Some(it.order)));
        let last = version.max(page.common_prefixes.last().map(|prefix| (prefix.clone(), None)));
        page.next = page.next.take().map(|next| last.unwrap_or(next));
        Ok(())
    }
}

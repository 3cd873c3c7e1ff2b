//! Compares what a bucket's policy says about two names, for renames that no request has authorised.

use mucura_access::policy::{Policy, for_bucket};
use mucura_metadata::merge::Dot;
use mucura_metadata::shares::{Departure, DepartureKind};
use mucura_metadata::{
    BucketDocument, ExecuteError, View, bucket_by_id, bucket_document, bucket_name, is_incomplete, site,
};
use mucura_types::BucketId;

/// A policy that this site cannot read gives the cautious result.
#[derive(Clone, Debug)]
pub struct BucketPolicy {
    bucket: String,
    parsed: Option<Policy>,
}

impl BucketPolicy {
    /// `None` if the bucket has no policy.
    pub fn of(view: &dyn View, id: BucketId) -> Result<Option<Self>, ExecuteError> {
        let Some(text) = bucket_document(view, id, BucketDocument::Policy)? else { return Ok(None) };
        Ok(Some(Self::parse(bucket_name(view, id)?.unwrap_or_default(), &text)))
    }

    pub fn parse(bucket: String, text: &[u8]) -> Self {
        let parsed = for_bucket(&String::from_utf8_lossy(text), &bucket)
            .and_then(|text| Policy::parse(&text, &bucket))
            .ok();
        Self { bucket, parsed }
    }

    pub fn treats_alike(&self, keys: [&[u8]; 2]) -> bool {
        let [one, other] = keys.map(String::from_utf8_lossy);
        self.parsed.as_ref().is_some_and(|policy| policy.treats_alike(&self.bucket, [&one, &other]))
    }

    pub fn is_lifted_by_rename(&self, names: [&[u8]; 2]) -> bool {
        let [from, to] = names.map(String::from_utf8_lossy);
        self.parsed
            .as_ref()
            .is_none_or(|policy| policy.deny_lifted_by_rename(&self.bucket, [&from, &to]).is_some())
    }
}

/// Those of another site's renames that take keys out of a `Deny`, which that site may not have known.
pub fn renames_lifting_deny(
    view: &dyn View,
    bucket: BucketId,
    departures: &[Departure],
) -> Result<Vec<Dot>, ExecuteError> {
    // Only the home site changes the policy. The first copy of a bucket brings renames that are older than it.
    let home = bucket_by_id(view, bucket)?.and_then(|it| it.replication).map(|it| it.home);
    let is_checked_here = home == site(view)?.map(|it| it.site) || !is_incomplete(view, bucket)?;
    let Some(policy) = BucketPolicy::of(view, bucket)?.filter(|_| is_checked_here) else {
        return Ok(Vec::new());
    };
    let lifts_deny = |it: &&Departure| {
        Some(it.dot.site) != home
            && matches!(&it.kind, DepartureKind::Renamed(to) if policy.is_lifted_by_rename([&it.path, to]))
    };
    Ok(departures.iter().filter(lifts_deny).map(|it| it.dot).collect())
}

//! Compares what a bucket's policy says about two names, for renames that no request has authorised.

use mucura_access::policy::{Policy, for_bucket};
use mucura_metadata::{BucketDocument, ExecuteError, View, bucket_document, bucket_name};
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
        let bucket = bucket_name(view, id)?.unwrap_or_default();
        let parsed = for_bucket(&String::from_utf8_lossy(&text), &bucket)
            .and_then(|text| Policy::parse(&text, &bucket))
            .ok();
        Ok(Some(Self { bucket, parsed }))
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

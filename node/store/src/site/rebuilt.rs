//! Tells operators how a site was rebuilt from a copy of its metadata.

use mucura_metadata::{FoundWhat, RebuildRecord, bucket_name, found_objects, rebuild};

use crate::error::StoreError;
use crate::store::Store;

/// What became of a site that was rebuilt from a copy of its metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RebuildReport {
    pub record: RebuildRecord,
    /// Objects that were not as the copy said, with their buckets; at most some hundred of them.
    pub objects: Vec<(FoundWhat, String, String)>,
}

impl Store {
    /// How the site was rebuilt last; none if it never was.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn rebuild_report(&self) -> Result<Option<RebuildReport>, StoreError> {
        let read = |view: &dyn mucura_metadata::View| {
            let Some(record) = rebuild(view)? else { return Ok(None) };
            let mut objects = Vec::new();
            for what in [FoundWhat::Lost, FoundWhat::Unknown, FoundWhat::CameBack] {
                for object in found_objects(view, what)? {
                    let bucket = bucket_name(view, object.bucket)?;
                    let bucket = bucket.unwrap_or_else(|| format!("bucket {}", object.bucket));
                    objects.push((what, bucket, String::from_utf8_lossy(&object.key).into_owned()));
                }
            }
            Ok(Some(RebuildReport { record, objects }))
        };
        self.metadata().read(read).await
    }
}

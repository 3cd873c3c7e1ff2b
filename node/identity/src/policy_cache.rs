//! Keeps parsed session policies, so that a job's requests do not parse the same policy again and again.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use mucura_access::policy::Policy;
use mucura_s3_wire::S3Error;

/// When the cache has this many policies, it starts anew.
const POLICIES_MAX: usize = 1024;

#[derive(Default)]
pub struct PolicyCache(Mutex<BTreeMap<String, Arc<Policy>>>);

impl PolicyCache {
    pub(crate) fn parse(&self, text: &str) -> Result<Arc<Policy>, S3Error> {
        let lock = || self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(policy) = lock().get(text) {
            return Ok(policy.clone());
        }
        let policy = Arc::new(Policy::parse_session(text)?);
        let mut cache = lock();
        if cache.len() >= POLICIES_MAX {
            cache.clear();
        }
        cache.insert(text.to_owned(), policy.clone());
        Ok(policy)
    }
}

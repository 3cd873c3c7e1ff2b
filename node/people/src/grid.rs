//! What a node needs to know to accept grid credentials.

use std::sync::{Arc, PoisonError, RwLock};

use mucura_grid::Trust;

#[derive(Clone, Default)]
pub struct GridConfig {
    /// The URL of the grid port; `None` if this node has none.
    pub url: Option<String>,
    /// The URLs of this site that a WLCG token may name as its audience.
    pub audiences: Vec<String>,
    /// The host names of this site that VOMS attributes may name as their target.
    pub hosts: Vec<String>,
    pub trust: SharedTrust,
}

/// The trust directory as it was last read. Clones see each replacement.
#[derive(Clone, Default)]
pub struct SharedTrust(Arc<RwLock<Arc<Trust>>>);

impl SharedTrust {
    pub fn current(&self) -> Arc<Trust> {
        self.0.read().unwrap_or_else(PoisonError::into_inner).clone()
    }

    pub fn replace(&self, trust: Trust) {
        *self.0.write().unwrap_or_else(PoisonError::into_inner) = Arc::new(trust);
    }
}

//! What the storage class of a new body means for its upload.

use mucura_metadata::placement::{ClassTarget, EXTERNAL_BYTES_MIN, STANDARD_CLASS, move_sum};
use mucura_metadata::{ExecuteError, View};

use crate::body::request_body::BodySize;
use crate::error::StoreError;
use crate::objects::Objects;
use crate::site::settings::BACKLOG_MIB;

impl Objects {
    /// Reads the class of an upload or version, unless the site stores all classes alike.
    pub(crate) async fn placed_class(
        &self,
        read: impl FnOnce(&dyn View) -> Result<Option<String>, ExecuteError> + Send + 'static,
    ) -> Result<Option<String>, StoreError> {
        let cache = self.metadata.topology.clone();
        self.metadata
            .look_up(move |view| if cache.of(view)?.classes.is_empty() { Ok(None) } else { read(view) })
            .await
    }

    /// Fails with `Busy` if the body is for a back end for which too much is waiting on the drives.
    pub(crate) async fn check_backlog(&self, class: Option<&str>, size: BodySize) -> Result<(), StoreError> {
        let topology = self.metadata.topology.last();
        let target = topology
            .classes
            .get(class.unwrap_or(STANDARD_CLASS))
            .filter(|_| size.most() >= EXTERNAL_BYTES_MIN);
        let Some(target @ ClassTarget::Backend { .. }) = target else { return Ok(()) };
        let destination = target.destination();
        let waiting = self.metadata.look_up(move |view| move_sum(view, destination)).await?.backlog_bytes;
        if waiting >> 20 < self.metadata.settings().await?.get(&BACKLOG_MIB) {
            Ok(())
        } else {
            Err(StoreError::Busy)
        }
    }
}

//! Keeps the warnings of a back end up to date, because its administrator may change its settings at any time.

use std::time::Duration;

use mucura_backends::BackendError;
use mucura_types::Endpoint;
use tokio::time::Instant;

use crate::backends::Backends;
use crate::backends::handle::BackendHandle;
use crate::backends::location::BackendWarnings;
use crate::error::StoreError;
use crate::work::WorkRun;

const CHECK_INTERVAL: Duration = Duration::from_secs(600);
/// While a warning is shown or the last check has failed, an operator is waiting for the next result.
const RECHECK_INTERVAL: Duration = Duration::from_secs(30);

#[derive(Default)]
pub(super) struct Inspection {
    /// What the metadata has; `None` until it was read.
    noted: Option<BackendWarnings>,
    /// The location that was checked last, and when it is due again.
    checked: Option<(Endpoint, Instant)>,
}

impl Inspection {
    pub(super) async fn update(
        &mut self,
        backends: &Backends,
        backend: &BackendHandle,
        run: &WorkRun,
    ) -> Result<(), StoreError> {
        let (metadata, name) = (&backends.metadata, BackendWarnings::note_name(backend.id));
        let noted: BackendWarnings = match self.noted.take() {
            Some(noted) => noted,
            None => metadata.noted_or_anew(&name).await?.unwrap_or_default(),
        };
        let (endpoint, mut unsuitable) = (&backend.record.endpoint, noted.unsuitable.clone());
        let mut checked = self.checked.take().filter(|(last, due)| last == endpoint && Instant::now() < *due);
        if checked.is_none() {
            let result = backends.check_location(backend).await;
            let interval = if result.is_ok() { CHECK_INTERVAL } else { RECHECK_INTERVAL };
            checked = Some((endpoint.clone(), Instant::now() + interval));
            match result {
                Ok(()) => unsuitable = None,
                Err(BackendError::Unsuitable { reason }) => unsuitable = Some(reason),
                Err(error) if backend.check_mounted().await.is_ok() => {
                    run.note_failure(backend.error(format_args!("its settings cannot be checked: {error}")));
                }
                // The probe reports an outage. The last result stands meanwhile.
                Err(_) => {}
            }
        }
        let warnings = BackendWarnings::new(unsuitable, backend.write_failure());
        if warnings != noted {
            metadata.note(&name, &warnings).await?;
        }
        (self.noted, self.checked) = (Some(warnings), checked);
        Ok(())
    }
}

//! Reports the multipart uploads that were open in the metadata copy from which a site was rebuilt.
//!
//! A client may have completed such an upload before the metadata was lost. If the copy has all its parts, nothing on the
//! drives shows that.

use mucura_metadata::search::{Fate, Finding};
use mucura_metadata::{ListedUpload, NoteFindings, RebuildRecord, View, list_parts, uploads_of_site};
use mucura_types::BucketId;
use tokio::time::Instant;

use crate::body::note::{BodyNote, BodyOf};
use crate::chunk_io::write::Label;
use crate::error::StoreError;
use crate::upkeep::find_shards::{PROPOSE_TIMEOUT, ShardFinder};
use crate::upkeep::recover_body::was_sent_again;

/// The most uploads that one command reports.
const PAGE: usize = 100;

pub(super) type OpenUpload = (BucketId, ListedUpload);

/// The label that a part would have if it had been sent when the upload began.
fn label_of((bucket, upload): &OpenUpload) -> Label {
    let of = BodyOf::Part { upload: upload.id, number: 1 };
    let note = BodyNote { begun: upload.record.created, size: None, salt: None, of, after: None };
    let key = String::from_utf8_lossy(&upload.key).into_owned();
    Label { bucket: *bucket, owner: upload.record.owner, key, note, class: None }
}

impl ShardFinder {
    /// Reports one page of uploads. Returns the upload after which the next page begins, if there is one.
    pub(super) async fn report_open_uploads(
        &self,
        after: Option<OpenUpload>,
        state: &RebuildRecord,
    ) -> Result<Option<OpenUpload>, StoreError> {
        let (own, first_new) = (self.metadata.site, state.sessions_from);
        let read = move |view: &dyn View| {
            let (page, mut findings) = (uploads_of_site(view, after.as_ref(), PAGE)?, Vec::new());
            for open @ (bucket, ListedUpload { key, id, record }) in &page {
                if id.session < first_new
                    && !list_parts(view, *id, 0, 1)?.parts.is_empty()
                    && !was_sent_again(view, own, &label_of(open))?
                {
                    let (fate, key, written) = (Fate::Part, key.clone(), Some(record.created));
                    findings.push(Finding { fate, bucket: *bucket, key, write: *id, size: None, written });
                }
            }
            Ok((findings, page.into_iter().nth(PAGE - 1)))
        };
        let (findings, next) = self.metadata.scan(read).await?;
        if !findings.is_empty() {
            self.metadata
                .gateway
                .repeatable(NoteFindings { findings }, Instant::now() + PROPOSE_TIMEOUT)
                .await?;
        }
        Ok(next)
    }
}

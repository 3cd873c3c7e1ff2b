//! Handles the multipart uploads that were open in the metadata copy from which a site was rebuilt.
//!
//! A client may have completed such an upload before the metadata was lost. If the copy has all its parts, nothing on the
//! drives shows that.

use futures_util::future::try_join_all;
use mucura_metadata::imports::is_importing;
use mucura_metadata::search::{Fate, Finding, FoundUpload, UploadEnd};
use mucura_metadata::{
    ListedUpload, NoteFindings, NoteFoundUpload, RebuildRecord, UploadRecord, View, list_parts,
    uploads_of_site,
};
use mucura_types::BucketId;
use tokio::time::Instant;

use crate::body::note::{BodyNote, BodyOf};
use crate::chunk_io::write::Label;
use crate::error::StoreError;
use crate::objects::sync::take_total_length;
use crate::upkeep::find_shards::{PROPOSE_TIMEOUT, ShardFinder};
use crate::upkeep::recover_body::{needs_customer_key, was_sent_again};

/// The most uploads that one command reports.
const PAGE: usize = 100;

pub(super) type OpenUpload = (BucketId, ListedUpload);

/// The label that a part would have if it had been sent when the upload began.
fn label_of((bucket, upload): &OpenUpload) -> Label {
    let of = BodyOf::Part { upload: upload.id, number: 1 };
    let note = BodyNote::new(upload.record.created, None, of);
    let key = String::from_utf8_lossy(&upload.key).into_owned();
    Label { bucket: *bucket, owner: upload.record.owner, key, note, class: None }
}

impl ShardFinder {
    /// Makes all open uploads candidates for assembly, so that found parts join those in the metadata copy.
    pub(super) async fn note_open_uploads(&self, state: &RebuildRecord) -> Result<(), StoreError> {
        let (first_new, mut after) = (state.sessions_from, None);
        loop {
            let read = move |view: &dyn View| {
                let (page, mut commands) = (uploads_of_site(view, after.as_ref(), PAGE)?, Vec::new());
                for (bucket, ListedUpload { key, id, record }) in page.iter().cloned() {
                    if id.session < first_new
                        && !is_importing(view, bucket)?
                        && !needs_customer_key(&record.attributes)
                    {
                        let UploadRecord { owner, mut attributes, created: written, .. } = record;
                        let end =
                            take_total_length(&mut attributes).map_or(UploadEnd::Unknown, UploadEnd::Total);
                        let (key, open_at) =
                            (String::from_utf8_lossy(&key).into_owned(), Some((bucket, key)));
                        let upload = FoundUpload {
                            bucket,
                            key,
                            owner,
                            attributes,
                            end,
                            written,
                            open_at,
                            ..FoundUpload::default()
                        };
                        commands.push(NoteFoundUpload { id, upload, part: None });
                    }
                }
                Ok((commands, page.into_iter().nth(PAGE - 1)))
            };
            let (commands, next) = self.metadata.scan(read).await?;
            let deadline = Instant::now() + PROPOSE_TIMEOUT;
            try_join_all(
                commands.into_iter().map(|command| self.metadata.gateway.repeatable(command, deadline)),
            )
            .await?;
            after = next;
            if after.is_none() {
                return Ok(());
            }
        }
    }

    /// Reports one page of the uploads that stay open. Returns the upload after which the next page begins, if there is one.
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

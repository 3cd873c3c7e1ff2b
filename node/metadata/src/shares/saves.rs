//! Returns the shares of a file to its name when an editor saves it.
//!
//! An editor renames the file to a backup or deletes it, and its shares follow or end as usual. It then renames a new
//! file to the name, or uploads one and deletes the backup. Some keep a backup named `NAME~`, so their upload is the
//! last step. A sync client ignores such a backup, and may send a deletion and then an upload.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use mucura_types::{BucketId, Timestamp};
use serde::{Deserialize, Serialize};

use super::keys;
use super::moves::FileDeparture;
use super::set::{Position, ShareSet, Tracked};
use crate::command::{ClientId, CompleteSave, Execution, Links};
use crate::keys::{AWAITED_UPLOAD, all};
use crate::overlay::Overlay;
use crate::query::{self, Found, each};
use crate::record::OriginKind;
use crate::view::View;

/// The steps by which an editor saves a file follow each other within this time.
const SAVE_MS: u64 = 120_000;

/// A save that an editor may have begun.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Save {
    pub(super) client: ClientId,
    pub(super) at: Timestamp,
    /// Where the share was before.
    pub(super) position: Position,
}

pub(super) fn is_kept_backup(backup: &[u8], file: &[u8]) -> bool {
    backup.strip_suffix(b"~") == Some(file)
}

/// Whether an upload of this client to this key may complete a save. If not, this reads no record.
pub fn awaits_upload(view: &dyn View, bucket: BucketId, client: ClientId, key: &[u8]) -> Found<bool> {
    let mut is_awaited = false;
    each(view, all(&keys::awaited_upload(bucket, client, key)), |_, _| {
        is_awaited = true;
        Ok(ControlFlow::Break(()))
    })?;
    Ok(is_awaited)
}

pub(crate) fn complete_save(upload: &CompleteSave, cx: &mut Execution<'_>) -> Found<()> {
    let (is_synced, stamps, rows) = (cx.origin.kind == OriginKind::Desktop, &mut *cx.stamps, cx.rows);
    let Some(bucket) = query::bucket_by_id(rows, upload.bucket)? else { return Ok(()) };
    let (mut shares, now) = (ShareSet::load(&bucket, rows)?, stamps.timestamp());
    let is_current = query::current_version(rows, bucket.id, &upload.key)?
        .is_some_and(|(order, _)| order == upload.version);
    for share in &mut shares.shares {
        let is_completed = |save: &&Save| {
            is_current && save.client == upload.client && save.position.path.as_bytes() == upload.key
        };
        let save = share.save_with_kept_backup(now).or(share.save_by_deletion(now).filter(|_| is_synced));
        if let Some(save) = save.filter(is_completed) {
            share.put_at(save.position.clone(), stamps, rows)?;
        }
    }
    shares.index_saves(now, rows)
}

impl ShareSet<'_> {
    /// Records the uploads that would complete a save, and removes the records of saves that are over.
    pub(super) fn index_saves(&self, now: Timestamp, rows: &Overlay<'_>) -> Found<()> {
        let saves = self
            .shares
            .iter()
            .filter_map(|share| share.save_with_kept_backup(now).or(share.save_by_deletion(now)));
        let mut missing =
            BTreeSet::from_iter(saves.map(|save| {
                keys::awaited_upload(self.bucket.id, save.client, save.position.path.as_bytes())
            }));
        let mut outdated = Vec::new();
        each(rows, all(&keys::of_bucket(AWAITED_UPLOAD, self.bucket.id)), |key, _| {
            outdated.extend((!missing.remove(key)).then(|| key.to_vec()));
            Ok(ControlFlow::Continue(()))
        })?;
        outdated.into_iter().for_each(|key| rows.delete(key));
        missing.into_iter().for_each(|key| rows.put_empty(key));
        Ok(())
    }
}

impl Tracked<'_> {
    pub(super) fn save(&self) -> Option<&Save> {
        self.current_check()?.save.as_ref()
    }

    fn open_save(&self, now: Timestamp) -> Option<&Save> {
        self.save().filter(|save| now.since_ms(save.at) <= SAVE_MS)
    }

    fn save_with_kept_backup(&self, now: Timestamp) -> Option<&Save> {
        self.open_save(now)
            .filter(|save| is_kept_backup(self.place.path.as_bytes(), save.position.path.as_bytes()))
    }

    pub(super) fn save_by_deletion(&self, now: Timestamp) -> Option<&Save> {
        let was_deleted = self.place.end.is_some_and(|end| end.suspension.is_none());
        self.open_save(now).filter(|save| was_deleted && self.place.path == save.position.path)
    }

    /// The share's earlier position, if this step ends a save: the new file gets the name, or the backup is deleted.
    pub(super) fn completed_save(
        &self,
        file: &FileDeparture<'_>,
        is_of_file: bool,
        now: Timestamp,
        rows: &Overlay<'_>,
    ) -> Found<Option<Position>> {
        let save = self.open_save(now).filter(|save| file.links == Links::ByClient(save.client));
        let Some(Save { position, .. }) = save else { return Ok(None) };
        let path = position.path.as_bytes();
        if !file.to.map_or(is_of_file, |to| to == path) {
            return Ok(None);
        }
        let saved = query::current_version(rows, self.bucket.id, path)?;
        Ok(saved.filter(|(_, it)| now.since_ms(it.summary.modified) <= SAVE_MS).map(|_| position.clone()))
    }
}

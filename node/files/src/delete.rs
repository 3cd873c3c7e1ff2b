//! Deletes folders, and ends the shares of what is gone.

use bytes::Bytes;
use mucura_access::Intent;
use mucura_metadata::{ClientId, ListQuery, ListedObject, VersionRecord};
use mucura_s3::front_end::{Call, Failure, Step, has_customer_key, text};
use mucura_s3_wire::request::OperationName;
use mucura_types::Timestamp;

use crate::files::Files;
use crate::path::Path;
use crate::tree::{PAGE_OBJECTS, authorise_all, perform_all, too_many_objects};

/// How a folder is deleted.
#[derive(Clone, Copy)]
pub struct TreeDeletion {
    /// A larger folder is refused.
    pub objects_max: usize,
    /// Whether the objects stay that [`is_spared`] names.
    pub spares_unseen: bool,
}

/// Whether the object only stands for a folder.
pub fn is_marker(object: &ListedObject<VersionRecord>) -> bool {
    object.key.ends_with(b"/") && object.summary.summary.size == 0
}

/// Whether the deletion of a folder leaves this object, because no listing shows it or the computer has not got it yet.
pub fn is_spared(folder: &Path, object: &ListedObject<VersionRecord>) -> bool {
    let (ListedObject { key, order, summary: version }, parent) = (object, folder.name().rfind('/'));
    let is_unknown = |time: Timestamp| {
        // A rename above the folder brings no new file into it.
        let tail = key.get(parent.unwrap_or(0)..).unwrap_or_default();
        let former = version.former_key_at(Timestamp(time.0.saturating_add(1)));
        version.arrived().max(order.time.timestamp()) > time
            && !former.is_some_and(|it| it.key.ends_with(tail))
    };
    !is_marker(object) && (has_customer_key(version) || folder.known_through.is_some_and(is_unknown))
}

impl Files {
    /// Deletes a folder page by page, after a first pass has checked all permissions.
    pub async fn delete_tree(&self, call: &Call<'_>, path: &Path, how: TreeDeletion) -> Result<(), Failure> {
        let (prefix, max) = (path.prefix(), how.objects_max);
        let listing = Step::listing(call, &path.bucket, &prefix, true)?.intending(Intent::Stat);
        let bucket = listing.authorise().await?.2.bucket()?;
        let step = |key: &str| Step::new(call, OperationName::DeleteObject, &path.bucket, key);
        if path.listed.is_some() {
            step(&prefix).authorise().await?;
        }
        let _turn = self.tree_permit(call).await?;
        for is_checked in [false, true] {
            let (mut next, mut count) = (Some(Bytes::new()), 0);
            while let Some(after) = next.take() {
                let query = ListQuery {
                    prefix: prefix.clone().into(),
                    after,
                    max: PAGE_OBJECTS,
                    ..ListQuery::default()
                };
                let page = bucket.files(&call.fresh, query).await?;
                count += page.objects.len();
                if page.truncated && count >= max {
                    return Err(too_many_objects(max));
                }
                let deleted =
                    page.objects.iter().filter(|object| !(how.spares_unseen && is_spared(path, object)));
                let steps: Vec<Step<'_>> = deleted.map(|object| step(&text(&object.key))).collect();
                if is_checked {
                    perform_all(&steps).await?
                } else {
                    authorise_all(&steps).await?
                }
                next = page.truncated.then_some(page.last);
            }
        }
        vacate(call, &path.bucket, &prefix, None).await
    }
}

/// Ends the shares and links of a file or folder that the caller has deleted or moved to another bucket. It does nothing
/// for a caller who may delete only parts of the folder, and for its recipient.
pub async fn vacate(
    call: &Call<'_>,
    bucket: &str,
    path: &str,
    editor: Option<ClientId>,
) -> Result<(), Failure> {
    let step = Step::new(call, OperationName::DeleteObject, bucket, path).intending(Intent::Vacate);
    let key = match step.authorise().await {
        Err(failure) if failure.is_denial() => return Ok(()),
        granted => granted?.2.key()?,
    };
    Ok(call.store().vacate(&key.bucket.record, path, None, editor, call.deadline()).await?)
}

//! Decides what the deletion of a folder spares, and ends the shares of what is gone.

use mucura_access::Intent;
use mucura_metadata::{ClientId, ListedObject, VersionRecord};
use mucura_s3::front_end::{Call, Failure, Step, has_customer_key};
use mucura_s3_wire::request::OperationName;
use mucura_types::{Order, Timestamp};

use crate::path::Path;

/// Whether the object only stands for a folder.
pub fn is_marker(object: &ListedObject<VersionRecord>) -> bool {
    object.key.ends_with(b"/") && object.summary.summary.size == 0
}

/// Whether the deletion of a folder leaves this object, because no listing shows it or the computer has not got it yet.
pub fn is_spared(folder: &Path, object: &ListedObject<VersionRecord>) -> bool {
    is_unseen((&folder.key, folder.known_through), &object.key, (object.order, &object.summary))
}

pub(crate) fn is_unseen(
    (folder, known_through): (&str, Option<Timestamp>),
    key: &[u8],
    (order, version): (Order, &VersionRecord),
) -> bool {
    let (parent, is_marker) =
        (folder.trim_end_matches('/').rfind('/'), key.ends_with(b"/") && version.summary.size == 0);
    let is_unknown = |time: Timestamp| {
        // A rename above the folder brings no new file into it.
        let tail = key.get(parent.unwrap_or(0)..).unwrap_or_default();
        let former = version.former_key_at(Timestamp(time.0.saturating_add(1)));
        version.arrived().max(order.time.timestamp()) > time
            && !former.is_some_and(|it| it.key.ends_with(tail))
    };
    !is_marker && (has_customer_key(version) || known_through.is_some_and(is_unknown))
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

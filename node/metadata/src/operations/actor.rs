//! Records who has put a version into the trash, and which operation has made a version or a delete marker.

use mucura_types::{BucketId, SiteId, UserId};
use serde::{Deserialize, Serialize};

use super::FORMAT_VERSION;
use super::decide::check_running;
use super::record::OperationId;
use crate::decide::Decided;
use crate::keys::{self, REMOVER};
use crate::overlay::Overlay;
use crate::query::{Found, get};
use crate::record::{Attributes, BucketRecord, Origin, TrashPlace, VersionRecord};
use crate::view::View;

/// The name among the stored headers. It is not a valid header name, so no release sends it and no client can set it.
/// Every release leaves names with `x-amz-` out of a copy.
const OPERATION_HEADER: &str = "x-amz-:op";

/// Who has removed a version. Nothing is stored for plain requests of the bucket's owner, for lifecycle rules, and for
/// changes from other sites.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remover {
    pub user: UserId,
    pub operation: Option<OperationId>,
}

impl Remover {
    /// The sender of a command. It fails for a command of an operation that is not running.
    pub(crate) fn of(origin: &Origin, rows: &Overlay<'_>) -> Decided<Option<Self>> {
        let operation = origin.kind.operation();
        operation.map(|id| check_running(id, rows)).transpose()?;
        Ok(origin
            .user
            .filter(|_| rows.format_version() >= FORMAT_VERSION)
            .map(|user| Self { user, operation }))
    }
}

/// The key of the version's record in the trash, in another table.
fn row(bucket: BucketId, place: &TrashPlace) -> Vec<u8> {
    keys::key(REMOVER, &[keys::trash(bucket, place).get(1..).unwrap_or_default()])
}

pub(crate) fn removers_prefix(bucket: BucketId) -> Vec<u8> {
    keys::key(REMOVER, &[&bucket.0.to_be_bytes()])
}

pub fn remover(view: &dyn View, bucket: BucketId, place: &TrashPlace) -> Found<Option<Remover>> {
    get(view, &row(bucket, place))
}

pub(crate) fn note_remover(
    bucket: &BucketRecord,
    place: &TrashPlace,
    remover: Option<Remover>,
    rows: &Overlay<'_>,
) {
    if let Some(remover) = remover.filter(|it| it.user != bucket.owner || it.operation.is_some()) {
        rows.put(row(bucket.id, place), &remover);
    }
}

pub(crate) fn forget_remover(bucket: BucketId, place: &TrashPlace, rows: &Overlay<'_>) -> Found<()> {
    let row = row(bucket, place);
    if rows.format_version() >= FORMAT_VERSION && rows.get(&row)?.is_some() {
        rows.delete(row);
    }
    Ok(())
}

/// Versions are replicated, so the value names the site too.
fn header_value(site: SiteId, id: OperationId) -> String {
    format!("{:x}-{id}", site.0)
}

/// Notes the operation that makes a new version, unless the client's own headers leave no space.
pub fn mark(attributes: &mut Attributes, site: SiteId, id: OperationId) {
    attributes.headers.push((OPERATION_HEADER.to_owned(), header_value(site, id)));
    if !attributes.has_fitting_headers() {
        attributes.headers.pop();
    }
}

/// Whether any operation, of any site, has made the version.
pub fn is_marked(version: &VersionRecord) -> bool {
    version.attributes.headers.iter().any(|(name, _)| name == OPERATION_HEADER)
}

pub fn is_made_by(version: &VersionRecord, site: SiteId, id: OperationId) -> bool {
    let header = version.attributes.headers.iter().find(|(name, _)| name == OPERATION_HEADER);
    header.is_some_and(|(_, value)| *value == header_value(site, id))
}

//! Records who has written a version that belongs to somebody else, as in a shared folder or the bucket of a group.

use mucura_metadata::{Attributes, VersionRecord};
use mucura_types::UserId;

/// The name among the stored headers. It is not a valid header name, so no release sends it and no client can set it.
/// Every release leaves names with `x-amz-` out of a copy.
const NAME: &str = "x-amz-:by";

/// Notes the writer, unless that is the owner or the client's own headers leave no space.
pub(crate) fn note(attributes: &mut Attributes, writer: UserId, owner: UserId) {
    attributes.headers.retain(|(name, _)| name != NAME);
    if writer != owner {
        attributes.headers.push((NAME.to_owned(), format!("{:x}", writer.0)));
        if !attributes.has_fitting_headers() {
            attributes.headers.pop();
        }
    }
}

/// The user who has written a version, or else its owner.
pub fn of(version: &VersionRecord) -> UserId {
    let noted = version.attributes.headers.iter().find(|(name, _)| name == NAME);
    noted.and_then(|(_, id)| u64::from_str_radix(id, 16).ok()).map_or(version.summary.owner, UserId)
}

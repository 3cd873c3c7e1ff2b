//! Sorts actions into reading, writing and managing, for the roles in a group and the scopes of keys.

use mucura_types::GroupRole;

use crate::policy::Action;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Use {
    /// Clients ask this about a bucket before they read or write.
    Locate,
    Read,
    Write,
    /// Changes or reads settings and permissions, or removes a protection.
    Manage,
}

pub(crate) fn use_of(action: Action) -> Use {
    match action {
        Action::GetBucketLocation | Action::GetBucketVersioning => Use::Locate,
        Action::ListBucket
        | Action::ListBucketVersions
        | Action::ListBucketMultipartUploads
        | Action::GetObject
        | Action::GetObjectVersion
        | Action::GetObjectAttributes
        | Action::GetObjectVersionAttributes
        | Action::GetObjectTagging
        | Action::GetObjectVersionTagging
        | Action::GetObjectAcl
        | Action::GetObjectVersionAcl
        | Action::GetObjectRetention
        | Action::GetObjectLegalHold
        | Action::GetObjectTorrent
        | Action::GetObjectVersionTorrent
        | Action::ListTrash => Use::Read,
        Action::PutObject
        | Action::DeleteObject
        | Action::DeleteObjectVersion
        | Action::PutObjectTagging
        | Action::PutObjectVersionTagging
        | Action::DeleteObjectTagging
        | Action::DeleteObjectVersionTagging
        | Action::AbortMultipartUpload
        | Action::ListMultipartUploadParts
        | Action::RestoreFromTrash => Use::Write,
        _ => Use::Manage,
    }
}

/// The lowest role with which a member may do this in a bucket of the group.
pub(crate) fn role_for(action: Action) -> GroupRole {
    match use_of(action) {
        _ if action == Action::ListTrash => GroupRole::Writer,
        Use::Locate | Use::Read => GroupRole::Reader,
        Use::Write => GroupRole::Writer,
        Use::Manage => GroupRole::Manager,
    }
}

/// The plain action whose `Deny` also stops this one, for those whom only a role or a share allows it. The owner has
/// never granted them the actions on versions by name.
pub(crate) fn plain_action(action: Action) -> Option<Action> {
    Some(match action {
        Action::ListBucketVersions | Action::ListBucketMultipartUploads => Action::ListBucket,
        Action::GetObjectVersion => Action::GetObject,
        Action::GetObjectVersionAcl => Action::GetObjectAcl,
        Action::GetObjectVersionAttributes => Action::GetObjectAttributes,
        Action::GetObjectVersionTagging => Action::GetObjectTagging,
        Action::GetObjectVersionTorrent => Action::GetObjectTorrent,
        Action::DeleteObjectVersion => Action::DeleteObject,
        Action::PutObjectVersionTagging => Action::PutObjectTagging,
        Action::DeleteObjectVersionTagging => Action::DeleteObjectTagging,
        _ => return None,
    })
}

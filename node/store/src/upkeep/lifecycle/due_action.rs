//! What a lifecycle rule has found due for a version or an upload, and the command that does it.

use bytes::Bytes;
use mucura_metadata::hold::Hold;
use mucura_metadata::{
    AbortUpload, ChangeVersion, Command, DeleteCondition, DeleteObject, Noncurrent, VersionChange, VersionId,
};
use mucura_types::{BucketId, Order, UserId, WriteId};

/// An action that a lifecycle rule has found due for a version or an upload.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct DueAction {
    pub(super) key: Bytes,
    pub(super) action: Action,
    /// The tags that the rule asks for. The action is refused if the version has lost them.
    pub(super) tags: Vec<(String, String)>,
}

/// The kinds of actions, and what each is done to. The metadata refuses an action if its object is not as it
/// was.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Action {
    /// Delete the object whose current version this is.
    Expire { at: Order },
    /// Delete this noncurrent version.
    ExpireVersion { id: VersionId, is: Noncurrent },
    /// Delete this delete marker, which is the only version left of its key.
    RemoveMarker { id: VersionId, at: Order },
    /// Change the storage class of this version; none is `STANDARD`.
    Transition { id: VersionId, at: Order, from: Option<String>, to: Option<String> },
    /// Abort this multipart upload.
    Abort { upload: WriteId },
}

impl Action {
    /// Returns the name of the action in metrics.
    pub(super) fn name(&self) -> &'static str {
        match self {
            Self::Expire { .. } => "expire_object",
            Self::ExpireVersion { .. } => "expire_version",
            Self::RemoveMarker { .. } => "remove_marker",
            Self::Transition { .. } => "transition",
            Self::Abort { .. } => "abort_upload",
        }
    }
}

impl DueAction {
    /// Whether the action would delete something that a hold keeps.
    pub(super) fn is_held_by(&self, hold: &Hold) -> bool {
        match &self.action {
            Action::Expire { at } | Action::RemoveMarker { at, .. } => hold.covers_version(*at),
            Action::ExpireVersion { is, .. } => hold.covers_version(is.at),
            Action::Abort { upload } => hold.covers_write(*upload),
            Action::Transition { .. } => false,
        }
    }

    pub(super) fn is_abortion(&self) -> bool {
        matches!(self.action, Action::Abort { .. })
    }

    /// Returns the command that carries the action out. If that makes a delete marker, the marker belongs to
    /// `owner`, the bucket's owner.
    pub(super) fn command(&self, bucket: BucketId, owner: UserId) -> Command {
        let key = self.key.clone();
        let tags = self.tags.clone();
        let delete = |version, condition: DeleteCondition| {
            let key = self.key.clone();
            let condition = DeleteCondition { tags: self.tags.clone(), ..condition };
            Command::from(DeleteObject { bucket, key, version, by: owner, bypass: false, condition })
        };
        match &self.action {
            Action::Expire { at } => {
                delete(None, DeleteCondition { current: Some(*at), ..DeleteCondition::default() })
            }
            Action::ExpireVersion { id, is } => {
                delete(Some(*id), DeleteCondition { noncurrent: Some(*is), ..DeleteCondition::default() })
            }
            Action::RemoveMarker { id, at } => {
                let current = Some(*at);
                delete(Some(*id), DeleteCondition { current, alone: true, ..DeleteCondition::default() })
            }
            Action::Transition { id, at, from, to } => {
                let change = VersionChange::StorageClass { from: from.clone(), tags, to: to.clone() };
                Command::from(ChangeVersion { bucket, key, version: Some(*id), at: Some(*at), change })
            }
            Action::Abort { upload } => Command::from(AbortUpload { bucket, key, upload: *upload }),
        }
    }
}

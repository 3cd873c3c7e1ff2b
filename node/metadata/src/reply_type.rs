//! The types that commands return, and their wire form, [`Reply`].

use mucura_types::{BucketId, DriveId, NodeId, Order, SessionId, TableId, Timestamp, UserId};

use crate::record::{Checksum, ETag, VersionId};
use crate::reply::Reply;

/// What an accepted command returns.
pub trait ReplyType: Sized + Send + 'static {
    fn into_wire(self) -> Reply;

    /// # Errors
    /// The reply is of another type.
    fn from_wire(reply: Reply) -> Result<Self, UnexpectedReply>;
}

/// A reply does not have the type that its command declares. This is a bug of the node that sent it.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the reply {0:?} does not have the type that its command declares")]
pub struct UnexpectedReply(Reply);

/// A version that was stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct StoredVersion {
    pub order: Order,
    pub modified: Timestamp,
    /// Whether clients know the version as `null`.
    pub null: bool,
}

/// The outcome of a deletion.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Deleted {
    /// Whether there was something to delete.
    pub existed: bool,
    /// The version that was deleted, or the delete marker that was created; `None` in a bucket that never had
    /// versioning.
    pub version: Option<VersionId>,
    /// Whether `version` is a delete marker.
    pub marker: bool,
}

/// The version that a multipart upload became.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CompletedUpload {
    pub order: Order,
    pub modified: Timestamp,
    /// Whether clients know the version as `null`.
    pub null: bool,
    pub etag: ETag,
    pub checksum: Option<Checksum>,
}

/// Whether a command that works in steps has finished.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Completion {
    Done,
    /// The same command must be sent again for the rest.
    More,
}

/// How far the rename of a folder has come.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct RenamedPage {
    pub is_complete: bool,
    /// How many keys have stayed under the old name so far.
    pub left: u64,
}

/// Any reply, for a caller that does not need its content.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Accepted;

impl ReplyType for Accepted {
    fn into_wire(self) -> Reply {
        Reply::Done
    }

    fn from_wire(_: Reply) -> Result<Self, UnexpectedReply> {
        Ok(Self)
    }
}

/// Implements [`ReplyType`] from pairs of a value and its wire form. Each side serves as both a pattern and
/// an expression, so the two directions cannot disagree.
macro_rules! wire_forms {
    ($($type:ty { $([$($value:tt)+] = [$($wire:tt)+]),+ $(,)? })+) => {$(
        impl ReplyType for $type {
            fn into_wire(self) -> Reply {
                match self {
                    $($($value)+ => $($wire)+,)+
                }
            }

            fn from_wire(reply: Reply) -> Result<Self, UnexpectedReply> {
                match reply {
                    $($($wire)+ => Ok($($value)+),)+
                    other => Err(UnexpectedReply(other)),
                }
            }
        }
    )+};
}

wire_forms! {
    () { [()] = [Reply::Done] }
    NodeId { [id] = [Reply::Node(id)] }
    DriveId { [id] = [Reply::Drive(id)] }
    TableId { [id] = [Reply::Table(id)] }
    SessionId { [id] = [Reply::Session(id)] }
    UserId { [id] = [Reply::User(id)] }
    BucketId { [id] = [Reply::Bucket(id)] }
    VersionId { [version] = [Reply::Changed { version }] }
    StoredVersion { [Self { order, modified, null }] = [Reply::Stored { order, modified, null }] }
    Deleted { [Self { existed, version, marker }] = [Reply::Deleted { existed, version, marker }] }
    CompletedUpload {
        [Self { order, modified, null, etag, checksum }] =
            [Reply::Completed { order, modified, null, etag, checksum }]
    }
    RenamedPage { [Self { is_complete, left }] = [Reply::Renamed { is_complete, left }] }
    Completion { [Self::Done] = [Reply::Done], [Self::More] = [Reply::More] }
}

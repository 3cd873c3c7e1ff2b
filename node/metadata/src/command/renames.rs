//! Commands that rename files and folders, and that keep the records of folders.

use bytes::Bytes;
use mucura_types::{BucketId, Order, Timestamp, UserId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use super::{PutObject, WriteCondition};
use crate::decide::{object, trash};
use crate::merge::Dot;
use crate::record::{Attributes, TrashPlace, VersionPlace};
use crate::rename::{FolderRename, Position};
use crate::reply_type::{Completion, RenamedPage, StoredVersion};
use crate::{folders, rename};

commands! {
    pub enum RenameCommand {
        RenameVersion {
            number: 114, since: 11, reply: StoredVersion,
            content_since: |c| c.links.since(),
            decide: |c, cx| rename::rename_file(c, cx),
        }
        BeginFolderRename {
            number: 115, since: 11, reply: RenamedPage,
            decide: |c, cx| rename::begin(c, cx),
        }
        ContinueFolderRename {
            number: 116, since: 11, reply: RenamedPage,
            decide: |c, cx| rename::continue_folder(c, cx),
        }
        VacatePath {
            number: 117, since: 11, reply: Completion,
            content_since: |c| c.moved_to.as_ref().map_or(0, |(_, links)| links.since()),
            decide: |c, cx| rename::vacate(c, Links::End, cx.stamps, cx.rows),
        }
        PutMovedObject {
            number: 118, since: 11, reply: StoredVersion,
            stores_data: true,
            decide: |c, cx| object::put(&c.put, (None, Some(c.file)), cx.stamps, cx.rows),
        }
        CountFolders {
            number: 119, since: 11, reply: Completion,
            stores_data: true,
            decide: |c, cx| folders::count_next(c.bucket, cx.stamps, cx.rows),
        }
        ForgetFolders {
            number: 120, since: 11, reply: (),
            decide: |c, cx| Ok(folders::forget_expired(&c.folders, cx.stamps, cx.rows)?),
        }
        VacateByClient {
            number: 138, since: 15, reply: Completion,
            decide: |c, cx| rename::vacate(&c.vacate, Links::ByClient(c.client), cx.stamps, cx.rows),
        }
        RestoreTo {
            number: 139, since: 15, reply: StoredVersion,
            decide: |c, cx| {
                let to = (&c.to, c.wrapped_key.as_ref());
                trash::restore_over(c.bucket, &c.place, to, c.current, cx.stamps, cx.rows)
            },
        }
        UndoRename {
            number: 140, since: 15, reply: (),
            decide: |c, cx| rename::undo(c, cx),
        }
        TrimEmptyFolders {
            number: 141, since: 15, reply: (),
            decide: |c, cx| Ok(folders::trim_empty(c, cx.stamps, cx.rows)?),
        }
        HideFolder {
            number: 150, since: 15, reply: (),
            decide: |c, cx| Ok(folders::hide(c, cx.stamps, cx.rows)?),
        }
        ReplaceMetadata {
            number: 154, since: 15, reply: StoredVersion,
            decide: |c, cx| rename::replace_metadata(c, cx),
        }
    }
}

/// Gives the current version of a key another key in the same bucket.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RenameVersion {
    pub bucket: BucketId,
    pub from: Bytes,
    pub to: Bytes,
    /// The version that must be current at `from`.
    pub source: Order,
    pub replaces: Replaces,
    /// Whether the client has set a condition. Only the bucket's home site decides those.
    pub is_conditional: bool,
    /// The data key, wrapped for the new name; `None` if the version is not encrypted.
    pub wrapped_key: Option<Bytes>,
    /// Stored with the new version, so that a repeated request is recognised.
    pub token: Option<[u8; 16]>,
    pub links: Links,
    /// The owner of the delete marker, if the source needs one.
    pub by: UserId,
}

/// What must be current at the destination of a rename.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Replaces {
    Anything,
    Nothing,
    Version(Order),
}

/// What happens to the links of a file that is renamed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Links {
    Follow,
    /// The rename may be a step by which an editor saves a file, whose links then keep their path.
    FollowUnlessSaved,
    /// The caller may not read the destination, and must not gain access to it through a link.
    End,
    /// Replaces `FollowUnlessSaved` from format version 15. Only the client that began a save can complete it.
    ByClient(ClientId),
}

impl Links {
    fn since(self) -> u32 {
        if matches!(self, Self::ByClient(_)) { crate::shares::FORMAT_VERSION } else { 0 }
    }
}

/// A hash of the credential with which a client has sent a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClientId(pub [u8; 16]);

/// Begins to rename a folder, and moves its shares and links. The destination must not exist.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BeginFolderRename {
    pub rename: FolderRename,
    /// As in [`RenameVersion`].
    pub is_conditional: bool,
    /// The stamp that the folder's record must have.
    pub stamp: Option<u64>,
    /// If this is false, the shares and links end.
    pub shares_follow: bool,
    /// `None` only records the intent.
    pub page: Option<RenamePage>,
}

/// Renames the next page of a folder. It is rejected with `OutOfTurn` unless the intent is at this position.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ContinueFolderRename {
    pub bucket: BucketId,
    pub from: Bytes,
    pub position: Position,
    pub page: RenamePage,
}

/// The files of a folder that the sender has read and authorised. It names them by their orders, because a thousand
/// long keys would not fit a log entry.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct RenamePage {
    pub files: Vec<(Order, FileAction)>,
    /// The last key of the page; `None` if the page reaches the end of the folder.
    pub through: Option<Bytes>,
    /// Whether a file that was written or locked since rejects the command with `OutOfTurn`. Otherwise that file stays.
    pub is_strict: bool,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum FileAction {
    Rename { wrapped_key: Option<Bytes> },
    Leave,
}

/// Notes that a person has deleted a file or a folder, or has moved it by copying. Its shares and links end, and the
/// records of empty folders go. This changes nothing where keys still exist.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VacatePath {
    pub bucket: BucketId,
    /// The path of a folder ends with a slash.
    pub path: Bytes,
    /// The key in the same bucket to which a file was copied.
    pub moved_to: Option<(Bytes, Links)>,
}

/// Adds the copy of a file that is moved and cannot be renamed. The copy keeps the file's identity.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct PutMovedObject {
    pub put: PutObject,
    pub file: Dot,
}

/// Begins to build the folder records of a bucket, or counts its next keys.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct CountFolders {
    pub bucket: BucketId,
}

/// Removes the records of folders that have been empty for long.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ForgetFolders {
    pub folders: Vec<(BucketId, Bytes)>,
}

/// As [`VacatePath`], for the deletion of a file, with which an editor may begin or complete a save.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct VacateByClient {
    pub vacate: VacatePath,
    pub client: ClientId,
}

/// As [`super::RestoreOver`], under another key.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RestoreTo {
    pub bucket: BucketId,
    pub place: TrashPlace,
    pub to: Bytes,
    /// The version that must be current at `to`.
    pub current: Option<Order>,
    /// As in [`RenameVersion`].
    pub wrapped_key: Option<Bytes>,
}

/// Returns a version to the key that it had at `since`. It replaces what has come to that key since then.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct UndoRename {
    pub bucket: BucketId,
    pub source: VersionSource,
    pub to: Bytes,
    pub since: Timestamp,
    /// As in [`RenameVersion`].
    pub wrapped_key: Option<Bytes>,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum VersionSource {
    Stored(VersionPlace),
    Trashed(TrashPlace),
}

/// Removes the records of folders that are still empty, in a bucket that has too many of them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TrimEmptyFolders {
    pub bucket: BucketId,
    pub paths: Vec<Bytes>,
    /// By how much the bucket's estimate of its empty folders is too high.
    pub overcount: u64,
}

/// Stops showing the empty folders at and below a path to the computer that has removed them.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HideFolder {
    pub bucket: BucketId,
    pub path: Bytes,
    pub client: ClientId,
}

/// Copies the current version onto itself. The new version takes over the body and its encryption.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReplaceMetadata {
    pub bucket: BucketId,
    pub key: Bytes,
    /// The source of the copy.
    pub version: Order,
    pub owner: UserId,
    pub attributes: Attributes,
    pub condition: WriteCondition,
}

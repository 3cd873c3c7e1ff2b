//! Calls about the trash of a bucket. `Undelete` restores many objects at once.

use crate::call::{Declaration, call};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<ListTrash>()];

object! {
    /// Lists the deleted and overwritten versions of a bucket. Repeat the call with `place` until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct ListTrash {
        /// The name of the bucket.
        pub bucket: String,
        /// List only keys that begin with this prefix.
        pub prefix: Option<String>,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// A part of the trash of a bucket.
    pub struct Trash {
        /// The versions by key, and for each key the last removed first.
        pub versions: Vec<TrashedVersion>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

object! {
    /// A version in the trash.
    pub struct TrashedVersion {
        /// The key of the object.
        pub key: String,
        /// Tells this version from the others of its key.
        pub id: String,
        /// The size in bytes.
        pub size: u64,
        /// When the version was written.
        pub modified: String,
        /// When it was deleted or overwritten.
        pub removed: String,
        /// Whether the key has a current version now.
        pub replaced: bool,
        /// The key that a restore gives it, if its folder was renamed; otherwise `null`.
        pub restores_to: Option<String>,
        /// Whether a restore would open it to people who could not read it before.
        #[serde(default)]
        pub new_readers: bool,
        /// The user who has written it.
        pub written_by: Option<String>,
        /// The user who has deleted or overwritten it. It is `null` if the bucket's owner has done that with an S3 or
        /// WebDAV client, or if a lifecycle rule or another site has.
        pub removed_by: Option<String>,
    }
}

impl TrashedVersion {
    pub(crate) fn example() -> Self {
        Self {
            key: "thesis/fit.py".to_owned(),
            id: "5f0c19ab".to_owned(),
            size: 4812,
            modified: "2027-03-01T09:00:00.000Z".to_owned(),
            removed: "2027-03-01T12:00:00.000Z".to_owned(),
            replaced: false,
            restores_to: None,
            new_readers: false,
            written_by: Some("alice".to_owned()),
            removed_by: Some("bob".to_owned()),
        }
    }
}

call!(ListTrash => Trash, POST, Root, {
    let request = Self { bucket: "user-alice".to_owned(), prefix: Some("thesis/".to_owned()), place: None };
    (request, Trash { versions: vec![TrashedVersion::example()], place: None })
});

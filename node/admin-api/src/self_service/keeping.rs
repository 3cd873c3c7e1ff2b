//! The calls with which users choose the folders that all sites keep.

use crate::call::{Declaration, call};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<GetKeeping>(), Declaration::of::<KeepFolder>()];

object! {
    /// Shows the marked folders of a bucket, and how many files of one folder are safe at all its sites. One call counts up
    /// to 10,000 files.
    #[serde(deny_unknown_fields)]
    pub struct GetKeeping {
        /// The name of the bucket.
        pub bucket: String,
        /// The folder whose files are counted, or an empty text for the whole bucket; by default none are.
        pub folder: Option<String>,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// Which sites keep the files of a bucket.
    pub struct Keeping {
        /// The name of the site that keeps all files; `null` if every site of the bucket does.
        pub keeper: Option<String>,
        /// The names of all sites of the bucket, this one first.
        pub sites: Vec<String>,
        /// The marks in the order of their paths. The longest one that matches a key decides.
        pub marks: Vec<Mark>,
        /// The number of marked files that this call has counted.
        pub files: u64,
        /// Their size in bytes.
        pub bytes: u64,
        /// How many of them all sites have confirmed.
        pub safe_files: u64,
        /// The size of those in bytes.
        pub safe_bytes: u64,
        /// The sites at which some of them wait, because the owner's quota as a guest is used up.
        pub quota_full_at: Vec<String>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

object! {
    /// A folder that all sites keep, or an exception within one.
    pub struct Mark {
        /// A folder, or any other prefix. It is empty for the whole bucket.
        pub path: String,
        /// `false` for an exception.
        pub kept: bool,
    }
}

impl Keeping {
    fn example() -> Self {
        Self {
            keeper: Some("lyon".to_owned()),
            sites: vec!["lyon".to_owned(), "beijing".to_owned()],
            marks: vec![Mark { path: "thesis/".to_owned(), kept: true }],
            files: 120,
            bytes: 42_000_000,
            safe_files: 118,
            safe_bytes: 40_000_000,
            quota_full_at: Vec::new(),
            place: None,
        }
    }
}

call!(GetKeeping => Keeping, POST, User, {
    (Self { bucket: "user-alice".to_owned(), folder: Some("thesis/".to_owned()), place: None }, Keeping::example())
});

object! {
    /// Has all sites of a bucket keep a folder, or only its keeper. This needs the permission to configure its replication.
    #[serde(deny_unknown_fields)]
    pub struct KeepFolder {
        /// The name of the bucket.
        pub bucket: String,
        /// The folder; an empty text for the whole bucket.
        pub folder: String,
        /// Whether all sites keep it.
        pub kept: bool,
    }
}

call!(KeepFolder => Keeping, POST, User, {
    (Self { bucket: "user-alice".to_owned(), folder: "thesis/".to_owned(), kept: true }, Keeping::example())
});

//! The call that tells which sites have a file.

use crate::call::{Declaration, call};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[Declaration::of::<LocateFiles>()];

object! {
    /// Tells which sites have a file, or up to 1,000 files of a folder. It uses their last reports, and waits for none of them.
    #[serde(deny_unknown_fields)]
    pub struct LocateFiles {
        /// The name of the bucket.
        pub bucket: String,
        /// The key of a file, or a folder; the whole bucket by default.
        #[serde(default)]
        pub path: String,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// A page of files with their sites.
    pub struct FileLocations {
        /// The files, in the order of their keys.
        pub files: Vec<FileLocation>,
        /// The bucket's other sites to which this node has no connection.
        pub unreachable: Vec<UnreachableSite>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

object! {
    /// The sites of the current version of a file, by their names.
    pub struct FileLocation {
        /// The key of the file.
        pub key: String,
        /// Its size in bytes.
        pub bytes: u64,
        /// The sites that have it with its data.
        pub stored_at: Vec<String>,
        /// The sites that have not confirmed all of it yet.
        pub pending: Vec<String>,
        /// Those of them that have paused the bucket's replication after a mass deletion.
        pub paused_at: Vec<String>,
        /// Those of them at which the owner's quota as a guest is used up.
        #[serde(default)]
        pub quota_full_at: Vec<String>,
        /// The sites that have lost its data, and fetch it again.
        pub damaged_at: Vec<String>,
    }
}

object! {
    /// A site whose last report may be outdated.
    pub struct UnreachableSite {
        /// The name of the linked site.
        pub site: String,
        /// When the two sites were last in sync, in ISO 8601; `null` if they never were.
        pub in_sync: Option<String>,
    }
}

call!(LocateFiles => FileLocations, POST, Operator, {
    let file = FileLocation {
        key: "thesis.pdf".to_owned(),
        bytes: 4_200_000,
        stored_at: vec!["lyon".to_owned()],
        pending: vec!["beijing".to_owned()],
        paused_at: Vec::new(),
        quota_full_at: Vec::new(),
        damaged_at: Vec::new(),
    };
    let site = UnreachableSite { site: "beijing".to_owned(), in_sync: Some("2026-12-23T19:00:00.000Z".to_owned()) };
    let request = Self { bucket: "user-alice".to_owned(), path: "thesis.pdf".to_owned(), place: None };
    (request, FileLocations { files: vec![file], unreachable: vec![site], place: None })
});

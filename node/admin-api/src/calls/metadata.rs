//! Calls about the copies of the metadata, from which a site is rebuilt whose nodes have all lost theirs.

use http::Method;
use mucura_types::NodeId;

use crate::call::{Call, Declaration, Role};
use crate::calls::backups::{Backups, ConfirmBackup};
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<GetMetadata>(),
    Declaration::of::<ListFindings>(),
    Declaration::of::<ReadMetadataCopy>(),
];

object! {
    /// Returns the age of the metadata copies, and the result of the last rebuild from a copy.
    #[serde(deny_unknown_fields)]
    pub struct GetMetadata {}
}

object! {
    /// The copies of the metadata.
    pub struct MetadataState {
        /// The copies that each node keeps on its drives.
        pub copies: Vec<NodeCopies>,
        /// The result of the last rebuild; `null` if the site was never rebuilt.
        pub rebuilt: Option<Rebuilt>,
        /// The last backup, and the backup keys.
        #[serde(default)]
        pub backups: Option<Backups>,
    }
}

object! {
    /// The copies of the metadata on the drives of one node.
    pub struct NodeCopies {
        /// The number of the node.
        pub node: NodeId,
        /// The number of copies that are up to date.
        pub current: u64,
        /// The number of copies that the node should have.
        pub wanted: u64,
        /// When all copies were last up to date, in milliseconds since 1970; `null` if they have not been
        /// since the node started.
        pub current_ms: Option<u64>,
        /// The error that prevents a copy from being written; `null` if there is none.
        pub failure: Option<String>,
    }
}

object! {
    /// The result of rebuilding a site from a metadata copy.
    pub struct Rebuilt {
        /// Whether the site was rolled back to a snapshot instead. `copied_ms` is then the earliest possible time of that.
        #[serde(default)]
        pub rolled_back: bool,
        /// When the site was rebuilt, in milliseconds since 1970.
        pub begun_ms: u64,
        /// The time of the last change that the copy contained. Later changes are lost, except for objects
        /// over 8 KiB.
        pub copied_ms: u64,
        /// When the comparison of all drives with the copy finished; `null` if it is still running.
        pub compared_ms: Option<u64>,
        /// When the recovery of newer objects finished; `null` if it is still running.
        pub searched_ms: Option<u64>,
        /// The buckets whose replication is paused after a mass deletion, and for whose release the search may have to wait.
        #[serde(default)]
        pub paused_buckets: Vec<String>,
        /// Number of chunks that had shards on other drives than the copy recorded.
        pub moved_chunks: u64,
        /// Number of chunks that have too few shards left to be read.
        pub lost_chunks: u64,
        /// Number of objects that are newer than the copy and were recovered.
        pub objects_back: u64,
        /// Number of objects that are newer than the copy and could not be recovered.
        pub objects_unknown: u64,
        /// Number of objects that are newer than the copy and were put into the trash.
        #[serde(default)]
        pub objects_in_trash: u64,
        /// Number of objects that are newer than the copy and were put into lost-and-found buckets.
        #[serde(default)]
        pub objects_in_lost_and_found: u64,
        /// Number of objects that were found, and that a linked site had already sent again.
        #[serde(default)]
        pub objects_at_other_site: u64,
        /// Number of objects, users, access keys and shares that the copy had, and that a linked site knew to be removed.
        #[serde(default)]
        pub removed_again: u64,
        /// Up to 1,000 objects that differed from the copy. `ListFindings` returns all that were found, with reasons.
        pub objects: Vec<FoundObject>,
    }
}

object! {
    /// An object that differed from the metadata copy.
    pub struct FoundObject {
        /// What happened to the object.
        pub what: FoundWhat,
        /// The name of its bucket.
        pub bucket: String,
        /// The key of the object in the bucket.
        pub key: String,
    }
}

choice! {
    /// What happened to an object when its site was rebuilt.
    pub enum FoundWhat {
        /// The object is newer than the copy, and was recovered.
        Back = "back",
        /// Too few of the object's shards are left to read it.
        Lost = "lost",
        /// The object is newer than the copy, and has not returned to its name.
        Unknown = "unknown",
    }
}

object! {
    /// Lists everything that the last rebuild has found on drives and back ends, and what became of it.
    #[serde(deny_unknown_fields)]
    pub struct ListFindings {
        /// The continuation token from the previous response; `null` in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// One page of the report of a rebuild.
    pub struct Findings {
        /// Up to 1,000 findings, in the order of their outcomes, so that what was not stored comes first.
        pub findings: Vec<Finding>,
        /// The continuation token; `null` on the last page.
        pub place: Option<String>,
    }
}

object! {
    /// Something that a rebuilt site has found, or has removed again.
    pub struct Finding {
        /// What became of it.
        pub outcome: Outcome,
        /// A name of the reason for programs, such as `multipart` or `superseded`.
        pub code: String,
        /// The reason, for people.
        pub reason: String,
        /// The name of the bucket; empty if it belongs to none, or if that is unknown.
        pub bucket: String,
        /// The key of the object, the path of the share, or the name of the blob, user or access key.
        pub key: String,
        /// The size in bytes; `null` if it is unknown.
        pub size: Option<u64>,
        /// When it was written, in milliseconds since 1970; `null` if that is unknown.
        pub written_ms: Option<u64>,
        /// The user or group that owns the bucket which has it now; `null` if there is no such bucket.
        #[serde(default)]
        pub owner: Option<String>,
        /// Its `BUCKET/KEY` if it is in a lost-and-found bucket, otherwise `null`.
        #[serde(default)]
        pub location: Option<String>,
    }
}

choice! {
    /// What became of something that a rebuilt site has found.
    pub enum Outcome {
        /// It could not be stored. Its data is deleted after the hold has ended.
        NotStored = "not-stored",
        /// It is in the trash of its bucket.
        InTrash = "in-trash",
        /// The metadata copy brought it back, and it was removed again because a linked site knew of its removal.
        RemovedAgain = "removed-again",
        /// It is a version of its key again.
        Recovered = "recovered",
        /// A linked site had already sent it again.
        AtOtherSite = "at-other-site",
        /// It may be incomplete, or cannot return to its name, so it is in a private bucket of its owner.
        LostAndFound = "lost-and-found",
    }
}

object! {
    /// Reads a part of a metadata copy from the called node. All parts together form a file from which the
    /// site can be rebuilt.
    #[serde(deny_unknown_fields)]
    pub struct ReadMetadataCopy {
        /// The name of the copy, from the response to the first call; `null` in the first call.
        pub copy: Option<String>,
        /// Number of bytes that were already read.
        pub offset: u64,
        /// Wait until the named copy has all that was acknowledged before this call. The first call always does.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        pub current: Option<bool>,
    }
}

object! {
    /// A part of a copy of the metadata.
    pub struct CopyPart {
        /// The name of the copy, which is also that of the file. A hyphen and any text may be added before `.snap`.
        pub copy: String,
        /// The size of the copy in bytes when it was last complete. The copy may grow: read as many bytes as
        /// the first response gives.
        pub copy_bytes: u64,
        /// The bytes from `offset` on, in base64.
        pub part: String,
        /// The name of the site.
        #[serde(default)]
        pub site: Option<String>,
        /// Whether the site was rebuilt and its hold has not ended. No backup should be deleted meanwhile.
        #[serde(default)]
        pub keep_backups: bool,
    }
}

impl Call for GetMetadata {
    type Answer = MetadataState;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, MetadataState) {
        let now = 1_798_120_800_000;
        let copies = |node, failure: Option<&str>| NodeCopies {
            node: NodeId(node),
            current: u64::from(failure.is_none()),
            wanted: 1,
            current_ms: Some(now - if failure.is_some() { 7_200_000 } else { 400 }),
            failure: failure.map(str::to_owned),
        };
        let object = |what, key: &str| FoundObject { what, bucket: "runs".to_owned(), key: key.to_owned() };
        let rebuilt = Rebuilt {
            rolled_back: false,
            begun_ms: now - 3_600_000,
            copied_ms: now - 3_661_000,
            compared_ms: Some(now - 3_100_000),
            searched_ms: Some(now - 3_000_000),
            paused_buckets: Vec::new(),
            moved_chunks: 12,
            lost_chunks: 1,
            objects_back: 1,
            objects_unknown: 0,
            objects_in_trash: 0,
            objects_in_lost_and_found: 0,
            objects_at_other_site: 0,
            removed_again: 0,
            objects: vec![object(FoundWhat::Lost, "2026/raw-17"), object(FoundWhat::Back, "2026/raw-18")],
        };
        let copies = vec![
            copies(1, None),
            copies(2, None),
            copies(3, Some("writing to /mnt/disk1 timed out after 30 s")),
        ];
        (Self {}, MetadataState { copies, rebuilt: Some(rebuilt), backups: Some(ConfirmBackup::example().1) })
    }
}

impl Call for ListFindings {
    type Answer = Findings;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Findings) {
        let finding = Finding {
            outcome: Outcome::InTrash,
            code: "superseded".to_owned(),
            reason: "its key was written or deleted later".to_owned(),
            bucket: "runs".to_owned(),
            key: "2026/raw-16".to_owned(),
            size: Some(314_572_800),
            owner: Some("ada".to_owned()),
            location: None,
            written_ms: Some(1_798_117_150_000),
        };
        (Self { place: None }, Findings { findings: vec![finding], place: None })
    }
}

impl Call for ReadMetadataCopy {
    type Answer = CopyPart;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Backup;

    fn example() -> (Self, CopyPart) {
        let copy = "g0-00000000000000048213.snap".to_owned();
        let answer = CopyPart {
            copy: copy.clone(),
            copy_bytes: 48_213_992,
            part: "TVVDVVNOQVA=".to_owned(),
            site: Some("lyon".to_owned()),
            keep_backups: false,
        };
        (Self { copy: Some(copy), offset: 0, current: Some(true) }, answer)
    }
}

//! Calls about buckets that several sites have.

use std::time::Duration;

use http::Method;

use crate::call::{Call, Declaration, Role};
use crate::calls::copies::CopyState;
use crate::calls::sites::Lag;
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListSharedBuckets>(),
    Declaration::of::<ReplicateBucket>(),
    Declaration::of::<MoveBucket>(),
    Declaration::of::<ReleaseBucket>(),
    Declaration::of::<ListConflicts>(),
    Declaration::of::<Undelete>(),
    Declaration::of::<AuditBucket>(),
];

object! {
    /// Lists the replicated buckets of this site.
    #[serde(deny_unknown_fields)]
    pub struct ListSharedBuckets {}
}

object! {
    /// The replicated buckets of this site.
    pub struct SharedBuckets {
        /// One entry for each pair of a bucket and another site that has it.
        pub buckets: Vec<SharedBucket>,
    }
}

object! {
    /// The replication state of one bucket at one other site.
    pub struct SharedBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name of the bucket's home site.
        pub home: String,
        /// Where clients may write.
        pub writes: WritingSites,
        /// The name of the other site.
        pub site: String,
        /// The changes of this site that the other site does not have yet.
        pub behind: Lag,
        /// The number of versions whose metadata has arrived at this site, but whose data has not.
        pub missing: u64,
        /// The size of these versions in bytes.
        pub missing_bytes: u64,
        /// Since when replication from the other site has been paused after a mass deletion, in milliseconds
        /// since 1970; `null` if it is not paused. `ReleaseBucket` resumes it.
        pub held: Option<String>,
        /// Whether the other site accepts the bucket. Only the home site knows if it does not.
        #[serde(default = "CopyState::usual")]
        pub state: CopyState,
        /// The name of the bucket at the other site, if its own name was taken there; otherwise `null`.
        pub name_there: Option<String>,
    }
}

impl Call for ListSharedBuckets {
    type Answer = SharedBuckets;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, SharedBuckets) {
        let bucket = SharedBucket {
            bucket: "runs".to_owned(),
            home: "lyon".to_owned(),
            writes: WritingSites::Any,
            site: "beijing".to_owned(),
            behind: Lag { seconds: Some(3), changes: 12, bytes: 268_435_456 },
            missing: 0,
            missing_bytes: 0,
            held: None,
            state: CopyState::Replicating,
            name_there: None,
        };
        (Self {}, SharedBuckets { buckets: vec![bucket] })
    }
}

object! {
    /// Resumes the replication of a bucket that was paused after a mass deletion at another site. This
    /// applies the deletions, and disables the pause for one hour.
    #[serde(deny_unknown_fields)]
    pub struct ReleaseBucket {
        /// The name of the bucket.
        pub bucket: String,
    }
}

object! {
    /// A bucket whose replication was resumed.
    pub struct ReleasedBucket {
        /// The name of the bucket.
        pub released: String,
    }
}

impl Call for ReleaseBucket {
    type Answer = ReleasedBucket;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, ReleasedBucket) {
        let bucket = "runs".to_owned();
        (Self { bucket: bucket.clone() }, ReleasedBucket { released: bucket })
    }
}

object! {
    /// Restores deleted objects of a bucket. A key that has a current version is skipped, unless
    /// `replaced` is set. One call restores a few hundred objects; repeat it with `place` until that is
    /// `null`.
    #[serde(deny_unknown_fields)]
    pub struct Undelete {
        /// The name of the bucket.
        pub bucket: String,
        /// Restore only objects whose keys begin with this prefix.
        pub prefix: Option<String>,
        /// Restore only objects that were deleted within this many minutes.
        pub minutes: u32,
        /// If given, the period begins at this time instead, in milliseconds since 1970.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub since_ms: Option<u64>,
        /// Whether overwrites and deletions by version ID are also undone. Each key then gets the version
        /// that it had at the start of the period, or else its first later version. Without versioning, the
        /// current version goes to the trash.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub replaced: Option<bool>,
        /// Whether the objects are only counted.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub dry_run: Option<bool>,
        /// Whether to restore also where a share, link or policy opens the file to people who could not read it before.
        #[serde(default, skip_serializing_if = "std::ops::Not::not")]
        pub allow_new_readers: bool,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// The result of restoring objects.
    pub struct Undeleted {
        /// The number of restored objects.
        pub restored: u64,
        /// The number of objects that the bucket's policy does not let the caller restore; `null` if there are none.
        pub denied: Option<u64>,
        /// The number of objects that were skipped for lack of `allow_new_readers`; `null` if there are none.
        pub withheld: Option<u64>,
        /// The number of objects that were skipped because their data cannot be read; `null` if there are none.
        pub unreadable: Option<u64>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

impl Call for Undelete {
    type Answer = Undeleted;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, Undeleted) {
        let request = Self {
            bucket: "runs".to_owned(),
            prefix: Some("2026/".to_owned()),
            minutes: 90,
            since_ms: None,
            replaced: None,
            dry_run: None,
            allow_new_readers: true,
            place: None,
        };
        (
            request,
            Undeleted {
                restored: 212,
                denied: None,
                withheld: None,
                unreadable: None,
                place: Some("removed:2026/run-0911.h5".to_owned()),
            },
        )
    }
}

object! {
    /// Makes another site the home site of a bucket, once that site has caught up. Until then, clients of
    /// this site cannot write to the bucket.
    #[serde(deny_unknown_fields)]
    pub struct MoveBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name or number of the new home site.
        pub to: String,
    }
}

object! {
    /// The home site of a bucket.
    pub struct MovedBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name of the new home site.
        pub home: String,
    }
}

impl Call for MoveBucket {
    type Answer = MovedBucket;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, MovedBucket) {
        let (bucket, home) = ("runs".to_owned(), "beijing".to_owned());
        (Self { bucket: bucket.clone(), to: home.clone() }, MovedBucket { bucket, home })
    }
}

object! {
    /// Starts, changes or ends the replication of a bucket. Before a site stops accepting writes, its writes
    /// are replicated to this site.
    #[serde(deny_unknown_fields)]
    pub struct ReplicateBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The names or numbers of all sites to replicate the bucket to. A site that is left out keeps a
        /// detached, read-only copy. If the list is empty and `writes` or `deletions_max` is given, the list
        /// of sites does not change.
        pub to: Vec<String>,
        /// Where clients may write. Default: unchanged, or `any` for a new replication.
        pub writes: Option<WritingSites>,
        /// Whether to continue even if writes from another site have not arrived. These writes are lost.
        pub force: Option<bool>,
        /// How many keys another site may delete or overwrite within ten minutes before replication pauses
        /// until `ReleaseBucket`. Up to 5 % of the objects are always allowed. Default: unchanged, or 10,000
        /// for a new replication.
        pub deletions_max: Option<u64>,
    }
}

choice! {
    /// Where clients may write to a replicated bucket.
    pub enum WritingSites {
        /// At any site. After concurrent writes to one key at two sites, both versions are kept.
        Any = "any",
        /// Only at the home site. The other sites serve reads.
        Home = "home",
    }
}

object! {
    /// The replication settings of a bucket.
    pub struct ReplicatedBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The names of the sites that the bucket is replicated to.
        pub to: Vec<String>,
        /// Where clients may write.
        pub writes: WritingSites,
        /// The names of the sites that were left out, and keep a detached copy.
        #[serde(default)]
        pub detached: Vec<String>,
    }
}

impl Call for ReplicateBucket {
    type Answer = ReplicatedBucket;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Root;

    fn example() -> (Self, ReplicatedBucket) {
        let (bucket, to) = ("runs".to_owned(), vec!["beijing".to_owned()]);
        let request = Self {
            bucket: bucket.clone(),
            to: to.clone(),
            writes: Some(WritingSites::Any),
            force: None,
            deletions_max: None,
        };
        (request, ReplicatedBucket { bucket, to, writes: WritingSites::Any, detached: Vec::new() })
    }
}

object! {
    /// Lists the versions of a bucket that lost a conflict with a concurrent write at another site. They are
    /// kept, and can be read and copied by their version IDs. Repeat the call with `place` until that is
    /// `null`.
    #[serde(deny_unknown_fields)]
    pub struct ListConflicts {
        /// The name of the bucket.
        pub bucket: String,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// The conflicts of a bucket.
    pub struct Conflicts {
        /// The versions that lost a conflict, in the order of their keys.
        pub conflicts: Vec<Conflict>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

object! {
    /// A version that lost a conflict.
    pub struct Conflict {
        /// The key of the object.
        pub key: String,
        /// The ID of the version.
        pub version: String,
        /// The ID of the next newer version.
        pub newer: String,
        /// The size of the version in bytes.
        pub size: u64,
        /// When the version was written, in milliseconds since 1970.
        pub modified: String,
        /// The name of the site at which the version was written.
        pub site: String,
    }
}

impl Call for ListConflicts {
    type Answer = Conflicts;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, Conflicts) {
        let conflict = Conflict {
            key: "notes.txt".to_owned(),
            version: "01a2a44a3fac00008d5a000000001213".to_owned(),
            newer: "null".to_owned(),
            size: 1200,
            modified: "2026-12-23T19:00:00.000Z".to_owned(),
            site: "beijing".to_owned(),
        };
        (
            Self { bucket: "runs".to_owned(), place: None },
            Conflicts { conflicts: vec![conflict], place: None },
        )
    }
}

object! {
    /// Compares a part of a bucket with its copy at another site. Versions that differ although the sites are
    /// in sync are replicated again; no version is removed. Repeat the call with `place` until that is
    /// `null`.
    #[serde(deny_unknown_fields)]
    pub struct AuditBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name or number of the other site.
        pub site: String,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// The result of comparing a part of a bucket.
    pub struct AuditedBucket {
        /// The number of versions that were compared.
        pub versions: u64,
        /// The versions that differed between the two sites.
        pub differences: Vec<Difference>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

object! {
    /// A version that differed between two sites.
    pub struct Difference {
        /// The key of the object.
        pub key: String,
        /// The ID of the version.
        pub version: String,
        /// Whether the version was at this site.
        pub here: bool,
        /// Whether the version was at the other site.
        pub there: bool,
    }
}

impl Call for AuditBucket {
    type Answer = AuditedBucket;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    /// What differs is looked at for some seconds, as it may be a change on its way.
    const PATIENCE: Duration = Duration::from_secs(600);

    fn example() -> (Self, AuditedBucket) {
        let version = "01a2a44a3fac00008d5a000000001213".to_owned();
        let difference = Difference { key: "notes.txt".to_owned(), version, here: true, there: false };
        let request = Self { bucket: "runs".to_owned(), site: "beijing".to_owned(), place: None };
        (request, AuditedBucket { versions: 40_000, differences: vec![difference], place: None })
    }
}

//! Calls about buckets that several sites have.

use std::time::Duration;

use http::Method;

use crate::call::{Call, Declaration};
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
    /// Lists the buckets that this site shares with others.
    #[serde(deny_unknown_fields)]
    pub struct ListSharedBuckets {}
}

object! {
    /// The buckets that this site shares with others.
    pub struct SharedBuckets {
        /// One object for each bucket and other site that has it.
        pub buckets: Vec<SharedBucket>,
    }
}

object! {
    /// A bucket, and how far another site is with it.
    pub struct SharedBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name of the site where its settings are changed.
        pub home: String,
        /// Where clients may write.
        pub writes: WritingSites,
        /// The name of the other site.
        pub site: String,
        /// What the other site lacks of what was changed here.
        pub behind: Lag,
        /// How many versions are known here whose bytes have not come yet.
        pub missing: u64,
        /// The bytes of these.
        pub missing_bytes: u64,
        /// Since when changes of the other site wait here, because it deletes so much that it may be a mistake; `null`:
        /// they do not. `ReleaseBucket` lets them pass.
        pub held: Option<String>,
        /// Whether the other site accepts the bucket. Only the home site knows if it does not.
        #[serde(default = "CopyState::usual")]
        pub state: CopyState,
        /// The name of the bucket at the other site, if its own was taken there; else `null`.
        pub name_there: Option<String>,
    }
}

impl Call for ListSharedBuckets {
    type Answer = SharedBuckets;
    const METHOD: Method = Method::GET;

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
    /// Takes over what other sites deleted in a bucket, though it is so much that it may be a mistake. For an hour nothing more
    /// is held there.
    #[serde(deny_unknown_fields)]
    pub struct ReleaseBucket {
        /// The name of the bucket.
        pub bucket: String,
    }
}

object! {
    /// A bucket whose changes are no longer held.
    pub struct ReleasedBucket {
        /// The name of the bucket.
        pub released: String,
    }
}

impl Call for ReleaseBucket {
    type Answer = ReleasedBucket;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, ReleasedBucket) {
        let bucket = "runs".to_owned();
        (Self { bucket: bucket.clone() }, ReleasedBucket { released: bucket })
    }
}

object! {
    /// Brings back objects that were deleted from a bucket that several sites have. A key that holds an object is
    /// left alone, unless `replaced` is set. One call brings back some hundred objects; repeat it with `place`
    /// until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct Undelete {
        /// The name of the bucket.
        pub bucket: String,
        /// Only objects whose keys begin with this.
        pub prefix: Option<String>,
        /// Only what was deleted within so many minutes.
        pub minutes: u32,
        /// Whether overwrites and deletions by version id are undone too. Each key then gets the version that it
        /// had that many minutes ago, or else its first one since. Without versioning, the present version goes to
        /// the trash.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub replaced: Option<bool>,
        /// Whether the objects are only counted.
        #[serde(skip_serializing_if = "Option::is_none")]
        pub dry_run: Option<bool>,
        /// What the answer before gave; without it from the beginning.
        pub place: Option<String>,
    }
}

object! {
    /// Objects that came back.
    pub struct Undeleted {
        /// How many they are.
        pub restored: u64,
        /// For the next call; `null`: this was the last.
        pub place: Option<String>,
    }
}

impl Call for Undelete {
    type Answer = Undeleted;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, Undeleted) {
        let request = Self {
            bucket: "runs".to_owned(),
            prefix: Some("2026/".to_owned()),
            minutes: 90,
            replaced: None,
            dry_run: None,
            place: None,
        };
        (request, Undeleted { restored: 212, place: Some("removed:2026/run-0911.h5".to_owned()) })
    }
}

object! {
    /// Makes another site the home of a bucket, once it has everything. Until then clients of this site cannot write to the
    /// bucket.
    #[serde(deny_unknown_fields)]
    pub struct MoveBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name or number of the site that is to be its home.
        pub to: String,
    }
}

object! {
    /// The home of a bucket.
    pub struct MovedBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name of the site that is its home now.
        pub home: String,
    }
}

impl Call for MoveBucket {
    type Answer = MovedBucket;
    const METHOD: Method = Method::POST;

    fn example() -> (Self, MovedBucket) {
        let (bucket, home) = ("runs".to_owned(), "beijing".to_owned());
        (Self { bucket: bucket.clone(), to: home.clone() }, MovedBucket { bucket, home })
    }
}

object! {
    /// Shares a bucket with other sites, or ends that. What was written at a site where clients may write no more is brought
    /// here first.
    #[serde(deny_unknown_fields)]
    pub struct ReplicateBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The names or numbers of all other sites that are to have it. A site that is left out keeps a detached,
        /// read-only copy. If the list is empty and `writes` or `deletions_max` is given, the sites stay as they
        /// are.
        pub to: Vec<String>,
        /// Where clients may write. By default as before; at any site, if the bucket was not shared.
        pub writes: Option<WritingSites>,
        /// Whether to go on though something that was written at another site has not come, and is lost.
        pub force: Option<bool>,
        /// How many keys another site may delete or overwrite within ten minutes before its changes are held and an
        /// operator is asked. A twentieth of the objects may always go. By default as before, and 10,000 for a new
        /// one.
        pub deletions_max: Option<u64>,
    }
}

choice! {
    /// Where clients may write to a bucket that several sites have.
    pub enum WritingSites {
        /// At each site. What two sites write to one key before they hear of each other is kept, both.
        Any = "any",
        /// At the site that made the bucket. The others serve reads.
        Home = "home",
    }
}

object! {
    /// The other sites that have a bucket.
    pub struct ReplicatedBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The names of the other sites that have it, or get it now.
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
    /// Lists the versions of a bucket that somebody at another site replaced without having seen them. They are kept, and can
    /// be read and copied by their ids. Repeat the call with `place` until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct ListConflicts {
        /// The name of the bucket.
        pub bucket: String,
        /// Where to go on, from the answer before.
        pub place: Option<String>,
    }
}

object! {
    /// Versions that were replaced unseen.
    pub struct Conflicts {
        /// One object for each, in order of their keys.
        pub conflicts: Vec<Conflict>,
        /// Where to go on; `null` if that was all.
        pub place: Option<String>,
    }
}

object! {
    /// A version that was replaced unseen.
    pub struct Conflict {
        /// The key of the object.
        pub key: String,
        /// The id of the version.
        pub version: String,
        /// The id of the next newer version.
        pub newer: String,
        /// The length of its body in bytes.
        pub size: u64,
        /// When it was written.
        pub modified: String,
        /// The name of the site at which it was written.
        pub site: String,
    }
}

impl Call for ListConflicts {
    type Answer = Conflicts;
    const METHOD: Method = Method::POST;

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
    /// Compares a part of a bucket with what another site has. What differs though both have all changes of each other is told
    /// to both once more; no version is removed by it. Repeat the call with `place` until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct AuditBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name or number of the other site.
        pub site: String,
        /// What the answer before gave; without it from the beginning.
        pub place: Option<String>,
    }
}

object! {
    /// What came of comparing a part of a bucket.
    pub struct AuditedBucket {
        /// How many versions were compared.
        pub versions: u64,
        /// Versions that the two sites did not have alike.
        pub differences: Vec<Difference>,
        /// For the next call; `null`: this was the last.
        pub place: Option<String>,
    }
}

object! {
    /// A version of which two sites did not have the same.
    pub struct Difference {
        /// The key of the object.
        pub key: String,
        /// The id of the version.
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
    /// What differs is looked at for some seconds, as it may be a change on its way.
    const PATIENCE: Duration = Duration::from_secs(600);

    fn example() -> (Self, AuditedBucket) {
        let version = "01a2a44a3fac00008d5a000000001213".to_owned();
        let difference = Difference { key: "notes.txt".to_owned(), version, here: true, there: false };
        let request = Self { bucket: "runs".to_owned(), site: "beijing".to_owned(), place: None };
        (request, AuditedBucket { versions: 40_000, differences: vec![difference], place: None })
    }
}

//! Calls about one space: buckets whose names are at all sites, and whose data is kept by folder.

use crate::call::{Declaration, call};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<GetOneSpace>(),
    Declaration::of::<SetOneSpace>(),
    Declaration::of::<RestrictBucket>(),
    Declaration::of::<MoveKeeper>(),
    Declaration::of::<PurgeLostFiles>(),
];

object! {
    /// Shows which links have one space, and how much of each bucket with a keeper this site stores.
    #[serde(deny_unknown_fields)]
    pub struct GetOneSpace {}
}

object! {
    /// The state of one space at this site.
    pub struct OneSpace {
        /// One entry for each linked site.
        pub links: Vec<OneSpaceLink>,
        /// The buckets that have a keeper, by name.
        pub buckets: Vec<KeptBucket>,
        /// `null` if this site takes no part in replication.
        pub cache: Option<SiteCache>,
    }
}

object! {
    /// The cache for the files that this site reads from their keeper.
    pub struct SiteCache {
        /// The setting `replication.cache_bytes`.
        pub limit_bytes: u64,
        /// The bytes that it holds, or has reserved for files on their way.
        pub used_bytes: u64,
        /// The requests that it has served today and yesterday, in UTC.
        pub hits: u64,
        /// The requests that went to another site in that time.
        pub misses: u64,
    }
}

object! {
    /// What the operators of two linked sites have decided. One space needs both.
    pub struct OneSpaceLink {
        /// The name of the other site.
        pub site: String,
        /// Whether this site has enabled it.
        pub enabled_here: bool,
        /// Whether the other site has, as far as this one knows.
        pub enabled_there: bool,
    }
}

object! {
    /// A bucket whose data is kept by folder.
    pub struct KeptBucket {
        /// The name of the bucket.
        pub bucket: String,
        /// The name of its owner; `null` for root, or a user who was deleted since.
        pub owner: Option<String>,
        /// The name of the site that stores all its data.
        pub keeper: String,
        /// Whether that is this site.
        pub is_keeper: bool,
        /// The number of folders that all its sites keep.
        pub marked_folders: u64,
        /// The bytes whose data this site has, without the trash and the cache.
        pub stored_bytes: u64,
        /// The bytes in the cache, which do not count as safe.
        pub cached_bytes: u64,
        /// The number of versions whose data this site does not have.
        pub absent_versions: u64,
        /// Their size in bytes.
        pub absent_bytes: u64,
    }
}

impl KeptBucket {
    pub(super) fn example() -> Self {
        Self {
            bucket: "user-alice".to_owned(),
            owner: Some("alice".to_owned()),
            keeper: "lyon".to_owned(),
            is_keeper: false,
            marked_folders: 1,
            stored_bytes: 42_000_000,
            cached_bytes: 6_000_000_000,
            absent_versions: 1200,
            absent_bytes: 300_000_000_000,
        }
    }
}

impl OneSpaceLink {
    fn example() -> Self {
        Self { site: "lyon".to_owned(), enabled_here: true, enabled_there: true }
    }
}

call!(GetOneSpace => OneSpace, GET, Auditor, {
    let cache = Some(SiteCache { limit_bytes: 100_000_000_000, used_bytes: 6_000_000_000, hits: 950, misses: 50 });
    (Self {}, OneSpace { links: vec![OneSpaceLink::example()], buckets: vec![KeptBucket::example()], cache })
});

object! {
    /// Enables or disables one space with a linked site. Once both sites have enabled it, each sends the other the names in
    /// the buckets of its users and groups. Disabling it leaves the buckets that were sent as they are.
    #[serde(deny_unknown_fields)]
    pub struct SetOneSpace {
        /// The name or number of the other site.
        pub site: String,
        /// Whether this site agrees.
        pub enabled: bool,
    }
}

call!(SetOneSpace => OneSpaceLink, POST, Root, {
    (Self { site: "lyon".to_owned(), enabled: true }, OneSpaceLink::example())
});

object! {
    /// Keeps a bucket at this site alone, whatever its owner configures, or lifts that restriction.
    #[serde(deny_unknown_fields)]
    pub struct RestrictBucket {
        /// The name of a bucket whose home is this site.
        pub bucket: String,
        /// Whether it is restricted. A replication that exists is ended.
        pub restricted: bool,
    }
}

object! {
    /// The result of a restriction.
    pub struct RestrictedBucket {
        /// The names of the sites that had the bucket, and keep a detached copy of the data that they had.
        pub detached: Vec<String>,
    }
}

impl crate::call::Call for RestrictBucket {
    type Answer = RestrictedBucket;
    const METHOD: http::Method = http::Method::POST;
    const ROLE: crate::call::Role = crate::call::Role::Root;
    /// The other sites first hand over what was written there.
    const PATIENCE: std::time::Duration = std::time::Duration::from_secs(90);

    fn example() -> (Self, RestrictedBucket) {
        (Self { bucket: "patients".to_owned(), restricted: true }, RestrictedBucket { detached: Vec::new() })
    }
}

object! {
    /// Makes a site the keeper of a bucket. It fetches all data of the bucket, and the former keeper then drops what is not marked.
    #[serde(deny_unknown_fields)]
    pub struct MoveKeeper {
        /// The name of a bucket whose home is this site.
        pub bucket: String,
        /// The name or number of a site that has the bucket, which may be this one.
        pub to: String,
    }
}

object! {
    /// The new keeper of a bucket.
    pub struct MovedKeeper {
        /// The name of that site.
        pub keeper: String,
    }
}

call!(MoveKeeper => MovedKeeper, POST, Root, {
    (Self { bucket: "user-alice".to_owned(), to: "beijing".to_owned() }, MovedKeeper { keeper: "beijing".to_owned() })
});

object! {
    /// Removes the versions whose data no site of a bucket has, at its keeper. Repeat the call with `place` until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct PurgeLostFiles {
        /// The name of the bucket.
        pub bucket: String,
        /// Whether the versions are removed. By default they are only counted.
        #[serde(default)]
        pub remove: bool,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// The versions that one call has removed or counted.
    pub struct PurgedFiles {
        /// How many versions had no data at any site.
        pub versions: u64,
        /// Their size in bytes.
        pub bytes: u64,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

call!(PurgeLostFiles => PurgedFiles, POST, Root, {
    let request = Self { bucket: "user-alice".to_owned(), remove: false, place: None };
    (request, PurgedFiles { versions: 1200, bytes: 300_000_000_000, place: None })
});

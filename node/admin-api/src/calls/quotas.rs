//! Calls about usage counters, quotas and limits on traffic.

use crate::call::{Declaration, call};
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListBucketUsage>(),
    Declaration::of::<ListOwnerUsage>(),
    Declaration::of::<GetQuota>(),
    Declaration::of::<SetQuota>(),
    Declaration::of::<RecountBucket>(),
];

choice! {
    /// Whom usage and limits are about.
    pub enum ConsumerKind {
        /// A user, with all buckets that the user owns.
        User = "user",
        /// A group, with all buckets that it owns.
        Group = "group",
        /// Only for defaults: the users and groups of other sites.
        Guest = "guest",
        /// A single bucket.
        Bucket = "bucket",
    }
}

object! {
    /// A number of objects with their size.
    pub struct Amount {
        /// The size in bytes, before erasure coding.
        pub bytes: u64,
        /// The number of versions, delete markers or uploads.
        pub objects: u64,
    }
}

object! {
    /// What a bucket holds, or all buckets of an owner.
    pub struct Usage {
        /// What counts towards a quota: current versions, old versions and uploads.
        pub total: Amount,
        /// The current versions of objects.
        pub current: Amount,
        /// Noncurrent versions, conflicts and delete markers.
        pub old: Amount,
        /// Unfinished multipart uploads, with their parts.
        pub uploads: Amount,
        /// Deleted and overwritten versions that can be restored.
        pub trash: Amount,
    }
}

object! {
    /// The limits on storage and on traffic; `null` where there is none.
    #[serde(deny_unknown_fields)]
    pub struct Limits {
        /// The most bytes that may be stored.
        pub bytes: Option<u64>,
        /// The most objects that may be stored.
        pub objects: Option<u64>,
        /// The most buckets that a user or group may own.
        pub buckets: Option<u64>,
        /// Requests per second. For a bucket, this limits anonymous clients and links.
        pub requests_per_s: Option<u64>,
        /// Bytes per second, for uploads and downloads together. For a bucket, this limits anonymous clients and links.
        pub bytes_per_s: Option<u64>,
    }
}

choice! {
    /// One of the limits on storage and on traffic.
    pub enum LimitName {
        /// The limit on stored bytes.
        Bytes = "bytes",
        /// The limit on stored objects.
        Objects = "objects",
        /// The limit on buckets.
        Buckets = "buckets",
        /// The limit on requests per second.
        Requests = "requests_per_s",
        /// The limit on bytes per second.
        Bandwidth = "bytes_per_s",
    }
}

object! {
    /// The usage and the limits of a user, group or bucket.
    pub struct QuotaStatus {
        /// Whether this is a user, a group or a bucket.
        pub kind: ConsumerKind,
        /// The name of the user, group or bucket.
        pub name: String,
        /// The name of a bucket's owner; otherwise `null`.
        pub owner: Option<String>,
        /// What is stored at this site.
        pub usage: Usage,
        /// Whether the usage is exact. After an upgrade it is too low until the existing data has been counted.
        pub counted: bool,
        /// The limits that apply, including defaults.
        pub limits: Limits,
        /// How much of the limit on bytes or objects is used, whichever is more; `null` without either.
        pub percent: Option<u64>,
        /// Whether at least 90 % of a limit is used.
        pub nearly_full: bool,
        /// The number of buckets of a user or group; otherwise `null`.
        pub buckets: Option<u64>,
        /// The trash period of a bucket in days; otherwise `null`. The site's grace period is the minimum.
        pub trash_days: Option<u32>,
    }
}

object! {
    /// The limits that apply where none were set.
    pub struct DefaultLimits {
        /// Whom the defaults are for.
        pub kind: ConsumerKind,
        /// The default of each limit.
        pub limits: Limits,
    }
}

object! {
    /// The usage and the limits of users, groups or buckets.
    pub struct Quotas {
        /// The users, groups or buckets, by kind and name.
        pub quotas: Vec<QuotaStatus>,
        /// The defaults of the site; empty in the self-service API.
        pub defaults: Vec<DefaultLimits>,
    }
}

impl Usage {
    fn example() -> Self {
        let amount = |bytes, objects| Amount { bytes, objects };
        Self {
            total: amount(460_000_000_000, 2010),
            current: amount(455_000_000_000, 2000),
            old: amount(4_000_000_000, 9),
            uploads: amount(1_000_000_000, 1),
            trash: amount(20_000_000_000, 85),
        }
    }
}

impl Limits {
    pub const NONE: Self =
        Self { bytes: None, objects: None, buckets: None, requests_per_s: None, bytes_per_s: None };

    fn example() -> Self {
        Self { bytes: Some(500_000_000_000), requests_per_s: Some(200), ..Self::NONE }
    }
}

impl Quotas {
    pub(crate) fn example() -> Self {
        let status = QuotaStatus {
            kind: ConsumerKind::User,
            name: "alice".to_owned(),
            owner: None,
            usage: Usage::example(),
            counted: true,
            limits: Limits::example(),
            percent: Some(92),
            nearly_full: true,
            buckets: Some(1),
            trash_days: None,
        };
        let (name, owner) = ("user-alice".to_owned(), Some(status.name.clone()));
        let (kind, limits) = (ConsumerKind::Bucket, Limits::NONE);
        let bucket = QuotaStatus {
            kind,
            name,
            owner,
            limits,
            percent: None,
            nearly_full: false,
            buckets: None,
            trash_days: Some(7),
            ..status.clone()
        };
        Self {
            quotas: vec![status, bucket],
            defaults: vec![DefaultLimits { kind: ConsumerKind::User, limits: Limits::example() }],
        }
    }
}

object! {
    /// Lists every bucket of this site with its owner, usage and limits.
    #[serde(deny_unknown_fields)]
    pub struct ListBucketUsage {}
}

call!(ListBucketUsage => Quotas, GET, Auditor, (Self {}, Quotas::example()));

object! {
    /// Lists every user and group with its usage and limits.
    #[serde(deny_unknown_fields)]
    pub struct ListOwnerUsage {}
}

call!(ListOwnerUsage => Quotas, GET, Auditor, (Self {}, Quotas::example()));

object! {
    /// Returns the usage and the limits of a bucket, or of a user or group and its buckets.
    #[serde(deny_unknown_fields)]
    pub struct GetQuota {
        /// Whether `name` is that of a user, a group or a bucket.
        pub kind: ConsumerKind,
        /// The name of the user, group or bucket; `null` returns only the defaults.
        pub name: Option<String>,
    }
}

call!(GetQuota => Quotas, POST, Auditor, {
    (Self { kind: ConsumerKind::User, name: Some("alice".to_owned()) }, Quotas::example())
});

object! {
    /// Changes the limits of a user, group or bucket, or a default. Limits that are not named stay as they are.
    #[serde(deny_unknown_fields)]
    pub struct SetQuota {
        /// Whom the limits are for.
        pub kind: ConsumerKind,
        /// The name of the user, group or bucket; `null` changes the default for that kind.
        pub name: Option<String>,
        /// The limits that get a new value.
        pub set: Limits,
        /// The limits that are lifted, whatever the default is.
        #[serde(default)]
        pub unlimited: Vec<LimitName>,
        /// The limits that follow the default again.
        #[serde(default)]
        pub reset: Vec<LimitName>,
        /// For a bucket, the new trash period in days.
        pub trash_days: Option<u32>,
    }
}

call!(SetQuota => Quotas, POST, Operator, {
    let (name, set) = (Some("alice".to_owned()), Limits::example());
    let request = Self { kind: ConsumerKind::User, name, set, unlimited: Vec::new(), reset: vec![LimitName::Objects], trash_days: None };
    (request, Quotas::example())
});

object! {
    /// Adds up all metadata records of a bucket, and returns that with its counter as of the same moment.
    #[serde(deny_unknown_fields)]
    pub struct RecountBucket {
        /// The name of the bucket.
        pub bucket: String,
    }
}

object! {
    /// The counter of a bucket and a recount, which are equal unless there is a bug.
    pub struct Recount {
        /// The counter; `null` until the existing data has been counted after an upgrade.
        pub counter: Option<Usage>,
        /// The sum over all records.
        pub recount: Usage,
    }
}

call!(RecountBucket => Recount, POST, Operator, {
    (Self { bucket: "user-alice".to_owned() }, Recount { counter: Some(Usage::example()), recount: Usage::example() })
});

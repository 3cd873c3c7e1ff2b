//! Calls that report usage by day, and space for the grid.

use crate::call::{Declaration, call};
use crate::calls::quotas::ConsumerKind;
use crate::description::object;

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<GetUsageReport>(), Declaration::of::<GetStorageReport>()];

object! {
    /// Returns the stored size and the traffic of users, groups or buckets for each day. Repeat the call with `place`
    /// until that is `null`.
    #[serde(deny_unknown_fields)]
    pub struct GetUsageReport {
        /// Whether the report is by user, by group or by bucket.
        pub kind: ConsumerKind,
        /// Report only on the user, group or bucket of this name.
        pub name: Option<String>,
        /// The first day in UTC, such as `2027-03-01`. By default the report covers 30 days.
        pub from: Option<String>,
        /// The last day in UTC; today by default.
        pub to: Option<String>,
        /// The continuation token from the previous response; omit it in the first call.
        pub place: Option<String>,
    }
}

object! {
    /// The usage of one user, group or bucket in one day or month.
    pub struct UsageLine {
        /// A day such as `2027-03-01`. Days that are older than 90 days are merged into months, such as `2026-11`.
        pub period: String,
        /// Whether this is a user, a group or a bucket.
        pub kind: ConsumerKind,
        /// The name of the user, group or bucket.
        pub name: String,
        /// The name of a bucket's owner; otherwise `null`.
        pub owner: Option<String>,
        /// The bytes stored at the end of the day, or on the month's highest day.
        pub stored_bytes: u64,
        /// The objects stored at the end of the day, or on the month's highest day.
        pub stored_objects: u64,
        /// The bytes in the bodies of requests.
        pub uploaded_bytes: u64,
        /// The bytes in the bodies of responses.
        pub downloaded_bytes: u64,
        /// The number of requests.
        pub requests: u64,
    }
}

object! {
    /// A part of a usage report.
    pub struct UsageReport {
        /// The lines, the oldest period first. A period without stored data or traffic has none.
        pub lines: Vec<UsageLine>,
        /// The continuation token for the next call; `null` if there is nothing more.
        pub place: Option<String>,
    }
}

impl UsageReport {
    pub(crate) fn example() -> Self {
        let line = UsageLine {
            period: "2027-03-01".to_owned(),
            kind: ConsumerKind::User,
            name: "alice".to_owned(),
            owner: None,
            stored_bytes: 460_000_000_000,
            stored_objects: 2010,
            uploaded_bytes: 12_000_000_000,
            downloaded_bytes: 80_000_000_000,
            requests: 5120,
        };
        Self { lines: vec![line], place: None }
    }
}

call!(GetUsageReport => UsageReport, POST, Auditor, {
    let from = Some("2027-03-01".to_owned());
    (Self { kind: ConsumerKind::User, name: None, from, to: None, place: None }, UsageReport::example())
});

object! {
    /// Returns the space of each VO in the format of WLCG storage resource reporting (SRR).
    #[serde(deny_unknown_fields)]
    pub struct GetStorageReport {}
}

object! {
    /// A WLCG storage resource report.
    pub struct StorageReport {
        /// This site as a storage service.
        pub storageservice: StorageService,
    }
}

object! {
    /// A site in a storage resource report.
    pub struct StorageService {
        /// The name of the site.
        pub name: String,
        /// The name of the software.
        pub implementation: String,
        /// The version of the software.
        pub implementationversion: String,
        /// This is always `production`.
        pub qualitylevel: String,
        /// When the report was made, in seconds since 1970.
        pub latestupdate: u64,
        /// The URLs under which the site is reached.
        pub storageendpoints: Vec<StorageEndpoint>,
        /// The area of each VO.
        pub storageshares: Vec<StorageShare>,
    }
}

object! {
    /// A URL in a storage resource report.
    pub struct StorageEndpoint {
        /// The name of the endpoint.
        pub name: String,
        /// The URL of the endpoint.
        pub endpointurl: String,
        /// The protocol, `davs` or `s3`.
        pub interfacetype: String,
        /// This is always `all`.
        pub assignedshares: Vec<String>,
    }
}

object! {
    /// The area of a VO in a storage resource report.
    pub struct StorageShare {
        /// The name of the VO.
        pub name: String,
        /// When the sizes were read, in seconds since 1970.
        pub timestamp: u64,
        /// The used bytes, plus what the quotas and the free space of the site still allow.
        pub totalsize: u64,
        /// The bytes that the bucket of the area uses.
        pub usedsize: u64,
        /// The number of objects in that bucket.
        pub numberoffiles: u64,
        /// The path of the area.
        pub path: Vec<String>,
        /// The VO that uses the area.
        pub vos: Vec<String>,
        /// This is always `all`.
        pub assignedendpoints: Vec<String>,
    }
}

call!(GetStorageReport => StorageReport, GET, Auditor, {
    let one = |text: &str| vec![text.to_owned()];
    let endpoint = StorageEndpoint {
        name: "davs".to_owned(),
        endpointurl: "https://grid.example.org:8443/".to_owned(),
        interfacetype: "davs".to_owned(),
        assignedshares: one("all"),
    };
    let area = StorageShare {
        name: "juno".to_owned(),
        timestamp: 1_803_902_400,
        totalsize: 200_000_000_000_000,
        usedsize: 81_000_000_000_000,
        numberoffiles: 270_000,
        path: one("/group-juno"),
        vos: one("juno"),
        assignedendpoints: one("all"),
    };
    let storageservice = StorageService {
        name: "lyon".to_owned(),
        implementation: "Mucura".to_owned(),
        implementationversion: "0.7.0".to_owned(),
        qualitylevel: "production".to_owned(),
        latestupdate: area.timestamp,
        storageendpoints: vec![endpoint],
        storageshares: vec![area],
    };
    (Self {}, StorageReport { storageservice })
});

//! Calls about what has happened: the recent traffic and the audit log of a node, and the reports of drills.

use crate::call::{Declaration, call};
use crate::description::object;

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<GetTrafficHistory>(),
    Declaration::of::<ReadOperatorLog>(),
    Declaration::of::<ReadRequestLog>(),
    Declaration::of::<ListDrillReports>(),
];

/// The bucket from which the reports of drills are read. It must belong to root.
pub const DRILL_BUCKET: &str = "drill-reports";

object! {
    /// Returns the S3 traffic of the called node in the last hour. The node keeps it in memory until it stops.
    #[serde(deny_unknown_fields)]
    pub struct GetTrafficHistory {}
}

object! {
    /// The recent S3 traffic of one node.
    pub struct TrafficHistory {
        /// The length of each period in milliseconds. Periods begin at multiples of it.
        pub period_ms: u64,
        /// The periods that have ended, the oldest first.
        pub periods: Vec<TrafficPeriod>,
    }
}

object! {
    /// The S3 requests that have ended at one node within one period.
    pub struct TrafficPeriod {
        /// When the period began, in milliseconds since 1970.
        pub start_ms: u64,
        /// The number of requests.
        pub requests: u64,
        /// How many of them failed with a server error (5xx).
        pub failures: u64,
        /// The bytes in the bodies of requests.
        pub received_bytes: u64,
        /// The bytes in the bodies of responses.
        pub sent_bytes: u64,
    }
}

call!(GetTrafficHistory => TrafficHistory, GET, Auditor, {
    let period =
        TrafficPeriod { start_ms: 1_803_902_400_000, requests: 120, failures: 0, received_bytes: 0, sent_bytes: 800_000_000 };
    (Self {}, TrafficHistory { period_ms: 10_000, periods: vec![period] })
});

object! {
    /// Reads the newest records of the called node's audit log of admin calls.
    #[serde(deny_unknown_fields)]
    pub struct ReadOperatorLog {
        /// Return only the records that contain this text, in upper or lower case.
        pub contains: Option<String>,
    }
}

object! {
    /// Reads the newest records of the called node's audit log of S3 requests, sign-ins and changes to accounts.
    #[serde(deny_unknown_fields)]
    pub struct ReadRequestLog {
        /// Return only the records that contain this text, in upper or lower case.
        pub contains: Option<String>,
    }
}

object! {
    /// Up to 500 records from the last 8 MiB of an audit log.
    pub struct AuditRecords {
        /// The records as they are in the file, the newest first. URLs and invitations in requests are hidden.
        pub records: Vec<serde_json::Value>,
        /// Whether the log has older records that were not read.
        pub truncated: bool,
    }
}

call!(ReadOperatorLog => AuditRecords, POST, Auditor, {
    let record = serde_json::json!({ "time": "2027-03-01T12:00:00.000Z", "user": "bob", "call": "InviteUser" });
    (Self { contains: Some("bob".to_owned()) }, AuditRecords { records: vec![record], truncated: false })
});

call!(ReadRequestLog => AuditRecords, POST, Operator, {
    let record = serde_json::json!({ "time": "2027-03-01T12:00:00.000Z", "user": "bob", "operation": "SignIn" });
    (Self { contains: Some("bob".to_owned()) }, AuditRecords { records: vec![record], truncated: false })
});

object! {
    /// Returns the 20 newest files named `report.json` in root's bucket `drill-reports`.
    #[serde(deny_unknown_fields)]
    pub struct ListDrillReports {}
}

object! {
    /// The reports of drills that operators have stored at this site.
    pub struct DrillReports {
        /// The reports, the last stored first.
        pub reports: Vec<DrillReport>,
    }
}

object! {
    /// One stored report of a drill.
    pub struct DrillReport {
        /// The key of the object.
        pub key: String,
        /// The report without its field `samples`; `null` if the object is not JSON or is larger than 4 MiB.
        pub report: serde_json::Value,
    }
}

call!(ListDrillReports => DrillReports, GET, Auditor, {
    let report = serde_json::json!({ "schema_version": 1, "verdict": "passed" });
    (Self {}, DrillReports { reports: vec![DrillReport { key: "20270301T120000Z-site-cut/report.json".to_owned(), report }] })
});

//! Calls about the requests that one node has served recently.

use crate::call::{Declaration, call};
use crate::description::object;

pub(super) const CALLS: &[Declaration] =
    &[Declaration::of::<GetActivity>(), Declaration::of::<ListNotableRequests>()];

object! {
    /// Returns the busiest users and buckets of this node in the last five to ten seconds.
    #[serde(deny_unknown_fields)]
    pub struct GetActivity {}
}

object! {
    /// The requests that have ended at one node within a few seconds.
    pub struct Activity {
        /// The length of that time in milliseconds.
        pub window_ms: u64,
        /// The 50 users with the most requests, and the 50 with the most bytes.
        pub users: Vec<Load>,
        /// The 50 buckets with the most requests, and the 50 with the most bytes.
        pub buckets: Vec<Load>,
    }
}

object! {
    /// The recent requests of one user, or to one bucket.
    pub struct Load {
        /// The name of the user or bucket.
        pub name: String,
        /// The number of requests.
        pub requests: u64,
        /// How many of them failed. `NoSuchKey` is not a failure.
        pub failures: u64,
        /// The bytes in the bodies of requests.
        pub received_bytes: u64,
        /// The bytes in the bodies of responses.
        pub sent_bytes: u64,
        /// A histogram of the durations of the requests.
        pub durations: Vec<DurationCount>,
    }
}

object! {
    /// One class of a histogram of durations.
    pub struct DurationCount {
        /// The upper bound of the class in microseconds.
        pub below_us: u64,
        /// The number of requests in the class.
        pub requests: u64,
    }
}

call!(GetActivity => Activity, GET, Auditor, {
    let load = |name: &str| Load {
        name: name.to_owned(),
        requests: 120,
        failures: 1,
        received_bytes: 0,
        sent_bytes: 800_000_000,
        durations: vec![DurationCount { below_us: 49_152, requests: 120 }],
    };
    (Self {}, Activity { window_ms: 7500, users: vec![load("alice")], buckets: vec![load("user-alice")] })
});

object! {
    /// Lists the last 1,000 requests at this node that failed or took at least 100 ms.
    #[serde(deny_unknown_fields)]
    pub struct ListNotableRequests {}
}

object! {
    /// The last slow or failed requests of one node.
    pub struct NotableRequests {
        /// The requests, the oldest first.
        pub requests: Vec<NotableRequest>,
        /// How many there have been since the node started.
        pub count: u64,
    }
}

object! {
    /// A request that was slow or has failed.
    pub struct NotableRequest {
        /// When the request ended.
        pub time: String,
        /// The name of the node that served it.
        pub node: String,
        /// The ID that the client and the logs have for it.
        pub request_id: String,
        /// The name of the user; `null` for anonymous clients and links.
        pub user: Option<String>,
        /// The name of the operation.
        pub operation: String,
        /// The name of the bucket, if the request got as far as finding it.
        pub bucket: Option<String>,
        /// The first 256 characters of the path, as the client sent it.
        pub path: String,
        /// The HTTP status; 499 if the client disconnected.
        pub status: u16,
        /// The error code of S3, if there was one.
        pub error: Option<String>,
        /// Whether the request failed. `NoSuchKey` is not a failure.
        pub failed: bool,
        /// The time from the request's headers to the end of the response, in milliseconds.
        pub duration_ms: u64,
        /// The bytes in the body of the request.
        pub received_bytes: u64,
        /// The bytes in the body of the response.
        pub sent_bytes: u64,
    }
}

impl NotableRequest {
    pub(crate) fn example() -> Self {
        Self {
            time: "2027-03-01T12:00:00.000Z".to_owned(),
            node: "node1".to_owned(),
            request_id: "5C0F2A9E41B7D368".to_owned(),
            user: Some("alice".to_owned()),
            operation: "PutObject".to_owned(),
            bucket: Some("user-alice".to_owned()),
            path: "/user-alice/run-7.root".to_owned(),
            status: 403,
            error: Some("QuotaExceeded".to_owned()),
            failed: true,
            duration_ms: 2,
            received_bytes: 0,
            sent_bytes: 412,
        }
    }
}

call!(ListNotableRequests => NotableRequests, GET, Operator, {
    let request = NotableRequest::example();
    (Self {}, NotableRequests { requests: vec![request], count: 1 })
});

//! Writes event notifications of buckets in the JSON format of S3, and delivers them to webhooks.

mod courier;
mod records;

pub use courier::{HttpCourier, check_url, trusted_authorities};
pub use records::to_json;

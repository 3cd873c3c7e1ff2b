//! The protocol of the AWS Security Token Service (STS): requests, responses and errors.
//!
//! Parameters come in a form body, in the query, or in both.

mod error;
mod request;
mod response;

pub use error::{StsCode, StsError};
pub use request::{
    Action, BODY_BYTES_MAX, DEFAULT_DURATION_S, DURATIONS_S, Parameters, SessionRequest, StsRequest, claim,
    is_sts, wants_json,
};
pub use response::{Caller, Session, caller_identity, process_credentials, session};

const NAMESPACE: &str = "https://sts.amazonaws.com/doc/2011-06-15/";

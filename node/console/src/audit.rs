//! Notes sign-ins and the changes that users make to their accounts, in the audit log of requests.

use std::net::IpAddr;

use mucura_identity::Principal;
use mucura_people::ServiceError;
use mucura_s3_wire::time::iso8601;
use serde::Serialize;
use serde_json::Value;

use crate::visit::Visit;

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    address: Option<IpAddr>,
    user: Option<&'a str>,
    user_id: Option<String>,
    operation: &'a str,
    request: Option<Value>,
    error: Option<String>,
}

impl Visit {
    /// `request` is the body of an API call. Forms are never noted, as they hold passwords and codes.
    pub(crate) fn note(
        &self,
        operation: &str,
        caller: Option<&Principal>,
        request: Option<Value>,
        error: Option<&ServiceError>,
    ) {
        let Some(log) = &self.console.config.audit else { return };
        let now_ms = self.service().now().0;
        let line = Line {
            time: iso8601(now_ms),
            address: self.address(),
            user: caller.map(|caller| caller.name.as_str()),
            user_id: caller.map(|caller| caller.user.to_string()),
            operation,
            request,
            error: error.map(ToString::to_string),
        };
        match caller {
            Some(_) => log.note(&line),
            None => log.note_stranger(now_ms, &line),
        }
    }
}

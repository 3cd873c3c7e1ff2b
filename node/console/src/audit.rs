//! Notes sign-ins and the changes that users make to their accounts, in the audit log of requests.

use std::net::IpAddr;

use mucura_identity::Principal;
use mucura_identity::link_urls::{redact, redact_json};
use mucura_identity::operators::Operator;
use mucura_people::ServiceError;
use mucura_s3_wire::time::iso8601;
use serde::Serialize;
use serde_json::Value;

use crate::visit::Visit;

#[derive(Serialize)]
struct Line<'a> {
    time: String,
    address: Option<IpAddr>,
    #[serde(skip_serializing_if = "Option::is_none")]
    forwarded_by: Option<&'a str>,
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
        let (user, user_id) = caller.map(|caller| (caller.name.as_str(), caller.user.to_string())).unzip();
        self.write(operation, (user, user_id), request, error);
    }

    /// Notes that an operator has signed in or out, or why a sign-in has failed.
    pub(crate) fn note_operator(&self, operation: &str, operator: Result<&Operator, &ServiceError>) {
        self.write(
            operation,
            (operator.ok().map(|operator| operator.name.as_str()), None),
            None,
            operator.err(),
        );
    }

    fn write(
        &self,
        operation: &str,
        (user, user_id): (Option<&str>, Option<String>),
        request: Option<Value>,
        error: Option<&ServiceError>,
    ) {
        let Some(log) = &self.console.config.audit else { return };
        let (now_ms, error) = (self.service().now().0, error.map(|error| redact(&error.to_string())));
        let request = request.map(redact_json);
        let forwarded_by = self.forwarded().map(|caller| caller.site.as_str());
        let line = Line {
            time: iso8601(now_ms),
            address: self.address(),
            forwarded_by,
            user,
            user_id,
            operation,
            request,
            error,
        };
        match user {
            Some(_) => log.note(&line),
            None => log.note_stranger(now_ms, &line),
        }
    }
}

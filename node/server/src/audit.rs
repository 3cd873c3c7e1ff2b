//! The audit logs of a node: what operators did, and what clients of S3 asked for. Each has a file of its own, so that
//! a flood of requests does not push out what operators did.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;

use anyhow::Context as _;
use mucura_admin_api::Role;
use mucura_admin_api::calls::history::AuditRecords;
use mucura_identity::link_urls::{redact, redact_json};
use mucura_s3::RequestAudit;
use mucura_s3_wire::time::iso8601;
use mucura_telemetry::AuditLog;
use serde::Serialize;
use serde_json::Value;

use crate::config::AuditSettings;

/// The folder in the node's directory.
const FOLDER: &str = "audit";
/// The longest name of a call that is noted. Whoever is refused can write anything there.
const CALL_CHARS_MAX: usize = 64;
/// How many bytes at the end of a log one call reads, and how many records it returns.
const READ_MAX: (u64, usize) = (8 << 20, 500);
/// Only root can see these fields of a request elsewhere, so readers of the log do not get them.
const HIDDEN_FIELDS: [&str; 3] = ["url", "invitation", "file/webhooks"];

#[derive(Clone, Copy)]
pub(crate) enum Log {
    Operators,
    Requests,
}

#[derive(Clone, Debug)]
pub(crate) struct Audit {
    operators: Arc<AuditLog>,
    pub(crate) requests: RequestAudit,
}

/// A call of the admin API that changes something, or that was refused.
pub(crate) struct Act<'a> {
    pub(crate) at_ms: u64,
    pub(crate) address: Option<IpAddr>,
    pub(crate) call: &'a str,
    /// `None` if the signature was not accepted.
    pub(crate) signed: Option<Signed<'a>>,
    /// Why it was refused or failed.
    pub(crate) error: Option<&'a str>,
}

/// Who has signed a call, and its body.
#[derive(Clone, Copy)]
pub(crate) struct Signed<'a> {
    pub(crate) user: &'a str,
    pub(crate) role: Role,
    pub(crate) request: &'a [u8],
}

#[derive(Serialize)]
struct Line {
    time: String,
    address: Option<IpAddr>,
    user: Option<String>,
    role: Option<Role>,
    call: String,
    request: Option<Value>,
    error: Option<String>,
}

impl Audit {
    /// Opens the logs. `None` if the operator wants none.
    pub(crate) fn open(settings: &AuditSettings, node_dir: &Path) -> anyhow::Result<Option<Self>> {
        let folder = node_dir.join(FOLDER);
        if settings.max_mib == 0 {
            return Ok(None);
        }
        let half = u64::from(settings.max_mib) << 19;
        let open = |name| AuditLog::open(&folder.join(name), half);
        let logs = open("operators.jsonl").and_then(|operators| Ok((operators, open("requests.jsonl")?)));
        let (operators, requests) =
            logs.with_context(|| format!("open the audit log in {}", folder.display()))?;
        let requests = RequestAudit { log: Arc::new(requests), everything: settings.requests == 1 };
        Ok(Some(Self { operators: Arc::new(operators), requests }))
    }

    pub(crate) fn note(&self, act: &Act<'_>) {
        let line = Line {
            time: iso8601(act.at_ms),
            address: act.address,
            user: act.signed.map(|signed| signed.user.to_owned()),
            role: act.signed.map(|signed| signed.role),
            call: act.call.chars().take(CALL_CHARS_MAX).collect(),
            request: act
                .signed
                .and_then(|signed| serde_json::from_slice(signed.request).ok())
                .map(without_secrets)
                .map(redact_json),
            error: act.error.map(redact),
        };
        match act.signed {
            Some(_) => self.operators.note(&line),
            None => self.operators.note_stranger(act.at_ms, &line),
        }
    }

    /// Returns the newest records that contain a text. This blocks.
    pub(crate) fn read(&self, log: Log, contains: &str) -> std::io::Result<AuditRecords> {
        let (wanted, log) = (
            contains.trim().to_lowercase(),
            match log {
                Log::Operators => &self.operators,
                Log::Requests => &self.requests.log,
            },
        );
        let has_wanted = |text: &str| text.to_lowercase().contains(&wanted);
        let (records, truncated) = log.read_newest(READ_MAX, |line| {
            // Earlier releases have logged the URLs of links.
            let mut record = redact_json(has_wanted(line).then(|| serde_json::from_str(line).ok())??);
            for name in HIDDEN_FIELDS {
                if let Some(value) = record.pointer_mut(&format!("/request/{name}")) {
                    *value = Value::from("(secret)");
                }
            }
            // A match in a hidden field would reveal it, letter by letter.
            has_wanted(&record.to_string()).then_some(record)
        })?;
        Ok(AuditRecords { records, truncated })
    }

    /// Lines that could not be written since the node started.
    pub(crate) fn lost(&self) -> u64 {
        self.operators.lost() + self.requests.log.lost()
    }
}

/// Replaces the values of all fields whose name says that they are secret, at any depth.
fn without_secrets(request: Value) -> Value {
    let field = |(name, value): (String, Value)| match name.contains("secret") || name.contains("token") {
        true => (name, Value::from("(secret)")),
        false => (name, without_secrets(value)),
    };
    match request {
        Value::Object(fields) => fields.into_iter().map(field).collect(),
        Value::Array(items) => items.into_iter().map(without_secrets).collect(),
        other => other,
    }
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn acts_of_operators_are_noted_without_their_secrets() {
        let dir = tempfile::tempdir().unwrap();
        let settings = AuditSettings { max_mib: 1, requests: 0 };
        let audit = Audit::open(&settings, dir.path()).unwrap().unwrap();
        let act = Act {
            at_ms: 0,
            address: Some([192, 0, 2, 7].into()),
            call: "PutWebhook",
            signed: Some(Signed {
                user: "ada",
                role: Role::Operator,
                request: br#"{"name":"hook","secret":"hunter2"}"#,
            }),
            error: None,
        };
        audit.note(&act);
        audit.note(&Act { call: &"x".repeat(1000), signed: None, error: Some("not signed"), ..act });
        drop(audit);
        let text = fs::read_to_string(dir.path().join("audit/operators.jsonl")).unwrap();
        let lines: Vec<Value> = text.lines().map(|line| serde_json::from_str(line).unwrap()).collect();
        assert_eq!((&lines[0]["user"], &lines[0]["role"]), (&"ada".into(), &"operator".into()));
        assert_eq!(lines[0]["request"], serde_json::json!({ "name": "hook", "secret": "(secret)" }));
        assert_eq!(
            (&lines[0]["time"], &lines[0]["address"]),
            (&"1970-01-01T00:00:00.000Z".into(), &"192.0.2.7".into())
        );
        assert_eq!(
            (lines[1]["call"].as_str().unwrap().len(), &lines[1]["error"]),
            (64, &"not signed".into())
        );
    }

    #[test]
    fn an_operator_can_do_without() {
        let dir = tempfile::tempdir().unwrap();
        assert!(Audit::open(&AuditSettings { max_mib: 0, requests: 0 }, dir.path()).unwrap().is_none());
        assert_eq!(fs::read_dir(dir.path()).unwrap().count(), 0);
    }
}

//! Writes the responses of STS.

use mucura_types::UserId;

use super::NAMESPACE;
use super::request::Action;
use crate::time::iso8601_seconds;
use crate::xml::XmlWriter;

/// A user, perhaps in a role session. Each user is an account of their own.
#[derive(Clone, Copy, Debug)]
pub struct Caller<'a> {
    pub user: UserId,
    pub name: &'a str,
    /// Empty unless a role was assumed.
    pub session_name: &'a str,
}

impl Caller<'_> {
    fn arn_and_id(&self) -> (String, String) {
        let Self { user, name, session_name } = self;
        match session_name.is_empty() {
            true => (format!("arn:aws:iam::{user}:user/{name}"), user.to_string()),
            false => (
                format!("arn:aws:sts::{user}:assumed-role/self/{session_name}"),
                format!("{user}:{session_name}"),
            ),
        }
    }
}

/// Temporary credentials that were issued.
pub struct Session<'a> {
    pub caller: Caller<'a>,
    pub access_key: &'a str,
    pub secret_key: &'a str,
    pub token: &'a str,
    pub expires_ms: u64,
    /// The issuer and the subject of the web identity token, if there was one.
    pub web_identity: Option<(&'a str, &'a str)>,
}

pub fn caller_identity(caller: Caller<'_>, request_id: &str) -> String {
    response(Action::GetCallerIdentity, request_id, |xml| {
        let (arn, id) = caller.arn_and_id();
        xml.text("Arn", &arn);
        xml.text("UserId", &id);
        xml.text("Account", &caller.user.to_string());
    })
}

pub fn session(action: Action, session: &Session<'_>, request_id: &str) -> String {
    response(action, request_id, |xml| {
        xml.open("Credentials");
        xml.text("AccessKeyId", session.access_key);
        xml.text("SecretAccessKey", session.secret_key);
        xml.text("SessionToken", session.token);
        xml.text("Expiration", &iso8601_seconds(session.expires_ms));
        xml.close("Credentials");
        if action != Action::GetSessionToken {
            let (arn, id) = session.caller.arn_and_id();
            xml.open("AssumedRoleUser");
            xml.text("Arn", &arn);
            xml.text("AssumedRoleId", &id);
            xml.close("AssumedRoleUser");
        }
        if let Some((issuer, subject)) = session.web_identity {
            xml.text("Provider", issuer);
            xml.text("SubjectFromWebIdentityToken", subject);
        }
    })
}

/// The session as a `credential_process` prints it. SDKs ignore the endpoint and the region.
pub fn process_credentials(session: &Session<'_>, endpoint: &str, region: &str) -> String {
    let document = serde_json::json!({
        "Version": 1,
        "AccessKeyId": session.access_key,
        "SecretAccessKey": session.secret_key,
        "SessionToken": session.token,
        "Expiration": iso8601_seconds(session.expires_ms),
        "EndpointUrl": endpoint,
        "Region": region,
    });
    format!("{document}\n")
}

fn response(action: Action, request_id: &str, result: impl FnOnce(&mut XmlWriter)) -> String {
    let (outer, inner) = (format!("{}Response", action.as_str()), format!("{}Result", action.as_str()));
    let mut xml = XmlWriter::document();
    xml.open_root_in(&outer, NAMESPACE);
    xml.open(&inner);
    result(&mut xml);
    xml.close(&inner);
    xml.open("ResponseMetadata");
    xml.text("RequestId", request_id);
    xml.close("ResponseMetadata");
    xml.close(&outer);
    xml.finish()
}

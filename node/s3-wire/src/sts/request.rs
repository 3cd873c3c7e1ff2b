//! Recognises STS requests, and reads their signature and parameters.

use std::ops::RangeInclusive;

use http::Method;
use sha2::{Digest as _, Sha256};

use super::error::{StsCode, StsError};
use crate::head::RequestHead;
use crate::sigv4::{Claim, Expected};
use crate::uri::Query;

pub const BODY_BYTES_MAX: usize = 64 << 10;
/// The lifetimes that a client may ask for, in seconds.
pub const DURATIONS_S: RangeInclusive<u32> = 900..=43_200;
pub const DEFAULT_DURATION_S: u32 = 3_600;
/// Clients that believe they talk to the global endpoint of STS sign for this region.
const GLOBAL_REGION: &str = "us-east-1";

/// Whether a request that names no bucket is one of STS.
pub fn is_sts(head: &RequestHead<'_>) -> bool {
    let content_type = head.header("content-type").ok().flatten().unwrap_or_default();
    let is_form =
        head.method == Method::POST && content_type.starts_with("application/x-www-form-urlencoded");
    let has_action =
        || Query::parse(head.query()).is_ok_and(|query| query.has("Action") && query.has("Version"));
    head.uri.path() == "/"
        && (is_form || (matches!(*head.method, Method::GET | Method::POST) && has_action()))
}

/// Whether the client wants JSON instead of XML. This extension lets curl serve as a `credential_process`.
pub fn wants_json(head: &RequestHead<'_>, action: Action) -> bool {
    action == Action::AssumeRoleWithCertificate
        && head.header("accept").ok().flatten() == Some("application/json")
}

/// Reads who the request claims to be from. The signature always covers the body.
pub fn claim(head: &RequestHead<'_>, body: &[u8], region: &str) -> Result<Claim, StsError> {
    let hash = hex::encode(Sha256::digest(body));
    let parse = |region| Claim::parse_with_body(head, Expected { region, service: "sts" }, Some(&hash));
    let claim = parse(region).or_else(|error| parse(GLOBAL_REGION).map_err(|_| error));
    claim
        .map_err(StsError::of_signature)?
        .ok_or_else(|| StsError::new(StsCode::MissingAuthenticationToken, "The request is not signed."))
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    GetCallerIdentity,
    GetSessionToken,
    AssumeRole,
    AssumeRoleWithWebIdentity,
    /// Has the name and the parameters that MinIO gave it.
    AssumeRoleWithCertificate,
}

impl Action {
    pub const ALL: [Self; 5] = [
        Self::GetCallerIdentity,
        Self::GetSessionToken,
        Self::AssumeRole,
        Self::AssumeRoleWithWebIdentity,
        Self::AssumeRoleWithCertificate,
    ];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::GetCallerIdentity => "GetCallerIdentity",
            Self::GetSessionToken => "GetSessionToken",
            Self::AssumeRole => "AssumeRole",
            Self::AssumeRoleWithWebIdentity => "AssumeRoleWithWebIdentity",
            Self::AssumeRoleWithCertificate => "AssumeRoleWithCertificate",
        }
    }
}

/// A request whose parameters are valid. It has no `Debug`, because it may hold a token.
pub enum StsRequest {
    GetCallerIdentity,
    GetSessionToken(SessionRequest),
    AssumeRole(SessionRequest),
    AssumeRoleWithWebIdentity { session: SessionRequest, token: String },
    AssumeRoleWithCertificate(SessionRequest),
}

/// The session that a client asks for.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct SessionRequest {
    pub duration_s: u32,
    /// Empty for `GetSessionToken`, which assumes no role.
    pub name: String,
    pub policy: Option<String>,
}

/// The parameters of a request, from its body and its query.
pub struct Parameters([Query; 2]);

impl Parameters {
    pub fn parse(query: &str, body: &[u8]) -> Result<Self, StsError> {
        let malformed =
            || StsError::new(StsCode::MalformedQueryString, "The parameters are not URL-encoded UTF-8.");
        let parse = |text| Query::parse(text).map_err(|_| malformed());
        Ok(Self([parse(std::str::from_utf8(body).map_err(|_| malformed())?)?, parse(query)?]))
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.0.iter().find_map(|query| query.filled(name))
    }

    pub fn action(&self) -> Result<Action, StsError> {
        let missing = || StsError::new(StsCode::MissingAction, "The parameter Action is missing.");
        let name = self.get("Action").ok_or_else(missing)?;
        Action::ALL.into_iter().find(|action| action.as_str() == name).ok_or_else(|| {
            let served = Action::ALL.map(Action::as_str).join(", ");
            StsError::new(
                StsCode::InvalidAction,
                format!("This action is not supported. The actions are {served}."),
            )
        })
    }

    pub fn request(&self) -> Result<StsRequest, StsError> {
        Ok(match self.action()? {
            Action::GetCallerIdentity => StsRequest::GetCallerIdentity,
            Action::GetSessionToken => StsRequest::GetSessionToken(self.session(String::new())?),
            Action::AssumeRole => StsRequest::AssumeRole(self.role_session()?),
            Action::AssumeRoleWithCertificate => StsRequest::AssumeRoleWithCertificate(self.role_session()?),
            Action::AssumeRoleWithWebIdentity => StsRequest::AssumeRoleWithWebIdentity {
                session: self.role_session()?,
                // Token files usually end with a line feed, which SDKs send along.
                token: self
                    .get("WebIdentityToken")
                    .ok_or_else(|| invalid("WebIdentityToken is missing."))?
                    .trim()
                    .to_owned(),
            },
        })
    }

    /// The clients of MinIO send neither a role nor a session name, so both are optional.
    fn role_session(&self) -> Result<SessionRequest, StsError> {
        match self.get("RoleArn").map(|arn| arn.splitn(6, ':').collect::<Vec<_>>()).as_deref() {
            None | Some(["arn", _, "iam", _, _, "role/self"]) => {}
            Some(["arn", _, "iam", _, _, _]) => {
                let message = "The only role is arn:aws:iam::000000000000:role/self, with the caller's own permissions.";
                return Err(StsError::new(StsCode::AccessDenied, message));
            }
            Some(_) => return Err(invalid("RoleArn must be arn:aws:iam::000000000000:role/self.")),
        }
        let name = self.get("RoleSessionName").unwrap_or("session");
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_+=,.@-".contains(&byte);
        if !(2..=64).contains(&name.len()) || !name.bytes().all(is_plain) {
            return Err(invalid("RoleSessionName must have 2 to 64 letters, digits and _ + = , . @ -"));
        }
        self.session(name.to_owned())
    }

    fn session(&self, name: String) -> Result<SessionRequest, StsError> {
        // Ignoring one of these would give a session that is less restricted than the client believes.
        for (name, _) in self.0.iter().flat_map(Query::pairs) {
            if let Some(known) =
                ["PolicyArns.", "SerialNumber", "TokenCode"].iter().find(|known| name.starts_with(**known))
            {
                return Err(invalid(format!("{} is not supported.", known.trim_end_matches('.'))));
            }
        }
        let duration_s = match self.get("DurationSeconds") {
            None => DEFAULT_DURATION_S,
            Some(text) => {
                text.parse().ok().filter(|seconds| DURATIONS_S.contains(seconds)).ok_or_else(|| {
                    invalid(format!(
                        "DurationSeconds must be from {} to {}.",
                        DURATIONS_S.start(),
                        DURATIONS_S.end()
                    ))
                })?
            }
        };
        Ok(SessionRequest { duration_s, name, policy: self.get("Policy").map(str::to_owned) })
    }
}

fn invalid(message: impl Into<String>) -> StsError {
    StsError::new(StsCode::ValidationError, message)
}

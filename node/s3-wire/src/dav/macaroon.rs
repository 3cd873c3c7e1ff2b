//! Reads the request by which gfal2 and FTS exchange their credential for a token that covers one path.

use serde::Deserialize;

use crate::error::{ErrorCode, S3Error};
use crate::sts::{DEFAULT_DURATION_S, DURATIONS_S};

/// What the holder of a macaroon may do, by the names of dCache.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Activity {
    Download,
    List,
    Upload,
    Delete,
    Manage,
    Metadata,
}

const ACTIVITIES: [(&str, Activity); 7] = [
    ("DOWNLOAD", Activity::Download),
    ("LIST", Activity::List),
    ("UPLOAD", Activity::Upload),
    ("DELETE", Activity::Delete),
    ("MANAGE", Activity::Manage),
    ("READ_METADATA", Activity::Metadata),
    ("UPDATE_METADATA", Activity::Metadata),
];

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct MacaroonRequest {
    pub activities: Vec<Activity>,
    pub validity_s: u32,
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct Document {
    caveats: Vec<String>,
    validity: Option<String>,
}

impl MacaroonRequest {
    /// Fails for an unknown caveat, because the token would otherwise allow more than the client expects.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let invalid = |message: &'static str| S3Error::with_message(ErrorCode::InvalidRequest, message);
        let document = if body.is_empty() { Ok(Document::default()) } else { serde_json::from_slice(body) };
        let document = document.map_err(|_| invalid("The macaroon request is not valid JSON."))?;
        let mut activities: Vec<Activity> = ACTIVITIES.iter().map(|(_, activity)| *activity).collect();
        for caveat in &document.caveats {
            let named = |name: &str| Some(ACTIVITIES.iter().find(|(known, _)| *known == name.trim())?.1);
            let listed =
                caveat.strip_prefix("activity:").and_then(|list| list.split(',').map(named).collect());
            let listed: Vec<Activity> = listed.ok_or_else(|| {
                invalid(
                    "The only supported caveat is activity, with DOWNLOAD, LIST, UPLOAD, DELETE and MANAGE.",
                )
            })?;
            activities.retain(|activity| listed.contains(activity));
        }
        let validity_s = document.validity.as_deref().map_or(Some(DEFAULT_DURATION_S), parse_duration);
        let validity_s =
            validity_s.ok_or_else(|| invalid("The validity must be a duration such as PT30M."))?;
        Ok(Self { activities, validity_s: validity_s.min(*DURATIONS_S.end()) })
    }
}

/// Reads an ISO 8601 duration of days, hours, minutes and seconds.
fn parse_duration(text: &str) -> Option<u32> {
    let text = text.strip_prefix('P')?;
    let (days, time) = text.split_once('T').unwrap_or((text, ""));
    let mut total = 0_u32;
    for (mut rest, units) in [(days, &[('D', 86_400)][..]), (time, &[('H', 3600), ('M', 60), ('S', 1)])] {
        for (letter, seconds) in units {
            if let Some((number, after)) = rest.split_once(*letter) {
                total = total.saturating_add(number.parse::<u32>().ok()?.saturating_mul(*seconds));
                rest = after;
            }
        }
        if !rest.is_empty() {
            return None;
        }
    }
    (total > 0).then_some(total)
}

pub fn macaroon_response(token: &str, expires_in_s: u64) -> String {
    serde_json::json!({ "macaroon": token, "expires_in": expires_in_s }).to_string()
}

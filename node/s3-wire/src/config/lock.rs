//! Object lock: the default of a bucket, retention and legal hold of a version, and the headers of
//! an upload that set them.

use mucura_types::{DefaultRetention, LegalHold, Retention, RetentionPeriod, Timestamp};

use crate::config::date::parse_iso8601;
use crate::config::field::{at_least, date, document, invalid_argument, set, word};
use crate::error::{ErrorCode, S3Error};
use crate::head::RequestHead;
use crate::xml::XmlWriter;
use crate::xml::reader::{Element, malformed};

const CONFIGURATION: &str = "ObjectLockConfiguration";
const RETENTION: &str = "Retention";
const LEGAL_HOLD: &str = "LegalHold";
const MODE_HEADER: &str = "x-amz-object-lock-mode";
const UNTIL_HEADER: &str = "x-amz-object-lock-retain-until-date";
const HOLD_HEADER: &str = "x-amz-object-lock-legal-hold";

const LEN_MAX: usize = 4 << 10;
const DAYS_MAX: u32 = 36_500;
const YEARS_MAX: u32 = 100;

/// The object lock settings of a bucket that has object lock enabled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ObjectLockConfiguration {
    /// The retention of new objects whose upload sets none.
    pub default: Option<DefaultRetention>,
}

impl ObjectLockConfiguration {
    /// The longest body that a client may send, in bytes.
    pub const LEN_MAX: usize = LEN_MAX;

    /// Reads the body of a `PutObjectLockConfiguration`.
    ///
    /// Fails with `InvalidRetentionPeriod` for a period that is not positive, and with `InvalidArgument` for
    /// one that is too long.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let root = document(body, LEN_MAX, CONFIGURATION)?;
        let (mut enabled, mut default) = (None, None);
        for child in &root.children {
            match child.name.as_str() {
                "ObjectLockEnabled" => set(&mut enabled, child.leaf()?.trim() == "Enabled")?,
                "Rule" => set(&mut default, parse_rule(child)?)?,
                _ => return Err(malformed()),
            }
        }
        if enabled == Some(true) { Ok(Self { default }) } else { Err(malformed()) }
    }

    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::document();
        xml.open_root(CONFIGURATION);
        xml.text("ObjectLockEnabled", "Enabled");
        if let Some(default) = &self.default {
            xml.open("Rule");
            xml.open("DefaultRetention");
            xml.text("Mode", default.mode.as_str());
            match default.period {
                RetentionPeriod::Days(days) => xml.number("Days", days),
                RetentionPeriod::Years(years) => xml.number("Years", years),
            }
            xml.close("DefaultRetention");
            xml.close("Rule");
        }
        xml.close(CONFIGURATION);
        xml.finish()
    }
}

fn parse_rule(element: &Element) -> Result<DefaultRetention, S3Error> {
    let [retention] = element.children.as_slice() else { return Err(malformed()) };
    if retention.name != "DefaultRetention" {
        return Err(malformed());
    }
    let (mut mode, mut period) = (None, None);
    for child in &retention.children {
        match child.name.as_str() {
            "Mode" => set(&mut mode, word(child)?)?,
            "Days" => set(&mut period, RetentionPeriod::Days(parse_period(child, DAYS_MAX)?))?,
            "Years" => set(&mut period, RetentionPeriod::Years(parse_period(child, YEARS_MAX)?))?,
            "DefaultEventHold" => return Err(no_event_holds()),
            _ => return Err(malformed()),
        }
    }
    Ok(DefaultRetention { mode: mode.ok_or_else(malformed)?, period: period.ok_or_else(malformed)? })
}

fn no_event_holds() -> S3Error {
    S3Error::with_message(ErrorCode::NotImplemented, "Event holds are not supported.")
}

fn parse_period(element: &Element, most: u32) -> Result<u32, S3Error> {
    let period = at_least(1, element, || ErrorCode::InvalidRetentionPeriod.into())?;
    if period > most {
        return Err(invalid_argument(format!(
            "Default retention period is too large. The maximum value for {} is {most}.",
            element.name
        )));
    }
    Ok(period)
}

/// Reads the body of a `PutObjectRetention`. An empty document, which removes the retention, gives `None`.
///
/// Fails with `InvalidArgument` if the retention does not end in the future.
pub fn parse_retention(body: &[u8], now: Timestamp) -> Result<Option<Retention>, S3Error> {
    let root = document(body, LEN_MAX, RETENTION)?;
    let (mut mode, mut until) = (None, None);
    for child in &root.children {
        match child.name.as_str() {
            "Mode" => set(&mut mode, word(child)?)?,
            "RetainUntilDate" => set(&mut until, date(child)?)?,
            "EventHold" | "EventHoldDuration" => return Err(no_event_holds()),
            _ => return Err(malformed()),
        }
    }
    match (mode, until) {
        (None, None) => Ok(None),
        (Some(mode), Some(until)) => check_future(Retention { mode, until }, now).map(Some),
        _ => Err(malformed()),
    }
}

/// The response to `GetObjectRetention`.
pub fn retention_xml(retention: Retention) -> String {
    let mut xml = XmlWriter::document();
    xml.open_root(RETENTION);
    xml.text("Mode", retention.mode.as_str());
    xml.time("RetainUntilDate", retention.until.0);
    xml.close(RETENTION);
    xml.finish()
}

fn check_future(retention: Retention, now: Timestamp) -> Result<Retention, S3Error> {
    if retention.until > now {
        return Ok(retention);
    }
    Err(invalid_argument("The retain until date must be in the future!"))
}

/// Reads the body of a `PutObjectLegalHold`.
pub fn parse_legal_hold(body: &[u8]) -> Result<LegalHold, S3Error> {
    let root = document(body, LEN_MAX, LEGAL_HOLD)?;
    let mut status = None;
    for child in &root.children {
        match child.name.as_str() {
            "Status" => set(&mut status, word(child)?)?,
            _ => return Err(malformed()),
        }
    }
    status.ok_or_else(malformed)
}

/// The response to `GetObjectLegalHold`.
pub fn legal_hold_xml(hold: LegalHold) -> String {
    let mut xml = XmlWriter::document();
    xml.open_root(LEGAL_HOLD);
    xml.text("Status", hold.as_str());
    xml.close(LEGAL_HOLD);
    xml.finish()
}

/// The object lock settings that the headers of an upload or a copy request for the new object.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct LockHeaders {
    /// Without one, the default retention of the bucket applies.
    pub retention: Option<Retention>,
    pub legal_hold: Option<LegalHold>,
}

impl LockHeaders {
    /// Reads `x-amz-object-lock-mode`, `-retain-until-date` and `-legal-hold`.
    ///
    /// Fails with `InvalidArgument` for a mode without a date or a date without a mode, for an unknown mode
    /// or legal hold, and for a date that is not in the future.
    pub fn from_head(head: &RequestHead<'_>, now: Timestamp) -> Result<Self, S3Error> {
        let (mode, until) = (head.header(MODE_HEADER)?, head.header(UNTIL_HEADER)?);
        let retention = match (mode, until) {
            (None, None) => None,
            (Some(mode), Some(until)) => Some(check_future(parse_headers(mode, until)?, now)?),
            _ => {
                return Err(invalid_argument(
                    "x-amz-object-lock-retain-until-date and x-amz-object-lock-mode must both be supplied",
                ));
            }
        };
        let legal_hold = head.header(HOLD_HEADER)?.map(parse_hold).transpose()?;
        Ok(Self { retention, legal_hold })
    }
}

fn parse_headers(mode: &str, until: &str) -> Result<Retention, S3Error> {
    let mode = mode
        .parse()
        .map_err(|_| S3Error::invalid_argument("Unknown wormMode directive.", MODE_HEADER, mode))?;
    let until = parse_iso8601(until).map(Timestamp).ok_or_else(|| {
        S3Error::invalid_argument(
            "The retain until date must be provided in ISO 8601 format",
            UNTIL_HEADER,
            until,
        )
    })?;
    Ok(Retention { mode, until })
}

fn parse_hold(text: &str) -> Result<LegalHold, S3Error> {
    text.parse().map_err(|_| {
        S3Error::invalid_argument("Legal Hold must be either of 'ON' or 'OFF'", HOLD_HEADER, text)
    })
}

#[cfg(test)]
#[path = "lock_tests.rs"]
mod tests;

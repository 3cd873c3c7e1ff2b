//! One lifecycle rule: reads and writes a `Rule` element, and checks each value in it.

use mucura_types::words;

use crate::config::field::{at_least, date, flag, invalid_argument, set, text, word};
use crate::config::lifecycle::check::check_rule;
use crate::config::lifecycle::filter::Filter;
use crate::error::S3Error;
use crate::xml::XmlWriter;
use crate::xml::reader::{Element, malformed};

const DAY_MS: u64 = 86_400_000;
const ID_CHARS_MAX: usize = 255;
const NEWER_VERSIONS_MAX: u32 = 100;

words! {
    pub enum RuleStatus {
        Enabled = "Enabled",
        Disabled = "Disabled",
    }
}

/// When an action is due.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum When {
    /// This many days after the object was written.
    Days(u32),
    /// From this midnight (UTC) on, also for objects written later; in milliseconds since 1970.
    Date(u64),
}

/// When the current version of a key is deleted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Expiration {
    /// The object is deleted at this time; in a versioned bucket it becomes a noncurrent version. A delete
    /// marker that is the only version left of its key is deleted too.
    At(When),
    /// Whether a delete marker is deleted as soon as it is the only version left of its key.
    ExpiredMarker(bool),
}

/// Moves the current version to another storage class.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transition {
    pub when: When,
    pub storage_class: String,
}

/// Deletes noncurrent versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct NoncurrentExpiration {
    /// How many days after a newer version replaced them.
    pub days: u32,
    /// How many of the newest noncurrent versions are left as they are, 1 to 100.
    pub keep_newer: Option<u32>,
}

/// Moves noncurrent versions to another storage class.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NoncurrentTransition {
    /// How many days after a newer version replaced them.
    pub days: u32,
    /// How many of the newest noncurrent versions are left as they are, 1 to 100.
    pub keep_newer: Option<u32>,
    pub storage_class: String,
}

/// One rule: which objects it applies to, and what is done with them when.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LifecycleRule {
    /// Up to 255 characters, and unique in the configuration.
    pub id: Option<String>,
    pub status: RuleStatus,
    pub filter: Filter,
    pub expiration: Option<Expiration>,
    /// Each to a different storage class.
    pub transitions: Vec<Transition>,
    pub noncurrent_expiration: Option<NoncurrentExpiration>,
    /// Each to a different storage class.
    pub noncurrent_transitions: Vec<NoncurrentTransition>,
    /// An unfinished upload is aborted this many days after it was begun.
    pub abort_after_days: Option<u32>,
}

impl LifecycleRule {
    pub(crate) fn parse(element: &Element) -> Result<Self, S3Error> {
        let (mut id, mut status, mut filter) = (None, None, None);
        let (mut expiration, mut noncurrent_expiration, mut abort_after_days) = (None, None, None);
        let (mut transitions, mut noncurrent_transitions) = (Vec::new(), Vec::new());
        for child in element.elements()? {
            match child.name.as_str() {
                "ID" => set(&mut id, parse_id(child)?)?,
                "Status" => set(&mut status, word(child)?)?,
                "Prefix" => set(&mut filter, Filter::parse_prefix(child)?)?,
                "Filter" => set(&mut filter, Filter::parse(child)?)?,
                "Expiration" => set(&mut expiration, parse_expiration(child)?)?,
                "Transition" => transitions.push(parse_transition(child)?),
                "NoncurrentVersionExpiration" => {
                    set(&mut noncurrent_expiration, parse_noncurrent_expiration(child)?)?;
                }
                "NoncurrentVersionTransition" => {
                    noncurrent_transitions.push(parse_noncurrent_transition(child)?);
                }
                "AbortIncompleteMultipartUpload" => set(&mut abort_after_days, parse_abort(child)?)?,
                _ => return Err(malformed()),
            }
        }
        let rule = Self {
            id,
            status: status.ok_or_else(malformed)?,
            filter: filter.ok_or_else(malformed)?,
            expiration,
            transitions,
            noncurrent_expiration,
            noncurrent_transitions,
            abort_after_days,
        };
        check_rule(&rule)?;
        Ok(rule)
    }

    /// The storage classes that the rule moves objects to.
    pub(super) fn storage_classes(&self) -> impl Iterator<Item = &str> {
        let current = self.transitions.iter().map(|transition| transition.storage_class.as_str());
        let noncurrent =
            self.noncurrent_transitions.iter().map(|transition| transition.storage_class.as_str());
        current.chain(noncurrent)
    }

    pub(super) fn write(&self, xml: &mut XmlWriter) {
        xml.open("Rule");
        if let Some(expiration) = &self.expiration {
            xml.open("Expiration");
            match expiration {
                Expiration::At(when) => write_when(xml, *when),
                Expiration::ExpiredMarker(goes) => xml.flag("ExpiredObjectDeleteMarker", *goes),
            }
            xml.close("Expiration");
        }
        xml.optional("ID", self.id.as_deref());
        self.filter.write(xml);
        xml.text("Status", self.status.as_str());
        for transition in &self.transitions {
            xml.open("Transition");
            write_when(xml, transition.when);
            xml.text("StorageClass", &transition.storage_class);
            xml.close("Transition");
        }
        for transition in &self.noncurrent_transitions {
            xml.open("NoncurrentVersionTransition");
            write_noncurrent(xml, transition.days, transition.keep_newer);
            xml.text("StorageClass", &transition.storage_class);
            xml.close("NoncurrentVersionTransition");
        }
        if let Some(expiration) = &self.noncurrent_expiration {
            xml.open("NoncurrentVersionExpiration");
            write_noncurrent(xml, expiration.days, expiration.keep_newer);
            xml.close("NoncurrentVersionExpiration");
        }
        if let Some(days) = self.abort_after_days {
            xml.open("AbortIncompleteMultipartUpload");
            xml.number("DaysAfterInitiation", days);
            xml.close("AbortIncompleteMultipartUpload");
        }
        xml.close("Rule");
    }
}

fn write_when(xml: &mut XmlWriter, when: When) {
    match when {
        When::Days(days) => xml.number("Days", days),
        When::Date(ms) => xml.time("Date", ms),
    }
}

fn write_noncurrent(xml: &mut XmlWriter, days: u32, keep_newer: Option<u32>) {
    if let Some(keep) = keep_newer {
        xml.number("NewerNoncurrentVersions", keep);
    }
    xml.number("NoncurrentDays", days);
}

fn parse_id(element: &Element) -> Result<String, S3Error> {
    let id = text(element)?;
    if id.chars().count() > ID_CHARS_MAX {
        return Err(invalid_argument("ID length should not exceed allowed limit of 255"));
    }
    Ok(id)
}

fn parse_expiration(element: &Element) -> Result<Expiration, S3Error> {
    let [child] = element.elements()? else { return Err(malformed()) };
    match child.name.as_str() {
        "Days" => Ok(Expiration::At(When::Days(positive(child, "Expiration")?))),
        "Date" => Ok(Expiration::At(When::Date(parse_date(child)?))),
        "ExpiredObjectDeleteMarker" => Ok(Expiration::ExpiredMarker(flag(child)?)),
        _ => Err(malformed()),
    }
}

fn parse_transition(element: &Element) -> Result<Transition, S3Error> {
    let (mut when, mut storage_class) = (None, None);
    for child in element.elements()? {
        match child.name.as_str() {
            "Days" => set(&mut when, When::Days(nonnegative(child, "Transition")?))?,
            "Date" => set(&mut when, When::Date(parse_date(child)?))?,
            "StorageClass" => set(&mut storage_class, parse_class(child)?)?,
            _ => return Err(malformed()),
        }
    }
    Ok(Transition { when: when.ok_or_else(malformed)?, storage_class: storage_class.ok_or_else(malformed)? })
}

fn parse_noncurrent_expiration(element: &Element) -> Result<NoncurrentExpiration, S3Error> {
    let (mut days, mut keep_newer) = (None, None);
    for child in element.elements()? {
        match child.name.as_str() {
            "NoncurrentDays" => set(&mut days, positive(child, "NoncurrentVersionExpiration")?)?,
            "NewerNoncurrentVersions" => set(&mut keep_newer, newer(child, "NoncurrentVersionExpiration")?)?,
            _ => return Err(malformed()),
        }
    }
    Ok(NoncurrentExpiration { days: days.ok_or_else(malformed)?, keep_newer })
}

fn parse_noncurrent_transition(element: &Element) -> Result<NoncurrentTransition, S3Error> {
    let (mut days, mut keep_newer, mut storage_class) = (None, None, None);
    for child in element.elements()? {
        match child.name.as_str() {
            "NoncurrentDays" => set(&mut days, nonnegative(child, "NoncurrentVersionTransition")?)?,
            "NewerNoncurrentVersions" => set(&mut keep_newer, newer(child, "NoncurrentVersionTransition")?)?,
            "StorageClass" => set(&mut storage_class, parse_class(child)?)?,
            _ => return Err(malformed()),
        }
    }
    Ok(NoncurrentTransition {
        days: days.ok_or_else(malformed)?,
        keep_newer,
        storage_class: storage_class.ok_or_else(malformed)?,
    })
}

fn parse_abort(element: &Element) -> Result<u32, S3Error> {
    match element.elements()? {
        [days] if days.name == "DaysAfterInitiation" => positive(days, "AbortIncompleteMultipartUpload"),
        _ => Err(malformed()),
    }
}

fn parse_class(element: &Element) -> Result<String, S3Error> {
    match element.leaf()?.trim() {
        "" => Err(malformed()),
        class => Ok(class.to_owned()),
    }
}

fn parse_date(element: &Element) -> Result<u64, S3Error> {
    let ms = date(element)?.0;
    if !ms.is_multiple_of(DAY_MS) {
        return Err(invalid_argument("'Date' must be at midnight GMT"));
    }
    Ok(ms)
}

fn positive(element: &Element, action: &str) -> Result<u32, S3Error> {
    at_least(1, element, || {
        invalid_argument(format!("'{}' for {action} action must be a positive integer", element.name))
    })
}

fn nonnegative(element: &Element, action: &str) -> Result<u32, S3Error> {
    at_least(0, element, || {
        invalid_argument(format!("'{}' for {action} action must be nonnegative", element.name))
    })
}

fn newer(element: &Element, action: &str) -> Result<u32, S3Error> {
    let count = positive(element, action)?;
    if count > NEWER_VERSIONS_MAX {
        return Err(invalid_argument(format!(
            "'NewerNoncurrentVersions' for {action} action must not exceed {NEWER_VERSIONS_MAX}"
        )));
    }
    Ok(count)
}

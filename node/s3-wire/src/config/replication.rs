//! Which other sites have a bucket: `ReplicationConfiguration`.
//!
//! A destination is a site, and the bucket has the same name there. Of the ARN of a destination the last part counts: the
//! name of the site. A rule can select a prefix, but no tags.

use crate::config::field::{document, invalid_request, not_implemented, number, set, text};
use crate::error::S3Error;
use crate::xml::XmlWriter;
use crate::xml::reader::{Element, malformed};

const ROOT: &str = "ReplicationConfiguration";
const RULES_MAX: usize = 1000;

#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicationConfiguration {
    /// The role that AWS assumes. It has no effect here.
    pub role: String,
    pub rules: Vec<ReplicationRule>,
}

/// Sends a bucket to one site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ReplicationRule {
    pub id: Option<String>,
    pub priority: Option<i32>,
    /// The ARN of the destination.
    pub destination: String,
    /// Empty for the whole bucket.
    pub prefix: String,
}

impl ReplicationRule {
    /// The name of the site in the ARN; the ARN itself if it is none.
    pub fn site(&self) -> &str {
        self.destination.rsplit(':').next().unwrap_or_default()
    }
}

impl ReplicationConfiguration {
    /// The longest body that a client may send, in bytes.
    pub const LEN_MAX: usize = 256 << 10;

    /// Reads the body of a `PutBucketReplication`. Fails with `NotImplemented` for rules that select by tags, or
    /// leave out deletions.
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let root = document(body, Self::LEN_MAX, ROOT)?;
        let (mut role, mut rules) = (None, Vec::new());
        for child in &root.children {
            match child.name.as_str() {
                "Role" => set(&mut role, text(child)?)?,
                "Rule" => rules.push(parse_rule(child)?),
                _ => return Err(malformed()),
            }
        }
        if rules.is_empty() {
            return Err(malformed());
        }
        if rules.len() > RULES_MAX {
            return Err(invalid_request(
                "The number of rules must not exceed the allowed limit of 1000 rules",
            ));
        }
        Ok(Self { role: role.ok_or_else(malformed)?, rules })
    }

    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::document();
        xml.open_root(ROOT);
        xml.text("Role", &self.role);
        for rule in &self.rules {
            xml.open("Rule");
            if let Some(id) = &rule.id {
                xml.text("ID", id);
            }
            if let Some(priority) = rule.priority {
                xml.text("Priority", &priority.to_string());
            }
            xml.open("Filter");
            xml.text("Prefix", &rule.prefix);
            xml.close("Filter");
            xml.text("Status", "Enabled");
            xml.open("DeleteMarkerReplication");
            xml.text("Status", "Enabled");
            xml.close("DeleteMarkerReplication");
            xml.open("Destination");
            xml.text("Bucket", &rule.destination);
            xml.close("Destination");
            xml.close("Rule");
        }
        xml.close(ROOT);
        xml.finish()
    }
}

fn parse_rule(rule: &Element) -> Result<ReplicationRule, S3Error> {
    let (mut id, mut priority, mut status, mut destination, mut prefix) =
        (None, None, None, None, String::new());
    for child in &rule.children {
        match child.name.as_str() {
            "ID" => set(&mut id, text(child)?)?,
            "Priority" => set(&mut priority, number(child)?)?,
            // A copy is either replicated or detached, so a rule cannot be paused.
            "Status" if !parse_status(child)? => return Err(not_implemented("Status")),
            "Status" => set(&mut status, ())?,
            "Prefix" => child.leaf()?.clone_into(&mut prefix),
            "Filter" => match child.children.as_slice() {
                [] => {}
                [only] if only.name == "Prefix" => only.leaf()?.clone_into(&mut prefix),
                _ => return Err(not_implemented("Filter")),
            },
            // Existing objects and deletions are always sent.
            "DeleteMarkerReplication" | "ExistingObjectReplication" => check_enabled(child)?,
            "Destination" => set(&mut destination, parse_destination(child)?)?,
            "SourceSelectionCriteria" => child.elements()?.iter().try_for_each(check_criterion)?,
            _ => return Err(malformed()),
        }
    }
    status.ok_or_else(malformed)?;
    Ok(ReplicationRule { id, priority, destination: destination.ok_or_else(malformed)?, prefix })
}

/// Changes to replicas and encrypted objects are always replicated.
fn check_criterion(criterion: &Element) -> Result<(), S3Error> {
    match criterion.name.as_str() {
        "ReplicaModifications" | "SseKmsEncryptedObjects" => check_enabled(criterion),
        _ => Err(malformed()),
    }
}

fn check_enabled(option: &Element) -> Result<(), S3Error> {
    match option.elements()? {
        [status] if status.name == "Status" && parse_status(status)? => Ok(()),
        _ => Err(not_implemented(&option.name)),
    }
}

fn parse_status(element: &Element) -> Result<bool, S3Error> {
    match element.leaf()?.trim() {
        "Enabled" => Ok(true),
        "Disabled" => Ok(false),
        _ => Err(malformed()),
    }
}

fn parse_destination(destination: &Element) -> Result<String, S3Error> {
    let mut bucket = None;
    for child in &destination.children {
        match child.name.as_str() {
            "Bucket" => set(&mut bucket, text(child)?)?,
            // Accounts are the same at all linked sites.
            "Account" => {}
            // A replica has the class of its original. Tools send this value when their user has chosen none.
            "StorageClass" if child.leaf()?.trim() == "STANDARD" => {}
            other => return Err(not_implemented(other)),
        }
    }
    bucket.ok_or_else(malformed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::error::ErrorCode;

    fn parse(rule: &str) -> Result<ReplicationConfiguration, ErrorCode> {
        let body =
            format!("<ReplicationConfiguration><Role>r</Role><Rule>{rule}</Rule></ReplicationConfiguration>");
        ReplicationConfiguration::parse(body.as_bytes()).map_err(|error| error.code)
    }

    const TO: &str =
        "<Status>Enabled</Status><Destination><Bucket>arn:aws:s3:::beijing</Bucket></Destination>";

    #[test]
    fn a_rule_names_a_site_and_reads_back() {
        for more in [
            "",
            "<Prefix></Prefix>",
            "<Prefix>logs/</Prefix>",
            "<Filter><Prefix>logs/</Prefix></Filter>",
            "<SourceSelectionCriteria><ReplicaModifications><Status>Enabled</Status></ReplicaModifications>\
             <SseKmsEncryptedObjects><Status>Enabled</Status></SseKmsEncryptedObjects></SourceSelectionCriteria>",
            "<ID>a</ID><Priority>1</Priority><Filter/>",
            "<Filter><Prefix/></Filter><DeleteMarkerReplication><Status>Enabled</Status></DeleteMarkerReplication>",
        ] {
            let read = parse(&format!("{more}{TO}")).unwrap();
            assert_eq!(read.rules[0].site(), "beijing");
            assert_eq!(read.rules[0].prefix == "logs/", more.contains("logs/"));
            assert_eq!(ReplicationConfiguration::parse(read.to_xml().as_bytes()), Ok(read));
        }
    }

    #[test]
    fn tags_select_nothing_and_deletions_are_not_left_out() {
        for rule in [
            "<SourceSelectionCriteria><ReplicaModifications><Status>Disabled</Status></ReplicaModifications>\
             </SourceSelectionCriteria>",
            "<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>",
            "<DeleteMarkerReplication><Status>Disabled</Status></DeleteMarkerReplication>",
        ] {
            assert_eq!(parse(&format!("{rule}{TO}")), Err(ErrorCode::NotImplemented), "{rule}");
        }
        assert_eq!(parse(&TO.replace("Enabled", "Disabled")), Err(ErrorCode::NotImplemented));
        for rule in ["", "<Status>Enabled</Status>", "<Status>On</Status>"] {
            assert_eq!(parse(rule), Err(ErrorCode::MalformedXml), "{rule}");
        }
    }
}

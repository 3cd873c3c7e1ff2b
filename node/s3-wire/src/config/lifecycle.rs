//! Lifecycle rules (`LifecycleConfiguration`): when objects expire or move to another storage class, and when
//! unfinished uploads are aborted.
//!
//! A background worker asks [`LifecycleConfiguration::action_on`] about each version and
//! [`LifecycleConfiguration::aborts`] about each upload, and carries out what they return.
//!
//! Two things are allowed that AWS refuses: several conditions in a filter without an `And` around them, all
//! of which must hold, and transitions before AWS's minimum of 30 days.

mod check;
mod due;
mod evaluate;
mod filter;
mod rule;
mod stored;

pub use due::DayLength;
pub use evaluate::{LifecycleAction, PlannedAction, UploadFacts, VersionFacts, VersionStanding};
pub use filter::{Filter, FilterForm};
pub use rule::{
    Expiration, LifecycleRule, NoncurrentExpiration, NoncurrentTransition, RuleStatus, Transition, When,
};
pub use stored::{MINIMUM_SIZE_HEADER, MinimumSize, StoredLifecycle};

use std::collections::BTreeSet;

use crate::config::field::{GROWTH_MAX, invalid_request};
use crate::error::{ErrorCode, S3Error};
use crate::xml::XmlWriter;
use crate::xml::reader::{ListLimit, malformed, parse_list};

const ROOT: &str = "LifecycleConfiguration";
const RULES_MAX: usize = 1_000;
const RULES: ListLimit = ListLimit {
    name: "Rule",
    max: RULES_MAX,
    error: || invalid_request("The number of lifecycle rules should not exceed allowed limit of 1000 rules."),
};

/// The lifecycle rules of a bucket, 1 to 1,000. All that match an object apply, not only the first.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct LifecycleConfiguration {
    pub rules: Vec<LifecycleRule>,
}

impl LifecycleConfiguration {
    /// The longest body that a client may send, in bytes: 1,000 rules with a long prefix or some tags each.
    pub const LEN_MAX: usize = 2 << 20;

    /// Reads the body of a `PutBucketLifecycleConfiguration`.
    ///
    /// This does not check whether the storage classes exist; see [`Self::check_storage_classes`].
    pub fn parse(body: &[u8]) -> Result<Self, S3Error> {
        let root = parse_list(body, Self::LEN_MAX * GROWTH_MAX, ROOT, Some(&RULES))?;
        let rules = root.elements()?;
        if rules.is_empty() || rules.iter().any(|child| child.name != "Rule") {
            return Err(malformed());
        }
        let rules = rules.iter().map(LifecycleRule::parse).collect::<Result<Vec<_>, S3Error>>()?;
        check::check_ids(&rules)?;
        Ok(Self { rules })
    }

    /// Fails with `InvalidStorageClass` if a rule moves objects to a storage class that is not in `known`.
    pub fn check_storage_classes(&self, known: &[&str]) -> Result<(), S3Error> {
        for class in self.rules.iter().flat_map(LifecycleRule::storage_classes) {
            if !known.contains(&class) {
                return Err(
                    S3Error::new(ErrorCode::InvalidStorageClass).field("StorageClassRequested", class)
                );
            }
        }
        Ok(())
    }

    /// Whether an enabled rule deletes versions or moves them to another storage class.
    pub fn concerns_versions(&self) -> bool {
        self.enabled().any(|rule| {
            rule.expiration.is_some()
                || !rule.transitions.is_empty()
                || rule.noncurrent_expiration.is_some()
                || !rule.noncurrent_transitions.is_empty()
        })
    }

    /// Whether an enabled rule aborts unfinished uploads.
    pub fn concerns_uploads(&self) -> bool {
        self.enabled().any(|rule| rule.abort_after_days.is_some())
    }

    /// Gives each rule without an id a new one, as S3 does before it stores the rules. `make_id` is called
    /// until it returns an id that no rule has, so it must not return the same id for ever.
    pub fn fill_ids(&mut self, mut make_id: impl FnMut() -> String) {
        let mut taken: BTreeSet<String> = self.rules.iter().filter_map(|rule| rule.id.clone()).collect();
        for rule in &mut self.rules {
            if rule.id.as_deref().unwrap_or("").is_empty() {
                let mut id = make_id();
                while !taken.insert(id.clone()) {
                    id = make_id();
                }
                rule.id = Some(id);
            }
        }
    }

    pub fn to_xml(&self) -> String {
        let mut xml = XmlWriter::document();
        xml.open_root(ROOT);
        for rule in &self.rules {
            rule.write(&mut xml);
        }
        xml.close(ROOT);
        xml.finish()
    }
}

#[cfg(test)]
mod tests;

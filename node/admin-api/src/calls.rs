//! All calls of the admin API, grouped by what they are about. The node's handlers and the commands of
//! `mucuractl` are grouped in the same way, under the same names.
//!
//! To add a call to a group: declare it in the group's file and name it in the `CALLS` there.

pub mod accounts;
pub mod activity;
pub mod backends;
pub mod backups;
pub mod buckets;
pub mod clock;
pub mod config;
pub mod copies;
pub mod doctor;
pub mod drives;
pub mod dumps;
pub mod encryption;
pub mod events;
pub mod groups;
pub mod help_desk;
pub mod history;
pub mod hold;
pub mod imports;
pub mod issuers;
pub mod keys;
pub mod locations;
pub mod losses;
pub mod metadata;
pub mod nodes;
pub mod nonces;
pub mod one_space;
pub mod placement;
pub mod plans;
pub mod policy;
pub mod quotas;
pub mod reports;
pub mod roles;
pub mod rotate;
pub mod settings_file;
pub mod shares;
pub mod site;
pub mod sites;
pub mod switchover;
pub mod trash;
pub mod users;
pub mod vos;
pub mod webhooks;
pub mod work;

use crate::call::Declaration;
use crate::description::object;

const GROUPS: [(&str, &[Declaration]); 43] = [
    ("Nonces", nonces::CALLS),
    ("Site", site::CALLS),
    ("Settings", config::CALLS),
    ("Settings file", settings_file::CALLS),
    ("Clocks", clock::CALLS),
    ("Checks", doctor::CALLS),
    ("Nodes", nodes::CALLS),
    ("Drives", drives::CALLS),
    ("Plans", plans::CALLS),
    ("Pools and storage classes", placement::CALLS),
    ("Back ends", backends::CALLS),
    ("Imports", imports::CALLS),
    ("Metadata", metadata::CALLS),
    ("Backups", backups::CALLS),
    ("Hold on deletions", hold::CALLS),
    ("Linked sites", sites::CALLS),
    ("Switchover and failback", switchover::CALLS),
    ("Replicated buckets", buckets::CALLS),
    ("Copies of the buckets of other sites", copies::CALLS),
    ("One space", one_space::CALLS),
    ("The sites of a file", locations::CALLS),
    ("Losses", losses::CALLS),
    ("Users", users::CALLS),
    ("Accounts", accounts::CALLS),
    ("Help desk", help_desk::CALLS),
    ("Access keys", keys::CALLS),
    ("Groups", groups::CALLS),
    ("Roles", roles::CALLS),
    ("Issuers and enrolment", issuers::CALLS),
    ("Virtual organisations", vos::CALLS),
    ("Storage dumps", dumps::CALLS),
    ("Quotas", quotas::CALLS),
    ("Usage reports", reports::CALLS),
    ("Activity", activity::CALLS),
    ("History", history::CALLS),
    ("Trash", trash::CALLS),
    ("Shares and links", shares::CALLS),
    ("Policies", policy::CALLS),
    ("Events", events::CALLS),
    ("Webhooks", webhooks::CALLS),
    ("Encryption", encryption::CALLS),
    ("Key rotation", rotate::CALLS),
    ("Background jobs", work::CALLS),
];

/// Every call, by group, in the order of the OpenAPI document.
pub fn groups() -> &'static [(&'static str, &'static [Declaration])] {
    const { &GROUPS }
}

object! {
    /// The response of a call that deletes something.
    pub struct Deleted {
        /// The ID or name of the deleted item.
        pub deleted: String,
    }
}

#[cfg(test)]
mod tests {
    use std::collections::{BTreeMap, BTreeSet};

    use http::Method;
    use serde_json::Value;

    use super::*;

    fn all() -> impl Iterator<Item = &'static Declaration> {
        groups().iter().flat_map(|(_, calls)| calls.iter())
    }

    fn with_field(json: &str, name: &str) -> String {
        let mut fields: BTreeMap<String, Value> = serde_json::from_str(json).unwrap();
        fields.insert(name.to_owned(), Value::from(1));
        serde_json::to_string(&fields).unwrap()
    }

    #[test]
    fn every_request_and_answer_is_read_back_as_it_was_written() {
        for call in all() {
            let written = (call.example)().unwrap();
            let read = (call.reread)(&written).unwrap_or_else(|error| panic!("{}: {error}", call.name));
            assert_eq!(read, written, "{}", call.name);
        }
    }

    #[test]
    fn a_request_with_an_unknown_field_is_refused_by_that_name() {
        for call in all() {
            let mut exchange = (call.example)().unwrap();
            exchange.request = with_field(&exchange.request, "no_such_field");
            let error = (call.reread)(&exchange).expect_err(call.name).to_string();
            assert!(error.contains("unknown field `no_such_field`"), "{}: {error}", call.name);
        }
    }

    #[test]
    fn an_answer_with_a_field_of_a_later_version_is_read() {
        for call in all() {
            let mut exchange = (call.example)().unwrap();
            exchange.answer = with_field(&exchange.answer, "field_of_a_later_version");
            assert!((call.reread)(&exchange).is_ok(), "{}", call.name);
        }
    }

    #[test]
    fn the_method_tells_whether_there_is_a_body() {
        for call in all() {
            let has_fields = (call.example)().unwrap().request != "{}";
            assert!(matches!(call.method, Method::GET | Method::POST), "{}", call.name);
            assert!(call.method == Method::POST || !has_fields, "{} is a GET with fields", call.name);
        }
    }

    #[test]
    fn no_two_calls_have_one_name() {
        let names: BTreeSet<&str> = all().map(|call| call.name).collect();
        assert_eq!(names.len(), all().count());
    }
}

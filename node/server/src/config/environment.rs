//! Merges the configuration file with the environment variables that override its keys.

use std::collections::BTreeMap;

use toml::de::{DeTable, DeValue};
use toml::{Table, Value};

use crate::config::faults::Fault;
use crate::config::keys::KEYS;
use crate::config::values;

/// Variables that are named like keys of the section `root`, but exist in the environment only.
const SECRETS: [&str; 2] = ["MUCURA_ROOT_ACCESS_KEY", "MUCURA_ROOT_SECRET_KEY"];

/// Keys that commit f155c24 had in the file.
const MOVED_KEYS: [&str; 5] = [
    "storage.gc_grace_s",
    "storage.scrub_days",
    "lifecycle.enabled",
    "lifecycle.looks_per_s",
    "lifecycle.changes_per_s",
];

/// The environment variables whose names begin with `MUCURA_`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Environment(BTreeMap<String, String>);

impl Environment {
    pub fn of_process() -> Self {
        Self::of(
            std::env::vars_os()
                .filter_map(|(key, value)| Some((key.into_string().ok()?, value.into_string().ok()?))),
        )
    }

    /// Takes those of the variables whose names begin with `MUCURA_`.
    pub fn of(variables: impl IntoIterator<Item = (String, String)>) -> Self {
        Self(variables.into_iter().filter(|(key, _)| key.starts_with("MUCURA_")).collect())
    }

    /// A variable that is set to an empty text counts as not set.
    pub fn get(&self, variable: &str) -> Option<&str> {
        self.0.get(variable).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// All variables, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = (&str, &str)> {
        self.0.iter().map(|(key, value)| (key.as_str(), value.as_str()))
    }
}

/// Parses the configuration file `text`, and sets the keys that `environment` has in place of those of the
/// file. The table holds only known keys with values of the right type; everything else is reported as a
/// fault. The map gives the line of each key that was taken from the file.
pub(crate) fn merge(text: &str, environment: &Environment) -> (Table, Vec<Fault>, BTreeMap<String, usize>) {
    let (mut faults, mut lines) = (Vec::new(), BTreeMap::new());
    let mut merged = Table::new();
    let line_ends: Vec<usize> = text.match_indices('\n').map(|(offset, _)| offset).collect();
    let line_of = |offset: usize| line_ends.partition_point(|end| *end < offset) + 1;
    match DeTable::parse(text) {
        Err(error) => {
            let line = error.span().map(|span| line_of(span.start));
            faults.push(Fault::at(line, "", error.message()));
        }
        Ok(root) => {
            for (section, keys) in root.get_ref() {
                let line = line_of(section.span().start);
                let section = section.get_ref();
                let DeValue::Table(keys) = keys.get_ref() else {
                    faults.push(Fault::at(Some(line), section, "there is no such key"));
                    continue;
                };
                if !KEYS.iter().any(|known| known.section == section) {
                    faults.push(Fault::at(Some(line), section, "there is no such section"));
                    continue;
                }
                for key in keys.keys() {
                    lines.insert(format!("{section}.{}", key.get_ref()), line_of(key.span().start));
                }
            }
        }
    }
    let written: Table = toml::from_str(text).unwrap_or_default();
    for (section, keys) in written {
        let Value::Table(keys) = keys else { continue };
        for (name, value) in keys {
            let full = format!("{section}.{name}");
            let line = lines.get(&full).copied();
            let Some(key) = KEYS.iter().find(|known| known.section == section && known.name == name) else {
                if KEYS.iter().any(|known| known.section == section) {
                    faults.push(Fault::at(line, &full, &unknown_key(|name| name == full)));
                }
                continue;
            };
            match values::from_file(key, value) {
                Ok(value) => put(&mut merged, key.section, key.name, value),
                Err(expected) => faults.push(Fault::at(line, &full, &format!("expected {expected}"))),
            }
        }
    }
    for (variable, text) in environment.iter().filter(|(_, value)| !value.is_empty()) {
        if let Some(key) = KEYS.iter().find(|known| known.variable() == variable) {
            match values::from_text(key, text) {
                Ok(value) => {
                    lines.remove(&format!("{}.{}", key.section, key.name));
                    put(&mut merged, key.section, key.name, value);
                }
                Err(expected) => faults.push(Fault::at(None, variable, &format!("expected {expected}"))),
            }
        } else if !SECRETS.contains(&variable)
            && !is_service_link(variable, text)
            && KEYS.iter().any(|known| is_in_section(variable, known.section))
        {
            let is_named =
                |name: &str| variable == format!("MUCURA_{}", name.replace('.', "_")).to_uppercase();
            faults.push(Fault::at(None, variable, &unknown_key(is_named)));
        }
    }
    (merged, faults, lines)
}

fn is_in_section(variable: &str, section: &str) -> bool {
    let rest = variable.strip_prefix("MUCURA_").and_then(|rest| rest.strip_prefix(&section.to_uppercase()));
    rest.is_some_and(|rest| rest.starts_with('_'))
}

fn put(table: &mut Table, section: &str, name: &str, value: Value) {
    let keys = table.entry(section).or_insert_with(|| Value::Table(Table::new()));
    if let Value::Table(keys) = keys {
        keys.insert(name.to_owned(), value);
    }
}

/// Says what has replaced a key that is not known.
fn unknown_key(is_named: impl Fn(&str) -> bool) -> String {
    match MOVED_KEYS.iter().find(|name| is_named(name)) {
        Some(&"lifecycle.enabled") => {
            "this key was removed; pause the rules with `mucuractl jobs pause lifecycle`".to_owned()
        }
        Some(name) => format!("this is now a site-wide setting: use `mucuractl config set {name} VALUE`"),
        None => "there is no such key".to_owned(),
    }
}

/// Whether Kubernetes has set this variable for a Service whose name begins like a section, such as `mucura-s3`.
fn is_service_link(variable: &str, value: &str) -> bool {
    let has_port_number =
        variable.split("_PORT_").skip(1).any(|rest| rest.starts_with(|c: char| c.is_ascii_digit()));
    has_port_number
        || variable.ends_with("_SERVICE_HOST")
        || variable.contains("_SERVICE_PORT")
        || (variable.ends_with("_PORT") && value.contains("://"))
}

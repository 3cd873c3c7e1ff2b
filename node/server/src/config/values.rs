//! Converts the value of a configuration key, as an operator has written it, to the key's type and unit.

use std::time::Duration;

use mucura_types::units::{parse_duration_in, parse_size, parse_switch};
use toml::Value;

use crate::config::keys::Key;

const MIB: u64 = 1 << 20;

enum Kind {
    Text,
    List,
    Switch,
    Mebibytes,
    /// A duration, as a number of this unit.
    Time(Duration),
    Number,
}

/// The keys that are 0 or 1.
const SWITCHES: [&str; 5] =
    ["user_directory", "reject_expired_crls", "proxy_protocol", "sandbox", "requests"];

fn kind(key: &Key) -> Kind {
    match (key.default.as_bytes().first(), key.name.rsplit('_').next()) {
        (Some(b'"'), _) => Kind::Text,
        (Some(b'['), _) => Kind::List,
        _ if SWITCHES.contains(&key.name) => Kind::Switch,
        (_, Some("mib")) => Kind::Mebibytes,
        (_, Some("s")) => Kind::Time(Duration::from_secs(1)),
        (_, Some("ms")) => Kind::Time(Duration::from_millis(1)),
        _ => Kind::Number,
    }
}

/// Converts a value of the file. The error says what was expected.
pub(super) fn from_file(key: &Key, value: Value) -> Result<Value, &'static str> {
    match (kind(key), value) {
        (Kind::Text, value @ Value::String(_)) => Ok(value),
        (Kind::List, Value::Array(items)) if items.iter().all(Value::is_str) => Ok(Value::Array(items)),
        (Kind::Text | Kind::List, _) => Err(expected(key)),
        (_, Value::String(text)) => from_text(key, &text),
        (_, other) => from_text(key, &other.to_string()),
    }
}

/// Converts the value of an environment variable. The error says what was expected.
pub(super) fn from_text(key: &Key, text: &str) -> Result<Value, &'static str> {
    let with_unit = match kind(key) {
        Kind::Text => return Ok(Value::String(text.to_owned())),
        Kind::List => {
            let items = text.split(',').map(str::trim).filter(|item| !item.is_empty());
            return Ok(Value::Array(items.map(|item| Value::String(item.to_owned())).collect()));
        }
        Kind::Switch => parse_switch(text).map(u32::from),
        Kind::Mebibytes if text.contains(char::is_alphabetic) => {
            // Zero has a special meaning for some keys, so a small size must not be rounded down to it.
            parse_size(text).ok().and_then(|bytes| bytes.div_ceil(MIB).try_into().ok())
        }
        Kind::Time(unit) => parse_duration_in(text, unit).ok(),
        Kind::Mebibytes | Kind::Number => None,
    };
    let number: Option<u32> = text.trim().parse().ok().or(with_unit);
    number.map(|number| Value::Integer(number.into())).ok_or(expected(key))
}

fn expected(key: &Key) -> &'static str {
    match kind(key) {
        Kind::Text => "a text",
        Kind::List => "a list of strings",
        Kind::Switch => "true or false",
        Kind::Mebibytes => "a whole number of MiB, or a size such as \"2GiB\"",
        Kind::Time(_) => "a whole number, or a duration such as \"90s\"",
        Kind::Number => "a whole number from 0 to 4294967295",
    }
}

//! The JSON parser for policies. Unlike most, it refuses an object with two members of the same name. Parsers
//! differ in which of the two they take, so such a policy could mean something else to its author than to the
//! server.

use std::fmt;

use mucura_s3_wire::S3Error;
use serde::de::{Deserialize, Deserializer, Error, MapAccess, SeqAccess, Visitor};

use crate::policy::refusal::malformed;

/// The bytes of a JSON text without the white space between its tokens.
pub(super) fn len_without_layout(text: &str) -> usize {
    let (mut in_string, mut is_escaped) = (false, false);
    let counts = |byte: &u8| {
        in_string ^= *byte == b'"' && !is_escaped;
        is_escaped = *byte == b'\\' && !is_escaped;
        in_string || !byte.is_ascii_whitespace()
    };
    text.bytes().filter(counts).count()
}

/// A JSON value. Numbers and booleans are stored as text, which is how conditions compare them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Json {
    Null,
    Scalar(String),
    Text(String),
    List(Vec<Json>),
    /// The members in their order. No name is repeated.
    Object(Vec<(String, Json)>),
}

impl Json {
    /// Reads a document. `serde_json` limits its depth; the caller must limit its size.
    pub(super) fn parse(text: &str) -> Result<Self, S3Error> {
        serde_json::from_str(text).map_err(|error| malformed(format!("Policies must be valid JSON: {error}")))
    }

    /// The members of an object; `None` for any other value.
    pub(super) fn members(&self) -> Option<&[(String, Json)]> {
        match self {
            Self::Object(members) => Some(members),
            _ => None,
        }
    }

    /// The values of a list, or a single value as a list of one.
    pub(super) fn one_or_many(&self) -> &[Json] {
        match self {
            Self::List(list) => list,
            one => std::slice::from_ref(one),
        }
    }

    /// Like [`Json::one_or_many`], to change the values.
    pub(super) fn one_or_many_mut(&mut self) -> &mut [Json] {
        match self {
            Self::List(list) => list,
            one => std::slice::from_mut(one),
        }
    }

    /// The members of an object that have one of these names, to change them.
    pub(super) fn members_named(&mut self, names: &'static [&str]) -> impl Iterator<Item = &mut Json> {
        let members = match self {
            Self::Object(members) => members.as_mut_slice(),
            _ => &mut [],
        };
        members.iter_mut().filter(move |(name, _)| names.contains(&name.as_str())).map(|(_, value)| value)
    }

    /// One text as a list, or a list of texts. `None` if it is empty or has other values.
    pub(super) fn texts(&self) -> Option<Vec<&str>> {
        let texts: Vec<&str> = self.one_or_many().iter().map(Self::text).collect::<Option<_>>()?;
        if texts.is_empty() { None } else { Some(texts) }
    }

    pub(super) fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) => Some(text),
            _ => None,
        }
    }

    /// A text, number or boolean, as conditions have them; `None` for any other value.
    pub(super) fn scalar(&self) -> Option<&str> {
        match self {
            Self::Text(text) | Self::Scalar(text) => Some(text),
            _ => None,
        }
    }
}

/// Writes the value as JSON without spaces.
impl fmt::Display for Json {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let quoted = |text: &str| serde_json::Value::from(text).to_string();
        match self {
            Self::Null => f.write_str("null"),
            Self::Scalar(text) => f.write_str(text),
            Self::Text(text) => f.write_str(&quoted(text)),
            Self::List(values) => {
                let values: Vec<String> = values.iter().map(Self::to_string).collect();
                write!(f, "[{}]", values.join(","))
            }
            Self::Object(members) => {
                let member = |(name, value): &(String, Json)| format!("{}:{value}", quoted(name));
                let members: Vec<String> = members.iter().map(member).collect();
                write!(f, "{{{}}}", members.join(","))
            }
        }
    }
}

/// The text of the member `name`. `MalformedPolicy` if it is no text.
pub(super) fn text_member<'a>(name: &str, value: &'a Json) -> Result<&'a str, S3Error> {
    value.text().ok_or_else(|| malformed(format!("{name} must be a string")))
}

impl<'de> Deserialize<'de> for Json {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_any(JsonVisitor)
    }
}

struct JsonVisitor;

impl<'de> Visitor<'de> for JsonVisitor {
    type Value = Json;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("JSON")
    }

    fn visit_unit<E>(self) -> Result<Json, E> {
        Ok(Json::Null)
    }

    fn visit_bool<E>(self, value: bool) -> Result<Json, E> {
        Ok(Json::Scalar(value.to_string()))
    }

    fn visit_i64<E>(self, value: i64) -> Result<Json, E> {
        Ok(Json::Scalar(value.to_string()))
    }

    fn visit_u64<E>(self, value: u64) -> Result<Json, E> {
        Ok(Json::Scalar(value.to_string()))
    }

    fn visit_f64<E>(self, value: f64) -> Result<Json, E> {
        Ok(Json::Scalar(value.to_string()))
    }

    fn visit_str<E>(self, value: &str) -> Result<Json, E> {
        Ok(Json::Text(value.to_owned()))
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<Json, A::Error> {
        let mut values = Vec::new();
        while let Some(value) = list.next_element()? {
            values.push(value);
        }
        Ok(Json::List(values))
    }

    fn visit_map<A: MapAccess<'de>>(self, mut object: A) -> Result<Json, A::Error> {
        let mut members: Vec<(String, Json)> = Vec::new();
        let mut names = std::collections::BTreeSet::new();
        while let Some((name, value)) = object.next_entry::<String, Json>()? {
            if !names.insert(name.clone()) {
                return Err(A::Error::custom("a member is given twice"));
            }
            members.push((name, value));
        }
        Ok(Json::Object(members))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_member_that_stands_twice_is_refused() {
        assert!(Json::parse(r#"{"a": 1, "b": {"a": true}}"#).is_ok());
        assert!(Json::parse(r#"{"a": 1, "a": 1}"#).is_err());
        assert!(Json::parse(r#"{"b": {"a": 1, "\u0061": 1}}"#).is_err());
        assert!(Json::parse(r#"{} {}"#).is_err());
        assert!(Json::parse(&"[".repeat(100_000)).is_err());
    }

    #[test]
    fn numbers_and_booleans_are_texts_to_conditions() {
        let json = Json::parse("[1, -2, 1.5, true, \"x\"]").unwrap();
        let scalars: Option<Vec<&str>> = json.one_or_many().iter().map(Json::scalar).collect();
        assert_eq!(scalars, Some(vec!["1", "-2", "1.5", "true", "x"]));
        assert_eq!(json.texts(), None);
    }
}

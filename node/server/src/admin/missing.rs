//! Names the item that an admin request refers to and that does not exist.
//!
//! The rejections of the metadata carry no names, but the request has them.

use serde_json::Value;

/// A kind of item that a request can name.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Item {
    noun: &'static str,
    /// The fields of requests that name such items.
    fields: &'static [&'static str],
    /// A command that lists them.
    listing: &'static str,
}

pub(super) const BUCKET: Item = Item { noun: "bucket", fields: &["bucket"], listing: "aws s3 ls" };
pub(super) const DRIVE: Item =
    Item { noun: "drive", fields: &["drive", "drives", "drain_drives"], listing: "mucuractl drive list" };
pub(super) const KEY: Item =
    Item { noun: "access key", fields: &["access_key"], listing: "mucuractl key list USER" };
pub(super) const NODE: Item = Item {
    noun: "node",
    fields: &["node", "nodes", "drain_nodes", "remove", "to"],
    listing: "mucuractl status --all",
};
pub(super) const SITE: Item =
    Item { noun: "linked site", fields: &["site", "to", "from"], listing: "mucuractl site list" };
pub(super) const TARGET: Item =
    Item { noun: "queue or webhook", fields: &["name", "queue"], listing: "mucuractl events" };
pub(super) const WEBHOOK: Item =
    Item { noun: "webhook", fields: &["name"], listing: "mucuractl webhook list" };

impl Item {
    /// Returns the error message, or `None` if the request names no such item.
    pub(super) fn message(&self, request: &[u8]) -> Option<String> {
        let Self { noun, fields, listing } = self;
        let request: Value = serde_json::from_slice(request).ok()?;
        let values = fields.iter().filter_map(|field| request.get(field)).filter(|value| !value.is_null());
        let names: Vec<String> = values
            .flat_map(|value| value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice))
            .map(Value::to_string)
            .collect();
        match names.as_slice() {
            [] => None,
            [name] => Some(format!("there is no {noun} {name}; see `{listing}`")),
            _ => Some(format!("there is no {noun} for one of {}; see `{listing}`", names.join(", "))),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_message_names_what_the_request_named() {
        let message = |item: &Item, request: &str| item.message(request.as_bytes());
        let expected = "there is no drive 33; see `mucuractl drive list`";
        assert_eq!(message(&DRIVE, r#"{"drive":33,"path":"/a"}"#).unwrap(), expected);
        assert_eq!(message(&DRIVE, r#"{"drives":[33],"drive":null}"#).unwrap(), expected);
        assert!(message(&SITE, r#"{"to":["a","b\n"]}"#).unwrap().contains(r#"for one of "a", "b\n";"#));
        assert_eq!(message(&NODE, r#"{"bucket":"runs"}"#), None);
    }
}

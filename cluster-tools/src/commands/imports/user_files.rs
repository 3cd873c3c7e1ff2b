//! Reads the files in which Ceph, MinIO, Garage and `mucura export-users` describe users and their keys.
//!
//! An imported key has all permissions of its user. So a key that has fewer at the source arrives disabled.

use std::collections::BTreeMap;

use anyhow::{Context as _, bail, ensure};
use mucura_admin_api::calls::imports::{ImportUser, ImportedKey};
use mucura_admin_api::calls::webhooks::AddWebhook;
use serde_json::Value;

const UNKNOWN_FORMAT: &str = "the file is not from Ceph, MinIO, Garage or `mucura export-users`: see --help";

#[derive(Default)]
pub(super) struct Accounts {
    /// By former id.
    pub(super) users: BTreeMap<String, ImportUser>,
    pub(super) webhooks: Vec<AddWebhook>,
    /// The events that wait in each queue.
    pub(super) queues: BTreeMap<String, Vec<String>>,
}

fn optional(value: &Value, field: &str) -> Option<String> {
    value[field].as_str().filter(|text| !text.is_empty()).map(str::to_owned)
}

fn required(value: &Value, field: &str) -> anyhow::Result<String> {
    optional(value, field).with_context(|| format!("an entry has no {field}"))
}

fn items<'a>(value: &'a Value, field: &str) -> anyhow::Result<&'a [Value]> {
    match &value[field] {
        Value::Null => Ok(&[]),
        Value::Array(items) => Ok(items),
        _ => bail!("{field} must be a list"),
    }
}

/// Fails unless `value` is an object that has only these fields, and whose `texts` are strings.
fn check_fields(value: &Value, texts: &[&str], others: &[&str]) -> anyhow::Result<()> {
    for (name, value) in value.as_object().context("it must be a JSON object")? {
        if texts.contains(&name.as_str()) {
            ensure!(value.is_string() || value.is_null(), "{name} must be a string");
        } else if !others.contains(&name.as_str()) {
            bail!("the field {name:?} is unknown; the fields are {}", [texts, others].concat().join(", "));
        }
    }
    Ok(())
}

/// The nearest name that Mucura allows.
fn user_name(text: &str) -> String {
    let allowed = |char: char| {
        if char.is_ascii_alphanumeric() || "-_.@".contains(char) { char.to_ascii_lowercase() } else { '-' }
    };
    text.trim().chars().map(allowed).take(64).collect()
}

impl Accounts {
    /// Adds the users of one file.
    pub(super) fn add(&mut self, text: &str) -> anyhow::Result<()> {
        if !text.trim_start().starts_with(['{', '[']) {
            let has_json = text.lines().any(|line| line.starts_with('{'));
            ensure!(!has_json, "JSON has no comments: remove the text before the first brace");
            return self.add_garage(text);
        }
        for document in serde_json::Deserializer::from_str(text).into_iter() {
            match document.context("the JSON is invalid")? {
                Value::Array(documents) => {
                    documents.iter().try_for_each(|document| self.add_document(document))?
                }
                document => self.add_document(&document)?,
            }
        }
        Ok(())
    }

    /// Fails if two people would get one name, which `--merge` would turn into one user.
    pub(super) fn check_names(&self) -> anyhow::Result<()> {
        let mut seen = BTreeMap::new();
        for ImportUser { name, former_id, .. } in self.users.values() {
            if let Some(other) = seen.insert(name, former_id) {
                bail!(
                    "the users {other:?} and {former_id:?} would both be named {name:?}: rename one in the file"
                );
            }
        }
        Ok(())
    }

    fn user(&mut self, former_id: &str, name: &str) -> &mut ImportUser {
        self.users.entry(former_id.to_owned()).or_insert_with(|| ImportUser {
            former_id: former_id.to_owned(),
            // Nothing would be left of a name in another script.
            name: user_name(if name.is_ascii() { name } else { former_id }),
            email: None,
            created: None,
            keys: Vec::new(),
            merge: None,
        })
    }

    fn add_document(&mut self, document: &Value) -> anyhow::Result<()> {
        match document.as_object() {
            Some(_) if document["users"].is_array() => self.add_own(document),
            Some(_) if document["user_id"].is_string() => self.add_ceph(document),
            Some(entries) if entries.values().all(|entry| entry.get("secretKey").is_some()) => {
                entries.iter().try_for_each(|(name, entry)| self.add_minio(name, entry))
            }
            _ => bail!(UNKNOWN_FORMAT),
        }
    }

    /// People write this format by hand, so nothing in it is ignored.
    fn add_own(&mut self, document: &Value) -> anyhow::Result<()> {
        check_fields(document, &[], &["users", "webhooks", "queues"])?;
        for (number, entry) in (1..).zip(items(document, "users")?) {
            let named = optional(entry, "name")
                .map_or_else(|| format!("number {number}"), |name| format!("{name:?}"));
            self.add_own_user(entry).with_context(|| format!("user {named}"))?;
        }
        for entry in items(document, "webhooks")? {
            check_fields(entry, &["name", "url", "secret", "created"], &[]).context("a webhook")?;
            // In format version 0, every bucket could use every webhook.
            let (secret, users) = (optional(entry, "secret"), Some(vec!["*".to_owned()]));
            self.webhooks.push(AddWebhook {
                name: required(entry, "name")?,
                url: required(entry, "url")?,
                secret,
                users,
                created: optional(entry, "created"),
            });
        }
        if let Some(queues) = document.get("queues") {
            self.queues = serde_json::from_value(queues.clone()).context("read the queues")?;
        }
        Ok(())
    }

    fn add_own_user(&mut self, entry: &Value) -> anyhow::Result<()> {
        check_fields(entry, &["name", "email", "created"], &["id", "keys"])?;
        let name = required(entry, "name")?;
        let id = match &entry["id"] {
            Value::Number(id) => id.to_string(),
            Value::String(_) | Value::Null => optional(entry, "id").unwrap_or_else(|| name.clone()),
            _ => bail!("the id must be a string or a number"),
        };
        ensure!(id.trim() == id, "the id {id:?} has a space before or after it");
        if let Some(other) = self.users.get(&id) {
            bail!(
                "the id {id:?} is also that of the user {:?}: give each user one entry with its own id",
                other.name
            );
        }
        let user = self.user(&id, &name);
        (user.email, user.created) = (optional(entry, "email"), optional(entry, "created"));
        for key in items(entry, "keys")? {
            check_fields(key, &["access_key", "secret_key", "created"], &["enabled"]).context("a key")?;
            let enabled = key
                .get("enabled")
                .map_or(Some(true), Value::as_bool)
                .context("enabled must be true or false")?;
            let (access_key, secret_key) = (required(key, "access_key")?, required(key, "secret_key")?);
            ensure!(
                secret_key.trim() == secret_key,
                "the secret of the key {access_key:?} has a space before or after it"
            );
            user.keys.push(ImportedKey {
                access_key,
                secret_key,
                enabled,
                created: optional(key, "created"),
            });
        }
        Ok(())
    }

    fn add_ceph(&mut self, entry: &Value) -> anyhow::Result<()> {
        let id = required(entry, "user_id")?;
        let id = optional(entry, "tenant")
            .filter(|_| !id.contains('$'))
            .map_or(id.clone(), |tenant| format!("{tenant}${id}"));
        let is_suspended = entry["suspended"] == 1 || entry["suspended"] == true;
        let may_do_all = optional(entry, "op_mask")
            .is_none_or(|mask| ["read", "write", "delete"].iter().all(|word| mask.contains(word)));
        let (user, subusers) = (self.user(&id, &id), items(entry, "subusers")?);
        user.email = optional(entry, "email");
        for key in items(entry, "keys")? {
            let holder = key["user"].as_str().unwrap_or_default();
            let has_full_control =
                |subuser: &Value| subuser["id"] == holder && subuser["permissions"] == "full-control";
            let is_restricted = holder.contains(':') && !subusers.iter().any(has_full_control);
            let enabled = !is_suspended && may_do_all && !is_restricted && key["active"] != false;
            user.keys.push(ImportedKey {
                access_key: required(key, "access_key")?,
                secret_key: required(key, "secret_key")?,
                enabled,
                created: None,
            });
        }
        Ok(())
    }

    /// An entry of users.json, or of svcaccts.json if it has a parent.
    fn add_minio(&mut self, name: &str, entry: &Value) -> anyhow::Result<()> {
        let holder = optional(entry, "parent").unwrap_or_else(|| name.to_owned());
        let has_policy =
            entry["sessionPolicy"]["Statement"].as_array().is_some_and(|statements| !statements.is_empty())
                || entry["sessionPolicy"].is_string();
        let expires = optional(entry, "expiration")
            .is_some_and(|time| !time.starts_with("1970-") && !time.starts_with("0001-"));
        let enabled = matches!(entry["status"].as_str(), Some("enabled" | "on")) && !has_policy && !expires;
        let key = ImportedKey {
            access_key: name.to_owned(),
            secret_key: required(entry, "secretKey")?,
            enabled,
            created: None,
        };
        let user = self.user(&holder, &holder);
        user.keys.push(key);
        // Disabling a user of MinIO also stops the user's service accounts.
        if user.keys.iter().any(|key| key.access_key == holder && !key.enabled) {
            user.keys.iter_mut().for_each(|key| key.enabled = false);
        }
        Ok(())
    }

    /// Garage has no users, so each key becomes one. Its permissions are grants of buckets, which are not imported.
    fn add_garage(&mut self, text: &str) -> anyhow::Result<()> {
        let values = |label: &str| {
            Vec::from_iter(text.lines().filter_map(|line| line.trim().strip_prefix(label)).map(str::trim))
        };
        let (ids, names, secrets, ends) =
            (values("Key ID:"), values("Key name:"), values("Secret key:"), values("Expiration:"));
        ensure!(!ids.is_empty(), UNKNOWN_FORMAT);
        ensure!(
            names.len() == ids.len() && secrets.len() == ids.len(),
            "each key needs the lines Key ID, Key name and Secret key"
        );
        for (index, ((id, name), secret)) in ids.into_iter().zip(names).zip(secrets).enumerate() {
            ensure!(
                !secret.contains("redacted"),
                "the secret of {id} is hidden: run `garage key info` with --show-secret"
            );
            let enabled = ends.get(index).is_none_or(|end| *end == "never");
            let key = ImportedKey {
                access_key: id.to_owned(),
                secret_key: secret.to_owned(),
                enabled,
                created: None,
            };
            self.user(id, if name.is_empty() { id } else { name }).keys.push(key);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Each key as `user access-key`, with a minus sign if it is disabled.
    fn keys(files: &[&str]) -> Vec<String> {
        let mut accounts = Accounts::default();
        files.iter().for_each(|text| accounts.add(text).unwrap());
        let of =
            |user: &ImportUser| {
                Vec::from_iter(user.keys.iter().map(|key| {
                    format!("{} {}{}", user.name, if key.enabled { "" } else { "-" }, key.access_key)
                }))
            };
        accounts.users.values().flat_map(of).collect()
    }

    #[test]
    fn restricted_keys_of_ceph_arrive_disabled() {
        let key = |user: &str, id: &str| {
            format!(r#"{{"user": "{user}", "access_key": "{id}", "secret_key": "s\/x"}}"#)
        };
        let subusers = r#"[{"id": "lab$Ann:ro", "permissions": "read"}, {"id": "lab$Ann:all", "permissions": "full-control"}]"#;
        let own = [key("lab$Ann", "A1"), key("lab$Ann:ro", "A2"), key("lab$Ann:all", "A3")].join(",");
        let file = format!(
            r#"{{"user_id": "lab$Ann", "suspended": 0, "subusers": {subusers}, "keys": [{own}], "op_mask": "read, write, delete"}}
               {{"user_id": "bo", "suspended": 1, "keys": [{}]}} {{"user_id": "cy", "op_mask": "read", "keys": [{}]}}"#,
            key("bo", "B1"),
            key("cy", "C1")
        );
        assert_eq!(keys(&[&file]), ["bo -B1", "cy -C1", "lab-ann A1", "lab-ann -A2", "lab-ann A3"]);
    }

    #[test]
    fn service_accounts_of_minio_belong_to_their_parent() {
        let users = r#"{"ann": {"secretKey": "s", "status": "enabled"}, "bo": {"secretKey": "s", "status": "disabled"}}"#;
        let accounts = r#"{
            "A1": {"parent": "ann", "secretKey": "s", "sessionPolicy": null, "status": "on", "expiration": "1970-01-01T00:00:00Z"},
            "A2": {"parent": "ann", "secretKey": "s", "sessionPolicy": {"Statement": [{}]}, "status": "on"},
            "A3": {"parent": "ann", "secretKey": "s", "status": "on", "expiration": "2030-01-01T00:00:00Z"},
            "B1": {"parent": "bo", "secretKey": "s", "status": "on"}}"#;
        assert_eq!(
            keys(&[accounts, users, "{}"]),
            ["ann A1", "ann -A2", "ann -A3", "ann ann", "bo -B1", "bo -bo"]
        );
    }

    #[test]
    fn two_people_never_get_one_name() {
        let mut accounts = Accounts::default();
        accounts
            .add(r#"{"users": [{"id": "u1", "name": "李"}, {"id": "u2", "name": "王"}, {"name": "Ada"}]}"#)
            .unwrap();
        accounts.check_names().unwrap();
        assert_eq!(accounts.users["u2"].name, "u2");
        accounts.add(r#"{"users": [{"name": "ada"}]}"#).unwrap();
        assert!(accounts.check_names().unwrap_err().to_string().contains("would both be named"));
    }

    #[test]
    fn an_id_may_be_written_as_a_number() {
        let mut accounts = Accounts::default();
        accounts.add(r#"{"users": [{"id": 1001, "name": "ada"}]}"#).unwrap();
        assert_eq!(Vec::from_iter(accounts.users.keys()), ["1001"]);
        assert!(accounts.add(r#"{"users": [{"id": [1], "name": "bo"}]}"#).is_err());
    }

    #[test]
    fn a_mistake_in_our_own_format_is_refused_with_the_name_of_its_entry() {
        for (fields, cause) in [
            (r#""id": "1001""#, r#"the id "1001" is also that of the user "carol""#),
            (r#""id": 1001"#, r#"the id "1001" is also that of the user "carol""#),
            (r#""id": "1001 ""#, "has a space"),
            (r#""enabled": false"#, r#"the field "enabled" is unknown"#),
            (r#""email": ["a@example.org"]"#, "email must be a string"),
            (
                r#""keys": [{"access_key": "A", "secret_key": "s3cret", "status": "Inactive"}]"#,
                r#""status" is unknown"#,
            ),
            (r#""keys": [{"access_key": "A", "secret_key": "s3cret "}]"#, "has a space"),
            (r#""keys": [{"access_key": "A", "secret_key": "\u00a0s3cret"}]"#, "has a space"),
        ] {
            let file =
                format!(r#"{{"users": [{{"id": "1001", "name": "carol"}}, {{"name": "dave", {fields}}}]}}"#);
            let message = format!("{:#}", Accounts::default().add(&file).unwrap_err());
            assert!(message.starts_with(r#"user "dave": "#) && message.contains(cause), "{message}");
            assert!(!message.contains("s3cret"), "{message}");
        }
    }

    #[test]
    fn other_files_are_rejected() {
        for text in [
            "",
            "alice,key,secret",
            r#"{"a": 1}"#,
            r#"{"users": [{}]}"#,
            "{",
            "[1]",
            "Key ID: GK1\nKey name: a\nSecret key: (redacted)",
        ] {
            assert!(Accounts::default().add(text).is_err(), "{text}");
        }
    }
}

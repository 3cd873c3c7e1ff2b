//! `mucura export-users`: writes the users, keys, webhooks and queued events of a site of format version 0 to a file for
//! `mucuractl import users`.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::{Context as _, bail};
use bytes::Bytes;
use mucura_consensus::read_format_0;
use mucura_member::{FormatError, NodeDir, NodeDirError};
use mucura_metadata::{keys_of_user, users, webhooks};
use mucura_runtime::{Disk, OpenMode, read_file};
use mucura_s3_wire::time::iso8601;
use mucura_store::SiteKey;
use serde_json::{Value, json};

/// Users, access keys, the index of the keys, webhooks, and events.
const TABLES: [u8; 5] = [0x20, 0x22, 0x23, 0x72, EVENTS];
const EVENTS: u8 = 0x71;
/// Except for events, the records of these tables differ from today's only in their first byte.
const OLD_VERSION_BYTE: u8 = 2;
const VERSION_BYTE: u8 = 5;

/// Returns the number of users. Nothing in `dir` is changed. Calls block.
pub(crate) fn export_users(disk: &dyn Disk, dir: &Path, out: &Path) -> anyhow::Result<usize> {
    if !matches!(NodeDir::at(dir).check_format(disk), Err(NodeDirError::Format(FormatError::Older { .. }))) {
        bail!("{} is not the directory of a node of format version 0", dir.display());
    }
    if disk.exists(out)? {
        bail!("{} exists already: choose another file", out.display());
    }
    let key_file = dir.join("site.key");
    let text = read_file(disk, &key_file, 4096).with_context(|| format!("read {}", key_file.display()))?;
    let key = hex::decode(text.trim_ascii()).ok().and_then(|key| key.try_into().ok());
    let key =
        SiteKey::new(&key.with_context(|| format!("{} does not contain a site key", key_file.display()))?)?;
    let records = read_format_0(disk, &dir.join("meta"), &out.with_added_extension("tmp"), &TABLES)
        .with_context(|| format!("read the metadata of {}", dir.display()))?;
    let queues = queues(&records);
    let mut document =
        document(&records.into_iter().map(|(key, value)| (key, converted(value))).collect(), &key)?;
    document["queues"] = json!(queues);
    let write = || {
        let file = disk.open(out, OpenMode::CreateNew)?;
        file.write_at(format!("{document:#}\n").as_bytes(), 0)?;
        file.sync()
    };
    write().with_context(|| format!("write {}", out.display()))?;
    Ok(document["users"].as_array().map_or(0, Vec::len))
}

/// The stored events of each queue, in hexadecimal. Those for webhooks are left to the old site, which delivers them.
fn queues(records: &BTreeMap<Bytes, Bytes>) -> BTreeMap<String, Vec<String>> {
    let mut queues = BTreeMap::<_, Vec<_>>::new();
    for (key, record) in records {
        if let Some(name) =
            key.strip_prefix(&[EVENTS, 0]).and_then(|rest| rest.split(|byte| *byte == 0).next())
        {
            queues.entry(String::from_utf8_lossy(name).into_owned()).or_default().push(hex::encode(record));
        }
    }
    queues
}

fn converted(value: Bytes) -> Bytes {
    match value.split_first() {
        Some((&OLD_VERSION_BYTE, rest)) => [&[VERSION_BYTE], rest].concat().into(),
        _ => value,
    }
}

fn document(records: &BTreeMap<Bytes, Bytes>, site_key: &SiteKey) -> anyhow::Result<Value> {
    let open = |purpose: &str, sealed: &[u8]| {
        anyhow::Ok(String::from_utf8(site_key.open(purpose.as_bytes(), sealed)?)?)
    };
    let mut all = Vec::new();
    for (id, user) in users(records)? {
        let mut keys = Vec::new();
        for (access_key, key) in keys_of_user(records, id)? {
            let secret_key = open(&access_key, &key.sealed_secret)?;
            keys.push(json!({ "access_key": access_key, "secret_key": secret_key, "enabled": key.enabled, "created": iso8601(key.created.0) }));
        }
        all.push(json!({ "id": id.to_string(), "name": user.name, "email": user.email, "created": iso8601(user.created.0), "keys": keys }));
    }
    let mut hooks = Vec::new();
    for (name, webhook) in webhooks(records)? {
        let secret =
            webhook.sealed_secret.map(|sealed| open(&format!("webhook {name}"), &sealed)).transpose()?;
        hooks.push(json!({ "name": name, "url": webhook.url, "secret": secret, "created": iso8601(webhook.created.0) }));
    }
    Ok(json!({ "users": all, "webhooks": hooks }))
}

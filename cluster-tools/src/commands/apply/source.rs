//! Reads a settings file with the files that it refers to, and finds the line of an item.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{anyhow, ensure};
use mucura_admin_api::calls::settings_file::ReferencedFile;
use mucura_admin_api::settings_file::SettingsFile;
use toml::de::{DeTable, DeValue};

use crate::commands::{issuers, keys_file, webhooks};

pub(super) struct Source {
    path: PathBuf,
    text: String,
}

#[derive(Default)]
pub(super) struct References {
    pub(super) found: BTreeMap<String, ReferencedFile>,
    pub(super) missing: Vec<PathBuf>,
}

impl Source {
    pub(super) fn read(path: PathBuf) -> anyhow::Result<Self> {
        let text = keys_file::read(&path)?;
        // A failed export leaves such a file behind, with which --prune would remove everything.
        ensure!(!text.trim().is_empty(), "{} is empty", path.display());
        Ok(Self { path, text })
    }

    /// The parser's own text would quote the line, into which somebody may have typed a secret.
    pub(super) fn parse(&self) -> anyhow::Result<SettingsFile> {
        toml::from_str(&self.text)
            .map_err(|error| self.error_at(error.span().map(|span| span.start), error.message()))
    }

    pub(super) fn references(&self, file: &SettingsFile) -> anyhow::Result<References> {
        let of_issuers = file
            .issuers
            .iter()
            .map(|(name, issuer)| (["issuers", name, "client_secret_file"], &issuer.client_secret_file));
        let of_webhooks = file
            .webhooks
            .iter()
            .map(|(name, webhook)| (["webhooks", name, "secret_file"], &webhook.secret_file));
        let of_backends = file.backends.iter().flat_map(|(name, backend)| {
            [
                (["backends", name, "keys_file"], &backend.keys_file),
                (["backends", name, "ca_file"], &backend.ca_file),
            ]
        });
        let mut references = References::default();
        for (item @ [.., key], name) in of_issuers.chain(of_webhooks).chain(of_backends) {
            let Some(name) = name else { continue };
            let path = self.path.parent().unwrap_or(Path::new("")).join(name);
            if path.try_exists().is_ok_and(|exists| !exists) {
                references.missing.push(path);
                continue;
            }
            let blame = |error| self.error(&item.map(str::to_owned), &format!("{error:#}"));
            references.found.insert(name.clone(), read_referenced(key, &path).map_err(blame)?);
        }
        Ok(references)
    }

    /// An error about the item to which these keys lead.
    pub(super) fn error(&self, item: &[String], message: &str) -> anyhow::Error {
        self.error_at(self.offset_of(item), &format!("{}: {message}", item_name(item)))
    }

    fn error_at(&self, offset: Option<usize>, message: &str) -> anyhow::Error {
        let before = offset.and_then(|offset| self.text.get(..offset));
        let line =
            before.map(|before| format!(", line {}", before.matches('\n').count() + 1)).unwrap_or_default();
        anyhow!("{}{line}: {message}", self.path.display())
    }

    /// Where the item begins, or the nearest table around it.
    fn offset_of(&self, item: &[String]) -> Option<usize> {
        let root = DeValue::Table(DeTable::parse(&self.text).ok()?.into_inner());
        let (mut value, mut offset) = (&root, None);
        for key in item {
            let Some(inner) = value.get(key.as_str()).or_else(|| value.get(key.parse::<usize>().ok()?))
            else {
                break;
            };
            (value, offset) = (inner.get_ref(), Some(inner.span().start));
        }
        offset
    }
}

pub(super) fn item_name(item: &[String]) -> String {
    Vec::from_iter(item.iter().map(|key| if key.contains(' ') { format!("{key:?}") } else { key.clone() }))
        .join(".")
}

/// Reads a file as the option of the same name does.
fn read_referenced(key: &str, path: &Path) -> anyhow::Result<ReferencedFile> {
    let (access_key, text) = match key {
        "keys_file" => {
            keys_file::parse(&keys_file::read(path)?).map(|(access, secret)| (Some(access), secret))?
        }
        "client_secret_file" => (None, issuers::read_client_secret(path)?),
        "secret_file" => (None, webhooks::read_secret(path)?),
        _ => (None, keys_file::read(path)?),
    };
    Ok(ReferencedFile { access_key, text })
}

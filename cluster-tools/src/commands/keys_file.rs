//! Reads the keys for another store from a file or the environment. They are never options, which `ps` would show.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};

use crate::text_file;

/// How another store is accessed.
#[derive(Debug, clap::Args)]
pub(crate) struct StoreAccess {
    /// File with the lines `access_key = KEY` and `secret_key = SECRET`, or an AWS credentials file with a single key.
    #[arg(long, value_name = "FILE")]
    keys_file: Option<PathBuf>,
    /// Region of the other store [default: us-east-1].
    #[arg(long)]
    pub(super) region: Option<String>,
    /// File with the certificate of the CA of the other store, if the nodes do not trust it already.
    #[arg(long, value_name = "FILE")]
    ca_file: Option<PathBuf>,
    /// Use virtual-hosted addressing: requests go to BUCKET.HOST. The URL still has the form https://HOST/BUCKET.
    #[arg(long)]
    virtual_hosted: bool,
}

impl StoreAccess {
    /// The access key and the secret key. Without a file they come from `{prefix}_ACCESS_KEY` and `{prefix}_SECRET_KEY`.
    pub(super) fn keys(&self, prefix: &str) -> anyhow::Result<(String, String)> {
        if let Some(path) = &self.keys_file {
            return parse(&read(path)?).with_context(|| format!("read {}", path.display()));
        }
        let variable = |name| {
            std::env::var(format!("{prefix}_{name}"))
                .ok()
                .map(|value| value.trim().to_owned())
                .filter(|value| !value.is_empty())
        };
        let keys = variable("ACCESS_KEY").zip(variable("SECRET_KEY"));
        keys.with_context(|| format!("set {prefix}_ACCESS_KEY and {prefix}_SECRET_KEY to the keys of the other store, or use --keys-file"))
    }

    /// The URL of a bucket as the admin API takes it, where `*.` before the host selects virtual-hosted addressing.
    pub(super) fn bucket_url(&self, url: &str) -> String {
        match self.virtual_hosted && !url.contains("://*.") {
            true => url.replacen("://", "://*.", 1),
            false => url.to_owned(),
        }
    }

    pub(super) fn ca_certificates(&self) -> anyhow::Result<Option<String>> {
        self.ca_file.as_deref().map(read).transpose()
    }
}

pub(super) fn read(path: &Path) -> anyhow::Result<String> {
    text_file::read(path).with_context(|| format!("read {}", path.display()))
}

/// A value without its quotes, and without a comment after it.
fn bare(value: &str) -> &str {
    let quoted =
        ['"', '\''].into_iter().find_map(|quote| Some(value.strip_prefix(quote)?.rsplit_once(quote)?.0));
    let comment = [" #", " ;", "\t#", "\t;"].into_iter().filter_map(|mark| value.find(mark)).min();
    quoted.unwrap_or_else(|| value[..comment.unwrap_or(value.len())].trim_end())
}

pub(super) fn parse(text: &str) -> anyhow::Result<(String, String)> {
    let (mut access_keys, mut secret_keys) = (Vec::new(), Vec::new());
    for line in text.lines().map(str::trim).filter(|line| !line.starts_with(['#', ';'])) {
        let Some((name, value)) = line.split_once(['=', ':']) else { continue };
        let name = name.trim().to_ascii_lowercase().replace(['-', ' '], "_");
        let value = bare(value.trim());
        if ["session_token", "security_token"].iter().any(|end| name.ends_with(end)) && !value.is_empty() {
            bail!(
                "it has a session token. Temporary credentials would expire while the site needs them: use a permanent key"
            );
        }
        if name.contains("secret") || name.ends_with("password") {
            secret_keys.push(value.to_owned());
        } else if ["access_key", "key_id", "user", "username"].iter().any(|end| name.ends_with(end)) {
            access_keys.push(value.to_owned());
        }
    }
    match (&access_keys[..], &secret_keys[..]) {
        ([access_key], [secret_key]) if !access_key.is_empty() && !secret_key.is_empty() => {
            Ok((access_key.clone(), secret_key.clone()))
        }
        _ => {
            bail!("the file must have exactly one line `access_key = KEY` and one line `secret_key = SECRET`")
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_read_from_the_files_that_people_have() {
        for text in [
            "access_key = A\nsecret_key = s/+=\n",
            "[default]\naws_access_key_id=A\naws_secret_access_key=s/+=\nregion=lyon",
            "# source\nexport MUCURA_IMPORT_ACCESS_KEY='A'\nexport MUCURA_IMPORT_SECRET_KEY=\"s/+=\"",
            "Key ID:      A\nKey name:    alice\nSecret key:  s/+=",
            "access_key = A  # of the old store\nsecret_key = 's/+=' ; rotate",
            "OS_USERNAME=A\nOS_PASSWORD=s/+=",
        ] {
            assert_eq!(parse(text).unwrap(), ("A".to_owned(), "s/+=".to_owned()), "{text}");
        }
        for text in [
            "",
            "access_key = A",
            "access_key =\nsecret_key = s",
            "access_key=A\nsecret_key=s\naccess_key=B\nsecret_key=t",
        ] {
            assert!(parse(text).is_err(), "{text}");
        }
        let temporary = "aws_access_key_id = A\naws_secret_access_key = s\naws_session_token = t";
        assert!(parse(temporary).unwrap_err().to_string().contains("session token"));
    }
}

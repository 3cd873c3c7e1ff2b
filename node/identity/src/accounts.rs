//! The accounts of a site at one moment, and the node's means to handle secrets.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use mucura_metadata::View;
use mucura_metadata::accounts::{self as entries, Entry, EntryId, Kind, Value, site_subject};
use mucura_types::{SiteId, Timestamp, UserId};

use crate::error::{AccountError, Message};
use crate::policy_cache::PolicyCache;

/// The secrets and the randomness of a node.
pub trait Vault {
    /// Encrypts with the site key. The result can be decrypted only with the same purpose.
    fn seal(&self, purpose: &[u8], plain: &[u8]) -> Result<Vec<u8>, AccountError>;
    fn open(&self, purpose: &[u8], sealed: &[u8]) -> Result<Vec<u8>, AccountError>;
    fn fill_random(&self, bytes: &mut [u8]) -> Result<(), AccountError>;
    /// The number of the site key that encrypts.
    fn site_key_number(&self) -> u32;
    /// The root user's access key and secret key in the configuration, which count until they are rotated.
    fn configured_root(&self) -> (&str, &str);
}

/// Everything that the functions of this crate read.
#[derive(Clone, Copy)]
pub struct Accounts<'a> {
    pub view: &'a dyn View,
    pub site: SiteId,
    pub now: Timestamp,
    pub vault: &'a dyn Vault,
    pub policies: &'a PolicyCache,
}

impl Accounts<'_> {
    /// The name of the entry that this site writes.
    pub(crate) fn id(&self, subject: UserId, kind: Kind, name: &str) -> EntryId {
        EntryId::new(self.site, subject, kind, name)
    }

    pub(crate) fn own_subject(&self) -> UserId {
        site_subject(self.site)
    }

    /// The entry that this site wrote, or that the subject's home site wrote if only that site can.
    pub(crate) fn entry(
        &self,
        subject: UserId,
        kind: Kind,
        name: &str,
    ) -> Result<Option<Entry>, AccountError> {
        Ok(entries::entry(self.view, self.id(subject, kind, name))?)
    }

    pub(crate) fn value(
        &self,
        subject: UserId,
        kind: Kind,
        name: &str,
    ) -> Result<Option<Value>, AccountError> {
        Ok(self.entry(subject, kind, name)?.and_then(|entry| entry.record.value))
    }

    pub(crate) fn secret(&self, entry: &Entry) -> Result<Vec<u8>, AccountError> {
        self.vault.open(&entry.id.purpose(), &entry.record.sealed_secret)
    }

    pub(crate) fn after(&self, ms: u64) -> Timestamp {
        Timestamp(self.now.0.saturating_add(ms))
    }

    pub(crate) fn random<const N: usize>(&self) -> Result<[u8; N], AccountError> {
        let mut bytes = [0; N];
        self.vault.fill_random(&mut bytes)?;
        Ok(bytes)
    }

    /// 256 random bits, as text that is safe in a URL.
    pub fn random_text(&self) -> Result<String, AccountError> {
        Ok(URL_SAFE_NO_PAD.encode(self.random::<32>()?))
    }

    pub fn is_enabled(&self) -> Result<bool, AccountError> {
        Ok(mucura_metadata::format_version(self.view)? >= entries::FORMAT_VERSION)
    }

    pub(crate) fn is_home_of(&self, subject: UserId) -> Result<bool, AccountError> {
        Ok(entries::is_managed_here(self.view, self.site, subject)?)
    }

    /// Fails unless this site may change the user or group.
    pub(crate) fn check_home(&self, subject: UserId) -> Result<(), AccountError> {
        if self.is_home_of(subject)? { Ok(()) } else { Err(self.elsewhere(self.home_of(subject)?)?) }
    }

    /// The error that sends the caller to another site.
    pub(crate) fn elsewhere(&self, site: SiteId) -> Result<AccountError, AccountError> {
        Ok(AccountError::Elsewhere { home: self.site_name(site)?, url: self.console_url(site)? })
    }

    pub fn console_url(&self, site: SiteId) -> Result<Option<String>, AccountError> {
        Ok(match self.value(site_subject(site), Kind::ConsoleUrl, "")? {
            Some(Value::ConsoleUrl(url)) => Some(url),
            _ => None,
        })
    }

    /// The name of a site, or its number if it is not known.
    pub fn site_name(&self, site: SiteId) -> Result<String, AccountError> {
        Ok(mucura_metadata::site_name(self.view, site)?)
    }

    /// The site that manages a user or group.
    pub fn home_of(&self, subject: UserId) -> Result<SiteId, AccountError> {
        Ok(mucura_metadata::stewards::managing_site(self.view, self.site, subject.site())?)
    }

    /// The name of a user or group; `None` if it was deleted.
    pub fn name_of(&self, id: UserId) -> Result<Option<String>, AccountError> {
        Ok(mucura_metadata::user(self.view, id)?.map(|record| record.name))
    }
}

pub(crate) fn to_text(secret: Vec<u8>) -> Result<String, AccountError> {
    String::from_utf8(secret).map_err(|_| AccountError::Internal("a secret is not valid UTF-8".to_owned()))
}

/// Checks a text that people choose and others see, such as the name of a key.
pub(crate) fn check_text(what: &str, text: &str, bytes_max: usize) -> Result<(), AccountError> {
    if text.len() > bytes_max || text.chars().any(char::is_control) {
        let rule = format!("{what} must have at most {bytes_max} bytes, and no control characters");
        return Err(AccountError::Invalid(Message::because("InvalidText", rule)));
    }
    Ok(())
}

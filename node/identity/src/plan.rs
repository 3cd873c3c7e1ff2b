//! Collects the steps of one change of accounts.

use std::ops::Deref;

use bytes::Bytes;
use mucura_metadata::accounts::{EntryId, Kind, Value};
use mucura_metadata::{AccountStep, ChangeAccounts, PutEntry, site_clock};
use mucura_types::{Timestamp, UserId};

use crate::accounts::Accounts;
use crate::error::{AccountError, Message};

/// A change that is being worked out.
/// Reads through it do not see its own steps, and it may write each entry only once.
pub struct Plan<'a> {
    accounts: Accounts<'a>,
    command: ChangeAccounts,
}

impl<'a> Deref for Plan<'a> {
    type Target = Accounts<'a>;

    fn deref(&self) -> &Accounts<'a> {
        &self.accounts
    }
}

impl<'a> Plan<'a> {
    pub fn new(accounts: Accounts<'a>) -> Result<Self, AccountError> {
        if !accounts.is_enabled()? {
            return Err(AccountError::NotEnabled);
        }
        let read_at = site_clock(accounts.view)?.sequence;
        Ok(Self { accounts, command: ChangeAccounts { read_at, unchanged: Vec::new(), steps: Vec::new() } })
    }

    /// The command to propose; `None` if nothing has to change.
    pub fn finish(self) -> Option<ChangeAccounts> {
        (!self.command.steps.is_empty()).then_some(self.command)
    }

    pub(crate) fn len(&self) -> usize {
        self.command.steps.len()
    }

    /// Fails unless the site has enabled the format version that `feature` needs.
    pub(crate) fn require_format(&self, version: u32, feature: &str) -> Result<(), AccountError> {
        if mucura_metadata::format_version(self.view)? >= version {
            return Ok(());
        }
        Err(AccountError::Conflict(Message::because(
            "UpgradeNeeded",
            format!(
                "{feature} need format version {version}; finish the upgrade of all nodes (see `mucuractl upgrade check`)"
            ),
        )))
    }

    pub(crate) fn step(&mut self, step: AccountStep) {
        self.command.steps.push(step);
    }

    /// Makes the change fail, and be worked out again, if an entry of this kind is written before it.
    pub(crate) fn depend_on(&mut self, subject: UserId, kind: Kind) {
        self.command.unchanged.push((subject, kind));
    }

    pub(crate) fn put(&mut self, subject: UserId, name: &str, value: Value) {
        self.put_until(subject, name, value, None);
    }

    /// Writes an entry that every site may drop after `keep_until`.
    pub(crate) fn put_until(
        &mut self,
        subject: UserId,
        name: &str,
        value: Value,
        keep_until: Option<Timestamp>,
    ) {
        let id = self.id(subject, value.kind(), name);
        self.step(AccountStep::Put(PutEntry {
            id,
            value: Some(value),
            sealed_secret: Bytes::new(),
            keep_until,
        }));
    }

    pub(crate) fn put_secret(
        &mut self,
        subject: UserId,
        name: &str,
        value: Value,
        secret: &[u8],
        keep_until: Option<Timestamp>,
    ) -> Result<(), AccountError> {
        let id = self.id(subject, value.kind(), name);
        let sealed_secret = self.vault.seal(&id.purpose(), secret)?.into();
        self.step(AccountStep::Put(PutEntry { id, value: Some(value), sealed_secret, keep_until }));
        Ok(())
    }

    /// Deletes an entry that exists. The mark of the deletion is kept as long as the entry would have been.
    pub(crate) fn delete(&mut self, id: EntryId) {
        let keep_until = Some(self.now);
        self.step(AccountStep::Put(PutEntry { id, value: None, sealed_secret: Bytes::new(), keep_until }));
    }

    /// Deletes the entry that this site writes under this name. Returns whether there was one.
    pub(crate) fn delete_own(
        &mut self,
        subject: UserId,
        kind: Kind,
        name: &str,
    ) -> Result<bool, AccountError> {
        let found = self.entry(subject, kind, name)?;
        Ok(found.map(|entry| self.delete(entry.id)).is_some())
    }
}

//! Runs the functions of `mucura-identity` on this node's metadata, with this node's keys.

use futures_util::future::BoxFuture;
use mucura_identity::{AccountError, Accounts, Vault};
use mucura_metadata::accounts::Entry;
use mucura_metadata::{ChangeAccounts, View};
use mucura_runtime::{AnyResult, Typed};
use mucura_types::Timestamp;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::store::Store;

/// A read of the accounts whose types are erased, so that the code which runs it is compiled once.
type Query = Box<dyn FnOnce(&Accounts<'_>) -> AnyResult + Send>;

impl Vault for Store {
    fn seal(&self, purpose: &[u8], plain: &[u8]) -> Result<Vec<u8>, AccountError> {
        self.node_keys().site_keys().seal(purpose, plain, &*self.runtime().entropy).map_err(internal)
    }

    fn open(&self, purpose: &[u8], sealed: &[u8]) -> Result<Vec<u8>, AccountError> {
        self.node_keys().site_keys().open(purpose, sealed).map_err(internal)
    }

    fn fill_random(&self, bytes: &mut [u8]) -> Result<(), AccountError> {
        self.runtime().entropy.fill(bytes).map_err(internal)
    }

    fn site_key_number(&self) -> u32 {
        self.node_keys().site_keys().for_objects().0.0
    }

    fn configured_root(&self) -> (&str, &str) {
        (&self.config().root_access_key, &self.config().root_secret_key)
    }
}

fn internal(error: impl std::fmt::Display) -> AccountError {
    AccountError::Internal(error.to_string())
}

impl Store {
    /// The accounts in `view`, at the site's time.
    pub(crate) fn accounts<'a>(&'a self, view: &'a dyn View) -> Accounts<'a> {
        let now = Timestamp(self.metadata().consensus.clock().now_ms());
        Accounts { view, site: self.config().site, now, vault: self, policies: self.session_policies() }
    }

    /// Reads the accounts in this node's copy of the metadata, which may lag behind unless [`Store::fresh`]
    /// was called before.
    pub fn read_accounts<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Accounts<'_>) -> T + Send + 'static,
    ) -> Typed<'_, T, StoreError> {
        Typed::new(self.run_account_query(Box::new(move |accounts| Box::new(read(accounts)))))
    }

    fn run_account_query(&self, query: Query) -> BoxFuture<'_, Result<AnyResult, StoreError>> {
        let store = self.clone();
        Box::pin(self.metadata().scan(move |view| Ok(query(&store.accounts(view)))))
    }

    /// Executes a change of accounts exactly once.
    ///
    /// # Errors
    /// `Rejected` with `OutOfTurn` if the change must be worked out again.
    pub fn change_accounts(
        &self,
        command: ChangeAccounts,
        deadline: Instant,
    ) -> BoxFuture<'_, Result<(), StoreError>> {
        Box::pin(self.metadata().gateway.once(command, deadline))
    }

    /// Decrypts the secrets of entries that are sent to another site, which has other keys.
    pub fn open_entries(&self, entries: &mut [Entry]) -> Result<(), StoreError> {
        let ring = self.node_keys().site_keys();
        convert_secrets(entries, |purpose, sealed| ring.open(purpose, sealed))
    }

    /// The inverse of [`Store::open_entries`], with the keys of this site.
    pub fn seal_entries(&self, entries: &mut [Entry]) -> Result<(), StoreError> {
        let (ring, entropy) = (self.node_keys().site_keys(), &*self.runtime().entropy);
        convert_secrets(entries, |purpose, secret| ring.seal(purpose, secret, entropy))
    }
}

impl Fresh {
    /// Reads the accounts for a request that has already waited for the latest metadata.
    pub async fn read_accounts<T: Send + 'static>(
        &self,
        read: impl FnOnce(&Accounts<'_>) -> Result<T, AccountError> + Send + 'static,
    ) -> Result<T, StoreError> {
        let store = self.store.clone();
        self.read(move |view| Ok(read(&store.accounts(view)))).await?.map_err(|error| match error {
            AccountError::Metadata(error) => error.into(),
            other => StoreError::internal(other),
        })
    }
}

fn convert_secrets(
    entries: &mut [Entry],
    convert: impl Fn(&[u8], &[u8]) -> Result<Vec<u8>, StoreError>,
) -> Result<(), StoreError> {
    for Entry { id, record } in entries.iter_mut().filter(|entry| !entry.record.sealed_secret.is_empty()) {
        record.sealed_secret = convert(&id.purpose(), &record.sealed_secret)?.into();
    }
    Ok(())
}

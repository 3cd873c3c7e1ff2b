//! Sign-in with a password, and the choice of one.

use std::net::IpAddr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mucura_identity::{AccountError, Principal, demo_links, identities, password};
use mucura_store::StoreError;
use mucura_types::Timestamp;
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout};

use crate::attempts::Attempts;
use crate::error::ServiceError;
use crate::service::AccountService;
use crate::sign_in::SignedIn;

/// Each hash takes 19 MiB and a processor, which S3 requests need too.
const HASHES_AT_ONCE: usize = 2;
const HASH_WAIT_MAX: Duration = Duration::from_secs(5);

pub(crate) struct PasswordGuard {
    attempts: Mutex<Attempts>,
    /// Counts the mails that users and visitors cause. It is separate, so that they cannot block a sign-in.
    mails: Mutex<Attempts>,
    hashing: Arc<Semaphore>,
}

impl Default for PasswordGuard {
    fn default() -> Self {
        Self {
            attempts: Mutex::default(),
            mails: Mutex::default(),
            hashing: Arc::new(Semaphore::new(HASHES_AT_ONCE)),
        }
    }
}

impl AccountService {
    /// Signs a user in with a password. `address` is that of the client.
    pub async fn sign_in_with_password(
        &self,
        name: &str,
        typed: String,
        address: Option<IpAddr>,
    ) -> Result<SignedIn, ServiceError> {
        let name = name.trim().to_lowercase();
        if !self.attempts().begin(&name, address, Instant::now()) {
            return Err(ServiceError::TooManyAttempts);
        }
        let wanted = name.clone();
        let checked = async {
            let (link, hash) =
                self.read(move |accounts| identities::password_of(accounts, &wanted)).await?.unzip();
            let is_right = self.hash(move || password::verify(&typed, hash.as_deref())).await?;
            Ok::<_, ServiceError>(link.filter(|_| is_right))
        };
        let checked = checked.await;
        if !matches!(checked, Ok(None)) {
            self.attempts().refund(&name, address);
        }
        self.begin_session(checked?.ok_or(ServiceError::WrongPassword)?, Vec::new()).await
    }

    /// Signs in a sample researcher of a demo.
    pub async fn sign_in_to_demo(
        &self,
        user: String,
        until: Timestamp,
        proof: String,
    ) -> Result<SignedIn, ServiceError> {
        let link = self.read(move |accounts| demo_links::verify(accounts, &user, until, &proof)).await?;
        self.begin_session(link, Vec::new()).await
    }

    /// Stores the password that an invited user has chosen, and signs the user in.
    pub async fn accept_invitation(&self, secret: &str, chosen: String) -> Result<SignedIn, ServiceError> {
        let (secret, wanted) = (secret.to_owned(), secret.to_owned());
        self.read(move |accounts| identities::invited(accounts, &wanted)).await?;
        let hash = self.new_hash(chosen).await?;
        let link = self.change(move |plan| identities::accept_invitation(plan, &secret, &hash)).await?;
        self.begin_session(link, Vec::new()).await
    }

    /// Replaces the caller's password. The sessions of the old password end, and a new one begins.
    pub async fn change_password(&self, caller: Principal, chosen: String) -> Result<SignedIn, ServiceError> {
        let hash = self.new_hash(chosen).await?;
        let link = self.change(move |plan| identities::change_password(plan, &caller, &hash)).await?;
        self.begin_session(link, Vec::new()).await
    }

    pub(crate) fn attempts(&self) -> MutexGuard<'_, Attempts> {
        self.0.passwords.attempts.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn mail_counts(&self) -> MutexGuard<'_, Attempts> {
        self.0.passwords.mails.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) async fn new_hash(&self, chosen: String) -> Result<String, ServiceError> {
        password::check(&chosen)?;
        let mut salt = [0; 16];
        self.0.runtime.entropy.fill(&mut salt).map_err(|error| AccountError::Internal(error.to_string()))?;
        Ok(self.hash(move || password::hash(&chosen, salt)).await??)
    }

    pub(crate) async fn hash<T: Send + 'static>(
        &self,
        work: impl FnOnce() -> T + Send + 'static,
    ) -> Result<T, ServiceError> {
        let busy =
            || StoreError::Unavailable { reason: "too many people are signing in; try again".to_owned() };
        let permit = timeout(HASH_WAIT_MAX, self.0.passwords.hashing.clone().acquire_owned()).await;
        let permit = permit.map_err(|_| busy())?.map_err(|_| busy())?;
        // The work holds the permit, because it goes on if the client disconnects.
        let hashed = self.0.runtime.blocking.run(move || (work(), permit).0);
        Ok(hashed.await.map_err(|_| busy())?)
    }
}

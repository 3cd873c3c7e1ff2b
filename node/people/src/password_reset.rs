//! Mails the link with which a user replaces a forgotten password, and stores the new one.

use std::net::IpAddr;

use mucura_identity::password_reset::{self, Offer, Way};
use mucura_identity::{addresses, users};
use mucura_types::UserId;
use tokio::time::Instant;

use crate::error::ServiceError;
use crate::service::AccountService;
use crate::sign_in::SignedIn;

/// How many of these mails one account gets from a node within 15 minutes.
const MAILS_MAX: u32 = 3;

impl AccountService {
    /// Mails the accounts with this name or address. The result does not tell whether there are any. `compose` gives the
    /// subject and the text for a user name.
    pub async fn offer_password_reset(
        &self,
        typed: &str,
        client: Option<IpAddr>,
        compose: impl Fn(&str, &Way) -> (&'static str, String),
    ) -> Result<(), ServiceError> {
        let text = typed.trim().to_lowercase();
        if !self.mail_counts().begin(&format!("typed {text}"), client, Instant::now()) {
            return Err(ServiceError::TooManyAttempts);
        }
        for Offer { user, address, way } in
            self.read(move |accounts| password_reset::offers(accounts, &text)).await?
        {
            if self.mail_counts().allow(format!("resets of {user}"), MAILS_MAX, Instant::now()) {
                let (subject, text) = compose(&user, &way);
                self.mail(&address, subject, text);
            }
        }
        Ok(())
    }

    /// Mails a user the secret that confirms their address. `compose` gives the subject and the text for it.
    pub async fn mail_challenge(
        &self,
        user: UserId,
        compose: impl Fn(&str) -> (&'static str, String),
    ) -> Result<(), ServiceError> {
        if !self.mail_counts().allow(format!("challenges of {user}"), MAILS_MAX, Instant::now()) {
            return Err(ServiceError::TooManyAttempts);
        }
        let read = self.read(move |accounts| {
            let user = users::user(accounts, user)?;
            Ok((addresses::challenge(accounts, &user)?, user.record.email))
        });
        let (secret, address) = read.await?;
        let (subject, text) = compose(&secret);
        self.mail(&address, subject, text);
        Ok(())
    }

    /// Stores the password that the holder of such a link has chosen, and signs the user in.
    pub async fn reset_password(&self, secret: &str, chosen: String) -> Result<SignedIn, ServiceError> {
        let (secret, wanted) = (secret.to_owned(), secret.to_owned());
        self.read(move |accounts| password_reset::holder(accounts, &wanted)).await?;
        let hash = self.new_hash(chosen).await?;
        let link = self.change(move |plan| password_reset::complete(plan, &secret, &hash)).await?;
        self.begin_session(link, Vec::new()).await
    }
}

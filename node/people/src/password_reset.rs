//! Mails the link with which a user replaces a forgotten password, and stores the new one.

use std::net::IpAddr;

use mucura_identity::password_reset::{self, Offer, Way};
use mucura_identity::{AccountError, addresses, users};
use mucura_types::UserId;
use tokio::time::Instant;

use crate::error::ServiceError;
use crate::service::AccountService;
use crate::sign_in::SignedIn;

/// How many of these mails one account gets from a node within 15 minutes.
const MAILS_MAX: u32 = 3;
/// The path of a link on the console, before its secret.
pub const RESET_LINK_PATH: &str = "/password-reset/";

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

    /// Mails one user a link on behalf of a help desk, and returns the address. The user's language is not known, so the
    /// mail has all three.
    pub async fn send_password_reset(&self, user: String) -> Result<String, ServiceError> {
        let conflict = |message: String| ServiceError::from(AccountError::Conflict(message.into()));
        let (Some(console), Some(_)) = (&self.config().console_url, &self.config().mailer) else {
            return Err(conflict(
                "this node has no mail server or no console in its configuration".to_owned(),
            ));
        };
        let read = self.read(move |accounts| {
            let user = users::named(accounts, &user)?;
            Ok((password_reset::secret_for(accounts, &user)?, user.record))
        });
        let (secret, user) = read.await?;
        let name = &user.name;
        if !self.mail_counts().allow(format!("help with {name}"), MAILS_MAX, Instant::now()) {
            return Err(conflict(format!(
                "{name} has got {MAILS_MAX} links within 15 minutes; try again later"
            )));
        }
        let text = format!(
            "The help desk has sent you a link for a new password of the account {name}. It works once, within one hour. \
             If you did not ask for it, ignore this mail.\n\n\
             L’assistance vous envoie un lien pour choisir un nouveau mot de passe du compte {name}. Il ne sert qu’une fois, \
             pendant une heure. Si vous n’avez rien demandé, ignorez ce courriel.\n\n\
             服务台向您发送了为账户 {name} 设置新密码的链接。此链接一小时内有效，只能使用一次。如果这不是您本人的请求，请忽略此邮件。\n\n\
             {console}{RESET_LINK_PATH}{secret}\n"
        );
        let sent = self.mail_with_receipt(&user.email, "Choose a new password", text).await;
        sent.map(|()| user.email).map_err(|reason| conflict(format!("the mail has not been sent: {reason}")))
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

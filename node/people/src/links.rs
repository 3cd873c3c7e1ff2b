//! Makes and opens links, whose passwords are hashed outside the metadata's threads.

use std::net::IpAddr;

use mucura_identity::link_changes::{self, PasswordChange};
use mucura_identity::links::{self, Link, LinkVisit, NewLink};
use mucura_identity::{AccountError, Caller, Message, password};
use mucura_metadata::usage::Consumer;
use mucura_store::StoreError;
use tokio::time::Instant;

use crate::error::ServiceError;
use crate::service::AccountService;

impl AccountService {
    /// Makes a link, and first a bucket with the quota `drop_box_bytes` if that is given. Returns its id and its secret.
    pub async fn create_link(
        &self,
        caller: Caller,
        new: NewLink,
        password: Option<String>,
        drop_box_bytes: Option<u64>,
    ) -> Result<(String, String), ServiceError> {
        let hash = match password {
            Some(password) => Some(self.new_hash(password).await?),
            None => None,
        };
        if let Some(bytes) = drop_box_bytes {
            let (caller, new) = (caller.clone(), new.clone());
            self.change(move |plan| links::create_drop_box(plan, &caller.principal, &new, bytes)).await?;
        }
        self.change(move |plan| links::create(plan, &caller, &new, hash.as_deref())).await
    }

    /// Changes the end or the password of a link. An empty password removes it.
    pub async fn change_link(
        &self,
        caller: Caller,
        id: String,
        lifetime_s: Option<u64>,
        password: Option<String>,
    ) -> Result<(), ServiceError> {
        let password = match password {
            None => PasswordChange::Keep,
            Some(password) if password.is_empty() => PasswordChange::Remove,
            Some(password) => PasswordChange::Set(self.new_hash(password).await?),
        };
        self.change(move |plan| link_changes::change(plan, &caller, &id, lifetime_s, &password)).await
    }

    /// Checks the password and counts the opening. Returns the text that stands for the visit.
    pub async fn open_link(
        &self,
        secret: &str,
        typed: String,
        address: Option<IpAddr>,
    ) -> Result<String, ServiceError> {
        let (secret, wanted) = (secret.to_owned(), secret.to_owned());
        let read = self.read(move |accounts| {
            let link = Link::find(accounts, &wanted)?;
            link.check_openings(accounts)?;
            Ok((format!("link {}", link.known.id()), link.password_hash(accounts)?))
        });
        if let (name, Some(hash)) = read.await? {
            if !self.attempts().begin(&name, address, Instant::now()) {
                return Err(ServiceError::TooManyAttempts);
            }
            let is_right = self.hash(move || password::verify(&typed, Some(&hash))).await;
            if matches!(is_right, Ok(false)) {
                return Err(AccountError::Forbidden(Message::because(
                    "WrongLinkPassword",
                    "the password is wrong",
                ))
                .into());
            }
            self.attempts().refund(&name, address);
            is_right?;
        }
        self.change(move |plan| links::open(plan, &secret)).await
    }

    /// Verifies a visit, and charges the request to the allowance of its bucket.
    pub async fn link_visit(&self, text: String) -> Result<LinkVisit, ServiceError> {
        let visit = self.read(move |accounts| links::visit(accounts, &text)).await?;
        let admitted = self.store().rate_limits().admit(&[Consumer::Bucket(visit.limit.bucket)]).await;
        admitted.map_err(|_| StoreError::Unavailable {
            reason: "this link gets too many requests; try again later".to_owned(),
        })?;
        Ok(visit)
    }
}

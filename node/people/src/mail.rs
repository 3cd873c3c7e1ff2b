//! The mails about invitations, enrolments and shares. A mail that cannot be sent never makes a change fail.

use std::time::Duration;

use mucura_identity::enrolment::{self, Decision, Request};
use mucura_identity::identities::Invitation;
use mucura_identity::users::Created;
use mucura_identity::{Principal, addresses, users};
use tokio::time::{Instant, timeout};

use crate::error::ServiceError;
use crate::outbox::{Mail, MailError, Receipt};
use crate::service::AccountService;

const APPROVERS_MAX: usize = 20;
/// How many mails the shares of one user may cause within 15 minutes.
const SHARE_MAILS_MAX: u32 = 100;
/// How long an invitation or a reset waits to learn whether its mail was accepted.
const RECEIPT_TIMEOUT: Duration = Duration::from_secs(5);

impl AccountService {
    /// Sends a mail in the background. Returns `None` if it will not be sent.
    pub(crate) fn mail(&self, to: &str, subject: &str, text: String) -> Option<Receipt> {
        self.enqueue(to, subject, text, true)
    }

    /// As [`Self::mail`], for a job that repeats a mail itself.
    pub(crate) fn mail_once(&self, to: &str, subject: &str, text: String) -> Option<Receipt> {
        self.enqueue(to, subject, text, false)
    }

    fn enqueue(&self, to: &str, subject: &str, text: String, retries: bool) -> Option<Receipt> {
        let mailer = self.config().mailer.clone().filter(|_| !to.is_empty())?;
        let subject = format!("[{}] {subject}", self.config().site_name);
        let id = format!("{}.{:x}", self.now().0, self.0.runtime.entropy.number().unwrap_or_default());
        self.0.outbox.add(mailer, Mail { id, to: to.to_owned(), subject, text }, retries)
    }

    /// The link of an invitation; `None` if this node has no console.
    pub fn invitation_url(&self, invitation: &Invitation) -> Option<String> {
        Some(format!("{}/invitation/{}", self.config().console_url.as_ref()?, invitation.secret))
    }

    /// Mails the link of an invitation. Returns `false` without a mail server or an address, and the reason if
    /// the server has not accepted the mail within a few seconds.
    pub async fn mail_invitation(&self, to: &str, user: &str, url: &str) -> Result<bool, String> {
        if self.config().mailer.is_none() || to.is_empty() {
            return Ok(false);
        }
        // Only the mailed link has this parameter, so using it confirms the address.
        let name = user.to_owned();
        let challenge =
            self.read(move |accounts| addresses::challenge(accounts, &users::named(accounts, &name)?)).await;
        let challenge = challenge
            .inspect_err(|error| tracing::warn!(user, %error, "an invitation will not confirm the address"));
        let url = challenge.map_or_else(|_| url.to_owned(), |secret| format!("{url}?mailed={secret}"));
        let site = &self.config().site_name;
        let text = format!(
            "Your user name at the storage site {site} is {user}.\n\nChoose a password within 7 days:\n\n{url}\n\n\
             The link works once. If you did not expect this mail, ignore it.\n"
        );
        self.mail_with_receipt(to, "Choose a password for your account", text).await.map(|()| true)
    }

    /// Returns the reason if the server has not accepted the mail within a few seconds.
    pub(crate) async fn mail_with_receipt(
        &self,
        to: &str,
        subject: &str,
        text: String,
    ) -> Result<(), String> {
        let receipt = self.mail(to, subject, text).ok_or("too many mails are waiting")?;
        match timeout(RECEIPT_TIMEOUT, receipt).await {
            Ok(Ok(Err(MailError::Deferred(reason)))) => Err(format!("{reason}; the node will try again")),
            Ok(Ok(sent)) => sent.map_err(|error| error.to_string()),
            _ => Err("the mail server is slow; the node is still trying".to_owned()),
        }
    }

    /// Tells the recipients of a share. Their languages are not known, so the mail has all three.
    pub fn mail_share(&self, addresses: &[String], maker: &str, name: &str, url: &str) {
        let text = format!(
            "{maker} has shared “{name}” with you.\n{maker} a partagé « {name} » avec vous.\n\
             {maker} 与您共享了“{name}”。\n\n{url}\n"
        );
        for to in addresses {
            if self.mail_counts().allow(format!("shares of {maker}"), SHARE_MAILS_MAX, Instant::now()) {
                self.mail(to, &format!("{maker} has shared files with you"), text.clone());
            } else {
                tracing::info!(
                    maker,
                    to,
                    "a share is not mailed, because its maker has caused too many mails"
                );
            }
        }
    }

    pub(crate) async fn mail_approvers(&self, request: Request) {
        if self.config().mailer.is_none() {
            return;
        }
        let Request { id, enrolment, .. } = &request;
        let text = format!(
            "{} ({}) has signed in through {} and asks for an account.\nUnverified description: {}\n\n\
             To decide, run one of:\n\n  \
             mucuractl account approve {id}\n  mucuractl account reject {id}\n",
            enrolment.name,
            if enrolment.email.is_empty() { "no verified address" } else { &enrolment.email },
            enrolment.issuer,
            request.person(),
        );
        let addresses = self.read(move |accounts| enrolment::approver_addresses(accounts, &request)).await;
        for to in addresses.unwrap_or_default().iter().take(APPROVERS_MAX) {
            self.mail(to, "An enrolment is waiting for approval", text.clone());
        }
    }

    /// Approves or rejects an enrolment, and mails the result to the person. A `manager` may decide only the
    /// requests for the groups that they manage. Returns the account if one was created.
    pub async fn decide_enrolment(
        &self,
        decision: Decision,
        manager: Option<Principal>,
    ) -> Result<(Request, Option<Created>), ServiceError> {
        let decided = self.change(move |plan| {
            let requests = match &manager {
                Some(manager) => enrolment::waiting_for(plan, manager)?,
                None => enrolment::waiting(plan)?,
            };
            enrolment::decide(plan, requests, &decision)
        });
        let (request, created) = decided.await?;
        let (subject, text) = match &created {
            Some(Created { name, bucket, .. }) => {
                let place = self.config().console_url.as_ref().map(|url| format!("\nSign in at {url}\n"));
                (
                    "Your account is ready",
                    format!(
                        "Your user name is {name}, and your personal space is {bucket}.\n{}",
                        place.unwrap_or_default()
                    ),
                )
            }
            None => {
                ("Your request was rejected", "Your request for an account was not approved.\n".to_owned())
            }
        };
        self.mail(&request.enrolment.email, subject, text);
        Ok((request, created))
    }
}

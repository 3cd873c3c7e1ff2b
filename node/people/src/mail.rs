//! The mails about invitations and enrolments. A mail that cannot be sent never makes a change fail.

use futures_util::future::{BoxFuture, join_all};
use mucura_identity::Principal;
use mucura_identity::enrolment::{self, Decision, Request};
use mucura_identity::identities::Invitation;
use mucura_identity::users::Created;

use crate::error::ServiceError;
use crate::service::AccountService;

const APPROVERS_MAX: usize = 20;

/// A mail in plain text.
pub struct Mail {
    pub to: String,
    pub subject: String,
    pub text: String,
}

/// Hands mails to a mail server, within a few seconds or not at all.
pub trait Mailer: Send + Sync + 'static {
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), String>>;
}

impl AccountService {
    /// Returns whether the mail server has accepted the mail.
    pub(crate) async fn mail(&self, to: &str, subject: &str, text: String) -> bool {
        let Some(mailer) = self.config().mailer.as_ref().filter(|_| !to.is_empty()) else { return false };
        let subject = format!("[{}] {subject}", self.config().site_name);
        let sent = mailer.send(Mail { to: to.to_owned(), subject, text }).await;
        sent.inspect_err(|reason| tracing::warn!(to, reason, "a mail could not be sent")).is_ok()
    }

    /// The link of an invitation; `None` if this node has no console.
    pub fn invitation_url(&self, invitation: &Invitation) -> Option<String> {
        Some(format!("{}/invitation/{}", self.config().console_url.as_ref()?, invitation.secret))
    }

    /// Mails the link of an invitation. Returns whether that worked.
    pub async fn mail_invitation(&self, to: &str, user: &str, url: &str) -> bool {
        let site = &self.config().site_name;
        let text = format!(
            "Your user name at the storage site {site} is {user}.\n\nChoose a password within 7 days:\n\n{url}\n\n\
             The link works once. If you did not expect this mail, ignore it.\n"
        );
        self.mail(to, "Choose a password for your account", text).await
    }

    pub(crate) async fn mail_approvers(&self, request: Request) {
        if self.config().mailer.is_none() {
            return;
        }
        let Request { id, enrolment } = &request;
        let text = format!(
            "{} ({}) has signed in through {} and asks for an account.\n\nTo decide, run one of:\n\n  \
             mucuractl account approve {id}\n  mucuractl account reject {id}\n",
            enrolment.name,
            if enrolment.email.is_empty() { "no verified address" } else { &enrolment.email },
            enrolment.issuer,
        );
        let addresses = self.read(move |accounts| enrolment::approver_addresses(accounts, &request)).await;
        let addresses = addresses.unwrap_or_default();
        let mails = addresses.iter().take(APPROVERS_MAX);
        join_all(mails.map(|to| self.mail(to, "An enrolment is waiting for approval", text.clone()))).await;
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
                        "Your user name is {name}, and your bucket is {bucket}.\n{}",
                        place.unwrap_or_default()
                    ),
                )
            }
            None => {
                ("Your request was rejected", "Your request for an account was not approved.\n".to_owned())
            }
        };
        self.mail(&request.enrolment.email, subject, text).await;
        Ok((request, created))
    }
}

//! Sends mails in the background, because a mail server may take minutes to confirm one.

use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::BoxFuture;
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinSet;

const MAILS_WAITING_MAX: usize = 1000;
const CONNECTIONS_MAX: usize = 4;

/// A mail in plain text.
pub struct Mail {
    /// Is unique on this machine.
    pub id: String,
    pub to: String,
    pub subject: String,
    pub text: String,
}

#[derive(Debug, thiserror::Error)]
pub enum MailError {
    #[error("{0}")]
    NotSent(String),
    /// Sending it again could deliver it twice.
    #[error("the mail server has not confirmed the mail, but may have received it")]
    Unconfirmed,
}

/// Makes one attempt, of bounded duration, to hand a mail to a mail server.
pub trait Mailer: Send + Sync + 'static {
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), MailError>>;

    /// Finds out whether the server accepts this sender, without sending a mail.
    fn check(&self) -> BoxFuture<'_, Result<(), MailError>>;
}

/// Tells what has become of a mail. Dropping it does not stop the mail.
pub(crate) type Receipt = oneshot::Receiver<Result<(), MailError>>;

pub(crate) struct Outbox {
    tasks: Mutex<JoinSet<()>>,
    connections: Arc<Semaphore>,
}

impl Default for Outbox {
    fn default() -> Self {
        Self { tasks: Mutex::default(), connections: Arc::new(Semaphore::new(CONNECTIONS_MAX)) }
    }
}

impl Outbox {
    /// Returns `None` if too many mails are waiting.
    pub(crate) fn add(&self, mailer: Arc<dyn Mailer>, mail: Mail) -> Option<Receipt> {
        let mut tasks = self.tasks.lock().unwrap_or_else(PoisonError::into_inner);
        while tasks.try_join_next().is_some() {}
        if tasks.len() >= MAILS_WAITING_MAX {
            tracing::warn!(to = mail.to, reason = "too many mails are waiting", "a mail could not be sent");
            return None;
        }
        let ((outcome, receipt), connections) = (oneshot::channel(), self.connections.clone());
        tasks.spawn(async move {
            let (_connection, to) = (connections.acquire().await, mail.to.clone());
            let sent = mailer.send(mail).await;
            outcome
                .send(sent.inspect_err(|reason| tracing::warn!(to, %reason, "a mail could not be sent")))
                .ok();
        });
        Some(receipt)
    }
}

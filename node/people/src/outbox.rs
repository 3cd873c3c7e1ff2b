//! Sends mails in the background, because a mail server may take minutes to confirm one.

use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use tokio::sync::{Semaphore, oneshot};
use tokio::task::JoinSet;
use tokio::time::sleep;

const MAILS_WAITING_MAX: usize = 1000;
const CONNECTIONS_MAX: usize = 4;

/// The pauses before a deferred mail is tried again. Greylisting usually lasts up to five minutes.
const RETRY_DELAYS_S: [u64; 4] = [60, 300, 600, 900];

/// A mail in plain text.
#[derive(Clone)]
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
    /// The server has asked for another attempt later.
    #[error("{0}")]
    Deferred(String),
    /// Sending it again could deliver it twice.
    #[error("the mail server has not confirmed the mail, but may have received it")]
    Unconfirmed,
}

/// Makes one attempt, of bounded duration, to hand a mail to a mail server.
pub trait Mailer: Send + Sync + 'static {
    fn send(&self, mail: Mail) -> BoxFuture<'_, Result<(), MailError>>;

    /// Finds out whether the server accepts this sender, and relays for it, without sending a mail.
    fn check(&self) -> BoxFuture<'_, Result<(), MailError>>;
}

/// Tells what has become of the first attempt to send a mail. Dropping it does not stop the mail.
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
    /// Returns `None` if too many mails are waiting. With `retries`, a mail that the server defers is sent again.
    pub(crate) fn add(&self, mailer: Arc<dyn Mailer>, mail: Mail, retries: bool) -> Option<Receipt> {
        let mut tasks = self.tasks.lock().unwrap_or_else(PoisonError::into_inner);
        while tasks.try_join_next().is_some() {}
        if tasks.len() >= MAILS_WAITING_MAX {
            tracing::warn!(to = mail.to, reason = "too many mails are waiting", "a mail could not be sent");
            return None;
        }
        let ((outcome, receipt), connections) = (oneshot::channel(), self.connections.clone());
        tasks.spawn(async move {
            let attempt = || async {
                let _connection = connections.acquire().await;
                let sent = mailer.send(mail.clone()).await;
                sent.inspect_err(|reason| tracing::warn!(to = mail.to, %reason, "a mail could not be sent"))
            };
            let first = attempt().await;
            let is_deferred = retries && matches!(first, Err(MailError::Deferred(_)));
            outcome.send(first).ok();
            for delay_s in RETRY_DELAYS_S.into_iter().filter(|_| is_deferred) {
                sleep(Duration::from_secs(delay_s)).await;
                if !matches!(attempt().await, Err(MailError::Deferred(_))) {
                    return;
                }
            }
        });
        Some(receipt)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Gives these results in turn, and counts the attempts.
    struct Server(Mutex<Vec<Result<(), MailError>>>);

    impl Mailer for Server {
        fn send(&self, _: Mail) -> BoxFuture<'_, Result<(), MailError>> {
            Box::pin(async { self.0.lock().unwrap().remove(0) })
        }

        fn check(&self) -> BoxFuture<'_, Result<(), MailError>> {
            Box::pin(async { Ok(()) })
        }
    }

    async fn attempts(results: Vec<Result<(), MailError>>) -> usize {
        let (count, server, outbox) =
            (results.len(), Arc::new(Server(Mutex::new(results))), Outbox::default());
        let mail = Mail { id: String::new(), to: String::new(), subject: String::new(), text: String::new() };
        outbox.add(server.clone(), mail, true).unwrap();
        outbox.tasks.into_inner().unwrap().join_all().await;
        count - server.0.lock().unwrap().len()
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_deferred_mail_is_tried_again_and_not_for_ever() {
        let deferred = || Err(MailError::Deferred("450".to_owned()));
        assert_eq!(attempts(vec![deferred(), deferred(), Ok(()), Ok(())]).await, 3);
        assert_eq!(attempts(vec![deferred(), Err(MailError::Unconfirmed), Ok(())]).await, 2);
        assert_eq!(attempts(vec![Err(MailError::NotSent("550".to_owned())), Ok(())]).await, 1);
        assert_eq!(attempts((0..9).map(|_| deferred()).collect()).await, 5);
    }
}

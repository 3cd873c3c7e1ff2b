//! The background job that mails the owners of suspended shares.

use std::time::Duration;

use mucura_identity::shares::KnownShare;
use mucura_identity::{groups, suspensions};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::text::escape;

use crate::jobs::or_later;
use crate::outbox::MailError;
use crate::service::AccountService;

/// The suspensions of one period go into one mail.
const PERIOD: Duration = Duration::from_secs(60);
const RETRY_DELAY: Duration = Duration::from_secs(300);
const LISTED_MAX: usize = 20;

pub(crate) struct NotifyOwners(pub(crate) AccountService);

impl NotifyOwners {
    /// Returns false if there is an address, and the mail server took no mail.
    async fn send(&self, shares: &[KnownShare]) -> Result<bool, StepFailed> {
        let service = &self.0;
        let Some(owner) =
            shares.first().filter(|_| service.config().mailer.is_some()).map(|it| it.bucket.owner)
        else {
            return Ok(true);
        };
        let Some(addresses) =
            or_later(service.read(move |accounts| groups::addresses(accounts, owner)).await)?
        else {
            return Ok(false);
        };
        let (text, mut is_sent) =
            (text(shares, service.config().console_url.as_deref()), addresses.is_empty());
        for to in addresses {
            let Some(receipt) = service.mail_once(&to, "Please confirm your suspended shares", text.clone())
            else {
                continue;
            };
            is_sent |= matches!(receipt.await, Ok(Ok(()) | Err(MailError::Unconfirmed)));
        }
        Ok(is_sent)
    }
}

impl Work for NotifyOwners {
    const KIND: WorkKind = WorkKind {
        name: "share-notices",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: RETRY_DELAY,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let mut next = PERIOD;
        for notice in or_later(self.0.read(suspensions::notices).await)?.unwrap_or_default() {
            if !self.send(&notice.shares).await? {
                next = RETRY_DELAY;
                continue;
            }
            let noted = self.0.change(move |plan| {
                suspensions::note_sent(plan, &notice);
                Ok(())
            });
            or_later(noted.await)?;
            run.count("notify_owner");
        }
        Ok(Next::after(next))
    }
}

fn text(shares: &[KnownShare], console_url: Option<&str>) -> String {
    let mut text =
        "These shares and links are suspended, because they might open files that you did not share:\n\n"
            .to_owned();
    for known in shares.iter().take(LISTED_MAX) {
        let reason = known.suspension().map(suspensions::explanation).unwrap_or_default();
        text += &format!("- {}/{}: {reason}.\n", known.bucket_name, escape(&known.share.path));
    }
    if shares.len() > LISTED_MAX {
        text += &format!("- and {} more.\n", shares.len() - LISTED_MAX);
    }
    text += "\nWithin 90 days, you can check what each would open and resume it. Links keep their URLs.\n";
    text + &format!(
        "Run `mucuractl share resume --all`, or open {}/sharing/given\n",
        console_url.unwrap_or("the console at ")
    )
}

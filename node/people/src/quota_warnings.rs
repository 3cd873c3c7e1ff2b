//! The background job that mails owners whose quota is nearly used up.

use std::time::Duration;

use mucura_identity::groups;
use mucura_identity::quotas::{self, NearLimit};
use mucura_metadata::usage::{Allowance, Consumer};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::units::SizeUnits;

use crate::jobs::or_later;
use crate::outbox::MailError;
use crate::service::AccountService;

const PERIOD: Duration = Duration::from_secs(300);
const MORE_DELAY: Duration = Duration::from_secs(5);

pub(crate) struct WarnOwners(pub(crate) AccountService);

impl Work for WarnOwners {
    const KIND: WorkKind = WorkKind {
        name: "quota-warnings",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: PERIOD,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let service = &self.0;
        if service.config().mailer.is_none() {
            return Ok(Next::after(PERIOD));
        }
        let mut next = PERIOD;
        for near in or_later(service.change(quotas::unwarned).await)?.unwrap_or_default() {
            let (owner, (subject, text), mut is_sent) = (near.owner, warning(&near), false);
            for to in or_later(service.read(move |accounts| groups::addresses(accounts, owner)).await)?
                .unwrap_or_default()
            {
                let Some(receipt) = service.mail_once(&to, &subject, text.clone()) else { continue };
                is_sent |= matches!(receipt.await, Ok(Ok(()) | Err(MailError::Unconfirmed)));
            }
            // A warning that the mail server did not take is tried again in the next round.
            if is_sent {
                let noted = service.change(move |plan| {
                    quotas::note_warned(plan, &near);
                    Ok(())
                });
                or_later(noted.await)?;
                run.count("warn_owner");
                next = MORE_DELAY;
            }
        }
        Ok(Next::after(next))
    }
}

/// The subject and the text of the mail.
fn warning(NearLimit { consumer, name, allowance, .. }: &NearLimit) -> (String, String) {
    let kind = match consumer {
        Consumer::User(_) => "user",
        Consumer::Group(_) => "group",
        Consumer::Bucket(_) => "bucket",
    };
    let (Allowance { quota, usage }, percent) = (allowance, allowance.percent().unwrap_or(0));
    let subject = format!("The {kind} {name} uses {percent} % of its quota");
    let mut text = format!("{subject}.\n\n");
    if let Some(limit) = quota.bytes {
        let sizes = [usage.total().bytes, limit, usage.old.bytes, usage.uploads.bytes];
        let [total, limit, old, uploads] = sizes.map(|bytes| SizeUnits::of(limit).format(bytes));
        text += &format!(
            "Size: {total} of {limit}, with {old} in old versions and {uploads} in unfinished uploads\n"
        );
    }
    if let Some(limit) = quota.objects {
        text += &format!("Objects: {} of {limit}\n", usage.total().objects);
    }
    text += "\nUploads fail when the quota is reached. Delete what you do not need, or ask the operators of the site for \
             more.\nThe page “Storage” of the console and `mucuractl account usage` show what uses the space.\n";
    (subject, text)
}

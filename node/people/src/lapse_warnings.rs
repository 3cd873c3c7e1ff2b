//! The background job that mails users whose memberships are about to lapse.

use std::time::Duration;

use mucura_identity::lapses::{self, Lapse};
use mucura_store::{Next, Pausing, RunsOn, StepFailed, Work, WorkKind, WorkRun};
use mucura_types::Timestamp;

use crate::jobs::or_later;
use crate::outbox::MailError;
use crate::service::AccountService;

const PERIOD: Duration = Duration::from_secs(3600);
const MORE_DELAY: Duration = Duration::from_secs(5);

pub(crate) struct WarnMembers(pub(crate) AccountService);

impl Work for WarnMembers {
    const KIND: WorkKind = WorkKind {
        name: "lapse-warnings",
        runs_on: RunsOn::Leader,
        pausing: Pausing::Allowed,
        rest_max: PERIOD,
    };

    async fn step(&mut self, run: &WorkRun) -> Result<Next, StepFailed> {
        let (service, mut next) = (&self.0, PERIOD);
        if service.config().mailer.is_none() {
            return Ok(Next::after(next));
        }
        for (lapse, to) in or_later(service.read(lapses::unwarned).await)?.unwrap_or_default() {
            let text = text(&lapse, service.now(), service.config().console_url.as_deref());
            let Some(receipt) = service.mail_once(&to, "Please sign in to keep your groups", text) else {
                continue;
            };
            if matches!(receipt.await, Ok(Ok(()) | Err(MailError::Unconfirmed))) {
                let noted = service.change(move |plan| {
                    lapses::note_warned(plan, &lapse);
                    Ok(())
                });
                or_later(noted.await)?;
                run.count("warn_member");
                next = MORE_DELAY;
            }
        }
        Ok(Next::after(next))
    }
}

fn text(lapse: &Lapse, now: Timestamp, console_url: Option<&str>) -> String {
    format!(
        "Your institute confirms your groups whenever you sign in. The last confirmation of these groups ends in {}:\n\n\
         {}\n\nTo keep them, sign in through your institute at {}\n\n\
         Otherwise your keys and synchronised computers lose access to the files of these groups until you do.\n\
         Nothing is deleted from your computers.\n",
        match lapse.at.since_ms(now) / 86_400_000 {
            0 | 1 => "less than two days".to_owned(),
            days => format!("{days} days"),
        },
        Vec::from_iter(lapse.groups.iter().map(|group| format!("- {group}"))).join("\n"),
        console_url.unwrap_or("the console."),
    )
}

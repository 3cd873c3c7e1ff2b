//! Notifications: the rules of a bucket, and where a change comes from.

use bytes::Bytes;
use mucura_metadata::{BucketChange, EventTarget, Notification, NotificationRule, Origin, RequestIds};
use mucura_s3_wire::config::notification::{
    NotificationConfiguration, NotificationRule as Rule, Target, TargetKind,
};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_types::ObjectEvent;

use crate::errors::{Failure, NO_SUCH_DESTINATION};
use crate::request::call::Call;

/// The longest document that is stored, bytes: rules with filters of usual length.
const TEXT_BYTES_MAX: usize = 200 << 10;

impl Call<'_> {
    /// Where the commands of this request come from.
    pub fn origin(&self) -> Origin {
        Origin {
            kind: self.incoming.options.origin,
            user: Some(self.user),
            source: self.incoming.source_ip,
            request: RequestIds {
                request_id: self.incoming.request_id.to_owned(),
                host_id: self.shared.config.host_id.clone(),
            },
        }
    }
}

/// The change of the bucket that a notification document asks for.
pub(crate) async fn requested(call: &Call<'_>, body: &[u8]) -> Result<BucketChange, Failure> {
    let configuration = NotificationConfiguration::parse(body)?;
    let webhooks = call.fresh.webhooks().await?;
    Ok(change(configuration, call.incoming.request_id, |name| {
        webhooks.iter().any(|(webhook, _)| webhook == name)
    })?)
}

/// Rules without an id get one that begins with `id_prefix`.
pub(crate) fn change(
    mut configuration: NotificationConfiguration,
    id_prefix: &str,
    is_webhook: impl Fn(&str) -> bool,
) -> Result<BucketChange, S3Error> {
    if configuration.rules.is_empty() {
        return Ok(BucketChange::Notification(None));
    }
    let mut number = 0;
    configuration.fill_ids(|| {
        number += 1;
        format!("{id_prefix}-{number}")
    });
    let rules = configuration.rules.iter().map(|rule| rule_record(rule, &is_webhook));
    let rules = rules.collect::<Result<Vec<_>, S3Error>>()?;
    let text: Bytes = configuration.to_xml().into();
    if text.len() > TEXT_BYTES_MAX {
        return Err(ErrorCode::MaxMessageLengthExceeded.into());
    }
    Ok(BucketChange::Notification(Some(Notification { text, rules })))
}

fn rule_record(rule: &Rule, is_webhook: impl Fn(&str) -> bool) -> Result<NotificationRule, S3Error> {
    let bytes = |text: &Option<String>| text.clone().unwrap_or_default().into();
    let fits = |event: &ObjectEvent| rule.events.iter().any(|pattern| pattern.matches(*event));
    Ok(NotificationRule {
        id: rule.id.clone().unwrap_or_default(),
        target: target_record(&rule.target, is_webhook)?,
        events: ObjectEvent::ALL.iter().copied().filter(fits).collect(),
        prefix: bytes(&rule.prefix),
        suffix: bytes(&rule.suffix),
    })
}

/// The target of an ARN. Only the last part counts, the name: targets are the
/// site's own, whatever region and account the ARN names.
fn target_record(target: &Target, is_webhook: impl Fn(&str) -> bool) -> Result<EventTarget, S3Error> {
    let refuse = |reason: &str| {
        S3Error::with_message(ErrorCode::InvalidArgument, NO_SUCH_DESTINATION)
            .field("ArgumentName", target.arn.clone())
            .field("ArgumentValue", reason.to_owned())
    };
    let name = target.arn.splitn(6, ':').nth(5).unwrap_or_default();
    match target.kind {
        TargetKind::Queue if EventTarget::is_name(name) => Ok(EventTarget::Queue(name.to_owned())),
        TargetKind::Queue => Err(refuse("The destination queue does not exist")),
        TargetKind::Topic if is_webhook(name) => Ok(EventTarget::Webhook(name.to_owned())),
        TargetKind::Topic => Err(refuse("The destination topic does not exist")),
        TargetKind::CloudFunction => Err(refuse("The destination Lambda does not exist")),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn target(kind: TargetKind, arn: &str) -> Result<EventTarget, (ErrorCode, String)> {
        let target = Target { kind, arn: arn.to_owned() };
        target_record(&target, |name| name == "hook")
            .map_err(|error| (error.code, error.message.into_owned()))
    }

    #[test]
    fn of_an_arn_the_name_counts_and_targets_that_do_not_exist_are_refused() {
        let queue = |arn| target(TargetKind::Queue, arn);
        assert_eq!(queue("arn:mucura:sqs:lyon:1:q.1"), Ok(EventTarget::Queue("q.1".into())));
        assert_eq!(queue("arn:aws:sqs:::q.1"), Ok(EventTarget::Queue("q.1".into())));
        let topic = |arn| target(TargetKind::Topic, arn);
        assert_eq!(topic("arn:mucura:sns:lyon::hook"), Ok(EventTarget::Webhook("hook".into())));
        let refused = Err((ErrorCode::InvalidArgument, NO_SUCH_DESTINATION.to_owned()));
        for result in [
            queue("arn:aws:sqs:eu:1:a/b"),
            queue("arn:aws:sqs:eu:1:a:b"),
            queue(&format!("arn:aws:sqs:eu:1:{}", "q".repeat(81))),
            topic("arn:aws:sns:eu:1:other"),
            topic("arn:aws:sns:eu:1:http://127.0.0.1/"),
            target(TargetKind::CloudFunction, "arn:aws:lambda:eu:1:hook"),
        ] {
            assert_eq!(result, refused);
        }
    }
}

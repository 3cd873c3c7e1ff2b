//! Holds a request to the limits on traffic, and counts it for the usage reports and for `top` and `trace`.

use std::sync::Arc;
use std::time::Duration;

use http::Uri;
use mucura_identity::Principal;
use mucura_metadata::usage::{Consumer, Traffic};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::{ANONYMOUS_USER, Admitted, Fresh, NotableRequest, SLOW_REQUEST};

use crate::errors::Failure;
use crate::request::call::Call;
use crate::request::sender::Sender;
use crate::request::shared::Shared;

impl Call<'_> {
    /// Waits until the limits on traffic allow the request. It is charged only now that its sender is verified.
    pub async fn admit(&mut self, bucket: Option<&str>) -> Result<(), Failure> {
        let Some(admitted) = self.charge(bucket).await? else { return Ok(()) };
        if admitted.was_delayed {
            self.fresh = self.incoming.fresh().await?;
        }
        self.incoming.sender.is_paced_by(admitted.pacer);
        Ok(())
    }

    /// Charges one request, or one step of an operation on a folder, and waits for its turn. `None` if the site has no limits.
    pub(crate) async fn charge(&self, bucket: Option<&str>) -> Result<Option<Admitted>, Failure> {
        let (shared, limits) = (self.shared, self.shared.store.rate_limits());
        if limits.is_off() {
            return Ok(None);
        }
        let consumers = consumers(&self.fresh, self.principal(), bucket).await?;
        let Ok(admitted) = Box::pin(limits.admit(&consumers)).await else {
            shared.metrics.s3.throttled("rejected");
            let message =
                "Please reduce your request rate. It is above the limit of your account, group or bucket.";
            return Err(S3Error::with_message(ErrorCode::SlowDown, message).into());
        };
        if admitted.was_delayed {
            shared.metrics.s3.throttled("delayed");
        }
        Ok(Some(admitted))
    }
}

/// A user pays for their own requests, and a group for those of its members to its buckets. Anonymous clients and
/// the visitors of links have an allowance for each bucket, so they cannot use up its owner's.
async fn consumers(
    fresh: &Fresh,
    caller: Option<&Principal>,
    bucket: Option<&str>,
) -> Result<Vec<Consumer>, Failure> {
    let bucket = match bucket {
        Some(name) => fresh.bucket(name).await?,
        None => None,
    };
    let Some(caller) = caller else {
        return Ok(Vec::from_iter(bucket.map(|bucket| Consumer::Bucket(bucket.id))));
    };
    if let Some(link) = &caller.limits.link {
        return Ok(vec![Consumer::Bucket(link.bucket)]);
    }
    let own = if caller.acts_for_vo() { Consumer::Group(caller.user) } else { Consumer::User(caller.user) };
    let group =
        bucket.map(|bucket| bucket.owner).filter(|owner| caller.requester().role_in(*owner).is_some());
    Ok([own].into_iter().chain(group.map(Consumer::Group)).collect())
}

/// A request on its way into the node's record of activity.
pub(crate) struct ActivityNote {
    pub(crate) shared: Arc<Shared>,
    pub(crate) sender: Arc<Sender>,
    pub(crate) request_id: String,
    pub(crate) uri: Uri,
    pub(crate) error: Option<&'static str>,
}

impl ActivityNote {
    pub(crate) fn finish(self, operation: &'static str, status: u16, duration: Duration, traffic: Traffic) {
        let (activity, user) =
            (self.shared.store.activity(), self.sender.user().filter(|_| !self.sender.is_visitor()));
        // Clients look for keys that do not exist all the time.
        let has_failed = status >= 400 && self.error != Some(ErrorCode::NoSuchKey.as_str());
        activity.note(
            (user.map_or(ANONYMOUS_USER, |(id, _)| *id), self.sender.bucket()),
            traffic,
            duration,
            has_failed,
        );
        if has_failed || duration >= SLOW_REQUEST {
            // The query is left out, because it can hold a signature.
            let path = self.uri.path().chars().take(256).collect();
            activity.keep(NotableRequest {
                ended: self.shared.accounts.now(),
                request_id: self.request_id,
                user: user.map(|(_, name)| name.clone()),
                operation,
                bucket: self.sender.bucket(),
                path,
                status,
                error: self.error,
                has_failed,
                duration,
                traffic,
            });
        }
    }
}

//! HTTP third-party copies: this node downloads from another server, or uploads to it, at a client's request.
//!
//! The request is authorised and gets its status at once. The copy then runs in a task of its own, while the
//! response reports its progress and, in the last line, its outcome. If the client disconnects, the copy stops.

mod progress;
mod pull;
mod push;
pub(crate) mod remote;
mod slots;

use std::sync::Arc;

use futures_util::future::BoxFuture;
use http::{StatusCode, header};
use mucura_s3::front_end::{Answer, Call, Content, Failure};
use mucura_s3_wire::dav::{Direction, ThirdParty, may_overwrite};
use mucura_s3_wire::{ErrorCode, S3Error};
use tracing::Instrument as _;

use progress::Progress;
use remote::{Peer, Remote};
use slots::Slots;

pub(crate) const PULL: &str = "ThirdPartyPull";
pub(crate) const PUSH: &str = "ThirdPartyPush";

/// An authorised copy that has not begun. Its error is the reason that the client is told.
type Transfer = BoxFuture<'static, Result<(), String>>;

pub(crate) fn operation_name(direction: Direction) -> &'static str {
    match direction {
        Direction::Pull => PULL,
        Direction::Push => PUSH,
    }
}

/// The third-party copies of a node.
pub(crate) struct Transfers {
    remote: Arc<dyn Remote>,
    slots: Slots,
}

impl Transfers {
    pub(crate) fn new(remote: Arc<dyn Remote>) -> Self {
        Self { remote, slots: Slots::default() }
    }

    pub(crate) async fn start(
        &self,
        call: &Call<'_>,
        bucket: &str,
        key: &str,
        request: ThirdParty,
    ) -> Result<Answer, Failure> {
        // Even for a public object, nobody may make the node send requests anonymously or through a link.
        if call.incoming.sender.is_visitor() {
            return Err(ErrorCode::AccessDenied.into());
        }
        let (shared, remote) = (call.shared, self.remote.clone());
        let (direction, may_overwrite) = (request.direction, may_overwrite(&call.facts.head)?);
        let host = request.url.host().unwrap_or_default().to_owned();
        let progress = Arc::new(Progress::default());
        let peer = Peer { remote, request, progress: progress.clone() };
        let transfer = match direction {
            Direction::Pull => pull::prepare(call, (bucket, key), peer, may_overwrite).await?,
            Direction::Push => push::prepare(call, (bucket, key), peer, may_overwrite).await?,
        };
        let busy = || {
            S3Error::with_message(
                ErrorCode::SlowDown,
                "Too many third-party copies are running on this node.",
            )
        };
        let slot = self.slots.take(call.user).ok_or_else(busy)?;
        let run = async move {
            let outcome = transfer.await;
            drop(slot);
            outcome.inspect_err(|reason| tracing::info!(host, reason, "a third-party copy failed"))
        };
        let task = shared.tasks.spawn(Box::pin(run.in_current_span())).ok_or_else(busy)?;
        let content = Content::Live(progress.report(direction, task, shared.runtime.clock.clone()));
        // The last header keeps nginx from holding back the markers.
        Ok(Answer { content, ..Answer::bare(StatusCode::CREATED) }
            .with(header::CONTENT_TYPE, "text/perf-marker-stream")
            .with(http::HeaderName::from_static("x-accel-buffering"), "no"))
    }
}

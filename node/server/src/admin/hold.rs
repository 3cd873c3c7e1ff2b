//! Handlers of the calls about the hold on deletions.

use mucura_admin_api::ErrorCode;
use mucura_admin_api::calls::hold::{EndHold, GetHold, Hold, HoldCause, HoldEvent, HoldState, StartHold};
use mucura_metadata::Rejection;
use mucura_metadata::hold::HoldCause as Cause;
use mucura_store::{HoldStatus, StoreError};
use mucura_types::Timestamp;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] =
    &[Route::to::<GetHold>(), Route::to::<StartHold>(), Route::to::<EndHold>()];

pub(super) fn hold_answer(HoldStatus { hold, is_searching }: HoldStatus) -> Hold {
    let cause = |cause| {
        let (event, backend) = match cause {
            Cause::Rebuild => (HoldEvent::Rebuild, None),
            Cause::Rollback => (HoldEvent::Rollback, None),
            Cause::Claim(backend) => (HoldEvent::Claim, Some(backend)),
            Cause::StaleCopy(backend) => (HoldEvent::StaleCopy, Some(backend)),
            Cause::Operator => (HoldEvent::Operator, None),
        };
        HoldCause { event, backend }
    };
    Hold {
        since_ms: hold.since.0,
        causes: hold.causes.into_iter().map(cause).collect(),
        searching: is_searching,
    }
}

impl Handler for GetHold {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<HoldState, AdminError> {
        node.store.fresh(deadline).await?;
        Ok(HoldState { hold: node.store.hold().await?.map(hold_answer) })
    }
}

impl Handler for StartHold {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<HoldState, AdminError> {
        node.store.start_hold(deadline).await?;
        GetHold {}.handle(node, deadline).await
    }
}

impl Handler for EndHold {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<HoldState, AdminError> {
        let reason = match node.store.end_hold(Timestamp(self.since_ms), deadline).await {
            Ok(()) => return GetHold {}.handle(node, deadline).await,
            Err(StoreError::Rejected(Rejection::PreconditionFailed)) => {
                "the hold has got another cause: review it with `mucuractl hold`"
            }
            Err(StoreError::Rejected(Rejection::OutOfTurn)) => {
                "the search of the drives has not finished: `mucuractl jobs` shows what find-shards waits for"
            }
            Err(error) => return Err(error.into()),
        };
        Err(AdminError::new(ErrorCode::Conflict, reason))
    }
}

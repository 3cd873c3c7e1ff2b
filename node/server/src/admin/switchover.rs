//! Handlers of the calls that move all buckets and accounts to another site, and back.

use mucura_admin_api::calls::switchover::{PlanSwitchover, SwitchOver, SwitchedOver, SwitchoverPlan};
use mucura_sites::{Direction, SwitchoverStep};
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::sites::sites;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<PlanSwitchover>(), Route::to::<SwitchOver>()];

fn direction(to: Option<String>, is_failback: bool) -> Result<Direction, AdminError> {
    if is_failback {
        return Ok(Direction::Failback { to });
    }
    Ok(Direction::Switchover { to: to.ok_or_else(|| AdminError::invalid("a switchover needs `to`"))? })
}

impl Handler for PlanSwitchover {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<SwitchoverPlan, AdminError> {
        let mucura_sites::SwitchoverPlan {
            to,
            buckets,
            unreplicated,
            partly_kept,
            accounts,
            immovable_accounts,
            ..
        } = sites(node)?.plan_switchover(direction(self.to, self.failback)?).await?;
        Ok(SwitchoverPlan { to, buckets, unreplicated, partly_kept, accounts, immovable_accounts })
    }
}

impl Handler for SwitchOver {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<SwitchedOver, AdminError> {
        let direction = direction(Some(self.to), self.failback)?;
        let SwitchoverStep { moved, delayed, causes, last } =
            sites(node)?.switch_over(direction, self.place.unwrap_or_default()).await?;
        Ok(SwitchedOver { moved, delayed, causes: causes.into_iter().collect(), place: last })
    }
}

//! The handler of the call that plans a change.

use mucura_admin_api::calls::plans::{NewDrives, Plan, PlanChange, SpaceNeeded};
use mucura_store::{Change, Growth, parse_profile};
use tokio::time::Instant;

use crate::admin::drives::named;
use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[Route::to::<PlanChange>()];

impl Handler for PlanChange {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Plan, AdminError> {
        let drains = self.drain_drives.is_some() || self.drain_nodes.is_some();
        let change = match (drains, self.remove, self.add, self.profile) {
            (true, None, None, None) => {
                Change::Drain(named(node, self.drain_drives, self.drain_nodes).await?)
            }
            (false, Some(removed), None, None) => Change::Remove(removed),
            (false, None, Some(NewDrives { drives, drive_bytes, node, rack }), None) => {
                let drives = u8::try_from(drives).ok().filter(|drives| *drives > 0);
                let drives = drives.ok_or_else(|| AdminError::invalid("drives must be 1 to 255"))?;
                Change::Add { node, rack, drives, drive_bytes }
            }
            (false, None, None, Some(profile)) => Change::Profile(parse_profile(&profile)?),
            _ => return Err(AdminError::invalid("give exactly one change")),
        };
        Ok(plan_answer(node.store.plan(&change).await?))
    }
}

pub(super) fn plan_answer(plan: mucura_store::Plan) -> Plan {
    let space = |Growth { drive, bytes, room_bytes }| {
        let (drive, node) = drive.unzip();
        SpaceNeeded { drive, node, bytes, room_bytes }
    };
    let [profile, profile_after] = plan.profiles.map(|profile| profile.map(|profile| profile.to_string()));
    Plan {
        objections: plan.objections(),
        shards: plan.shards,
        bytes: plan.bytes,
        busiest_bytes: plan.busiest_bytes,
        least_spare_shards: plan.least_spare.map(|spare| spare as u64),
        space: plan.growth.into_iter().map(space).collect(),
        profile,
        profile_after,
    }
}

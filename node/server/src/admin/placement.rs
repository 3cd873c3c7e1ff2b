//! Handlers of the calls about pools, storage classes and re-encoding.

use mucura_admin_api::calls::placement::{
    GetPlacement, MovePlan, MoveTarget, Moves, PlacedClass, Pool, SetClass, SetPool, SitePlacement,
    StartReencoding, StopReencoding,
};
use mucura_admin_api::calls::plans::Plan;
use mucura_metadata::placement::DEFAULT_POOL;
use mucura_s3::imported::known_classes;
use mucura_store::{
    Apply, ClassStatus, PlaceName, PlacementChange, PlacementStatus, PoolStatus, parse_profile,
};
use tokio::time::Instant;

use crate::admin::drives::named;
use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::plans::plan_answer;
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<GetPlacement>(),
    Route::to::<SetPool>(),
    Route::to::<SetClass>(),
    Route::to::<StartReencoding>(),
    Route::to::<StopReencoding>(),
];

impl Handler for GetPlacement {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<SitePlacement, AdminError> {
        node.store.fresh(deadline).await?;
        let status = node.store.placement().await?;
        let pool = |PoolStatus { name, drives, total_bytes, free_bytes }| Pool {
            name,
            drives,
            total_bytes,
            free_bytes,
        };
        let class = |ClassStatus { name, place, takes_locked, code_in_use }| {
            let (pool, code, backend) = fields(place);
            PlacedClass {
                name,
                pool,
                code,
                code_in_use: code_in_use.map(|code| code.to_string()),
                backend,
                takes_locked,
            }
        };
        Ok(SitePlacement {
            moves: moves(&status),
            default_code: status.default_code.map(|code| code.to_string()),
            pools: status.pools.into_iter().map(pool).collect(),
            classes: status.classes.into_iter().map(class).collect(),
        })
    }
}

impl Handler for SetPool {
    async fn handle(self, node: &Node, _: Instant) -> Result<Plan, AdminError> {
        check_name("pool", &self.pool)?;
        let drives = named(node, Some(self.drives), None).await?;
        Ok(plan_answer(node.store.set_pool(self.pool, drives, apply(self.dry_run, self.accept_risk)).await?))
    }
}

impl Handler for SetClass {
    async fn handle(self, node: &Node, _: Instant) -> Result<MovePlan, AdminError> {
        let (class, change) = class_change(self.clone())?;
        let known = known_classes(&node.importer.storage_classes);
        // A class that has left the configuration can still be reset.
        if !known.contains(&&*class)
            && !node.store.placement().await?.classes.iter().any(|placed| placed.name == class)
        {
            let known = known.join(", ");
            return Err(AdminError::invalid(format!(
                "{class:?} is not a storage class. Use one of {known}, or add it to s3.storage_classes on all nodes"
            )));
        }
        change_placement(node, change, apply(self.dry_run, self.accept_risk)).await
    }
}

impl Handler for StartReencoding {
    async fn handle(self, node: &Node, _: Instant) -> Result<MovePlan, AdminError> {
        change_placement(node, PlacementChange::Reencode, apply(self.dry_run, self.accept_risk)).await
    }
}

impl Handler for StopReencoding {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Moves, AdminError> {
        node.store.stop_reencoding(deadline).await?;
        Ok(GetPlacement {}.handle(node, deadline).await?.moves)
    }
}

/// Also returns the name of the class as it is stored.
pub(super) fn class_change(request: SetClass) -> Result<(String, PlacementChange), AdminError> {
    let (class, takes_locked) =
        (request.class.trim().to_ascii_uppercase(), request.allow_locked == Some(true));
    let change = match (request.pool, request.code, request.backend) {
        (None, None, Some(backend)) => {
            PlacementChange::ClassOnBackend { class: class.clone(), backend, takes_locked }
        }
        (_, _, Some(_)) => {
            return Err(AdminError::invalid("give either a back end, or a pool and a code"));
        }
        _ if takes_locked => return Err(AdminError::invalid("allow_locked needs a back end")),
        (None, None, None) => PlacementChange::ResetClass(class.clone()),
        (pool, code, None) => PlacementChange::ClassOnDrives {
            class: class.clone(),
            pool: pool.unwrap_or_else(|| DEFAULT_POOL.to_owned()),
            code: code.map(|code| parse_profile(&code).map_err(|_| wrong_code(&code))).transpose()?.flatten(),
        },
    };
    Ok((class, change))
}

fn wrong_code(code: &str) -> AdminError {
    AdminError::invalid(format!(
        "an erasure code must be k+m with k from 1 to 8 and m from 1 to 3, not {code:?}"
    ))
}

pub(super) fn check_name(what: &str, name: &str) -> Result<(), AdminError> {
    let is_plain =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || matches!(byte, b'-' | b'_');
    match (1..=32).contains(&name.len()) && name.bytes().all(is_plain) {
        true => Ok(()),
        false => Err(AdminError::invalid(format!(
            "the name of a {what} must have 1 to 32 lower-case letters, digits and - _"
        ))),
    }
}

pub(super) fn apply(dry_run: Option<bool>, accept_risk: Option<bool>) -> Apply {
    match (dry_run, accept_risk) {
        (Some(true), _) => Apply::Never,
        (_, Some(true)) => Apply::Always,
        _ => Apply::IfSafe,
    }
}

pub(super) async fn change_placement(
    node: &Node,
    change: PlacementChange,
    apply: Apply,
) -> Result<MovePlan, AdminError> {
    let plan = node.store.change_placement(change, apply).await?;
    let target = |mucura_store::MoveTarget { place, versions, bytes }| {
        let (pool, code, backend) = fields(place);
        MoveTarget { pool, code, backend, versions, bytes }
    };
    Ok(MovePlan { targets: plan.targets.into_iter().map(target).collect(), objections: plan.objections })
}

/// The pool, the code and the back end of a place.
fn fields(place: PlaceName) -> (Option<String>, Option<String>, Option<String>) {
    match place {
        PlaceName::Pool { pool, code } => (Some(pool), Some(code.to_string()), None),
        PlaceName::Backend(name) => (None, None, Some(name)),
    }
}

fn moves(status: &PlacementStatus) -> Moves {
    let left_bytes = status.queued.bytes + status.unqueued_bytes;
    Moves {
        settled: status.is_settled,
        stranded_blobs: status.stranded_blobs,
        queued_versions: status.queued.versions,
        left_bytes,
        total_bytes: status.total_bytes.max(left_bytes),
        reencoding: status.reencoding.map(|code| code.to_string()),
    }
}

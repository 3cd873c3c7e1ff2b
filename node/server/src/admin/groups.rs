//! Handlers of the calls about groups.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::groups::{
    CreateGroup, CreateGroupBucket, DeleteGroup, Group, Groups, ListGroups, SetGroupMapping, SetGroupMember,
};
use mucura_console::describe;
use mucura_identity::{AccountError, Plan, groups, users, vos};
use mucura_types::UserId;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListGroups>(),
    Route::to::<CreateGroup>(),
    Route::to::<SetGroupMember>(),
    Route::to::<SetGroupMapping>(),
    Route::to::<CreateGroupBucket>(),
    Route::to::<DeleteGroup>(),
];

/// Changes a group, and returns it as it is afterwards.
async fn change_group(
    node: &Node,
    group: String,
    change: impl Fn(&mut Plan<'_>, UserId) -> Result<(), AccountError> + Send + Sync + 'static,
) -> Result<Group, AdminError> {
    let changed = node.accounts.change(move |plan| {
        let id = groups::named(plan, &group)?.id;
        change(plan, id).map(|()| id)
    });
    read_group(node, changed.await?).await
}

async fn read_group(node: &Node, id: UserId) -> Result<Group, AdminError> {
    Ok(node.accounts.read(move |accounts| describe::group_by_id(accounts, id)).await?)
}

impl Handler for ListGroups {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Groups, AdminError> {
        Ok(Groups {
            groups: node.accounts.read(groups::all).await?.into_iter().map(describe::group).collect(),
        })
    }
}

impl Handler for CreateGroup {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Group, AdminError> {
        let created = node.accounts.change(move |plan| {
            let manager = self.manager.as_ref().map(|manager| users::named(plan, manager)).transpose()?;
            groups::create(plan, &self.name, manager.map(|manager| manager.id), self.replicate)
        });
        read_group(node, created.await?.id).await
    }
}

impl Handler for SetGroupMember {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Group, AdminError> {
        let set = move |plan: &mut Plan<'_>, group| {
            let user = users::named(plan, &self.user)?.id;
            groups::set_member(plan, group, user, self.role.map(describe::role_of_api))
        };
        change_group(node, self.group, set).await
    }
}

impl Handler for SetGroupMapping {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Group, AdminError> {
        change_group(node, self.group.clone(), move |plan, group| set_mapping(plan, group, &self)).await
    }
}

pub(super) fn set_mapping(
    plan: &mut Plan<'_>,
    group: UserId,
    request: &SetGroupMapping,
) -> Result<(), AccountError> {
    let (issuer, asserted) = vos::asserter(plan, &request.issuer, &request.asserted)?;
    groups::set_mapping(plan, group, &issuer, &asserted, request.role.map(describe::role_of_api))
}

impl Handler for CreateGroupBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Group, AdminError> {
        change_group(node, self.group, move |plan, group| {
            groups::create_bucket(plan, group, &self.bucket, self.replicate)
        })
        .await
    }
}

impl Handler for DeleteGroup {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Deleted, AdminError> {
        let id = node.accounts.read(move |accounts| groups::named(accounts, &self.group)).await?.id;
        while node.accounts.change(move |plan| groups::empty(plan, id)).await? {}
        node.store.delete_user(id, deadline).await?;
        Ok(Deleted { deleted: id.to_string() })
    }
}

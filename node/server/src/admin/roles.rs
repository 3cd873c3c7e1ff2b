//! Handlers of the calls about auditors and operators.

use crate::admin::authority::role_of_key;
use mucura_admin_api::Role;
use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::keys::KeyCreated;
use mucura_admin_api::calls::roles::{GrantRole, ListRoles, RevokeRole, RoleHolder, RoleHolders};
use mucura_console::describe;
use mucura_identity::{admin_keys, users};
use mucura_metadata::accounts::AdminRole;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] =
    &[Route::to::<ListRoles>(), Route::to::<GrantRole>(), Route::to::<RevokeRole>()];

impl Handler for ListRoles {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<RoleHolders, AdminError> {
        let holder = |admin_keys::RoleHolder { user, role, access_key, granted }| RoleHolder {
            user,
            role: role_of_key(role),
            access_key,
            granted: describe::time(granted),
        };
        Ok(RoleHolders {
            holders: node.accounts.read(admin_keys::holders).await?.into_iter().map(holder).collect(),
        })
    }
}

impl Handler for GrantRole {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<KeyCreated, AdminError> {
        let role = match self.role {
            Role::Auditor => AdminRole::Auditor,
            Role::HelpDesk => AdminRole::HelpDesk,
            Role::Operator => AdminRole::Operator,
            _ => {
                return Err(AdminError::invalid(
                    "only the roles auditor, help-desk and operator can be granted",
                ));
            }
        };
        let granted =
            node.accounts.change(move |plan| admin_keys::grant(plan, &users::named(plan, &self.user)?, role));
        Ok(describe::created_key(granted.await?))
    }
}

impl Handler for RevokeRole {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Deleted, AdminError> {
        let deleted = self.user.clone();
        let had_role = node
            .accounts
            .change(move |plan| admin_keys::revoke(plan, users::named(plan, &self.user)?.id))
            .await?;
        if !had_role {
            return Err(AdminError::not_found(format!("{deleted} has no role; see `mucuractl role list`")));
        }
        Ok(Deleted { deleted })
    }
}

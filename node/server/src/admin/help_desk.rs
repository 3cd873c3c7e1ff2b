//! Handlers of the calls with which a help desk supports users.

use mucura_admin_api::calls::activity::ListNotableRequests;
use mucura_admin_api::calls::buckets::Undeleted;
use mucura_admin_api::calls::help_desk::{
    ListUserComputers, ListUserRefusals, PasswordResetSent, RestoreForUser, SendPasswordReset, UserRefusals,
};
use mucura_admin_api::self_service::computers::Computers;
use mucura_console::describe::{computers, trash};
use mucura_identity::trash::TrashGrant;
use mucura_identity::{AccountError, Standing, authenticate, users};
use mucura_store::{RestoreSelection, Undelete};
use mucura_types::Timestamp;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListUserComputers>(),
    Route::to::<ListUserRefusals>(),
    Route::to::<SendPasswordReset>(),
    Route::to::<RestoreForUser>(),
];

const REFUSALS_MAX: usize = 20;
const CLIENT_GONE: u16 = 499;

async fn find(node: &Node, user: String) -> Result<Standing, AdminError> {
    Ok(node.accounts.read(move |accounts| users::named(accounts, &user)).await?)
}

impl Handler for ListUserComputers {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Computers, AdminError> {
        Ok(computers::of_user(&node.accounts, find(node, self.user).await?.id).await?)
    }
}

impl Handler for ListUserRefusals {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<UserRefusals, AdminError> {
        let name = Some(find(node, self.user).await?.record.name);
        let newest_first = ListNotableRequests {}.handle(node, deadline).await?.requests.into_iter().rev();
        let refused = newest_first.filter(|it| it.failed && it.status != CLIENT_GONE && it.user == name);
        Ok(UserRefusals { requests: refused.take(REFUSALS_MAX).collect() })
    }
}

impl Handler for SendPasswordReset {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<PasswordResetSent, AdminError> {
        Ok(PasswordResetSent { email: node.accounts.send_password_reset(self.user).await? })
    }
}

impl Handler for RestoreForUser {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Undeleted, AdminError> {
        let Self { user, bucket, prefix, minutes, dry_run, place } = self;
        let grant = node.accounts.read(move |accounts| {
            let (principal, denial) =
                authenticate::supposed(accounts, users::named(accounts, &user)?.id, None, None)?;
            if denial.is_some() {
                return Err(AccountError::Conflict(format!("{user} is suspended, expired or banned").into()));
            }
            let prefix = prefix.as_deref().unwrap_or_default();
            TrashGrant::new(accounts, &principal.into(), &bucket, prefix).map_err(|error| match error {
                AccountError::Forbidden(_) => AccountError::Conflict(
                    format!("{user} has no bucket {bucket}, or may not use its trash").into(),
                ),
                other => other,
            })
        });
        let grant = grant.await?;
        let of_user = (!grant.is_of_own_bucket()).then(|| grant.user());
        let wanted = Undelete {
            selection: RestoreSelection { of_user, ..RestoreSelection::default() },
            grant,
            since: Timestamp(node.runtime.clock.now_ms().saturating_sub(u64::from(minutes) * 60_000)),
            replaced: false,
            is_dry_run: dry_run,
            has_consent: false,
            place: trash::restore_place(place.as_deref())?,
        };
        Ok(trash::restore(&node.store, &wanted, deadline).await?)
    }
}

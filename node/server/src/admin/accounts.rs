//! Handlers of the calls about the state and the identities of accounts.

use mucura_admin_api::ErrorCode;
use mucura_admin_api::calls::accounts::{
    BanUser, GetUser, HandOverUser, HandedOver, InviteUser, LinkIdentity, ResetPassword, RevokeCredentials,
    SetUserLifetime, SuspendUser, UnlinkIdentity, UserDetails, UserInvited,
};
use mucura_console::describe;
use mucura_identity::identities::{self, Invitation};
use mucura_identity::users::{self, Departure};
use mucura_identity::{AccountError, Plan, Standing, certificates, issuers};
use mucura_metadata::accounts::NewAccount;
use mucura_types::UserId;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<GetUser>(),
    Route::to::<InviteUser>(),
    Route::to::<ResetPassword>(),
    Route::to::<SuspendUser>(),
    Route::to::<SetUserLifetime>(),
    Route::to::<BanUser>(),
    Route::to::<RevokeCredentials>(),
    Route::to::<LinkIdentity>(),
    Route::to::<UnlinkIdentity>(),
    Route::to::<HandOverUser>(),
];

/// Changes the account of a user, and returns it as it is afterwards.
async fn change_user(
    node: &Node,
    user: String,
    change: impl Fn(&mut Plan<'_>, &Standing) -> Result<(), AccountError> + Send + Sync + 'static,
) -> Result<UserDetails, AdminError> {
    let changed = node.accounts.change(move |plan| {
        let standing = users::named(plan, &user)?;
        change(plan, &standing).map(|()| standing.id)
    });
    let id = changed.await?;
    Ok(node.accounts.read(move |accounts| describe::user(accounts, id)).await?)
}

fn check_console(node: &Node) -> Result<(), AdminError> {
    let message = "this node has no console for the link to lead to; set console.listen in its configuration";
    node.accounts
        .config()
        .console_url
        .as_ref()
        .map(drop)
        .ok_or_else(|| AdminError::new(ErrorCode::Conflict, message))
}

async fn send_invitation(
    node: &Node,
    id: UserId,
    name: String,
    email: &str,
    invitation: &Invitation,
) -> UserInvited {
    let url = node.accounts.invitation_url(invitation).unwrap_or_default();
    let mailed = node.accounts.mail_invitation(email, &name, &url).await;
    UserInvited {
        id: id.canonical(node.store.site()).to_string(),
        name,
        bucket: None,
        url,
        expires: describe::time(invitation.expires),
        mailed: mailed == Ok(true),
        mail_failure: mailed.err(),
    }
}

impl Handler for GetUser {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserDetails, AdminError> {
        Ok(node
            .accounts
            .read(move |accounts| describe::user(accounts, users::named(accounts, &self.user)?.id))
            .await?)
    }
}

impl Handler for InviteUser {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserInvited, AdminError> {
        check_console(node)?;
        let email = self.email.unwrap_or_default();
        let (address, account) =
            (email.clone(), NewAccount { lifetime_s: self.lifetime_s, replicate: self.replicate });
        let (created, invitation) = node
            .accounts
            .change(move |plan| identities::invite(plan, &self.name, &address, &account))
            .await?;
        let invited = send_invitation(node, created.id, created.name, &email, &invitation).await;
        Ok(UserInvited { bucket: Some(created.bucket), ..invited })
    }
}

impl Handler for ResetPassword {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserInvited, AdminError> {
        check_console(node)?;
        let invited = node.accounts.change(move |plan| {
            let user = users::named(plan, &self.user)?;
            Ok((identities::invite_again(plan, user.id)?, user))
        });
        let (invitation, user) = invited.await?;
        Ok(send_invitation(node, user.id, user.record.name, &user.record.email, &invitation).await)
    }
}

impl Handler for SuspendUser {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserDetails, AdminError> {
        let reason = self.suspended.then(|| self.reason.unwrap_or_default());
        change_user(node, self.user, move |plan, user| users::set_suspended(plan, user, reason.as_deref()))
            .await
    }
}

impl Handler for SetUserLifetime {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserDetails, AdminError> {
        change_user(node, self.user, move |plan, user| users::set_lifetime(plan, user, self.lifetime_s)).await
    }
}

impl Handler for BanUser {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserDetails, AdminError> {
        let reason = self.banned.then(|| self.reason.unwrap_or_default());
        change_user(node, self.user, move |plan, user| users::set_banned(plan, user.id, reason.as_deref()))
            .await
    }
}

impl Handler for RevokeCredentials {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserDetails, AdminError> {
        change_user(node, self.user, users::revoke_credentials).await
    }
}

impl Handler for LinkIdentity {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserDetails, AdminError> {
        let link = move |plan: &mut Plan<'_>, user: &Standing| {
            let linked = match issuers::named(plan, &self.issuer) {
                Err(AccountError::NotFound(_)) if self.issuer == certificates::KIND => {
                    certificates::link(plan, user.id, &self.subject)
                }
                known => identities::link(plan, user.id, &known?.issuer, &self.subject),
            };
            linked.map(drop)
        };
        change_user(node, self.user, link).await
    }
}

impl Handler for UnlinkIdentity {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<UserDetails, AdminError> {
        change_user(node, self.user, move |plan, user| identities::unlink(plan, user.id, &self.identity))
            .await
    }
}

impl Handler for HandOverUser {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<HandedOver, AdminError> {
        let Self { user, to, dry_run } = self;
        let hand_over = move |plan: &mut Plan<'_>| {
            let heir = users::find(plan, &to)?
                .ok_or_else(|| AccountError::NotFound(format!("there is no user or group {to}").into()))?;
            users::hand_over(plan, &users::named(plan, &user)?, &heir)
        };
        let Departure { buckets, elsewhere, identities, keys, shares, bytes, quota_percent } = match dry_run {
            true => node.accounts.read(move |accounts| hand_over(&mut Plan::new(*accounts)?)).await?,
            false => node.accounts.change(hand_over).await?,
        };
        let elsewhere = elsewhere.into_iter().map(|(bucket, site)| format!("{bucket} at {site}")).collect();
        Ok(HandedOver { buckets, elsewhere, identities, keys, shares, bytes, quota_percent })
    }
}

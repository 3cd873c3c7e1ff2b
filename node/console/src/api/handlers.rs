//! The handlers of the self-service API.

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::groups::{Group, Groups};
use mucura_admin_api::calls::issuers::{EnrolmentDecided, Enrolments};
use mucura_admin_api::calls::keys::{KeyCreated, Keys};
use mucura_admin_api::self_service::{
    Account, CreateManagedBucket, CreateOwnKey, Credentials, DecideManagedEnrolment, DeleteOwnKey, Done,
    GetAccount, GetCredentials, ListManagedEnrolments, ListManagedGroups, ListOwnKeys, RevokeOwnCredentials,
    SetManagedMember, SignOut, UnlinkOwnIdentity,
};
use mucura_identity::enrolment::{self, Decision};
use mucura_identity::sessions::{self, NewSession};
use mucura_identity::{AccountError, Caller, groups, identities, keys, names, users};
use mucura_people::ServiceError;
use mucura_s3_wire::sts::{DEFAULT_DURATION_S, DURATIONS_S};
use mucura_s3_wire::time::iso8601_seconds;
use mucura_types::GroupRole;

use super::{Handler, Route};
use crate::console::Console;
use crate::describe;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<GetAccount>(),
    Route::to::<GetCredentials>(),
    Route::to::<ListOwnKeys>(),
    Route::to::<CreateOwnKey>(),
    Route::to::<DeleteOwnKey>(),
    Route::to::<RevokeOwnCredentials>(),
    Route::to::<UnlinkOwnIdentity>(),
    Route::to::<SignOut>(),
    Route::to::<ListManagedGroups>(),
    Route::to::<SetManagedMember>(),
    Route::to::<CreateManagedBucket>(),
    Route::to::<ListManagedEnrolments>(),
    Route::to::<DecideManagedEnrolment>(),
];

impl Handler for GetAccount {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Account, ServiceError> {
        let user = console.service.read(move |accounts| describe::user(accounts, caller.user)).await?;
        let (s3_url, region) = (console.config.s3_url.clone(), console.config.region.clone());
        Ok(Account {
            user,
            site: console.site_name().to_owned(),
            s3_url,
            region,
            grid_url: console.service.config().grid.url.clone(),
            token_base_paths: console.service.read(mucura_identity::wlcg::base_paths).await?,
        })
    }
}

impl Handler for GetCredentials {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Credentials, ServiceError> {
        let lifetime_s = self.lifetime_s.unwrap_or(DEFAULT_DURATION_S);
        if !DURATIONS_S.contains(&lifetime_s) {
            return Err(AccountError::Invalid(
                "temporary credentials can be valid for 15 minutes to 12 hours".into(),
            )
            .into());
        }
        let issued = console.service.issue(&caller, NewSession::plain(lifetime_s)).await?;
        Ok(Credentials {
            access_key: issued.access_key,
            secret_key: issued.secret_key,
            session_token: issued.token,
            expires: iso8601_seconds(issued.expires.0),
        })
    }
}

impl Handler for ListOwnKeys {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Keys, ServiceError> {
        console
            .service
            .read(move |accounts| describe::keys(accounts, &users::user(accounts, caller.user)?))
            .await
    }
}

impl Handler for CreateOwnKey {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<KeyCreated, ServiceError> {
        let request = describe::key_request(self.name, self.lifetime_s, self.scope);
        console
            .service
            .change(move |plan| keys::create_own(plan, &caller, &request).map(describe::created_key))
            .await
    }
}

impl Handler for DeleteOwnKey {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Deleted, ServiceError> {
        let deleted = self.access_key.clone();
        console.service.change(move |plan| keys::delete(plan, caller.user, &self.access_key)).await?;
        Ok(Deleted { deleted })
    }
}

impl Handler for RevokeOwnCredentials {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Done, ServiceError> {
        console
            .service
            .change(move |plan| users::revoke_credentials(plan, &users::user(plan, caller.user)?))
            .await?;
        Ok(Done {})
    }
}

impl Handler for UnlinkOwnIdentity {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Deleted, ServiceError> {
        let deleted = self.identity.clone();
        console.service.change(move |plan| identities::unlink_own(plan, &caller, &self.identity)).await?;
        Ok(Deleted { deleted })
    }
}

impl Handler for SignOut {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Done, ServiceError> {
        console.service.change(move |plan| sessions::sign_out(plan, &caller)).await?;
        Ok(Done {})
    }
}

impl Handler for ListManagedGroups {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Groups, ServiceError> {
        let read = console.service.read(move |accounts| {
            let mut groups = Vec::new();
            for membership in caller.groups.iter().filter(|membership| membership.role == GroupRole::Manager)
            {
                if accounts.name_of(membership.group)?.is_some() {
                    groups.push(describe::group_by_id(accounts, membership.group)?);
                }
            }
            Ok(Groups { groups })
        });
        read.await
    }
}

impl Handler for SetManagedMember {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Group, ServiceError> {
        let change = console.service.change(move |plan| {
            let group = groups::describe(plan, &groups::managed_by(plan, &caller, &self.group)?)?;
            let (group, is_member) = (group.id, group.members.iter().any(|(name, _)| *name == self.user));
            // An address must not add somebody who is merely named like it.
            let user = match !is_member && self.user.contains('@') {
                true => names::resolve(plan, &self.user)?.id,
                false => users::named(plan, &self.user)?.id,
            };
            groups::set_member(plan, group, user, self.role.map(describe::role_of_api)).map(|()| group)
        });
        let group = change.await?;
        console.service.read(move |accounts| describe::group_by_id(accounts, group)).await
    }
}

impl Handler for CreateManagedBucket {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Group, ServiceError> {
        let change = console.service.change(move |plan| {
            let group = groups::managed_by(plan, &caller, &self.group)?.id;
            groups::add_bucket(plan, group, &self.bucket).map(|()| group)
        });
        let group = change.await?;
        console.service.read(move |accounts| describe::group_by_id(accounts, group)).await
    }
}

impl Handler for ListManagedEnrolments {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<Enrolments, ServiceError> {
        console
            .service
            .read(move |accounts| enrolment::waiting_for(accounts, &caller).map(describe::enrolments))
            .await
    }
}

impl Handler for DecideManagedEnrolment {
    async fn handle(
        self,
        console: &Console,
        Caller { principal: caller, .. }: Caller,
    ) -> Result<EnrolmentDecided, ServiceError> {
        let decision = Decision { id: self.id, approve: self.approve, name: self.name };
        console.service.decide_enrolment(decision, Some(caller)).await.map(describe::decided)
    }
}

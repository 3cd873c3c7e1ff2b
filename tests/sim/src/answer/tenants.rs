//! Carries out requests about quotas, shares and links. In `mucura serve` the account service does this.

mod storage;

use mucura_identity::links::{self, NewLink};
use mucura_identity::quotas::{self, Target};
use mucura_identity::shares::{self, NewShare};
use mucura_identity::{
    AccountError, Accounts, Caller, Plan, groups, home_quotas, identities, sessions, users,
};
use mucura_metadata::accounts::NewAccount;
use mucura_metadata::usage::{Class, Consumer};

use mucura_types::GroupRole;

use super::{Handler, nothing_done};
use crate::requests::{Failure, Reply, failure_of};

pub(crate) use storage::{RESTORED, StorageAsk, TRASH_IS_FULL};

/// A group with its bucket, and the user who is sometimes its manager.
const GROUP: (&str, &str, &str) = ("juno", "group-juno", "bo");
/// The user who shares, and her bucket.
const OWNER: (&str, &str) = ("ada", "user-ada");

#[derive(Clone, Debug)]
pub(crate) enum TenantAsk {
    /// Limit the bytes of every bucket at this site, or lift the limit.
    LimitBytes(Option<u64>),
    /// Limit the requests per second of a user.
    LimitRequests(&'static str, u64),
    /// Wait until a user may make a request.
    Request(&'static str),
    CreateKeys,
    /// Create a user, whose personal bucket is replicated or not.
    CreateUser(&'static str, bool),
    CreateGroup,
    /// Make the manager's link to the bucket of the group, and return its secret.
    LinkGroup,
    /// Give the manager this role, or remove him from the group.
    SetRole(Option<GroupRole>),
    /// Tell other sites the quotas of this site's users.
    PublishQuotas,
    /// Act on the personal bucket of a user.
    Storage(&'static str, StorageAsk),
    /// Make a link that opens so often, and return its secret.
    CreateLink(u64),
    OpenLink(String),
    /// Share a folder with a user, and return the id of the share.
    Share(String, &'static str),
    Revoke(String),
    /// Return the ids of the shares from which the buckets of a user are listed.
    Received(&'static str),
}

impl Handler {
    pub(super) async fn tenant(&self, ask: TenantAsk) -> Result<Reply, Failure> {
        let refused = |error: AccountError| Failure::Refused(error.to_string());
        self.fresh().await?;
        match ask {
            TenantAsk::Request(name) => {
                let user = self.store.read_accounts(move |accounts| users::named(accounts, name)).await;
                let user = Consumer::User(user.map_err(nothing_done)?.map_err(refused)?.id);
                let admitted = self.store.rate_limits().admit(&[user]).await;
                admitted.map(|_| Reply::Done).map_err(|_| Failure::Refused("slow down".into()))
            }
            TenantAsk::Storage(user, ask) => self
                .storage(user, ask)
                .await
                .map(Reply::Names)
                .map_err(|error| Failure::Refused(error.to_string())),
            TenantAsk::CreateUser(name, replicate) => {
                let account = NewAccount { lifetime_s: None, replicate };
                let secret = self
                    .change(move |plan| Ok(identities::invite(plan, name, "", &account)?.1.secret))
                    .await?;
                self.change(move |plan| identities::accept_invitation(plan, &secret, "a hash")).await?;
                Ok(Reply::Done)
            }
            ask => Ok(Reply::Names(self.change(move |plan| plan_for(plan, ask)).await?)),
        }
    }

    /// Makes a change once. If another one comes in between, it is refused.
    async fn change<T: Send + 'static>(
        &self,
        change: impl FnOnce(&mut Plan<'_>) -> Result<T, AccountError> + Send + 'static,
    ) -> Result<T, Failure> {
        self.fresh().await?;
        let planned = self.store.read_accounts(move |accounts| {
            let mut plan = Plan::new(*accounts)?;
            Ok::<_, AccountError>((change(&mut plan)?, plan.finish()))
        });
        let (result, command) =
            planned.await.map_err(nothing_done)?.map_err(|error| Failure::Refused(error.to_string()))?;
        if let Some(command) = command {
            self.store.change_accounts(command, self.deadline).await.map_err(failure_of)?;
        }
        Ok(result)
    }
}

fn plan_for(plan: &mut Plan<'_>, ask: TenantAsk) -> Result<Vec<String>, AccountError> {
    let bucket = OWNER.1.to_owned();
    match ask {
        TenantAsk::LimitBytes(bytes) => {
            quotas::change(plan, Target::Default(Class::Bucket), |limits| limits.quota.bytes = bytes)?;
        }
        TenantAsk::LimitRequests(name, limit) => {
            let user = Target::Owner(users::named(plan, name)?.id);
            quotas::change(plan, user, |limits| limits.rate.requests_per_s = Some(limit))?;
        }
        TenantAsk::CreateKeys => sessions::keep_keys(plan)?,
        TenantAsk::CreateGroup => {
            drop(groups::create(plan, GROUP.0, Some(users::named(plan, GROUP.2)?.id), true)?)
        }
        TenantAsk::LinkGroup => {
            let new = NewLink { bucket: GROUP.1.to_owned(), ..NewLink::default() };
            return Ok(vec![links::create(plan, &sign_in(plan, GROUP.2)?, &new, None)?.1]);
        }
        TenantAsk::SetRole(role) => {
            groups::set_member(
                plan,
                groups::named(plan, GROUP.0)?.id,
                users::named(plan, GROUP.2)?.id,
                role,
            )?;
        }
        TenantAsk::PublishQuotas => drop(home_quotas::publish(plan)?),
        TenantAsk::CreateLink(openings) => {
            let new = NewLink { bucket, openings_max: Some(openings), ..NewLink::default() };
            return Ok(vec![links::create(plan, &sign_in(plan, OWNER.0)?, &new, None)?.1]);
        }
        TenantAsk::OpenLink(secret) => drop(links::open(plan, &secret)?),
        TenantAsk::Share(folder, name) => {
            let new =
                NewShare { bucket, folder, recipient: name.to_owned(), may_write: false, lifetime_s: None };
            return Ok(vec![shares::create(plan, &sign_in(plan, OWNER.0)?, &new)?]);
        }
        TenantAsk::Revoke(id) => {
            drop(shares::revoke(plan, shares::given(plan, &sign_in(plan, OWNER.0)?.principal)?, &id)?)
        }
        TenantAsk::Received(name) => {
            let received = shares::received(plan, &[users::named(plan, name)?.id], None)?;
            return Ok(received.iter().map(|known| known.id().to_owned()).collect());
        }
        TenantAsk::Request(_) | TenantAsk::CreateUser(..) | TenantAsk::Storage(..) => {
            unreachable!("these take more than one plan")
        }
    }
    Ok(Vec::new())
}

fn sign_in(plan: &Accounts<'_>, name: &str) -> Result<Caller, AccountError> {
    let found = identities::password_of(plan, name)?;
    let (link, _) =
        found.ok_or_else(|| AccountError::NotFound(format!("the site does not know {name}").into()))?;
    let cookie = sessions::begin_browser_session(plan, &identities::proved(plan, &link, None)?)?;
    sessions::browser_session(plan, &cookie).map(Caller::from)
}

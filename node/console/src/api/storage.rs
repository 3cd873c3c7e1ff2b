//! The handlers of the self-service calls about usage, the trash and sharing.

use std::time::Duration;

use mucura_admin_api::calls::Deleted;
use mucura_admin_api::calls::buckets::Undeleted;
use mucura_admin_api::calls::quotas::{ConsumerKind, Quotas};
use mucura_admin_api::calls::reports::UsageReport;
use mucura_admin_api::calls::shares::{Share, Shares};
use mucura_admin_api::calls::trash::Trash;
use mucura_admin_api::self_service::storage::{
    ChangeOwnLink, Colleague, Colleagues, CreateDropBox, CreateLink, CreateShare, DeletedFiles,
    FindColleagues, GetOwnLink, GetOwnUsage, GetOwnUsageReport, GroupManagers, LinkCreated, LinkOptions,
    ListGroupManagers, ListGroupShares, ListOwnDeletedFiles, ListOwnEndedShares, ListOwnShares, ListOwnTrash,
    PreviewOwnShare, ReinstateOwnShare, RestoreOwnObjects, RestoreOwnVersion, RevokeOwnShare,
    SetOwnTrashPeriod, SharePreview,
};
use mucura_identity::links::{self, NewLink};
use mucura_identity::shares::{self, NewShare};
use mucura_identity::trash::{self, TrashGrant};
use mucura_identity::{AccountError, Accounts, Caller, Principal, Standing, colleagues, groups, suspensions};
use mucura_metadata::buckets_of;
use mucura_metadata::usage::Consumer;
use mucura_people::ServiceError;
use mucura_store::{RestoreOptions, Undelete};
use mucura_types::{GroupRole, Timestamp};
use tokio::time::Instant;

use super::{Handler, Route};
use crate::console::Console;
use crate::describe::quotas::Describer;
use crate::describe::reports::Subjects;
use crate::{describe, link};

const RESTORE_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) const ROUTES: &[Route] = &[
    Route::to::<GetOwnUsage>(),
    Route::to::<GetOwnUsageReport>(),
    Route::to::<ListOwnTrash>(),
    Route::to::<RestoreOwnObjects>(),
    Route::to::<RestoreOwnVersion>(),
    Route::to::<SetOwnTrashPeriod>(),
    Route::to::<ListOwnDeletedFiles>(),
    Route::to::<ListOwnShares>(),
    Route::to::<CreateShare>(),
    Route::to::<CreateLink>(),
    Route::to::<CreateDropBox>(),
    Route::to::<RevokeOwnShare>(),
    Route::to::<ListOwnEndedShares>(),
    Route::to::<ReinstateOwnShare>(),
    Route::to::<PreviewOwnShare>(),
    Route::to::<ChangeOwnLink>(),
    Route::to::<GetOwnLink>(),
    Route::to::<FindColleagues>(),
    Route::to::<ListGroupShares>(),
    Route::to::<ListGroupManagers>(),
];

impl Handler for GetOwnUsage {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Quotas, ServiceError> {
        let read = console.service.read(move |accounts| {
            let (describer, mut quotas) = (Describer::new(accounts)?, Vec::new());
            for owner in caller.principal.ids() {
                quotas.extend(describer.owner(owner)?);
            }
            Ok(Quotas { quotas, defaults: Vec::new() })
        });
        read.await
    }
}

fn own_consumers(
    accounts: &Accounts<'_>,
    caller: &Principal,
    kind: ConsumerKind,
) -> Result<Vec<Consumer>, AccountError> {
    let mut found = Vec::new();
    for id in caller.ids() {
        match kind {
            ConsumerKind::User if id == caller.user => found.push(Consumer::User(id)),
            ConsumerKind::Group if id != caller.user => found.push(Consumer::Group(id)),
            ConsumerKind::Bucket => {
                found.extend(
                    buckets_of(accounts.view, id, usize::MAX)?
                        .iter()
                        .map(|(_, bucket)| Consumer::Bucket(bucket.id)),
                );
            }
            _ => {}
        }
    }
    Ok(found)
}

impl Handler for GetOwnUsageReport {
    async fn handle(self, console: &Console, caller: Caller) -> Result<UsageReport, ServiceError> {
        let read = console.service.read(move |accounts| {
            let subjects = Subjects::Only(own_consumers(accounts, &caller.principal, self.kind)?);
            describe::reports::usage(
                accounts,
                &subjects,
                [&self.from, &self.to, &self.place].map(Option::as_deref),
            )
        });
        read.await
    }
}

impl Handler for ListOwnTrash {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Trash, ServiceError> {
        let read = console.service.read(move |accounts| {
            if let Some(key) = &self.history_of {
                return describe::trash::history(
                    accounts,
                    &TrashGrant::new(accounts, &caller, &self.bucket, key)?,
                );
            }
            let grant =
                TrashGrant::new(accounts, &caller, &self.bucket, self.prefix.as_deref().unwrap_or_default())?;
            describe::trash::list(accounts, &grant, self.place.as_deref())
        });
        read.await
    }
}

impl Handler for RestoreOwnObjects {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Undeleted, ServiceError> {
        let prefix = self.prefix.unwrap_or_default();
        let grant =
            console.service.read(move |accounts| TrashGrant::new(accounts, &caller, &self.bucket, &prefix));
        let wanted = Undelete {
            selection: mucura_store::RestoreSelection::default(),
            grant: grant.await?,
            since: Timestamp(self.since_ms.unwrap_or(0)),
            replaced: self.replaced,
            is_dry_run: self.dry_run,
            has_consent: self.allow_new_readers,
            place: describe::trash::restore_place(self.place.as_deref())?,
        };
        describe::trash::restore(console.service.store(), &wanted, Instant::now() + RESTORE_TIMEOUT).await
    }
}

impl Handler for RestoreOwnVersion {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Undeleted, ServiceError> {
        let to = self.to.map(Into::into);
        let read = console.service.read(move |accounts| {
            let grant = TrashGrant::new(accounts, &caller, &self.bucket, &self.key)?;
            Ok((describe::trash::find(accounts, &grant, &self.id)?, grant))
        });
        let (place, grant) = read.await?;
        let options =
            RestoreOptions { to, only_if_deleted: self.only_if_deleted, has_consent: self.allow_new_readers };
        console
            .service
            .store()
            .restore_version(grant, place, options, Instant::now() + RESTORE_TIMEOUT)
            .await??;
        Ok(Undeleted { restored: 1, denied: None, withheld: None, unreadable: None, place: None })
    }
}

impl Handler for SetOwnTrashPeriod {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Quotas, ServiceError> {
        let owner = caller.clone();
        console.service.change(move |plan| trash::set_period(plan, &owner, &self.bucket, self.days)).await?;
        GetOwnUsage {}.handle(console, caller).await
    }
}

impl Handler for ListOwnShares {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Shares, ServiceError> {
        let read = console.service.read(move |accounts| {
            let received = shares::received(accounts, &caller.principal.ids(), None)?;
            let mut given = shares::revocable(accounts, &caller.principal)?;
            given.retain(|known| !known.was_deleted());
            let mut all = describe::shares::shares(accounts, &given, &received)?;
            all.received.extend(describe::shares::received_elsewhere(accounts, &caller.principal.ids())?);
            Ok(all)
        });
        read.await
    }
}

/// Describes the share or link that the caller has just made.
async fn made(console: &Console, caller: Caller, id: String) -> Result<Share, ServiceError> {
    let read = console.service.read(move |accounts| {
        let found = shares::given(accounts, &caller.principal)?.into_iter().find(|known| known.id() == id);
        describe::shares::share(
            accounts,
            &found.ok_or_else(|| AccountError::Conflict("it has ended already".into()))?,
        )
    });
    read.await
}

impl Handler for CreateShare {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Share, ServiceError> {
        let Self { bucket, folder, recipient, write, lifetime_s } = self;
        let (new, maker) = (
            NewShare { bucket, folder: folder.unwrap_or_default(), recipient, may_write: write, lifetime_s },
            caller.clone(),
        );
        let change = console.service.change(move |plan| {
            let id = shares::create(plan, &maker, &new)?;
            Ok((id, colleagues::addresses(plan, &new.recipient, maker.principal.user)?))
        });
        let (id, addresses) = change.await?;
        let share = made(console, caller, id).await?;
        let name = share.path.rsplit('/').find(|name| !name.is_empty()).unwrap_or(&share.bucket);
        let url = format!("{}/sharing/received?open={}", console.config.url, share.id);
        console.service.mail_share(&addresses, &share.maker, name, &url);
        Ok(share)
    }
}

async fn create_link(
    console: &Console,
    caller: Caller,
    mut new: NewLink,
    options: Option<LinkOptions>,
    drop_box_bytes: Option<u64>,
) -> Result<LinkCreated, ServiceError> {
    let mut password = None;
    if let Some(options) = options {
        (new.lifetime_s, new.openings_max, password) =
            (options.lifetime_s, options.openings_max, options.password);
    }
    let (id, secret) = console.service.create_link(caller.clone(), new, password, drop_box_bytes).await?;
    let link = made(console, caller, id).await?;
    Ok(LinkCreated { url: link::url(&console.config.url, &secret, &link.path), link })
}

impl Handler for CreateLink {
    async fn handle(self, console: &Console, caller: Caller) -> Result<LinkCreated, ServiceError> {
        let new = NewLink { bucket: self.bucket, path: self.path.unwrap_or_default(), ..NewLink::default() };
        create_link(console, caller, new, self.options, None).await
    }
}

impl Handler for CreateDropBox {
    async fn handle(self, console: &Console, caller: Caller) -> Result<LinkCreated, ServiceError> {
        let new = NewLink { bucket: self.bucket, is_drop_box: true, ..NewLink::default() };
        create_link(console, caller, new, self.options, self.bytes).await
    }
}

impl Handler for RevokeOwnShare {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Deleted, ServiceError> {
        let caller = caller.principal;
        let change = console.service.change(move |plan| {
            let candidates = shares::removable(plan, &caller)?;
            shares::revoke(plan, candidates, &self.id)
        });
        change.await.map(|deleted| Deleted { deleted })
    }
}

impl Handler for ListOwnEndedShares {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Shares, ServiceError> {
        let read = console.service.read(move |accounts| {
            describe::shares::shares(accounts, &shares::ended(accounts, &caller.principal)?, &[])
        });
        read.await
    }
}

impl Handler for ReinstateOwnShare {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Share, ServiceError> {
        let (id, owner) = (self.id.trim().to_owned(), caller.clone());
        console
            .service
            .change(move |plan| suspensions::resume(plan, &owner, &self.id, self.path.as_deref()))
            .await?;
        made(console, caller, id).await
    }
}

impl Handler for PreviewOwnShare {
    async fn handle(self, console: &Console, caller: Caller) -> Result<SharePreview, ServiceError> {
        let read = console.service.read(move |accounts| {
            let (known, files) = suspensions::preview(accounts, &caller, &self.id, self.path.as_deref())?;
            describe::shares::preview(accounts, &known, files)
        });
        read.await
    }
}

impl Handler for ChangeOwnLink {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Share, ServiceError> {
        let id = self.id.trim().to_owned();
        console.service.change_link(caller.clone(), id.clone(), self.lifetime_s, self.password).await?;
        made(console, caller, id).await
    }
}

impl Handler for GetOwnLink {
    async fn handle(self, console: &Console, caller: Caller) -> Result<LinkCreated, ServiceError> {
        let id = self.id.trim().to_owned();
        let (asking, wanted) = (caller.clone(), id.clone());
        let secret = console.service.read(move |accounts| links::secret(accounts, &asking, &wanted)).await?;
        let link = made(console, caller, id).await?;
        Ok(LinkCreated { url: link::url(&console.config.url, &secret, &link.path), link })
    }
}

impl Handler for ListGroupManagers {
    async fn handle(self, console: &Console, caller: Caller) -> Result<GroupManagers, ServiceError> {
        let read =
            console.service.read(move |accounts| groups::managers(accounts, &caller.principal, &self.group));
        Ok(GroupManagers { managers: read.await? })
    }
}

impl Handler for FindColleagues {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Colleagues, ServiceError> {
        let found = console
            .service
            .read(move |accounts| colleagues::suggest(accounts, &caller.principal, &self.text));
        let describe = |Standing { id, record, is_group, .. }| Colleague {
            recipient: if record.name.contains('@') { id.to_string() } else { record.name.clone() },
            name: record.name,
            group: is_group,
        };
        Ok(Colleagues { colleagues: found.await?.into_iter().map(describe).collect() })
    }
}

impl Handler for ListOwnDeletedFiles {
    async fn handle(self, console: &Console, caller: Caller) -> Result<DeletedFiles, ServiceError> {
        let read = console.service.read(move |accounts| {
            let grant =
                TrashGrant::new(accounts, &caller, &self.bucket, self.prefix.as_deref().unwrap_or_default())?;
            describe::trash::deleted(accounts, &grant, self.place.as_deref())
        });
        read.await
    }
}

impl Handler for ListGroupShares {
    async fn handle(self, console: &Console, caller: Caller) -> Result<Shares, ServiceError> {
        let read = console.service.read(move |accounts| {
            let mut found = Vec::new();
            for membership in caller.principal.groups.iter().filter(|it| it.role == GroupRole::Writer) {
                found.extend(shares::of_owner(accounts, membership.group)?);
            }
            found.retain(|known| known.share.maker != caller.principal.user);
            describe::shares::shares(accounts, &found, &[])
        });
        read.await
    }
}

//! Handlers of the calls about usage counters, quotas and limits on traffic.

use std::time::Duration;

use mucura_admin_api::calls::quotas::{
    GetQuota, LimitName, ListBucketUsage, ListOwnerUsage, QuotaStatus, Quotas, Recount, RecountBucket,
    SetQuota,
};
use mucura_console::describe::quotas::{Describer, class_of, consumer, usage};
use mucura_identity::quotas::{self, Settings, Target};
use mucura_identity::{AccountError, Accounts, ROOT_USER};
use mucura_metadata::usage::{Consumer, UNLIMITED, bucket_usage, recount};
use mucura_metadata::{buckets_from, users};
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListBucketUsage>(),
    Route::to::<ListOwnerUsage>(),
    Route::to::<GetQuota>(),
    Route::to::<SetQuota>(),
    Route::to::<RecountBucket>(),
];

/// How long a list waits for a quorum. Without one it shows what this node knows.
const QUORUM_TIMEOUT: Duration = Duration::from_secs(2);

async fn list(
    node: &Node,
    read: impl FnOnce(&Accounts<'_>, &Describer<'_>) -> Result<Vec<QuotaStatus>, AccountError> + Send + 'static,
) -> Result<Quotas, AdminError> {
    node.store.fresh(Instant::now() + QUORUM_TIMEOUT).await.ok();
    let listed = node.store.read_accounts(move |accounts| {
        let describer = Describer::new(accounts)?;
        Ok::<_, AccountError>(Quotas { quotas: read(accounts, &describer)?, defaults: describer.defaults()? })
    });
    Ok(listed.await??)
}

impl Handler for ListBucketUsage {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Quotas, AdminError> {
        list(node, |accounts, describer| {
            buckets_from(accounts.view, "", usize::MAX)?
                .into_iter()
                .map(|(name, record)| describer.bucket(name, &record))
                .collect()
        })
        .await
    }
}

impl Handler for ListOwnerUsage {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Quotas, AdminError> {
        list(node, |accounts, describer| {
            let mut owners = Vec::new();
            for id in [ROOT_USER].into_iter().chain(users(accounts.view)?.into_keys()) {
                owners.extend(describer.owner(id)?.into_iter().next());
            }
            owners.sort_by(|a, b| (b.kind.as_str(), &a.name).cmp(&(a.kind.as_str(), &b.name)));
            Ok(owners)
        })
        .await
    }
}

impl Handler for GetQuota {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Quotas, AdminError> {
        list(node, move |accounts, describer| {
            let Some(name) = self.name else { return Ok(Vec::new()) };
            match consumer(accounts, self.kind, &name)? {
                Consumer::User(id) | Consumer::Group(id) => describer.owner(id),
                Consumer::Bucket(_) => {
                    Ok(vec![describer.bucket(name.clone(), &quotas::bucket_named(accounts, &name)?)?])
                }
            }
        })
        .await
    }
}

impl Handler for SetQuota {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Quotas, AdminError> {
        let shown = GetQuota { kind: self.kind, name: self.name.clone() };
        let change = node.accounts.change(move |plan| {
            let target = match self.name.as_deref().map(|name| consumer(plan, self.kind, name)).transpose()? {
                None => Target::Default(class_of(self.kind)),
                Some(Consumer::User(ROOT_USER)) => {
                    return Err(AccountError::Invalid(
                        "the root user has no limits; set them on its buckets".into(),
                    ));
                }
                Some(Consumer::User(id) | Consumer::Group(id)) => Target::Owner(id),
                Some(Consumer::Bucket(id)) => Target::Bucket(id),
            };
            quotas::change(plan, target, |settings| apply(&self, settings))
        });
        change.await?;
        shown.handle(node, deadline).await
    }
}

pub(super) fn apply(request: &SetQuota, Settings { quota, rate, trash_days }: &mut Settings) {
    let set = &request.set;
    for (name, limit, new) in [
        (LimitName::Bytes, &mut quota.bytes, set.bytes),
        (LimitName::Objects, &mut quota.objects, set.objects),
        (LimitName::Buckets, &mut quota.buckets, set.buckets),
        (LimitName::Requests, &mut rate.requests_per_s, set.requests_per_s),
        (LimitName::Bandwidth, &mut rate.bytes_per_s, set.bytes_per_s),
    ] {
        let kept = limit.filter(|_| !request.reset.contains(&name));
        *limit = new.or(request.unlimited.contains(&name).then_some(UNLIMITED)).or(kept);
    }
    *trash_days = request.trash_days.unwrap_or(*trash_days);
}

impl Handler for RecountBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Recount, AdminError> {
        let read = node.accounts.read(move |accounts| {
            let bucket = quotas::bucket_named(accounts, &self.bucket)?.id;
            let counter = bucket_usage(accounts.view, bucket)?.filter(|counter| counter.is_complete());
            Ok(Recount {
                counter: counter.map(|counter| usage(counter.usage)),
                recount: usage(recount(accounts.view, bucket)?),
            })
        });
        Ok(read.await?)
    }
}

//! Handlers of the calls about buckets that several sites have.

use bytes::Bytes;
use mucura_admin_api::ErrorCode;
use mucura_admin_api::calls::buckets::{
    AuditBucket, AuditedBucket, Conflict, Conflicts, Difference, ListConflicts, ListSharedBuckets,
    MoveBucket, MovedBucket, ReleaseBucket, ReleasedBucket, ReplicateBucket, ReplicatedBucket, SharedBucket,
    SharedBuckets, Undelete, Undeleted, WritingSites,
};
use mucura_admin_api::calls::copies::CopyState;
use mucura_console::describe::trash;
use mucura_identity::Caller;
use mucura_identity::trash::TrashGrant;
use mucura_metadata::{ConflictVersion, CopyNote, Rejection, VersionPlace};
use mucura_people::ServiceError;
use mucura_s3_wire::time::iso8601;
use mucura_sites::Sharing;
use mucura_store::StoreError;
use mucura_types::Timestamp;
use tokio::time::Instant;

use crate::admin::error::AdminError;
use crate::admin::handler::{Handler, Route};
use crate::admin::sites::{lag, sites};
use crate::serve::Node;

pub(super) const ROUTES: &[Route] = &[
    Route::to::<ListSharedBuckets>(),
    Route::to::<ReplicateBucket>(),
    Route::to::<MoveBucket>(),
    Route::to::<ReleaseBucket>(),
    Route::to::<ListConflicts>(),
    Route::to::<Undelete>(),
    Route::to::<AuditBucket>(),
];

const NO_TRASH: &str = "this bucket is not replicated, so it has a trash only from format version 5; finish the upgrade of all nodes";
/// About how many conflicts one answer lists.
const CONFLICTS: usize = 1000;

/// Reads where an answer about the versions of a bucket is to go on.
pub(super) fn place(text: Option<&str>) -> Result<Option<VersionPlace>, AdminError> {
    let read = |text: &str| {
        let (order, key) = text.split_once(':')?;
        Some(VersionPlace { key: Bytes::copy_from_slice(key.as_bytes()), order: order.parse().ok()? })
    };
    let invalid = || AdminError::invalid("`place` must be the continuation token from the previous response");
    text.map(|text| read(text).ok_or_else(invalid)).transpose()
}

pub(super) fn place_text(place: &VersionPlace) -> String {
    format!("{}:{}", place.order, String::from_utf8_lossy(&place.key))
}

fn writes(anywhere: bool) -> WritingSites {
    if anywhere { WritingSites::Any } else { WritingSites::Home }
}

impl Handler for ListSharedBuckets {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<SharedBuckets, AdminError> {
        let now = Timestamp(node.runtime.clock.now_ms());
        let show = |shared: mucura_sites::SharedBucket| SharedBucket {
            bucket: shared.bucket,
            home: shared.home,
            writes: writes(shared.writes_anywhere),
            site: shared.site,
            behind: lag(&shared.behind, now),
            missing: shared.missing.map_or(0, |missing| missing.versions),
            missing_bytes: shared.missing.map_or(0, |missing| missing.bytes),
            held: shared.held.map(|since| iso8601(since.0)),
            state: match shared.note {
                Some(CopyNote::Waiting) => CopyState::Waiting,
                Some(CopyNote::Refused) => CopyState::Refused,
                Some(CopyNote::Renamed(_)) | None => CopyState::Replicating,
            },
            name_there: if let Some(CopyNote::Renamed(name)) = shared.note { Some(name) } else { None },
        };
        Ok(SharedBuckets { buckets: sites(node)?.buckets().await?.into_iter().map(show).collect() })
    }
}

impl Handler for ReleaseBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<ReleasedBucket, AdminError> {
        sites(node)?.release(&self.bucket).await?;
        Ok(ReleasedBucket { released: self.bucket })
    }
}

impl Handler for Undelete {
    async fn handle(self, node: &Node, deadline: Instant) -> Result<Undeleted, AdminError> {
        let place = trash::restore_place(self.place.as_deref())?;
        node.store.fresh(deadline).await?.bucket(&self.bucket).await?.ok_or(Rejection::NoSuchBucket)?;
        let prefix = self.prefix.unwrap_or_default();
        let grant = node.store.read_accounts(move |accounts| {
            TrashGrant::new(accounts, &Caller::root(accounts), &self.bucket, &prefix)
        });
        let within = node.runtime.clock.now_ms().saturating_sub(u64::from(self.minutes) * 60_000);
        let wanted = mucura_store::Undelete {
            selection: mucura_store::RestoreSelection::default(),
            grant: grant.await??,
            since: Timestamp(self.since_ms.unwrap_or(within)),
            replaced: self.replaced.unwrap_or(false),
            is_dry_run: self.dry_run.unwrap_or(false),
            has_consent: self.allow_new_readers,
            place,
        };
        trash::restore(&node.store, &wanted, deadline).await.map_err(|error| match error {
            ServiceError::Store(StoreError::Rejected(Rejection::NotShared)) => {
                AdminError::new(ErrorCode::Conflict, NO_TRASH)
            }
            error => error.into(),
        })
    }
}

impl Handler for ListConflicts {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<Conflicts, AdminError> {
        let sites = sites(node)?;
        let start = place(self.place.as_deref())?;
        let (found, next) = sites.conflicts(&self.bucket, start, CONFLICTS).await?;
        let names = sites.names().await?;
        let show = |conflict: ConflictVersion| {
            let order = conflict.place.order;
            Conflict {
                key: String::from_utf8_lossy(&conflict.place.key).into_owned(),
                version: conflict.record.id(order).to_string(),
                newer: conflict.newer.to_string(),
                size: conflict.record.summary.size,
                modified: iso8601(conflict.record.summary.modified.0),
                site: names.get(&order.site).cloned().unwrap_or_else(|| order.site.to_string()),
            }
        };
        Ok(Conflicts {
            conflicts: found.into_iter().map(show).collect(),
            place: next.as_ref().map(place_text),
        })
    }
}

impl Handler for MoveBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<MovedBucket, AdminError> {
        let home = sites(node)?.move_home(self.bucket.clone(), self.to).await?;
        Ok(MovedBucket { bucket: self.bucket, home })
    }
}

impl Handler for ReplicateBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<ReplicatedBucket, AdminError> {
        let sharing = Sharing {
            bucket: self.bucket,
            to: self.to,
            writes_anywhere: self.writes.map(|writes| writes == WritingSites::Any),
            loses_changes: self.force.unwrap_or(false),
            deletions_max: self.deletions_max,
            document: None,
            prefixes: None,
        };
        let bucket = sharing.bucket.clone();
        let shared = sites(node)?.share(sharing).await?;
        Ok(ReplicatedBucket {
            bucket,
            to: shared.to,
            writes: writes(shared.writes_anywhere),
            detached: shared.detached,
        })
    }
}

impl Handler for AuditBucket {
    async fn handle(self, node: &Node, _deadline: Instant) -> Result<AuditedBucket, AdminError> {
        let after = place(self.place.as_deref())?.map(|place| (place.key, place.order));
        let audited = sites(node)?.audit(&self.bucket, &self.site, after).await?;
        let text = |key: &Bytes| String::from_utf8_lossy(key).into_owned();
        let show = |difference: mucura_sites::Difference| Difference {
            key: text(&difference.key),
            version: difference.order.to_string(),
            here: difference.is_here,
            there: difference.is_there,
        };
        Ok(AuditedBucket {
            versions: audited.versions,
            differences: audited.differences.into_iter().map(show).collect(),
            place: audited.next.map(|(key, order)| place_text(&VersionPlace { key, order })),
        })
    }
}

//! Carries out the clients' requests on a node's store. In `mucura serve` the S3 front end does this.

mod archive;
mod cache;
mod moves;
mod recovery;
mod renames;
mod sites;
mod tenants;

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use mucura_consensus::{Consensus, ConsensusError};
use mucura_member::{Member, MemberError};
use mucura_metadata::{
    BucketChange, BucketRecord, DeleteCondition, DeleteObject, ListQuery, Rejection, VersionId,
    WriteCondition,
};
use mucura_store::{
    Body, BodySize, CompleteRequest, CopySource, Deleted, DriveServiceState, Fresh, LeavingError, NewUpload,
    ObjectInfo, ObjectReader, PutObjectRequest, PutPartRequest, ROOT_USER, Removal, RemovalError, Store,
    StoreError, Stored, WorkError,
};
use mucura_types::BucketId;
use tokio::time::{Instant, sleep};

use crate::console::LOOK;
use crate::inventory;
use crate::node::Machine;
use crate::requests::{Ask, Failure, Got, Reply, SiteState, failure_of};
pub(crate) use cache::CacheAsk;
pub(crate) use moves::MoveAsk;
pub(crate) use recovery::{RecoveryAsk, RecoveryState};
pub(crate) use renames::{AllowAll, Files, RenameAsk};
pub(crate) use tenants::{RESTORED, StorageAsk, TRASH_IS_FULL, TenantAsk};

/// The bucket that all clients use.
pub(crate) const BUCKET: &str = "bucket";
const TOKEN_LIFE: Duration = Duration::from_secs(60);

/// Answers one request as the S3 front end would.
pub(crate) struct Handler {
    pub(crate) machine: Machine,
    pub(crate) node: Arc<Member>,
    pub(crate) store: Store,
    pub(crate) consensus: Consensus,
    pub(crate) deadline: Instant,
    pub(crate) bucket_name: &'static str,
}

impl Handler {
    pub(crate) async fn answer(mut self, mut ask: Ask) -> Result<Reply, Failure> {
        if let Ask::In(bucket_name, inner) = ask {
            (self.bucket_name, ask) = (bucket_name, *inner);
        }
        match ask {
            Ask::JoinToken => {
                let made = self.node.join_token(TOKEN_LIFE).await;
                let (token, _) = made.map_err(|error| Failure::Refused(error.to_string()))?;
                Ok(Reply::JoinToken(token.to_string()))
            }
            Ask::Bucket { name, days, lock } => self.make_bucket(name, days, lock).await,
            Ask::PutLocked { until } => self.put_locked(until).await,
            Ask::DeleteVersion { bucket, key, version } => self.delete_version(bucket, key, version).await,
            Ask::IsArchiveEmpty => self.is_archive_empty().await,
            Ask::Admit(name) => {
                let admitted = self.node.admit_machine(&name);
                admitted.map(|_| Reply::Done).map_err(|error| Failure::Refused(error.to_string()))
            }
            Ask::Put { key, body, condition } => {
                let size = body.bytes.len() as u64;
                self.put(key, size, condition, &mut body.body()).await
            }
            Ask::Get { key, version, range } => {
                let fresh = self.fresh().await?;
                let bucket = self.record(&fresh).await?;
                let info = fresh.object(bucket.id, &key, version).await.map_err(failure_of)?;
                let Some(info) = info.filter(|info| !info.record.summary.delete_marker) else {
                    return Ok(Reply::Got(None));
                };
                let size = info.record.summary.size;
                let range = range.start.min(size)..range.end.min(size);
                let reader = fresh.reader_with_replicas(&bucket, &key, &info, None).map_err(failure_of)?;
                let mut stream = reader.open(range).await.map_err(failure_of)?;
                let mut bytes = Vec::new();
                let read = async {
                    while let Some(piece) = stream.next().await {
                        bytes.extend_from_slice(&piece?);
                    }
                    Ok(())
                };
                match tokio::time::timeout_at(self.deadline, read).await {
                    Ok(read) => read.map_err(failure_of)?,
                    Err(_) => return Err(Failure::Refused("the body did not come in time".into())),
                }
                let (order, tag, tags) = (info.order, info.record.summary.etag, info.record.attributes.tags);
                Ok(Reply::Got(Some(Got { order, tags, tag, size, bytes: bytes.into() })))
            }
            Ask::Delete { key } => {
                let delete = DeleteObject {
                    bucket: self.bucket(&self.fresh().await?).await?,
                    key: key.into(),
                    version: None,
                    by: ROOT_USER,
                    bypass: false,
                    condition: DeleteCondition::default(),
                };
                self.delete(delete).await
            }
            Ask::Copy { from, tag, to } => {
                let fresh = self.fresh().await?;
                let bucket = self.bucket(&fresh).await?;
                let info = fresh.object(bucket, &from, None).await.map_err(failure_of)?;
                match info {
                    Some(info) if info.record.summary.etag == tag => {
                        let reader = fresh.reader(bucket, &from, &info, None).map_err(failure_of)?;
                        self.copy(&reader, &info, to).await
                    }
                    _ => Err(Failure::Refused("the source is another by now".into())),
                }
            }
            Ask::List { after, max } => {
                let fresh = self.fresh().await?;
                let query = ListQuery { after: Bytes::from(after), max, ..ListQuery::default() };
                let bucket = self.bucket(&fresh).await?;
                let page = fresh.list_objects(bucket, query).await.map_err(failure_of)?;
                let objects = page.objects.into_iter().map(|object| {
                    let key = String::from_utf8_lossy(&object.key).into_owned();
                    (key, object.summary.etag, object.summary.size)
                });
                Ok(Reply::Listed { objects: objects.collect(), truncated: page.truncated })
            }
            Ask::Begin { key } => {
                let bucket = self.bucket(&self.fresh().await?).await?;
                let new = NewUpload {
                    bucket,
                    key,
                    initiator: ROOT_USER,
                    owner: ROOT_USER,
                    attributes: Default::default(),
                    checksum: None,
                    seal: None,
                };
                let begun = self.store.create_upload(new, self.deadline).await;
                Ok(Reply::Upload(begun.map_err(failure_of)?))
            }
            Ask::Part { key, upload, number, body } => {
                let request = PutPartRequest {
                    is_chunk: false,
                    bucket: self.bucket(&self.fresh().await?).await?,
                    key,
                    owner: ROOT_USER,
                    upload,
                    number,
                    size: BodySize::Exact(body.bytes.len() as u64),
                    encryption: None,
                    customer_key: None,
                };
                let stored = self.store.put_part(request, &mut body.body()).await;
                Ok(Reply::Part(stored.map_err(failure_of)?.etag.md5))
            }
            Ask::Complete { key, upload, parts, tag } => {
                let request = CompleteRequest {
                    bucket: self.bucket(&self.fresh().await?).await?,
                    key,
                    upload,
                    parts,
                    etag: tag,
                    checksum: None,
                    condition: WriteCondition::default(),
                    origin: Default::default(),
                };
                let stored = self.store.complete_upload(request).await.map_err(failure_of)?;
                match stored.etag == tag {
                    true => Ok(stored_reply(&stored)),
                    false => Err(Failure::Wrong(format!("the tag became {}", stored.etag))),
                }
            }
            Ask::Abort { key, upload } => {
                let bucket = self.bucket(&self.fresh().await?).await?;
                self.store.abort_upload(bucket, &key, upload, self.deadline).await.map_err(failure_of)?;
                Ok(Reply::Done)
            }
            Ask::Status => self.status().await,
            Ask::Rows => {
                self.consensus.linearize(self.limit()).await.map_err(refused)?;
                self.consensus.verify().await.map_err(|e| Failure::Wrong(format!("rows are bad: {e}")))?;
                let (index, digest) = self.consensus.digest().map_err(refused)?;
                Ok(Reply::Rows { index: index.map(|index| index.0), digest: hex::encode(&digest[..8]) })
            }
            Ask::Inventory => {
                let bucket = self.bucket(&self.fresh().await?).await?;
                let taken = self.consensus.read(move |view, _| inventory::take(view, bucket)).await;
                let taken = taken.map_err(refused)?.map_err(|e| Failure::Wrong(e.to_string()))?;
                Ok(Reply::Inventory(taken))
            }
            Ask::Scrub => {
                let begun = self.store.run_work("scrub", self.deadline).await;
                begun.map_err(|error| match error {
                    WorkError::Store(error) => failure_of(error),
                    other => Failure::Refused(other.to_string()),
                })?;
                Ok(Reply::Done)
            }
            Ask::FinishScrub => self.finish_scrub().await,
            Ask::AddDrive { dir } => {
                self.fresh().await?;
                self.machine
                    .runtime
                    .disk
                    .create_dir_all(&dir)
                    .map_err(|e| Failure::Refused(e.to_string()))?;
                self.store.add_drive(&dir).await.map_err(failure_of)?;
                Ok(Reply::Done)
            }
            Ask::RotateKeys => {
                let refused = |error: MemberError| Failure::Refused(error.to_string());
                self.node.change_authority().await.map_err(refused)?;
                self.node.change_site_key(Instant::now()).await.map_err(refused)?;
                Ok(Reply::Done)
            }
            Ask::Remove { node } => {
                match self.store.remove_node(Removal { node, accept_loss: false, alive: false }).await {
                    // An earlier try succeeded, and its answer was lost.
                    Ok(_) | Err(RemovalError::Store(StoreError::Rejected(Rejection::NoSuchNode))) => {
                        Ok(Reply::Done)
                    }
                    Err(RemovalError::Store(error)) => Err(failure_of(error)),
                    Err(error) => Err(Failure::Refused(error.to_string())),
                }
            }
            Ask::Replace { drive, dir } => {
                self.fresh().await?;
                self.store.replace_drive(drive, Some(dir)).await.map_err(failure_of)?;
                Ok(Reply::Done)
            }
            Ask::SetLeaving { drive, leaves } => {
                let drives = BTreeSet::from([drive]);
                match leaves {
                    true => match self.store.empty_drives(&drives, true).await {
                        Ok(_) => Ok(Reply::Done),
                        Err(LeavingError::Store(error)) => Err(failure_of(error)),
                        Err(error) => Err(Failure::Wrong(error.to_string())),
                    },
                    false => self.store.keep_drives(&drives).await.map(|()| Reply::Done).map_err(failure_of),
                }
            }
            Ask::Versions => self.versions().await,
            Ask::ChangeVersion { key, version, change } => self.change_version(key, version, change).await,
            Ask::SetVersioning(versioning) => self.change_bucket(BucketChange::Versioning(versioning)).await,
            Ask::SetTagging { text } => self.set_tagging(text).await,
            Ask::Tagging => self.tagging().await,
            Ask::CountPending => self.count_pending().await,
            Ask::InviteSite => self.invite_site().await,
            Ask::AcceptSite { invitation } => self.accept_site(&invitation).await,
            Ask::Share { with } => self.share(with, None).await,
            Ask::SharePrefix { with, prefix } => self.share(with, Some(vec![prefix.into()])).await,
            Ask::OneSpace { with } => self.enable_one_space(&with).await,
            Ask::Mark { prefix, is_kept } => self.mark(prefix, is_kept).await,
            Ask::Marks => self.marks().await,
            Ask::Cache(ask) => self.cache(ask).await,
            Ask::TakeOver { of } => self.take_over(&of).await,
            Ask::MoveHome { to } => self.move_home(to).await,
            Ask::SettleCopy { removes } => self.settle_copy(removes).await,
            Ask::CheckReplicated => self.check_replicated().await,
            Ask::DropChanges => self.drop_changes().await,
            Ask::Tenant(ask) => self.tenant(ask).await,
            Ask::Recovery(ask) => self.recovery(ask).await,
            Ask::Rename(ask) => self.rename(ask).await,
            Ask::In(..) => Err(Failure::Wrong("a request names two buckets".into())),
            Ask::Move(ask) => self.placement(ask).await,
        }
    }

    async fn put(
        &self,
        key: String,
        size: u64,
        condition: WriteCondition,
        body: &mut dyn Body,
    ) -> Result<Reply, Failure> {
        let request = PutObjectRequest {
            bucket: self.bucket(&self.fresh().await?).await?,
            key,
            owner: ROOT_USER,
            size: BodySize::Exact(size),
            attributes: Default::default(),
            condition,
            seal: None,
            origin: Default::default(),
        };
        Ok(stored_reply(&self.store.put_object(request, body).await.map_err(failure_of)?))
    }

    async fn delete(&self, delete: DeleteObject) -> Result<Reply, Failure> {
        let deleted = self.store.delete_object(delete, Default::default(), self.deadline).await;
        let Deleted { existed, version, marker } = deleted.map_err(failure_of)?;
        Ok(Reply::Deleted { existed, marker: version.filter(|_| marker) })
    }

    async fn copy(&self, reader: &ObjectReader, info: &ObjectInfo, to: String) -> Result<Reply, Failure> {
        let stream = reader.open(0..u64::MAX).await.map_err(failure_of)?;
        let mut source = CopySource::new(stream, None);
        self.put(to, info.record.summary.size, WriteCondition::default(), &mut source).await
    }

    async fn finish_scrub(&self) -> Result<Reply, Failure> {
        // The job reads the date of its last pass when it begins a new one. Without shards, it shows no progress.
        let completed = || {
            let scrub = self.store.own_works().into_iter().find(|work| work.name == "scrub")?;
            (scrub.progress.is_some() || scrub.completed_ms.is_some()).then_some(scrub.completed_ms)
        };
        let before = completed();
        self.store.run_own_work("scrub");
        let before = before.ok_or_else(|| Failure::Refused("the scrub has not started".to_owned()))?;
        while Instant::now() < self.deadline {
            if self.store.own_drives().await.iter().any(|drive| drive.state == DriveServiceState::Failed) {
                return Err(Failure::Refused("a drive is out of service".to_owned()));
            }
            if completed().is_some_and(|now| now != before) {
                return Ok(Reply::Done);
            }
            sleep(LOOK).await;
        }
        Err(Failure::Refused("the scrub has not ended".to_owned()))
    }

    async fn status(&self) -> Result<Reply, Failure> {
        let status = self.store.status().await.map_err(failure_of)?;
        let serving =
            status.drives.iter().filter_map(|drive| Some((drive.id, drive.health.as_ref()?.shards)));
        Ok(Reply::Status(SiteState {
            placed_drives: usize::try_from(status.placed_drives).unwrap(),
            pooled_drives: self.pooled_drives().await?,
            at_risk: status.stripes_at_risk,
            leader: status.leader.map(|node| node.0),
            drives: serving.collect(),
        }))
    }

    async fn fresh(&self) -> Result<Fresh, Failure> {
        self.store.fresh(self.deadline).await.map_err(nothing_done)
    }

    /// The id of the bucket of the request. It is looked up for every request, as the S3 front end
    /// does.
    async fn bucket(&self, fresh: &Fresh) -> Result<BucketId, Failure> {
        self.bucket_named(self.bucket_name, fresh).await
    }

    async fn bucket_named(&self, name: &str, fresh: &Fresh) -> Result<BucketId, Failure> {
        Ok(self.record_named(name, fresh).await?.id)
    }

    async fn record(&self, fresh: &Fresh) -> Result<BucketRecord, Failure> {
        self.record_named(self.bucket_name, fresh).await
    }

    async fn record_named(&self, name: &str, fresh: &Fresh) -> Result<BucketRecord, Failure> {
        let bucket = fresh.bucket(name).await.map_err(nothing_done)?;
        let is_gone = || match &self.node.sites {
            // Another site decides whether this one has the bucket.
            Some(_) => Failure::Refused("the site does not have the bucket".into()),
            None => Failure::Wrong(format!("the bucket {name} is gone")),
        };
        bucket.ok_or_else(is_gone)
    }

    fn limit(&self) -> Duration {
        self.deadline.saturating_duration_since(Instant::now())
    }
}

fn stored_reply(stored: &Stored) -> Reply {
    Reply::Stored { order: stored.order, null: stored.version == VersionId::Null }
}

fn refused(error: ConsensusError) -> Failure {
    Failure::Refused(error.to_string())
}

/// The failure to report when a step that changes nothing has failed: also after a time-out, nothing was
/// done.
fn nothing_done(error: StoreError) -> Failure {
    match failure_of(error) {
        Failure::Unknown(why) => Failure::Refused(why),
        other => other,
    }
}

//! The channel by which simulated clients send requests to a node, in place of HTTP and S3.

use std::ops::Range;
use std::path::PathBuf;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use mucura_member::Member;
use mucura_metadata::{
    Checksum, ETag, ListedVersion, Rejection, VersionChange, VersionId, Versioning, WriteCondition,
};
use mucura_store::{Body, BodyFailed, BodyPlan, Digests, StoreError};
use mucura_types::{DriveId, NodeId, Order, Timestamp, WriteId};
use tokio::sync::{mpsc, oneshot};
use tokio::time::{Instant, sleep};

use crate::answer::{BUCKET, Files, Handler, MoveAsk, RecoveryAsk, RecoveryState, RenameAsk, TenantAsk};
use crate::inventory::Inventory;
use crate::node::{Backup, Machine};

/// The most requests that wait at a node.
const WAITING_MAX: usize = 64;

/// What clients, the operator and the final checks can ask of a node.
#[derive(Clone, Debug)]
pub(crate) enum Ask {
    /// Issue a token with which a machine can join the site.
    JoinToken,
    /// Let in the machine that waits under this name.
    Admit(String),
    /// Create a bucket whose objects expire so many days after they were written.
    Bucket {
        name: &'static str,
        days: u32,
        /// Whether its versions can be locked.
        lock: bool,
    },
    /// Put a version into the archive that cannot be deleted until then.
    PutLocked {
        until: Timestamp,
    },
    /// Delete a version for good.
    DeleteVersion {
        bucket: &'static str,
        key: String,
        version: VersionId,
    },
    /// Say whether all objects of the archive have expired.
    IsArchiveEmpty,
    Put {
        key: String,
        body: Sent,
        condition: WriteCondition,
    },
    Get {
        key: String,
        /// None: the newest one.
        version: Option<VersionId>,
        range: Range<u64>,
    },
    Delete {
        key: String,
    },
    /// Copy an object if it still has this entity tag.
    Copy {
        from: String,
        tag: ETag,
        to: String,
    },
    /// List at most `max` keys that sort after `after`.
    List {
        after: String,
        max: usize,
    },
    /// Begin a multipart upload.
    Begin {
        key: String,
    },
    Part {
        key: String,
        upload: WriteId,
        number: u16,
        body: Sent,
    },
    Complete {
        key: String,
        upload: WriteId,
        parts: Vec<(u16, [u8; 16])>,
        tag: ETag,
    },
    Abort {
        key: String,
        upload: WriteId,
    },
    /// Report the state of the site.
    Status,
    /// Verify the metadata rows of this node, and give their digest and the index of the log that they stand
    /// at.
    Rows,
    /// List what the site should hold, according to the metadata rows of this node.
    Inventory,
    /// Have all nodes verify their shards.
    Scrub,
    /// Have this node verify its shards, and wait until it has done so on all its drives.
    FinishScrub,
    /// Format a directory of the node and add it as a drive.
    AddDrive {
        dir: PathBuf,
    },
    /// Replace the site key and the certificate authority. Both go on by themselves.
    RotateKeys,
    /// Take a node whose machine is lost off the books.
    Remove {
        node: NodeId,
    },
    /// Replace a drive by a new, empty directory.
    Replace {
        drive: DriveId,
        dir: PathBuf,
    },
    /// Have a drive emptied, or keep it after all.
    SetLeaving {
        drive: DriveId,
        leaves: bool,
    },
    /// List all versions in the bucket of the clients.
    Versions,
    /// Change the tags or the lock of a version in that bucket.
    ChangeVersion {
        key: Bytes,
        version: Order,
        change: VersionChange,
    },
    /// Have that bucket keep versions from now on, or keep no more.
    SetVersioning(Versioning),
    /// Replace the tags of that bucket.
    SetTagging {
        text: String,
    },
    /// Read the tags of that bucket.
    Tagging,
    /// Count the versions that some other site does not have yet, or not with their bytes.
    CountPending,
    /// Make a text by which another site can link itself to this one.
    InviteSite,
    /// Link this site with the one that made the invitation.
    AcceptSite {
        invitation: String,
    },
    /// Have these other sites share the bucket of the clients.
    Share {
        with: Vec<String>,
    },
    /// As `Share`, and these sites keep only the keys with the prefix.
    SharePrefix {
        with: Vec<String>,
        prefix: &'static str,
    },
    /// Agree to one space with another site.
    OneSpace {
        with: String,
    },
    /// Have all sites keep the keys with a prefix, or only the keeper.
    Mark {
        prefix: String,
        is_kept: bool,
    },
    Marks,
    Cache(crate::answer::CacheAsk),
    /// Make this site the home of the buckets of another one, though that may live.
    TakeOver {
        of: String,
    },
    /// Make another site the home of the bucket, once that has everything.
    MoveHome {
        to: String,
    },
    /// Forget what other sites have not taken yet of the changes in the bucket, as if there were too many.
    DropChanges,
    /// Succeed only if the site has no copy of the bucket that is still replicated. If `removes`, remove a detached one.
    SettleCopy {
        removes: bool,
    },
    /// Succeed only if the site has a copy of the bucket that is replicated.
    CheckReplicated,
    /// Do something with quotas, shares or links.
    Tenant(TenantAsk),
    /// Do something with pools, storage classes or back ends.
    Move(MoveAsk),
    Recovery(RecoveryAsk),
    Rename(RenameAsk),
    /// Make a request about another bucket than the usual one.
    In(&'static str, Box<Ask>),
}

#[derive(Clone, Debug)]
pub(crate) enum Reply {
    Done,
    /// The place of the version that was made, and whether clients know it as `null`.
    Stored {
        order: Order,
        null: bool,
    },
    Got(Option<Got>),
    /// Whether there was something to delete, and the delete marker that was made.
    Deleted {
        existed: bool,
        marker: Option<VersionId>,
    },
    IsEmpty(bool),
    Listed {
        objects: Vec<(String, ETag, u64)>,
        truncated: bool,
    },
    JoinToken(String),
    Upload(WriteId),
    Part([u8; 16]),
    Status(SiteState),
    Rows {
        index: Option<u64>,
        digest: String,
    },
    Inventory(Inventory),
    Versions(Vec<ListedVersion>),
    Pending(usize),
    Marks(mucura_store::KeptFolders),
    /// What a site has met, for the coverage.
    Events(std::collections::BTreeSet<&'static str>),
    Tagging(Option<Bytes>),
    Invitation(String),
    /// What a request about tenants has made or found.
    Names(Vec<String>),
    Backup(Backup),
    Files(Files),
    Recovery(Box<RecoveryState>),
}

/// An object that was read: tag and size of the whole, and the bytes of the range that was asked for.
#[derive(Clone, Debug)]
pub(crate) struct Got {
    pub(crate) order: Order,
    pub(crate) tags: Vec<(String, String)>,
    pub(crate) tag: ETag,
    pub(crate) size: u64,
    pub(crate) bytes: Bytes,
}

/// The state of the site as one node reports it.
#[derive(Clone, Debug)]
pub(crate) struct SiteState {
    pub(crate) placed_drives: usize,
    pub(crate) pooled_drives: usize,
    pub(crate) at_risk: u64,
    pub(crate) leader: Option<u64>,
    /// The drives that serve, with the number of shards on each.
    pub(crate) drives: Vec<(DriveId, u64)>,
}

/// Why a request failed.
#[derive(Clone, Debug)]
pub(crate) enum Failure {
    /// The state machine rejected the command; nothing was changed.
    Rejected(Rejection),
    /// The node was down or could not serve the request; nothing was changed.
    Refused(String),
    /// The write would exceed a quota; nothing was changed. The audit checks quotas.
    OverQuota(String),
    /// The request may have been carried out, or may still be.
    Unknown(String),
    /// The answer can only come from a bug.
    Wrong(String),
}

/// What an error of the store means to a client: above all, whether the request may have been carried out.
pub(crate) fn failure_of(error: StoreError) -> Failure {
    match error {
        // The store also gives these errors when an earlier attempt may have gone through.
        StoreError::TimedOut
        | StoreError::Rejected(
            Rejection::SessionEnded | Rejection::WriteSessionEnded | Rejection::SequenceForgotten,
        ) => Failure::Unknown(error.to_string()),
        // An operator may end the replication to the client's site at any time.
        StoreError::Rejected(Rejection::Detached) => Failure::Refused(error.to_string()),
        StoreError::Rejected(Rejection::QuotaExceeded(_)) => Failure::OverQuota(error.to_string()),
        StoreError::Rejected(rejection) => Failure::Rejected(rejection),
        StoreError::Internal { .. } | StoreError::WrongKey => Failure::Wrong(error.to_string()),
        StoreError::Unavailable { .. }
        | StoreError::NotEnoughDrives { .. }
        | StoreError::NotEnoughShards { .. }
        | StoreError::NoKey { .. }
        | StoreError::Body
        | StoreError::Elsewhere
        | StoreError::NotHandedOver { .. }
        | StoreError::MetadataFull
        | StoreError::Busy => Failure::Refused(error.to_string()),
    }
}

/// A request body as a client sends it.
#[derive(Clone, Debug)]
pub(crate) struct Sent {
    pub(crate) bytes: Bytes,
    /// After how many bytes the client pauses once, and for how long.
    pub(crate) pause: Option<(usize, Duration)>,
}

impl Sent {
    pub(crate) fn at_once(bytes: Bytes) -> Self {
        Self { bytes, pause: None }
    }

    pub(crate) fn body(&self) -> Pieces {
        Pieces { bytes: self.bytes.clone(), sent: 0, pause: self.pause }
    }
}

/// A body in memory that the node takes in pieces.
pub(crate) struct Pieces {
    bytes: Bytes,
    sent: usize,
    pause: Option<(usize, Duration)>,
}

/// The size of a piece, bytes.
const PIECE: usize = 50_000;

impl Body for Pieces {
    fn next(&mut self) -> Pin<Box<dyn Future<Output = Result<Option<Bytes>, BodyFailed>> + Send + '_>> {
        Box::pin(async {
            if let Some((_, pause)) = self.pause.take_if(|(at, _)| *at <= self.sent) {
                sleep(pause).await;
            }
            let piece = self.bytes.split_to(PIECE.min(self.bytes.len()));
            self.sent += piece.len();
            Ok((!piece.is_empty()).then_some(piece))
        })
    }

    fn plan(&self) -> BodyPlan {
        BodyPlan::default()
    }

    fn check(&mut self, _: &Digests) -> Result<Option<Checksum>, BodyFailed> {
        Ok(None)
    }
}

struct Request {
    ask: Ask,
    limit: Duration,
    reply: oneshot::Sender<Result<Reply, Failure>>,
}

/// The clients' end of the channel to one node.
#[derive(Clone)]
pub(crate) struct NodeClient(mpsc::Sender<Request>);

impl NodeClient {
    /// Sends a request. The client waits a little longer for the answer than the node has for the work.
    pub(crate) async fn ask(&self, ask: Ask, limit: Duration) -> Result<Reply, Failure> {
        let (reply, answer) = oneshot::channel();
        if self.0.try_send(Request { ask, limit, reply }).is_err() {
            return Err(Failure::Refused("the node is down".into()));
        }
        match tokio::time::timeout(limit + Duration::from_millis(500), answer).await {
            Ok(Ok(answer)) => answer,
            Ok(Err(_)) => Err(Failure::Unknown("the node went down".into())),
            Err(_) => Err(Failure::Unknown("no answer in time".into())),
        }
    }
}

/// The node's end of the channel.
pub(crate) struct NodeServer(mpsc::Receiver<Request>);

pub(crate) fn request_channel() -> (NodeClient, NodeServer) {
    let (sender, receiver) = mpsc::channel(WAITING_MAX);
    (NodeClient(sender), NodeServer(receiver))
}

impl NodeServer {
    pub(crate) async fn serve(mut self, machine: Machine, node: &Arc<Member>) -> Result<(), String> {
        let failed = node.failed();
        tokio::pin!(failed);
        loop {
            tokio::select! {
                biased;
                error = &mut failed => return Err(error.to_string()),
                request = self.0.recv() => {
                    let Some(Request { ask, limit, reply }) = request else { return Ok(()) };
                    let handler = Handler {
                        machine: machine.clone(),
                        node: node.clone(),
                        store: node.store.clone(),
                        consensus: node.consensus.clone(),
                        deadline: Instant::now() + limit,
                        bucket_name: BUCKET,
                    };
                    tokio::spawn(async move { reply.send(Box::pin(handler.answer(ask)).await).ok() });
                }
            }
        }
    }
}

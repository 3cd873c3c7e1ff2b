//! The S3 store of a site: its operations (put, get, list, copy, multipart upload, delete, users) and its
//! background work (repair, scrub, garbage collection, placement, lifecycle).
//!
//! A [`Store`] is one node's part: a gateway for the clients that connect to it, and the server of its own
//! drives. It joins the layers below: the replicated metadata (`consensus`), the drives (`chunks`) and the
//! peers (`mesh`).
//!
//! Invariants:
//! - A write is acknowledged only when its shards are on stable storage on a
//!   write quorum of distinct drives and its metadata entry is committed.
//! - Every answer comes from a linearizable read that began after the request arrived ([`Fresh`]).
//! - Shards of a write that was not committed are removed: at once by the node that wrote them, or, after its
//!   session has ended, by the nodes that hold them.
//! - The store knows nothing of HTTP or of S3's XML, but for lifecycle rules, which it has `s3-wire` parse
//!   and evaluate. Its errors are kinds that a front end turns into codes.

mod accounts;
mod activity;
mod backends;
mod body;
mod chunk_io;
pub mod encryption;
mod error;
mod fresh;
mod gateway;
mod objects;
mod service;
mod shards;
mod site;
mod store;
mod throttling;
mod upkeep;
mod work;

pub use activity::{Activity, NotableRequest, Party, SLOW_REQUEST, Tally};
pub use backends::breaker::BackendState;
pub use backends::location::BackendWarnings;
pub use body::client_stream::SHORT_RANGE_BYTES;
pub use body::digest::{checksum_record, multipart_etag};
pub use body::request_body::{Body, BodyFailed, BodySize};
pub use encryption::encrypted::SealWith;
pub use encryption::key_keeper::{KeyStatus, KeysRefused, KeysStatus};
pub use error::StoreError;
pub use fresh::{Fresh, Names};
pub use gateway::PendingReply;
pub use mucura_metadata::Deleted;
pub use objects::events::QueueStatus;
pub use throttling::{Admitted, Pacer, RateLimits, Throttled};
pub use upkeep::copies::{COPIES_DIR, CopyPiece, EARLIER_COPIES_PREFIX, METADATA_COPIES};
pub use upkeep::deliver::{Courier, NotDelivered, Webhook};
// `Body` has the types of `s3-wire` that are exported here in its signatures.
pub use body::reader::ObjectReader;
pub use encryption::sealed::{SITE_KEYS_FROM, SiteKey, SiteKeyRing};
pub use mucura_identity::{ANONYMOUS_USER, ROOT_NAME, ROOT_USER};
pub use mucura_s3_wire::checksum::{BodyBytes, BodyPlan, Digests};
pub use objects::cache::CacheLimit;
pub use objects::copies::{Copies, KeptFolders, LocatedFiles, ReplicationStatus};
pub use objects::folder_rename::{COPIES_AT_ONCE, FolderFile, RenameAuthority, Verdict};
pub use objects::forwarding::{
    ForwardedApi, ForwardedBody, ForwardedRequest, ForwardedRequests, ForwardedResponse,
};
pub use objects::imports::{ImportPass, ImportSecrets, KeyToImport, NewVersion, UserToImport};
pub use objects::keeper::Keeper;
pub use objects::object::{
    CopySource, DELETES_MAX, FileOptions, ObjectInfo, ObjectStream, PutObjectRequest, Stored,
};
pub use objects::operations::OPERATIONS_JOB;
pub use objects::renames::NameClash;
pub use objects::replicas::{FarRead, OtherSites, OwnersSharing, Purpose, SentBody, TakenVersion};
pub use objects::sync::Subfolders;
pub use objects::undelete::{RestoreOptions, RestoreSelection, Undelete, UndeletePlace, UndeletedPage};
pub use objects::uploads::{CompleteRequest, NewUpload, PART_BYTES_MIN, PartInfo, PutPartRequest};
pub use objects::users::{KeyPair, NewUser};
pub use shards::{DriveDetails, DriveHealth, DriveServiceState};
pub use site::backends::{BackendExamination, BackendStatus, Swept};
pub use site::classes::{
    Apply, ClassStatus, MovePlan, MoveTarget, PlaceName, PlacementChange, PlacementError, PlacementStatus,
    PoolStatus,
};
pub use site::clock::{NodeClock, SiteTime};
pub use site::leaving::LeavingError;
pub use site::plan::{Change, Growth, Plan};
pub use site::rebuilt::{HoldStatus, NamedFinding, RebuildReport};
pub use site::removal::{Removal, RemovalError};
pub use site::safety::DataSafety;
pub use site::settings::{
    IMPORT_TRANSFERS, SETTINGS, Setting, SettingError, SiteSettings, Values, parse_profile,
};
pub use site::status::{DriveStatus, NodeStatus, RaftStatus, SiteStatus};
pub use site::unreadable::UnreadableObject;
pub use store::{Store, StoreConfig};
pub use upkeep::rewrap::RewrapStatus;
pub use upkeep::scrub::DriveScrub;
pub use work::{
    Division, Next, NodeWorks, Pausing, RunsOn, StepFailed, Work, WorkError, WorkFault, WorkKind,
    WorkProgress, WorkRun, WorkState, WorkStatus,
};

//! Shards on any drive of the site: own drives directly, others over the mesh.

mod client;
mod drive_audit;
mod keeper;
mod protocol;
mod startup;

pub(crate) use client::ShardClient;
pub(crate) use drive_audit::DriveAudit;
pub(crate) use keeper::{FailedDrive, Keeper};
pub use protocol::{DriveDetails, DriveHealth, DriveServiceState};
pub(crate) use protocol::{
    DriveRef, METHODS, Method, NodeHealth, ShardFault, ShardRef, decode, decode_health, encode,
};

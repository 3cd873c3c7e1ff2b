//! Calls about the drives of the site.

use std::path::PathBuf;
use std::time::Duration;

use http::Method;
use mucura_types::{DriveId, NodeId};

use crate::call::{Call, Declaration, Role, call};
use crate::calls::plans::{Plan, PlanChange};
use crate::description::{choice, object};

pub(super) const CALLS: &[Declaration] = &[
    Declaration::of::<ListDrives>(),
    Declaration::of::<ListDisks>(),
    Declaration::of::<AddDrive>(),
    Declaration::of::<ReplaceDrive>(),
    Declaration::of::<DrainDrives>(),
    Declaration::of::<UndrainDrives>(),
    Declaration::of::<RemoveDrive>(),
];

object! {
    /// Lists all drives of the site.
    #[serde(deny_unknown_fields)]
    pub struct ListDrives {}
}

object! {
    /// All drives of the site.
    pub struct Drives {
        /// The drives, by number.
        pub drives: Vec<Drive>,
    }
}

choice! {
    /// Whether a drive can be used.
    pub enum DriveState {
        /// The drive accepts reads and writes.
        Online = "online",
        /// The drive has no free space for new data, and is only read.
        Full = "full",
        /// The drive failed and is not used.
        Failed = "failed",
        /// The drive hangs, or its node is unreachable.
        Unknown = "unknown",
    }
}

object! {
    /// One drive of a node.
    pub struct Drive {
        /// The number of the drive.
        pub id: DriveId,
        /// The node that the drive belongs to.
        pub node: NodeId,
        /// The directory of the drive on that node.
        pub path: String,
        /// Whether the drive can be used.
        pub state: DriveState,
        /// Whether the drive is being drained. Draining is complete when the drive has no shards.
        pub draining: bool,
        /// Whether the site drains the drive automatically because it has been unreachable for too long. The
        /// drive is used again once it responds.
        pub given_up: bool,
        /// Whether the drive is ten times slower than the other drives, or was drained automatically for that
        /// reason.
        pub slow: bool,
        /// Whether the drive's operations have neither finished nor failed for 4 seconds. Other drives are
        /// used instead.
        #[serde(default)]
        pub hung: bool,
        /// Whether the drive will run out of inodes before it runs out of space.
        #[serde(default)]
        pub limited_by_inodes: bool,
        /// Whether the drive only serves its shards, because its disk is read-only or damaged. Its state is then `full`.
        #[serde(default)]
        pub read_only: bool,
        /// When the scrub last finished this disk, in milliseconds since 1970; `null` if it has not yet.
        #[serde(default)]
        pub scrubbed_ms: Option<u64>,
        /// Number of corrupt or missing shards that the scrub has ever found on this disk.
        #[serde(default)]
        pub corrupt_shards: u64,
        /// The usage of the drive; `null` if its node is unreachable.
        pub usage: Option<DriveUsage>,
    }
}

object! {
    /// The usage of a drive.
    pub struct DriveUsage {
        /// Size of the file system, in bytes.
        pub bytes_total: u64,
        /// Free space on the file system, in bytes. It is limited by the fraction of free inodes: with 10 %
        /// of the inodes free, at most 10 % of the size counts as free.
        pub bytes_free: u64,
        /// Number of shards on the drive.
        pub shards: u64,
        /// Number of shards that are still to be rebuilt on the drive or moved to it.
        pub missing_shards: u64,
        /// The recent average latency of the drive's slowest type of operation, in milliseconds; `null` if
        /// the drive was idle.
        pub latency_ms: Option<u64>,
    }
}

object! {
    /// Lists the disks of this node's drives. The node remembers them, so it also knows a disk that has failed.
    #[serde(deny_unknown_fields)]
    pub struct ListDisks {}
}

object! {
    /// The disks of one node.
    pub struct Disks {
        /// One entry for each drive, by its number.
        pub disks: Vec<Disk>,
    }
}

object! {
    /// The disk of a drive, as it was when the drive last worked.
    pub struct Disk {
        /// The number of the drive.
        pub drive: DriveId,
        /// The block device, such as `/dev/sdc`; `null` if it is unknown. The name can change at a reboot.
        pub device: Option<String>,
        /// The serial number; `null` if it is unknown, or if the file system spans several disks.
        pub serial: Option<String>,
        /// Size of the file system, in bytes; `null` if it is unknown.
        pub bytes_total: Option<u64>,
        /// When the node noticed that the drive had failed or was not open, in milliseconds since 1970; `null` while it works.
        pub failed_ms: Option<u64>,
    }
}

call!(ListDisks => Disks, GET, Auditor, {
    let disk = Disk {
        drive: DriveId(3),
        device: Some("/dev/sdc".to_owned()),
        serial: Some("ZL2C4K7P".to_owned()),
        bytes_total: Some(16_000_900_661_248),
        failed_ms: Some(1_798_077_600_000),
    };
    (Self {}, Disks { disks: vec![disk] })
});

pub(super) fn example_drive(id: DriveId) -> Drive {
    let usage = DriveUsage {
        bytes_total: 16_000_900_661_248,
        bytes_free: 9_120_513_376_256,
        shards: 210_344,
        missing_shards: 0,
        latency_ms: Some(14),
    };
    let path = "/mnt/disk1".to_owned();
    Drive {
        id,
        node: NodeId(1),
        path,
        state: DriveState::Online,
        draining: false,
        given_up: false,
        slow: false,
        hung: false,
        limited_by_inodes: false,
        read_only: false,
        scrubbed_ms: Some(1_798_077_600_000),
        corrupt_shards: 0,
        usage: Some(usage),
    }
}

impl Call for ListDrives {
    type Answer = Drives;
    const METHOD: Method = Method::GET;
    const ROLE: Role = Role::Auditor;

    fn example() -> (Self, Drives) {
        (Self {}, Drives { drives: vec![example_drive(DriveId(1))] })
    }
}

object! {
    /// Formats an empty directory of the called node, and adds it to the site as a new drive.
    #[serde(deny_unknown_fields)]
    pub struct AddDrive {
        /// Absolute path of the directory on that node.
        pub path: PathBuf,
    }
}

object! {
    /// A drive that was added.
    pub struct DriveAdded {
        /// The number of the new drive.
        pub drive: DriveId,
        /// The node that the drive belongs to.
        pub node: NodeId,
        /// The directory of the drive.
        pub path: PathBuf,
    }
}

impl Call for AddDrive {
    type Answer = DriveAdded;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, DriveAdded) {
        let path = PathBuf::from("/mnt/disk7");
        (Self { path: path.clone() }, DriveAdded { drive: DriveId(7), node: NodeId(1), path })
    }
}

object! {
    /// Replaces a failed drive with an empty directory, in which the drive's data is rebuilt. Any node can be
    /// called.
    #[serde(deny_unknown_fields)]
    pub struct ReplaceDrive {
        /// The number of the drive.
        pub drive: DriveId,
        /// Absolute path of the directory on the drive's node. By default the old path.
        pub path: Option<PathBuf>,
    }
}

object! {
    /// A drive that was replaced.
    pub struct DriveReplaced {
        /// The number of the drive, which stays the same.
        pub drive: DriveId,
        /// The new path; `null` if the drive keeps the old one.
        pub path: Option<PathBuf>,
    }
}

impl Call for ReplaceDrive {
    type Answer = DriveReplaced;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    /// The drive's node makes all directories of the new drive.
    const PATIENCE: Duration = Duration::from_secs(90);

    fn example() -> (Self, DriveReplaced) {
        let path = Some(PathBuf::from("/mnt/new-disk"));
        (Self { drive: DriveId(3), path: path.clone() }, DriveReplaced { drive: DriveId(3), path })
    }
}

object! {
    /// Drains drives: their data moves to other drives and stays readable, and they get no new data. The call
    /// fails with `Unsafe` if this would reduce redundancy or the other drives lack space.
    #[serde(deny_unknown_fields)]
    pub struct DrainDrives {
        /// The numbers of the drives. By default none.
        pub drives: Option<Vec<DriveId>>,
        /// The numbers of nodes whose drives are all drained. By default none.
        pub nodes: Option<Vec<NodeId>>,
        /// Whether to drain the drives even if that is unsafe. The default is `false`.
        pub accept_risk: Option<bool>,
    }
}

impl Call for DrainDrives {
    type Answer = Plan;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    /// The node looks at every chunk of the site first.
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, Plan) {
        (Self { drives: None, nodes: Some(vec![NodeId(4)]), accept_risk: None }, PlanChange::example().1)
    }
}

object! {
    /// Cancels the draining of drives, so that they accept new data again.
    #[serde(deny_unknown_fields)]
    pub struct UndrainDrives {
        /// The numbers of the drives. By default none.
        pub drives: Option<Vec<DriveId>>,
        /// The numbers of nodes for all of whose drives draining is cancelled. By default none.
        pub nodes: Option<Vec<NodeId>>,
    }
}

object! {
    /// The drives whose draining was cancelled.
    pub struct DrivesKept {
        /// The numbers of the drives.
        pub drives: Vec<DriveId>,
    }
}

impl Call for UndrainDrives {
    type Answer = DrivesKept;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;

    fn example() -> (Self, DrivesKept) {
        (Self { drives: Some(vec![DriveId(7)]), nodes: None }, DrivesKept { drives: vec![DriveId(7)] })
    }
}

object! {
    /// Removes a drained drive from the site. Its number is never reused.
    #[serde(deny_unknown_fields)]
    pub struct RemoveDrive {
        /// The number of the drive.
        pub drive: DriveId,
    }
}

object! {
    /// A drive that was removed.
    pub struct DriveRemoved {
        /// The number that the drive had.
        pub drive: DriveId,
    }
}

impl Call for RemoveDrive {
    type Answer = DriveRemoved;
    const METHOD: Method = Method::POST;
    const ROLE: Role = Role::Operator;
    /// The node looks at every chunk of the site first.
    const PATIENCE: Duration = Duration::from_secs(3600);

    fn example() -> (Self, DriveRemoved) {
        (Self { drive: DriveId(7) }, DriveRemoved { drive: DriveId(7) })
    }
}

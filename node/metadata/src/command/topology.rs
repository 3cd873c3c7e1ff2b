//! Commands about nodes, drives and placement tables.

use mucura_types::{DriveId, NodeId, PlacementTable, StoreId, TableId, Timestamp};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::decide::topology;
use crate::placement::DEFAULT_POOL;
use crate::record::{NodeLabel, NodeRecord};

commands! {
    pub enum TopologyCommand {
        AddNode {
            number: 1, since: 1, reply: NodeId,
            decide: |c, cx| topology::add_node(&c.node, cx.stamps, cx.rows),
        }
        ReportNode {
            number: 2, since: 1, reply: (),
            sender: id,
            decide: |c, cx| topology::report_node(c.id, &c.node, cx.stamps, cx.rows),
        }
        AddDrive {
            number: 3, since: 1, reply: DriveId,
            sender: node,
            decide: |c, cx| topology::add_drive(c.node, c.store, c.weight, &c.path, cx.rows),
        }
        ReplaceDrive {
            number: 4, since: 1, reply: DriveId,
            decide: |c, cx| topology::replace_drive(c.drive, c.replaces, c.store, &c.path, cx.rows),
        }
        SetTable {
            number: 5, since: 1, reply: TableId,
            decide: |c, cx| topology::set_table(DEFAULT_POOL, &c.table, c.replaces, c.for_new_chunks, cx.rows),
        }
        RemoveNode {
            number: 31, since: 1, reply: (),
            decide: |c, cx| topology::remove_node(c.node, cx.stamps, cx.rows),
        }
        SetLeaving {
            number: 62, since: 1, reply: (),
            decide: |c, cx| topology::set_leaving(&c.drives, c.leaves, cx.rows),
        }
        RemoveDrives {
            number: 63, since: 1, reply: (),
            decide: |c, cx| topology::remove_drives(&c.drives, cx.rows),
        }
        GiveUpDrives {
            number: 68, since: 1, reply: (),
            decide: |c, cx| topology::give_up(&c.drives, c.given_up, cx.rows),
        }
        SetMaintenance {
            number: 69, since: 1, reply: (),
            decide: |c, cx| topology::set_maintenance(c.node, c.until, cx.stamps, cx.rows),
        }
        LabelNodes {
            number: 71, since: 1, reply: (),
            content_since: |c| c.label.since(),
            decide: |c, cx| topology::label_nodes(&c.nodes, &c.label, cx.rows),
        }
        WeighDrive {
            number: 72, since: 1, reply: (),
            decide: |c, cx| topology::weigh_drive(c.drive, c.weight, cx.rows),
        }
    }
}

/// Gives a number to a node that joins. If a node with the same metadata store and the same key has joined
/// before, gives that node's number again, so that the command may be repeated.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AddNode {
    pub node: NodeRecord,
}

/// Notes the present addresses of a node. The first report also fixes its metadata store and its key:
/// reports with others are refused.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReportNode {
    pub id: NodeId,
    pub node: NodeRecord,
}

/// Gives a number to a drive that was formatted. If there is a drive with the same store id, gives that
/// drive's number again, so that the command may be repeated.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AddDrive {
    pub node: NodeId,
    /// The id that the directory got when it was formatted.
    pub store: StoreId,
    /// The drive's share of the shards, relative to other drives.
    pub weight: u64,
    /// The path of the directory, to show to operators.
    pub path: String,
}

/// Puts an empty directory in the place of a drive.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ReplaceDrive {
    pub drive: DriveId,
    /// The store id of the directory that is replaced.
    pub replaces: StoreId,
    /// The store id of the new directory.
    pub store: StoreId,
    /// The path of the new directory, to show to operators.
    pub path: String,
}

/// Adds a placement table.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetTable {
    /// Its id must be one more than that of the last table.
    pub table: PlacementTable,
    /// The last table when this one was computed.
    pub replaces: Option<TableId>,
    /// Whether new chunks are placed by it from now on. Otherwise it is for old chunks of its profile.
    pub for_new_chunks: bool,
}

/// Takes a node that will never come back off the books, with its drives and sessions. Its number is
/// never given again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RemoveNode {
    pub node: NodeId,
}

/// Has drives emptied, or has them take new data again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetLeaving {
    pub drives: Vec<DriveId>,
    pub leaves: bool,
}

/// Takes drives off the books that were emptied. Their numbers are never given again.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct RemoveDrives {
    pub drives: Vec<DriveId>,
}

/// Has drives emptied that have been silent for long, or uses them again that were given up so.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct GiveUpDrives {
    pub drives: Vec<DriveId>,
    pub given_up: bool,
}

/// Notes until when nobody should mind that a node is down. A time that is over ends it.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SetMaintenance {
    pub node: NodeId,
    pub until: Timestamp,
}

/// Says in which rack nodes stand, or whether they should vote.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct LabelNodes {
    pub nodes: Vec<NodeId>,
    pub label: NodeLabel,
}

/// Gives a drive another share of the shards, as its disk is replaced by one of another size.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct WeighDrive {
    pub drive: DriveId,
    pub weight: u64,
}

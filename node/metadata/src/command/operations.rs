//! Commands that keep the records of operations on files and folders.

use mucura_types::{NodeId, Timestamp};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::operations::{self, EntryPage, OperationGrant, OperationId, Position, Skips, StopReason, Task};

commands! {
    pub enum OperationCommand {
        BeginOperation {
            number: 151, since: 15, reply: (),
            decide: |c, cx| operations::begin(c, cx.stamps, cx.rows),
        }
        AddOperationPage {
            number: 152, since: 15, reply: (),
            decide: |c, cx| operations::add_page(c, cx.stamps, cx.rows),
        }
        ChangeOperation {
            number: 153, since: 15, reply: (),
            decide: |c, cx| operations::change(c, cx.stamps, cx.rows),
        }
    }
}

/// Records a new operation with the first page of its entries.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct BeginOperation {
    pub id: OperationId,
    pub task: Task,
    pub grant: OperationGrant,
    pub node: NodeId,
    pub page: EntryPage,
    /// Set if a request has already done the work, beginning at this time. The operation then has only one page.
    pub ran_since: Option<Timestamp>,
}

/// Adds the next page of entries. All of them would not fit one log entry.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct AddOperationPage {
    pub id: OperationId,
    pub number: u32,
    pub page: EntryPage,
}

/// It is rejected with `OutOfTurn` if the operation is not in the state that the change expects.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct ChangeOperation {
    pub id: OperationId,
    pub change: OperationChange,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum OperationChange {
    /// The heartbeat of the operation's node. Another node takes over with it, unless the record has changed since
    /// `updated`.
    Claim {
        node: NodeId,
        updated: Timestamp,
    },
    /// Ends a step. Without `to`, the operation is done.
    Advance {
        from: Position,
        to: Option<Position>,
        /// The files of folders that were renamed as a whole. Other files count themselves.
        renamed: u64,
        skips: Skips,
    },
    Stop(StopReason),
    Resume {
        node: NodeId,
        grant: OperationGrant,
    },
}

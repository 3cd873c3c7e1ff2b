//! Commands that move accounts and buckets to another site for a time.

use mucura_types::{BucketId, SiteId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::stewards::{self, AccountCopy, Statement};
use crate::usual_homes;

commands! {
    pub enum StewardCommand {
        TakeStatement {
            number: 144, since: 15, reply: (),
            decide: |c, cx| stewards::take_statement(c.from, c.statement.as_ref(), cx.stamps, cx.rows),
        }
        HandOverAccounts {
            number: 145, since: 15, reply: (),
            decide: |c, cx| stewards::hand_over(c.origin, c.to, cx.stamps, cx.rows),
        }
        MergeAccounts {
            number: 146, since: 15, reply: (),
            decide: |c, cx| stewards::merge(c, cx.stamps, cx.rows),
        }
        NoteHomeMove {
            number: 147, since: 15, reply: (),
            decide: |c, cx| Ok(usual_homes::note_move(c.bucket, c.to, c.is_temporary, cx.stamps, cx.rows)?),
        }
    }
}

/// Stores what a peer says about the stewards of accounts. It must precede the page of the directory with which it came.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct TakeStatement {
    pub from: SiteId,
    /// `None` if the peer is below format version 15.
    pub statement: Option<Statement>,
}

/// Makes a peer the steward of the accounts that the site `origin` has created.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct HandOverAccounts {
    pub origin: SiteId,
    pub to: SiteId,
}

/// Merges one page of a peer's copy of the accounts whose steward this site has become.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct MergeAccounts {
    pub from: SiteId,
    pub origin: SiteId,
    pub epoch: u64,
    /// `None` if the peer has nothing more recent.
    pub copy: Option<AccountCopy>,
}

/// Records whether a failback is to undo the next move of a bucket's home.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteHomeMove {
    pub bucket: BucketId,
    pub to: SiteId,
    pub is_temporary: bool,
}

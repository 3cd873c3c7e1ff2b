//! Commands that record which data this site and its peers lack.

use mucura_types::SiteId;
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::replicas::{self, DamagedBody, GapChanges};

commands! {
    pub enum ReplicaCommand {
        NoteGaps {
            number: 148, since: 15, reply: (),
            decide: |c, cx| replicas::note_gaps(c, cx.rows),
        }
        NoteDamage {
            number: 149, since: 15, reply: (),
            decide: |c, cx| Ok(replicas::note_damage(c, cx.rows)?),
        }
    }
}

/// Stores what a peer reports about the data that it lacks.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct NoteGaps {
    pub from: SiteId,
    pub changes: GapChanges,
}

/// Updates the list of this site's damaged bodies.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct NoteDamage {
    pub found: Vec<DamagedBody>,
    /// Those that were repaired or deleted, or are readable again.
    pub ended: Vec<DamagedBody>,
}

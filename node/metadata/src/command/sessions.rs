//! Commands that open and end the sessions of gateways.

use mucura_types::{NodeId, SessionId};
use serde::{Deserialize, Serialize};

use super::declaration::commands;
use crate::decide::session;

commands! {
    pub enum SessionCommand {
        OpenSession {
            number: 6, since: 1, reply: SessionId,
            sender: node,
            decide: |c, cx| session::open(c.node, c.nonce, c.takes_over, cx.stamps, cx.rows),
        }
        EndSession {
            number: 7, since: 1, reply: (),
            decide: |c, cx| session::end(c.session, cx.rows),
        }
    }
}

/// Opens a session of a gateway.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct OpenSession {
    /// The gateway's node.
    pub node: NodeId,
    /// Random. By it a repeated command finds the session that it opened before.
    pub nonce: [u8; 16],
    /// Whether all earlier sessions of the node end, because its process was started anew.
    pub takes_over: bool,
}

/// Ends a session. What was written in it and not yet committed can never be committed.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct EndSession {
    pub session: SessionId,
}

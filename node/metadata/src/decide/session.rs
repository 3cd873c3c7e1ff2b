//! Opens and ends the sessions of gateways.

use mucura_types::{NodeId, SessionId};

use crate::decide::{Decided, next_number, recovery};
use crate::keys;
use crate::overlay::Overlay;
use crate::query;
use crate::record::SessionRecord;
use crate::reply::Rejection;
use crate::site_clock::Stamps;
use crate::view::View;

pub(crate) fn open(
    node: NodeId,
    nonce: [u8; 16],
    takes_over: bool,
    stamps: &mut Stamps,
    rows: &Overlay<'_>,
) -> Decided<SessionId> {
    if query::node(rows, node)?.is_none() {
        return Err(Rejection::NoSuchNode.into());
    }
    let of_node: Vec<_> = query::sessions(rows)?.into_iter().filter(|(_, s)| s.node == node).collect();
    if let Some((id, _)) = of_node.iter().find(|(_, s)| s.nonce == nonce) {
        return Ok(*id);
    }
    if takes_over {
        for (id, _) in of_node {
            forget(id, rows)?;
        }
        recovery::begin_run(u32::from_be_bytes([nonce[0], nonce[1], nonce[2], nonce[3]]), stamps, rows)?;
    }
    let id = SessionId(next_number(rows, |c| {
        c.session += 1;
        c.session
    })?);
    rows.put(keys::session(id), &SessionRecord { node, nonce, opened: stamps.timestamp() });
    Ok(id)
}

pub(crate) fn end(id: SessionId, rows: &Overlay<'_>) -> Decided {
    forget(id, rows)?;
    Ok(())
}

/// Removes a session, with the answers that were stored for it.
pub(crate) fn forget(id: SessionId, rows: &Overlay<'_>) -> Result<(), crate::execute::ExecuteError> {
    rows.delete(keys::session(id));
    let mut results = Vec::new();
    let from = keys::result(id, 0);
    let to = keys::result(id, crate::batch::SEQUENCE_WINDOW);
    rows.scan(&from, &to, &mut |key, _| {
        results.push(key.to_vec());
        std::ops::ControlFlow::Continue(())
    })?;
    results.into_iter().for_each(|key| rows.delete(key));
    Ok(())
}

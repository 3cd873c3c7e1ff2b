//! Tells the operator when the metadata has outgrown sled.

use mucura_admin_api::calls::doctor::Finding;
use mucura_consensus::StoreKind;
use mucura_types::MIB;

use super::{fine, warning};
use crate::serve::Node;

const SUBJECT: &str = "metadata engine";
/// The memory of sled grows with its size, and nears 600 MiB here. docs/operators/plan-and-size.md has the measurements.
const SLED_BYTES_MAX: u64 = 320 * MIB as u64;

pub(super) async fn examine(node: &Node) -> Option<Finding> {
    let status = node.consensus.status().await;
    judge(status.store, status.state_bytes?)
}

fn judge(store: StoreKind, bytes: u64) -> Option<Finding> {
    let mib = bytes.div_ceil(MIB as u64);
    match store {
        StoreKind::Sled { .. } if bytes > SLED_BYTES_MAX => Some(warning(
            SUBJECT,
            format!(
                "sled holds {mib} MiB, and needs more memory as it grows. Set metadata.engine to \
                 \"redb\" and restart this node: see docs/operators/plan-and-size.md"
            ),
        )),
        StoreKind::Sled { .. } => Some(fine(SUBJECT, format!("sled, {mib} MiB"))),
        StoreKind::Redb { .. } => Some(fine(SUBJECT, format!("redb, {mib} MiB"))),
        StoreKind::Memory => None,
    }
}

#[cfg(test)]
mod tests {
    use mucura_admin_api::calls::doctor::Severity;

    use super::*;

    #[test]
    fn only_a_large_store_in_sled_gives_a_warning() {
        let (sled, redb) = (StoreKind::Sled { cache_bytes: 0 }, StoreKind::Redb { cache_bytes: 0 });
        let severity = |store, bytes| judge(store, bytes).unwrap().severity;
        assert_eq!(severity(sled, SLED_BYTES_MAX), Severity::Fine);
        assert_eq!(severity(sled, SLED_BYTES_MAX + 1), Severity::Warning);
        assert_eq!(severity(redb, u64::MAX), Severity::Fine);
    }
}

//! Translates the settings of an operator into the configuration of the layers below the front end.

use std::time::Duration;

use mucura_consensus::{ConsensusConfig, StoreKind, Timing};
use mucura_member::{CERTIFICATE_LIFE, KnownNode, LockedDir, MemberConfig, Membership};
use mucura_mesh::BulkTransport;
use mucura_s3_wire::request::OBJECT_PART_LEN_MAX;
use mucura_store::{PART_BYTES_MIN, SiteSettings, StoreConfig};
use mucura_types::MIB;

use crate::config::{RootKey, Settings};
use crate::found::software;
use crate::serve::buffer_memory::usual_bytes;
use crate::serve::listeners::address;

/// How long a gateway writes under one session. Bytes that an unfinished write left behind can be collected
/// only after the end of its session.
const SESSION_LIFE: Duration = Duration::from_secs(3600);
const AUDIT_PERIOD: Duration = Duration::from_secs(86_400);

pub(super) fn member_config(
    settings: &Settings,
    dir: &LockedDir,
    root: &RootKey,
) -> anyhow::Result<MemberConfig> {
    let membership = dir.membership();
    Ok(MemberConfig {
        listen: address(&settings.mesh.listen)?,
        shard_transport: if settings.mesh.uses_tcp() { BulkTransport::Tcp } else { BulkTransport::Quic },
        moved: settings.mesh.moved(),
        sites_listen: match settings.sites.listen.as_str() {
            "" => None,
            listen => Some(address(listen)?),
        },
        own: own_record(settings, membership),
        log: ConsensusConfig {
            store: state_store(settings),
            snapshot_log_bytes: mebibytes(settings.metadata.snapshot_log_mib),
            timing: timing(settings),
            ..ConsensusConfig::new(membership.node, dir.dir().meta())
        },
        store: store_config(settings, membership, root),
        region: settings.s3.region.clone(),
        certificate_life: CERTIFICATE_LIFE,
        observer: None,
    })
}

pub(crate) fn state_store(settings: &Settings) -> StoreKind {
    let cache_bytes = mebibytes(settings.metadata.cache_mib);
    match settings.metadata.engine.as_str() {
        "redb" => StoreKind::Redb { cache_bytes },
        _ => StoreKind::Sled { cache_bytes },
    }
}

fn timing(settings: &Settings) -> Timing {
    let election_min = Duration::from_millis(settings.metadata.election_timeout_ms.into());
    // Each node waits for a random time in this range, so that two rarely start an election at once.
    Timing { election_min, election_max: election_min * 3 / 2, ..Timing::default() }
}

fn store_config(settings: &Settings, membership: &Membership, root: &RootKey) -> StoreConfig {
    let buffers = match settings.storage.buffers_mib {
        0 => usual_bytes(),
        mib => usize::try_from(mib).unwrap_or(usize::MAX).saturating_mul(MIB),
    };
    StoreConfig {
        site: membership.site,
        node: membership.node,
        drives: settings.storage.drives.clone(),
        drive_reserve_bytes: None,
        metadata_reserve_bytes: None,
        root_access_key: root.access_key.clone(),
        root_secret_key: root.secret_key.clone(),
        // Bodies of clients pass through the gateway's buffer, shards from other nodes through the keeper's.
        // With separate buffers neither kind of traffic can starve the other.
        gateway_buffer_bytes: buffers / 2,
        keeper_buffer_bytes: buffers / 2,
        session_life: SESSION_LIFE,
        audit_period: AUDIT_PERIOD,
        packs_small_shards: true,
        part_bytes_min: PART_BYTES_MIN,
        part_bytes_max: OBJECT_PART_LEN_MAX,
        lifecycle_day: Duration::from_secs(u64::from(settings.lifecycle.day_s)),
        settings: SiteSettings::default(),
    }
}

fn own_record(settings: &Settings, membership: &Membership) -> KnownNode {
    KnownNode {
        name: membership.own().map_or_else(|| format!("node{}", membership.node), |own| own.name.clone()),
        mesh: settings.mesh.advertise.clone(),
        s3: settings.s3.url.clone(),
        admin: settings.admin.url.clone(),
        sites: settings.sites.advertise.clone(),
        store: None,
        key: None,
        software: software(),
    }
}

fn mebibytes(count: u32) -> u64 {
    u64::from(count) << 20
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_election_timeout_follows_its_setting_and_defaults_to_that_of_the_log() {
        let range = |timing: Timing| (timing.election_min.as_millis(), timing.election_max.as_millis());
        let mut settings = Settings::default();
        assert_eq!(range(timing(&settings)), range(Timing::default()));
        settings.metadata.election_timeout_ms = 5000;
        assert_eq!(range(timing(&settings)), (5000, 7500));
    }
}

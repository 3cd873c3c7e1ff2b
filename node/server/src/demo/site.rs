//! Creates the site of a new demo: the directories of its nodes, and their certificates if they speak HTTPS.

use std::path::Path;

use anyhow::Context as _;
use mucura_runtime::{Runtime, replace_file};

use crate::config::{RootKey, Settings};
use crate::demo::DemoOptions;
use crate::demo::authority::Authority;
use crate::demo::state::{CA_FILE, DemoState};
use crate::found::{Founded, NodePlan, found_site};

/// The S3 endpoint's certificate and its key, in a node's directory.
const CERTIFICATE_FILE: &str = "s3.pem";
const KEY_FILE: &str = "s3.key";

/// Memory of each node for bodies in transfer. The nodes share a machine, so none may take the share of a whole one.
const BUFFERS_MIB: u32 = 256;

pub(super) async fn make(
    runtime: &Runtime,
    dir: &Path,
    state: &DemoState,
    options: &DemoOptions,
) -> anyhow::Result<Founded> {
    let root = RootKey::new(&state.access_key, &state.secret_key).map_err(|e| anyhow::anyhow!("{e}"))?;
    let mut plans: Vec<NodePlan> =
        (0..usize::from(state.nodes)).filter_map(|index| plan(dir, state, index)).collect();
    for (plan, engine) in plans.iter_mut().zip(options.engines.iter().cycle()) {
        plan.settings.metadata.engine.clone_from(engine);
    }
    for (plan, port) in plans.iter_mut().zip(&state.ports.mesh) {
        let mesh = &mut plan.settings.mesh;
        mesh.shard_transport.clone_from(&options.shard_transport);
        if mesh.uses_tcp() {
            // The console has the TCP port of this number on 127.0.0.1.
            mesh.listen = format!("127.0.0.2:{port}");
        }
    }
    let founded = found_site(runtime, &state.name, &root, &plans).await?;
    if state.tls {
        certify(runtime, dir, &plans)?;
    }
    Ok(founded)
}

/// Gives every node a certificate that the demo's authority signed.
fn certify(runtime: &Runtime, dir: &Path, plans: &[NodePlan]) -> anyhow::Result<()> {
    let now_ms = runtime.clock.now_ms();
    let authority = Authority::make(now_ms)?;
    let write = |path: &Path, text: &str| {
        replace_file(&*runtime.disk, path, text.as_bytes())
            .with_context(|| format!("write {}", path.display()))
    };
    for plan in plans {
        let (certificate, key) = authority.issue(now_ms)?;
        write(&plan.dir.join(KEY_FILE), &key)?;
        write(&plan.dir.join(CERTIFICATE_FILE), &certificate)?;
    }
    write(&dir.join(CA_FILE), &authority.certificate_pem())
}

fn plan(dir: &Path, state: &DemoState, index: usize) -> Option<NodePlan> {
    let at = |ports: &[u16]| ports.get(index).map(|port| format!("127.0.0.1:{port}"));
    let mut settings = Settings::default();
    // No load balancer is before a demo.
    settings.node.notice_s = 0;
    settings.mesh.listen = at(&state.ports.mesh)?;
    settings.sites.listen = at(&state.ports.sites)?;
    settings.s3.listen = at(&state.ports.s3)?;
    if state.tls {
        settings.s3.tls_certificate = CERTIFICATE_FILE.into();
        settings.s3.tls_key = KEY_FILE.into();
    }
    settings.admin.listen = at(&state.ports.admin)?;
    settings.health.listen = at(&state.ports.health)?;
    settings.storage.buffers_mib = BUFFERS_MIB;
    settings.storage.drives = (1..=state.drives).map(|drive| format!("drive{drive}").into()).collect();
    let number = index + 1;
    Some(NodePlan { name: format!("node{number}"), dir: DemoState::node_dir(dir, number), settings })
}

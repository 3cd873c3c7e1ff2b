//! `mucura serve`: runs a node until it is told to stop, then closes its layers from the top down.

mod accounts;
mod authorities;
mod buffer_memory;
mod embedded;
mod idle_memory;
mod key_files;
mod known_disks;
mod listeners;
mod loaded;
mod member_config;
mod network;
mod node;
mod root_key_file;
mod site_count;
mod stdin_end;
mod systemd;
mod traffic_history;

use std::num::NonZeroU64;
use std::sync::Arc;
use std::time::Duration;

use anyhow::bail;
use mucura_runtime::Runtime;
use mucura_types::text::error_chain;
use tokio::time::sleep;

pub use self::embedded::EmbeddedNode;
pub(crate) use self::key_files::check_key_files;
pub(crate) use self::member_config::state_store;
pub use self::network::Network;
use crate::config::{Environment, Settings};
use crate::serve::listeners::Listeners;
use crate::serve::loaded::Loaded;
pub(crate) use crate::serve::node::{Node, RunningNode};
use crate::serve::root_key_file::KeepRootKeyFile;
use crate::serve::site_count::CountSite;
use crate::serve::stdin_end::stdin_end;
use crate::signals::Signals;
pub(crate) use accounts::mailer;
pub(crate) use authorities::extra_authorities;

/// Runs a node until a signal stops it, or the end of standard input if `until_stdin_ends`.
///
/// # Errors
/// The node cannot start, or cannot go on. The text tells the operator what to do.
pub async fn serve(
    settings: Settings,
    runtime: Runtime,
    environment: &Environment,
    until_stdin_ends: bool,
    drives_per_disk: Option<NonZeroU64>,
) -> anyhow::Result<()> {
    if !mucura_chunks::cpu_supported() {
        bail!(
            "this processor does not support AVX2, which erasure coding needs: run Mucura on a newer machine"
        );
    }
    let mut signals = Signals::listen()?;
    let loaded = tokio::select! {
        loaded = Loaded::read(&settings, &runtime, environment) => loaded?,
        () = stop_requested(&mut signals, until_stdin_ends) => return Ok(()),
    };
    let listeners = Listeners::start(&settings, &loaded.files, loaded.certificate.tls.clone()).await?;
    systemd::notify_started();
    let network = Network::of_machine();
    let node = tokio::select! {
        node = start_node(&settings, &runtime, &network, loaded) => node?,
        () = stop_requested(&mut signals, until_stdin_ends) => return Ok(()),
    };
    if let Some(drives) = drives_per_disk {
        node.drives_per_disk.get_or_init(|| drives);
    }
    let console = node.console(&settings);
    listeners.open(&node, &console);
    let forwarded = node.serve_other_sites(&console);
    tracing::info!(
        node = %node.membership.node,
        site = node.membership.site_name,
        s3 = settings.s3.listen,
        admin = settings.admin.listen,
        console = Some(settings.console.listen.as_str()).filter(|listen| !listen.is_empty()),
        grid = Some(settings.grid.listen.as_str()).filter(|listen| !listen.is_empty()),
        mesh = settings.mesh.listen,
        "node started"
    );

    let mut failed = tokio::select! {
        error = node.member.failed() => Some(error),
        () = stop_requested(&mut signals, until_stdin_ends) => None,
    };
    tracing::info!("node is shutting down");
    node.set_ending();
    drop(forwarded);
    // After a failure of the node no request can succeed, so waiting for those under way would be useless.
    if failed.is_none() {
        // Load balancers find the node not ready and send no more requests, before it takes none.
        let notice = sleep(Duration::from_secs(u64::from(settings.node.notice_s)));
        tokio::select! {
            () = async { notice.await; listeners.drain_s3(settings.node.drain_s).await } => {}
            // Who stops the node a second time does not want to wait.
            () = signals.stop() => {}
            error = node.member.failed() => failed = Some(error),
        }
    }
    node.close().await;
    listeners.stop_admin().await;
    failed.map_or(Ok(()), |error| Err(error.into()))
}

/// Starts all layers of a node below its listeners, and the background jobs of this crate.
async fn start_node(
    settings: &Settings,
    runtime: &Runtime,
    network: &Network,
    loaded: Loaded,
) -> anyhow::Result<Arc<Node>> {
    let Loaded { dir, root, certificate, files, records_read } = loaded;
    let mut config = member_config::member_config(settings, &dir, &root)?;
    config.log.records_read = records_read;
    let grid = crate::grid::config(settings, files.grid.as_ref());
    let node =
        Arc::new(Node::start(settings, runtime, network, dir, config, certificate.fingerprint, grid).await?);
    node.follow_files(files)?;
    let (store, path) = (node.store.clone(), settings.root.key_file.clone());
    let key_file = KeepRootKeyFile { runtime: runtime.clone(), store, path, written: root };
    node.store.run(move || key_file.clone());
    let services = node.outside_services.clone();
    node.store.run(move || services.clone());
    let counted = node.clone();
    node.store.run(move || CountSite::new(counted.clone()));
    node.member.spawn(idle_memory::release_periodically(node.store.clone(), runtime.blocking.clone()));
    Ok(node)
}

/// Returns when the process gets a signal to stop, or, if `until_stdin_ends`, when its standard input ends.
async fn stop_requested(signals: &mut Signals, until_stdin_ends: bool) {
    if !until_stdin_ends {
        return signals.stop().await;
    }
    tokio::select! {
        () = signals.stop() => {}
        ended = stdin_end() => {
            if let Err(error) = ended {
                tracing::error!(error = error_chain(&*error), "standard input cannot be watched");
            }
        }
    }
}

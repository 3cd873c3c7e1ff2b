//! `mucura metadata-copies` and `mucura rebuild-metadata`: what to do when all nodes of a site have lost their metadata.

mod sources;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, bail};
use http::Uri;
use mucura_member::{KeptFiles, Membership, NodeDir, SiteCopy};
use mucura_runtime::{Runtime, read_file};
use tokio::net::TcpStream;
use tokio::time::timeout;

use crate::config::{CONFIG_BYTES_MAX, Environment, RootKey};
use crate::formats;
use crate::found::{NodePlan, check_plan, drives_of, make_node, node_record};
use crate::serve::state_store;

pub(crate) use sources::{Choice, Sources};

/// How long a node that runs may take to accept a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);

/// Makes this machine the first node of the site again, with the newest copy in `copies`, or on the drives of the plan.
pub(crate) async fn rebuild(
    runtime: &Runtime,
    plan: &NodePlan,
    kept: &Path,
    copies: Option<&Path>,
    environment: &Environment,
    on_choice: impl FnOnce(&Choice),
) -> anyhow::Result<(Membership, SiteCopy)> {
    let drives = drives_of(plan)?;
    formats::check_node(runtime, &plan.dir, &drives).await?;
    let choice = Choice::make(runtime, copies, &drives).await?;
    on_choice(&choice);
    let copy = choice.copy;
    check_plan(runtime, plan).await?;
    refuse_if_alive(&copy).await?;
    let (kept, root) = kept_files(runtime, kept, environment).await?;
    let (dir, engine) = (NodeDir::at(&plan.dir), state_store(&plan.settings));
    let papers = copy.rebuild(runtime, node_record(plan), &dir, engine, &kept).await?;
    let membership = papers.membership.clone();
    make_node(runtime, plan, &root, papers, &drives).await?;
    Ok((membership, copy))
}

pub(crate) async fn kept_files(
    runtime: &Runtime,
    dir: &Path,
    environment: &Environment,
) -> anyhow::Result<(KeptFiles, RootKey)> {
    let authority = read(runtime, dir.join("recovery.pem")).await?;
    let site_keys = read(runtime, dir.join("site.key")).await?;
    let root = RootKey::load(runtime, &dir.join("root.key"), environment).await?;
    Ok((KeptFiles { authority, site_keys }, root))
}

/// Two sites that both go on from the same metadata would destroy each other's data.
async fn refuse_if_alive(copy: &SiteCopy) -> anyhow::Result<()> {
    for (id, node) in copy.nodes() {
        let Some(address) = node.admin.parse::<Uri>().ok().and_then(|url| Some(url.authority()?.to_string()))
        else {
            continue;
        };
        if let Ok(Ok(_)) = timeout(CONNECT_TIMEOUT, TcpStream::connect(&address)).await {
            bail!(
                "node {id} is running at {address}, so the site still has its metadata. Join this machine to \
                 the site instead, or stop that node"
            );
        }
    }
    Ok(())
}

async fn read(runtime: &Runtime, path: PathBuf) -> anyhow::Result<String> {
    let (disk, file) = (runtime.disk.clone(), path.clone());
    let bytes = runtime.blocking.run(move || read_file(&*disk, &file, CONFIG_BYTES_MAX)).await?;
    let bytes = bytes.with_context(|| format!("read {}", path.display()))?;
    mucura_types::text::decode(&bytes).with_context(|| format!("read {}", path.display()))
}

//! Creates sites and nodes: their directories, with configuration, keys, certificates and formatted drives.

use std::path::PathBuf;

use anyhow::{Context as _, bail};
use mucura_member::{CERTIFICATE_LIFE, KnownNode, NodeDir, Papers, new_site};
use mucura_metadata::{LEVEL, Software};
use mucura_runtime::Runtime;
use mucura_types::SiteId;

use crate::config::{ConfigError, Environment, RootKey, Settings};
use crate::formats;

/// A node that is to be created.
#[derive(Clone, Debug)]
pub struct NodePlan {
    pub name: String,
    pub dir: PathBuf,
    /// `node.dir` is ignored: the node uses the directory above.
    pub settings: Settings,
}

/// A site that was created.
#[derive(Debug)]
pub struct Founded {
    /// Files that the operator must copy to a safe place: they hold the secrets that a site which lost its
    /// metadata is rebuilt with.
    pub recovery_files: Vec<PathBuf>,
}

/// Creates a site of these nodes, which are numbered from 1 in their order. The first one sets up the
/// metadata when it starts.
///
/// # Errors
/// A directory belongs to a node already, a drive is not empty, or a file cannot be written.
pub async fn found_site(
    runtime: &Runtime,
    site_name: &str,
    root: &RootKey,
    plans: &[NodePlan],
) -> anyhow::Result<Founded> {
    let Some(first) = plans.first() else { bail!("a site needs at least one node") };
    for plan in plans {
        formats::check_node(runtime, &plan.dir, &drives_of(plan)?).await?;
    }
    let nodes = plans.iter().map(node_record).collect();
    // Random numbers keep sites apart that are created independently and linked later.
    let number = SiteId::draw(runtime.entropy.number().context("generate the site's number")?);
    let made =
        new_site(runtime, number, site_name, CERTIFICATE_LIFE, nodes).context("generate the site's keys")?;
    for (plan, papers) in plans.iter().zip(made) {
        make_node(runtime, plan, root, papers, &drives_of(plan)?).await?;
    }
    let dir = NodeDir::at(&first.dir);
    Ok(Founded { recovery_files: vec![dir.authority(), dir.path().join("site.key"), dir.root_key()] })
}

/// What this program is, and what it understands.
pub(crate) fn software() -> Software {
    Software { version: env!("CARGO_PKG_VERSION").to_owned(), level: LEVEL }
}

/// The record by which the site knows a new node. The node gets its store id and its key later.
pub(crate) fn node_record(plan: &NodePlan) -> KnownNode {
    let or = |given: &str, otherwise: String| if given.is_empty() { otherwise } else { given.to_owned() };
    let settings = &plan.settings;
    KnownNode {
        name: plan.name.clone(),
        mesh: or(&settings.mesh.advertise, settings.mesh.listen.clone()),
        s3: or(&settings.s3.url, settings.s3.usual_url()),
        admin: or(&settings.admin.url, settings.admin.usual_url()),
        sites: or(&settings.sites.advertise, settings.sites.listen.clone()),
        store: None,
        key: None,
        software: software(),
    }
}

/// Checks that the settings of a plan are valid, that its directories have no other format version, and that
/// its own does not belong to a node already. Then makes that directory.
pub(crate) async fn check_plan(runtime: &Runtime, plan: &NodePlan) -> anyhow::Result<()> {
    let dir = NodeDir::at(&plan.dir);
    formats::check_node(runtime, &plan.dir, &drives_of(plan)?).await?;
    let disk = runtime.disk.clone();
    runtime.blocking.run(move || dir.create(&*disk)).await??;
    Ok(())
}

/// The settings of a plan as `mucura serve` will read them from the node's directory.
fn settings_as_read(plan: &NodePlan, dir: &NodeDir) -> Result<Settings, ConfigError> {
    Settings::read(&plan.settings.to_toml(), &dir.config(), &Environment::default())
}

/// The directories of a new node's drives.
pub(crate) fn drives_of(plan: &NodePlan) -> Result<Vec<PathBuf>, ConfigError> {
    Ok(settings_as_read(plan, &NodeDir::at(&plan.dir))?.storage.drives)
}

/// Writes a node's directory and formats these drives.
pub(crate) async fn make_node(
    runtime: &Runtime,
    plan: &NodePlan,
    root: &RootKey,
    papers: Papers,
    unformatted: &[PathBuf],
) -> anyhow::Result<()> {
    let dir = NodeDir::at(&plan.dir);
    let (disk, files) = (runtime.disk.clone(), dir.clone());
    let (config, root_key) = (plan.settings.to_file(), root.to_file());
    let write = move || {
        files.create(&*disk)?;
        files.write(&*disk, &files.config(), config.as_bytes())?;
        files.write(&*disk, &files.root_key(), root_key.as_bytes())
    };
    runtime.blocking.run(write).await??;
    papers.settle(runtime, &dir, unformatted).await?;
    Ok(())
}

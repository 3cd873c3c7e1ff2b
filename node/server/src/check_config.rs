//! `mucura serve --check-config`: finds what would keep a node from starting or from serving, and changes nothing.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use mucura_chunks::Drive;
use mucura_member::NodeDir;
use mucura_runtime::Runtime;
use mucura_types::SiteId;
use tokio::time::timeout;

use crate::config::{ConfigError, Environment, Fault, RootKey, RootSettings, Settings};
use crate::formats;
use crate::grid::Directories;
use crate::serve::check_key_files;
use crate::site_keys::KeySource;
use crate::tls::CertificateFiles;

const DRIVE_TIMEOUT: Duration = Duration::from_secs(5);

/// Returns the text to print for a valid configuration. That of a node which is still to be created is valid too.
pub(crate) async fn check_config(
    runtime: &Runtime,
    path: &Path,
    settings: &Settings,
    environment: &Environment,
) -> anyhow::Result<String> {
    formats::check_node(runtime, &settings.node.dir, &settings.storage.drives).await?;
    check_certificate(runtime, path, ("s3", CertificateFiles::of(&settings.s3))).await?;
    check_certificate(runtime, path, ("grid", CertificateFiles::of_grid(settings))).await?;
    crate::serve::extra_authorities(runtime, settings).await?;
    if let Some(directories) = Directories::of(&settings.grid) {
        runtime
            .blocking
            .run(move || directories.read())
            .await?
            .context("load the trust directory of the grid")?;
    }
    if let Some(source) = KeySource::of(&settings.encryption) {
        source.parse(&source.read(runtime).await?)?;
    }
    let site = read_node_dir(runtime, &settings.node.dir).await?;
    let usual_root_key = settings.node.dir.join(RootSettings::default().key_file);
    if site.is_some() || settings.root.key_file != usual_root_key {
        RootKey::load(runtime, &settings.root.key_file, environment).await?;
    }
    let valid = format!("{} is valid", path.display());
    let Some(site) = site else {
        let dir = settings.node.dir.display();
        return Ok(format!(
            "{valid}\nIts keys and drives were not checked, because {dir} is not a node directory yet."
        ));
    };
    check_key_files(settings, runtime).await?;
    let faults = drive_faults(runtime, settings, site).await;
    if !faults.is_empty() {
        return Err(ConfigError { path: std::path::absolute(path)?, faults }.into());
    }
    Ok(valid)
}

async fn check_certificate(
    runtime: &Runtime,
    path: &Path,
    (section, files): (&str, Option<CertificateFiles>),
) -> anyhow::Result<()> {
    let Some(files) = files else { return Ok(()) };
    let (disk, path, now_ms) = (runtime.disk.clone(), std::path::absolute(path)?, runtime.clock.now_ms());
    let check = move || files.check_dates(files.server_config(&files.read(&*disk)?)?.validity, now_ms);
    runtime.blocking.run(check).await?.map_err(|error| error.in_config(path, section).into())
}

/// Reads the node's own keys and certificate. Returns its site, or none if the directory does not belong to a node.
async fn read_node_dir(runtime: &Runtime, dir: &Path) -> anyhow::Result<Option<SiteId>> {
    let (disk, dir) = (runtime.disk.clone(), NodeDir::at(dir));
    let read = move || {
        if !disk.exists(&dir.membership_file())? {
            return Ok(None);
        }
        dir.identity(&*disk)?;
        dir.site_keys(&*disk)?;
        anyhow::Ok(Some(dir.membership(&*disk)?.site))
    };
    runtime.blocking.run(read).await?.context("a file in the node directory cannot be used")
}

async fn drive_faults(runtime: &Runtime, settings: &Settings, site: SiteId) -> Vec<Fault> {
    let dirs = &settings.storage.drives;
    let identities =
        join_all(dirs.iter().map(|dir| timeout(DRIVE_TIMEOUT, Drive::identify(runtime, dir)))).await;
    let mut seen = BTreeMap::new();
    let mut faults = Vec::new();
    for (dir, identity) in dirs.iter().map(|dir| dir.display()).zip(identities) {
        let reason = match identity {
            Err(_) => format!("{dir} does not respond"),
            Ok(Err(error)) => format!("{error}. Is its disk mounted?"),
            Ok(Ok(identity)) if identity.site != site => format!("{dir} is a drive of another site"),
            Ok(Ok(identity)) => match seen.insert(identity.store, dir.to_string()) {
                Some(other) => format!("{dir} is the same drive as {other}, or a copy of it"),
                None => continue,
            },
        };
        faults.push(Fault::at(None, "storage.drives", &reason));
    }
    faults
}

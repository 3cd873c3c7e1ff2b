//! `mucura serve --check-config`: finds what would keep a node from starting or from serving, and changes nothing.

mod service_user;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use futures_util::future::join_all;
use mucura_chunks::Drive;
use mucura_member::NodeDir;
use mucura_runtime::Runtime;
use mucura_types::SiteId;
use rustix::fs::{Access, access};
use tokio::time::timeout;

use self::service_user::ServiceUser;
use crate::boot_disk::machine;
use crate::config::{ConfigError, Environment, Fault, RootKey, RootSettings, Settings};
use crate::formats;
use crate::grid::Directories;
use crate::new_node::PACKAGED_DIR;
use crate::serve::check_key_files;
use crate::site_keys::KeySource;
use crate::tls::CertificateFiles;

const DRIVE_TIMEOUT: Duration = Duration::from_secs(5);
const THREADS: usize = 8;
/// The systemd unit hides these directories from the node.
const HIDDEN_DIRS: [&str; 4] = ["/home", "/root", "/tmp", "/var/tmp"];

/// Returns the text to print for a valid configuration. That of a node which is still to be created is valid too.
pub(crate) async fn check_config(
    path: PathBuf,
    settings: Settings,
    environment: Environment,
) -> anyhow::Result<String> {
    let user = ServiceUser::of(&settings.node.dir).await;
    let check = async move {
        let runtime = machine(THREADS, &environment);
        let mut warnings = settings.address_warnings();
        warnings.extend(hidden_files(&settings));
        let valid = check_files(&runtime, &path, &settings, &environment).await?;
        if let Some(directories) = Directories::of(&settings.grid) {
            let trust = runtime.blocking.run(move || directories.read()).await?;
            if trust.context("load the trust directory of the grid")?.certificates().next().is_none() {
                warnings
                    .push("grid.ca_dir has no usable CA, so every client certificate is refused".to_owned());
            }
        }
        Ok(warnings.iter().fold(valid, |text, warning| format!("{text}\nWarning: {warning}")))
    };
    let Some(user) = user else { return check.await };
    let context = format!("as the user {}, who owns the node directory", user.name);
    user.run(check).await.context(context)
}

fn hidden_files(settings: &Settings) -> Vec<String> {
    let Settings { node, s3, grid, mail, encryption, root, storage, .. } = settings;
    if node.dir != Path::new(PACKAGED_DIR) {
        return Vec::new();
    }
    let of_tls =
        [&s3.tls_certificate, &s3.tls_key, &grid.tls_certificate, &grid.tls_key, &node.extra_ca_file];
    let others = [&grid.ca_dir, &grid.voms_dir, &mail.password_file, &encryption.key_file, &root.key_file];
    let paths = of_tls.into_iter().chain(others).chain(&storage.drives);
    let hidden = paths.filter(|path| HIDDEN_DIRS.iter().any(|dir| path.starts_with(dir)));
    hidden.map(|path| format!("the systemd unit hides {} from the node: move it", path.display())).collect()
}

async fn check_files(
    runtime: &Runtime,
    path: &Path,
    settings: &Settings,
    environment: &Environment,
) -> anyhow::Result<String> {
    formats::check_node(runtime, &settings.node.dir, &settings.storage.drives).await?;
    check_certificate(runtime, path, ("s3", CertificateFiles::of(&settings.s3))).await?;
    check_certificate(runtime, path, ("grid", CertificateFiles::of_grid(settings))).await?;
    // A file elsewhere is a candidate that is still to be installed.
    if std::path::absolute(path)?.starts_with(&settings.node.dir) {
        access(path, Access::READ_OK).with_context(|| format!("read {}", path.display()))?;
    }
    let authorities = crate::serve::extra_authorities(runtime, settings).await?;
    let (for_mail, disk) = (settings.clone(), runtime.disk.clone());
    runtime.blocking.run(move || crate::serve::mailer(&for_mail, &*disk, authorities)).await??;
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
    for (path, identity) in dirs.iter().zip(identities) {
        let dir = path.display();
        let reason = match identity {
            Err(_) => format!("{dir} does not respond"),
            Ok(Err(error)) => format!("{error}. Is its disk mounted?"),
            Ok(Ok(identity)) if identity.site != site => format!("{dir} is a drive of another site"),
            Ok(Ok(_)) if access(path, Access::WRITE_OK).is_err() => format!("{dir} is not writable"),
            Ok(Ok(identity)) => match seen.insert(identity.store, dir.to_string()) {
                Some(other) => format!("{dir} is the same drive as {other}, or a copy of it"),
                None => continue,
            },
        };
        faults.push(Fault::at(None, "storage.drives", &reason));
    }
    faults
}

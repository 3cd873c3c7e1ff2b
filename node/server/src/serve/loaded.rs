//! Reads the node's directory, keys and certificate before the node starts. A fault in any of them then stops
//! the start before a port is opened.

use std::io::ErrorKind;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use mucura_member::{LockedDir, MemberError, NodeDir, NodeDirError};
use mucura_runtime::Runtime;
use mucura_store::encryption::KeyRing;

use crate::config::{Environment, RootKey, Settings};
use crate::formats;
use crate::grid::GridKeeper;
use crate::serve::key_files::check_key_files;
use crate::signals::Hangup;
use crate::site_keys::{KeySource, SiteKeys};
use crate::tls::{CertificateFiles, CertificateKeeper, Endpoint, NodeCertificate};

pub(super) struct Loaded {
    pub(super) dir: LockedDir,
    pub(super) root: RootKey,
    /// The certificate of the admin API.
    pub(super) certificate: NodeCertificate,
    pub(super) files: LoadedFiles,
    /// Only an embedded node counts its reads.
    pub(super) records_read: Option<Arc<AtomicU64>>,
}

/// What was read from the files that an operator may replace while the node runs.
pub(super) struct LoadedFiles {
    /// The encryption keys and their source. None if the settings name no source.
    pub(super) site_keys: Option<(KeyRing, SiteKeys)>,
    /// None if the S3 endpoint speaks plain HTTP.
    pub(super) certificate: Option<CertificateKeeper>,
    /// None if the settings name no trust directory.
    pub(super) grid: Option<GridKeeper>,
    /// The signal on which the files are read again.
    pub(super) hangup: Hangup,
}

impl Loaded {
    pub(super) async fn read(
        settings: &Settings,
        runtime: &Runtime,
        environment: &Environment,
    ) -> anyhow::Result<Self> {
        // This comes first, as SIGHUP kills a process that does not listen for it.
        let hangup = Hangup::listen()?;
        formats::check_node(runtime, &settings.node.dir, &settings.storage.drives).await?;
        check_key_files(settings, runtime).await?;
        let dir = open_dir(runtime, NodeDir::at(&settings.node.dir)).await?;
        let (disk, files) = (runtime.disk.clone(), dir.dir().clone());
        let identity = runtime.blocking.run(move || files.identity(&*disk)).await??;
        let node_certificate = NodeCertificate::of(&identity)?;
        let root = RootKey::load(runtime, &settings.root.key_file, environment).await?;
        let site_keys = match KeySource::of(&settings.encryption) {
            Some(source) => {
                let (keeper, keys) = SiteKeys::load(runtime.clone(), source).await?;
                Some((keys, keeper))
            }
            None => None,
        };
        let certificate = match CertificateFiles::of(&settings.s3) {
            Some(files) => Some(CertificateKeeper::load(runtime.clone(), Endpoint::S3, files).await?),
            None => None,
        };
        Ok(Self {
            records_read: None,
            dir,
            root,
            certificate: node_certificate,
            files: LoadedFiles {
                site_keys,
                certificate,
                grid: GridKeeper::load(runtime, settings).await?,
                hangup,
            },
        })
    }
}

async fn open_dir(runtime: &Runtime, dir: NodeDir) -> anyhow::Result<LockedDir> {
    let membership_file = dir.membership_file();
    LockedDir::open(runtime, dir).await.map_err(|error| {
        let context = match &error {
            MemberError::Directory(NodeDirError::MetadataLost { .. } | NodeDirError::Format(_)) => {
                "the node cannot start"
            }
            MemberError::Directory(NodeDirError::InUse { .. }) => "the node is already running",
            MemberError::Directory(NodeDirError::Io { path, source, .. })
                if source.kind() == ErrorKind::NotFound && *path == membership_file =>
            {
                "this is not a node directory; create one with `mucura init` or `mucura join`"
            }
            _ => "a file in the node directory cannot be used",
        };
        anyhow::Error::new(error).context(context)
    })
}

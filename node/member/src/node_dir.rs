//! The files of a node's directory, except its drives and its metadata log.

mod error;
mod membership;
mod metadata_mark;
mod secrets;
mod stamp;

use std::io;
use std::path::{Path, PathBuf};

use mucura_mesh::NodeIdentity;
use mucura_mesh::identity::{self, SiteCa};
use mucura_runtime::{Disk, read_file, replace_file};

use crate::format::OLDEST_FORMAT;

pub use error::NodeDirError;
pub use membership::{KnownNode, Membership};
pub use secrets::SiteKeys;
pub(crate) use secrets::SiteSecrets;

/// The name of the configuration file in a node's directory.
pub const CONFIG_FILE: &str = "mucura.toml";
/// The longest file that is read.
const FILE_BYTES_MAX: usize = 1 << 20;

/// A node's directory. Functions that take a disk block their thread.
#[derive(Clone, Debug)]
pub struct NodeDir {
    dir: PathBuf,
}

type Done<T> = Result<T, NodeDirError>;

impl NodeDir {
    /// Names the directory, whether it exists or not.
    pub fn at(dir: impl Into<PathBuf>) -> Self {
        Self { dir: dir.into() }
    }

    pub fn path(&self) -> &Path {
        &self.dir
    }

    pub fn config(&self) -> PathBuf {
        self.dir.join(CONFIG_FILE)
    }

    /// The directory of the metadata's log, snapshots and state.
    pub fn meta(&self) -> PathBuf {
        self.dir.join("meta")
    }

    /// The file with the root user's key pair.
    pub fn root_key(&self) -> PathBuf {
        self.dir.join("root.key")
    }

    /// The file that lists the join tokens which were used.
    pub(crate) fn used_tokens(&self) -> PathBuf {
        self.dir.join("used-tokens")
    }

    /// The file with the store id and the key with which this machine asks a site to let it in.
    fn joining_file(&self) -> PathBuf {
        self.dir.join("joining")
    }

    /// The file that says which node of which site this is. A directory without it is not a node's.
    pub fn membership_file(&self) -> PathBuf {
        self.dir.join("node.toml")
    }

    fn site_key_file(&self) -> PathBuf {
        self.dir.join("site.key")
    }

    fn founding_file(&self) -> PathBuf {
        self.dir.join("founding")
    }

    fn tls(&self, name: &str) -> PathBuf {
        self.dir.join("tls").join(name)
    }

    /// Makes the directory of a new node.
    ///
    /// # Errors
    /// `Format`, `Taken`, `Io`.
    pub fn create(&self, disk: &dyn Disk) -> Done<()> {
        self.check_format(disk)?;
        let there = disk.exists(&self.membership_file()).map_err(self.io("access", &self.dir))?;
        if there {
            return Err(NodeDirError::Taken { path: self.dir.clone() });
        }
        disk.create_dir_all(&self.dir.join("tls")).map_err(self.io("create", &self.dir))?;
        // The node raises the stamp when it has learned the format version of its site.
        self.raise_stamp(disk, OLDEST_FORMAT)
    }

    /// Reads what the machine noted when it first asked a site to let it in; none before that.
    ///
    /// # Errors
    /// `Malformed`, `Io`.
    pub(crate) fn joining(&self, disk: &dyn Disk) -> Done<Option<String>> {
        let path = self.joining_file();
        let there = disk.exists(&path).map_err(self.io("access", &path))?;
        there.then(|| self.read(disk, &path)).transpose()
    }

    /// # Errors
    /// `Io`.
    pub(crate) fn set_joining(&self, disk: &dyn Disk, text: &str) -> Done<()> {
        self.write(disk, &self.joining_file(), text.as_bytes())
    }

    /// Notes that the machine is a node now.
    pub(crate) fn clear_joining(&self, disk: &dyn Disk) -> Done<()> {
        let path = self.joining_file();
        match disk.remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(self.io("remove", &path)(error)),
            _ => Ok(()),
        }
    }

    /// Locks the directory for this process until the result is dropped.
    ///
    /// # Errors
    /// `InUse`, `Io`.
    pub fn lock(&self, disk: &dyn Disk) -> Done<Box<dyn Send + Sync>> {
        let path = self.dir.join("lock");
        disk.lock(&path).map_err(|source| match source.kind() {
            io::ErrorKind::WouldBlock => NodeDirError::InUse { path: self.dir.clone() },
            _ => NodeDirError::Io { op: "lock", path, source },
        })
    }

    /// # Errors
    /// `Malformed`, `Io`.
    pub fn membership(&self, disk: &dyn Disk) -> Done<Membership> {
        let path = self.membership_file();
        let text = self.read(disk, &path)?;
        Membership::parse(&text).map_err(|reason| NodeDirError::Malformed { path, reason })
    }

    /// Writes which node of which site the directory belongs to. In a new directory this file is written
    /// last: without it, the directory is not taken for that of a node.
    ///
    /// # Errors
    /// `Io`.
    pub fn set_membership(&self, disk: &dyn Disk, membership: &Membership) -> Done<()> {
        self.write(disk, &self.membership_file(), membership.to_toml().as_bytes())?;
        let above = self.dir.parent().filter(|above| !above.as_os_str().is_empty());
        above.map_or(Ok(()), |above| disk.sync_dir(above).map_err(self.io("sync", above)))
    }

    /// Reads the site keys, which seal what must not stand in the metadata log in clear text.
    ///
    /// # Errors
    /// `Malformed`, `Io`.
    pub fn site_keys(&self, disk: &dyn Disk) -> Done<SiteKeys> {
        let path = self.site_key_file();
        let text = self.read(disk, &path)?;
        SiteKeys::parse(&text).map_err(|reason| NodeDirError::Malformed { path, reason })
    }

    /// # Errors
    /// `Io`.
    pub fn set_site_keys(&self, disk: &dyn Disk, keys: &SiteKeys) -> Done<()> {
        self.write(disk, &self.site_key_file(), keys.to_file().as_bytes())
    }

    /// The file with the certificate and the key of the site's authority. Only nodes that are to certify others have
    /// it.
    pub fn authority(&self) -> PathBuf {
        self.dir.join("recovery.pem")
    }

    /// The file of an authority that the site may be about to take. Each has a file of its own, as it may not be known for a
    /// while which of them the site took.
    fn next_authority(&self, ca_cert_pem: &str) -> Done<PathBuf> {
        let fingerprint = identity::fingerprint(ca_cert_pem)
            .map_err(|e| NodeDirError::Malformed { path: self.authority(), reason: e.to_string() })?;
        Ok(self.dir.join(format!("recovery-{}.pem", hex::encode(&fingerprint[..8]))))
    }

    /// Reads the authority that has this certificate; none if this node does not have its key.
    ///
    /// # Errors
    /// `Malformed`, `Io`.
    pub(crate) fn authority_of(&self, disk: &dyn Disk, ca_cert_pem: &str) -> Done<Option<SiteCa>> {
        let (path, next) = (self.authority(), self.next_authority(ca_cert_pem)?);
        if disk.exists(&next).map_err(self.io("access", &next))? {
            match disk.rename(&next, &path).and_then(|()| disk.sync_dir(&self.dir)) {
                // Another task did the same at this moment.
                Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                done => done.map_err(self.io("rename", &next))?,
            }
        }
        if !disk.exists(&path).map_err(self.io("access", &path))? {
            return Ok(None);
        }
        let read = SiteCa::parse(&self.read(disk, &path)?);
        let ca = read.map_err(|e| NodeDirError::Malformed { path, reason: e.to_string() })?;
        Ok((ca.cert_pem == ca_cert_pem).then_some(ca))
    }

    /// # Errors
    /// `Io`.
    pub(crate) fn set_authority(&self, disk: &dyn Disk, ca: &SiteCa) -> Done<()> {
        self.write(disk, &self.authority(), format!("{}{}", ca.cert_pem, ca.key_pem).as_bytes())
    }

    /// Keeps an authority that the site does not know yet, beside the present one.
    ///
    /// # Errors
    /// `Malformed`, `Io`.
    pub(crate) fn set_next_authority(&self, disk: &dyn Disk, ca: &SiteCa) -> Done<()> {
        let path = self.next_authority(&ca.cert_pem)?;
        self.write(disk, &path, format!("{}{}", ca.cert_pem, ca.key_pem).as_bytes())
    }

    /// Reads the node's certificate, its key, and the certificate of the site's authority.
    ///
    /// # Errors
    /// `Malformed`, `Io`.
    pub fn identity(&self, disk: &dyn Disk) -> Done<NodeIdentity> {
        let text = |name| self.read(disk, &self.tls(name));
        let (ca, node) = (text("ca.pem")?, text("node.pem")?);
        let (cert, key) = node.split_at(node.rfind("-----BEGIN").unwrap_or(0));
        NodeIdentity::parse(&ca, cert, key)
            .map_err(|e| NodeDirError::Malformed { path: self.dir.join("tls"), reason: e.to_string() })
    }

    /// # Errors
    /// `Io`.
    pub fn set_identity(&self, disk: &dyn Disk, identity: &NodeIdentity) -> Done<()> {
        self.write(disk, &self.tls("ca.pem"), identity.ca_cert_pem.as_bytes())?;
        // Certificate and key are one file: after a power cut between two, they would not fit each other, and
        // the node would not start.
        self.write(
            disk,
            &self.tls("node.pem"),
            format!("{}{}", identity.cert_pem, identity.key_pem).as_bytes(),
        )
    }

    /// Reads the sealed secrets of a site that this node is to set up; none once that is done.
    ///
    /// # Errors
    /// `Malformed`, `Io`.
    pub fn founding(&self, disk: &dyn Disk) -> Done<Option<Vec<u8>>> {
        let path = self.founding_file();
        if !disk.exists(&path).map_err(self.io("access", &path))? {
            return Ok(None);
        }
        let text = self.read(disk, &path)?;
        let bytes = hex::decode(text.trim());
        bytes.map(Some).map_err(|e| NodeDirError::Malformed { path, reason: e.to_string() })
    }

    /// Notes that this node is to set up the site.
    ///
    /// # Errors
    /// `Io`.
    pub fn set_founding(&self, disk: &dyn Disk, sealed_secrets: &[u8]) -> Done<()> {
        self.write(disk, &self.founding_file(), hex::encode(sealed_secrets).as_bytes())
    }

    /// Notes that the site is set up.
    ///
    /// # Errors
    /// `Io`.
    pub fn clear_founding(&self, disk: &dyn Disk) -> Done<()> {
        let path = self.founding_file();
        disk.remove_file(&path).and_then(|()| disk.sync_dir(&self.dir)).map_err(self.io("remove", &path))
    }

    /// Reads a text file, in the directory or elsewhere.
    ///
    /// # Errors
    /// `Malformed`, `Io`.
    pub fn read(&self, disk: &dyn Disk, path: &Path) -> Done<String> {
        let bytes = read_file(disk, path, FILE_BYTES_MAX).map_err(self.io("read", path))?;
        String::from_utf8(bytes).map_err(|_| NodeDirError::Malformed {
            path: path.to_owned(),
            reason: "it is not valid UTF-8".to_owned(),
        })
    }

    /// Replaces a file as a whole.
    ///
    /// # Errors
    /// `Io`.
    pub fn write(&self, disk: &dyn Disk, path: &Path, contents: &[u8]) -> Done<()> {
        replace_file(disk, path, contents).map_err(self.io("write", path))
    }

    #[allow(clippy::unused_self)] // Reads better at the call.
    fn io(&self, op: &'static str, path: &Path) -> impl FnOnce(io::Error) -> NodeDirError {
        let path = path.to_owned();
        move |source| NodeDirError::Io { op, path, source }
    }
}

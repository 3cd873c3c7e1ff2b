//! The papers of a node: its membership, certificate and keys. It gets them once, when it is made, and reads
//! them from its directory at each start.

use std::path::PathBuf;

use mucura_mesh::NodeIdentity;
use mucura_mesh::identity::SiteCa;
use mucura_runtime::Runtime;
use mucura_store::Store;

use crate::error::MemberError;
use crate::node_dir::{Membership, NodeDir, NodeDirError, SiteKeys};

#[derive(Clone)]
pub struct Papers {
    pub membership: Membership,
    pub identity: NodeIdentity,
    pub site_keys: SiteKeys,
    /// The site's authority, on the first node.
    pub authority: Option<SiteCa>,
    /// The sealed secrets of a site that this node is still to set up.
    pub founding: Option<Vec<u8>>,
}

impl Papers {
    /// Writes the papers into a node's directory and formats its drives, unless they are the site's already. The membership is written last: if
    /// this breaks off, the directory is not taken for that of a node.
    ///
    /// # Errors
    /// `Directory`: the directory is a node's already, or cannot be written. `Store`: a drive cannot be
    /// formatted.
    pub async fn settle(
        self,
        runtime: &Runtime,
        dir: &NodeDir,
        drives: &[PathBuf],
    ) -> Result<(), MemberError> {
        let Self { membership, identity, site_keys, authority, founding } = self;
        let (disk, files) = (runtime.disk.clone(), dir.clone());
        let write = move || {
            files.create(&*disk)?;
            files.set_site_keys(&*disk, &site_keys)?;
            authority.map_or(Ok(()), |ca| files.set_authority(&*disk, &ca))?;
            files.set_identity(&*disk, &identity)?;
            founding.map_or(Ok(()), |sealed| files.set_founding(&*disk, &sealed))
        };
        runtime.blocking.run(write).await??;
        for drive in drives {
            Store::prepare_drive(runtime, membership.site, drive).await?;
        }
        let (disk, files) = (runtime.disk.clone(), dir.clone());
        let finish = move || {
            files.set_membership(&*disk, &membership)?;
            files.clear_joining(&*disk)
        };
        Ok(runtime.blocking.run(finish).await??)
    }
}

/// A node's directory and the papers in it. No other process can use the directory until this is dropped.
pub struct LockedDir {
    pub(crate) dir: NodeDir,
    pub(crate) papers: Papers,
    pub(crate) lock: Box<dyn Send + Sync>,
}

impl LockedDir {
    /// Checks the format version of a node's directory, locks it for this process, reads the papers in it,
    /// and checks that the metadata log which the node once had is still there.
    ///
    /// # Errors
    /// `Directory`.
    pub async fn open(runtime: &Runtime, dir: NodeDir) -> Result<Self, MemberError> {
        let disk = runtime.disk.clone();
        let open = move || {
            dir.check_format(&*disk)?;
            let (membership, lock) = (dir.membership(&*disk)?, dir.lock(&*disk)?);
            dir.check_metadata(&*disk, membership.store)?;
            let papers = Papers {
                membership,
                identity: dir.identity(&*disk)?,
                site_keys: dir.site_keys(&*disk)?,
                authority: None,
                founding: dir.founding(&*disk)?,
            };
            Ok::<_, NodeDirError>(Self { dir, papers, lock })
        };
        Ok(runtime.blocking.run(open).await??)
    }

    pub fn dir(&self) -> &NodeDir {
        &self.dir
    }

    pub fn membership(&self) -> &Membership {
        &self.papers.membership
    }
}

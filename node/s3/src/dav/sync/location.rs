//! Finds the mount, the bucket and the key of a path in the caller's tree.

use mucura_identity::mounts::{self, Mount, SHARED, Tree};
use mucura_s3_wire::dav::sync::SyncUrl;
use mucura_s3_wire::request::check_key;
use mucura_s3_wire::{ErrorCode, S3Error};

use super::entries::folder_facts;
use crate::dav::invalid;
use crate::dav::resource::Path;
use crate::errors::Failure;
use crate::request::call::Call;

pub(super) struct Location {
    pub(super) tree: Tree,
    /// The path in the tree, without a slash at either end.
    pub(super) name: String,
    /// The path in the URL, with a slash at its end if it is a folder.
    pub(super) href: String,
    /// `None` for a path that no bucket holds.
    pub(super) stored: Option<(Mount, Path)>,
}

pub(super) async fn tree_of(call: &Call<'_>, with_shared: bool) -> Result<Tree, Failure> {
    let caller = call.signer.as_ref().ok_or(ErrorCode::AccessDenied)?.principal.clone();
    Ok(call.fresh.read_accounts(move |accounts| mounts::tree(accounts, &caller, with_shared)).await?)
}

/// The path that a URL in a header names; `None` if no bucket holds it.
pub(in crate::dav) async fn path_of_url(call: &Call<'_>, url: &str) -> Result<Option<Path>, Failure> {
    Ok(Location::of_url(call, url).await?.stored.map(|(_, path)| path))
}

pub(super) fn denied(reason: &str) -> Failure {
    S3Error::with_message(ErrorCode::AccessDenied, format!("Access Denied: {reason}.")).into()
}

impl Location {
    /// As [`Location::find`], and has the folders of the bucket counted if nobody has opened it before.
    pub(super) async fn open(call: &mut Call<'_>, root: &str, name: &str) -> Result<Self, Failure> {
        let found = Self::find(call, root, name).await?;
        let Some((mount, path)) = found.stored.as_ref().filter(|(mount, _)| !mount.is_ready) else {
            return Ok(found);
        };
        if path.stat_folder(call).await.is_ok() {
            call.store().open_folders(mount.bucket.id, call.deadline()).await?;
            call.fresh = call.incoming.fresh().await?;
        }
        Self::find(call, root, name).await
    }

    pub(super) async fn of_url(call: &Call<'_>, url: &str) -> Result<Self, Failure> {
        match SyncUrl::parse(url) {
            Ok(SyncUrl::Files { root, path }) => Self::find(call, &root, &path).await,
            _ => Err(invalid("A URL in Destination or If must name a file or folder of this endpoint.")),
        }
    }

    pub(super) async fn of_destination(call: &Call<'_>) -> Result<Self, Failure> {
        let url = call
            .facts
            .head
            .headers
            .get("destination")
            .and_then(|url| std::str::from_utf8(url.as_bytes()).ok());
        Self::of_url(call, url.ok_or_else(|| invalid("The request needs the header Destination."))?).await
    }

    async fn find(call: &Call<'_>, root: &str, name: &str) -> Result<Self, Failure> {
        let (first, rest) = name.split_once('/').unwrap_or((name, ""));
        let tree = tree_of(call, first.is_empty() || first == SHARED).await?;
        let (mount, below) = if first == SHARED {
            let (mount, below) = rest.split_once('/').unwrap_or((rest, ""));
            (tree.shared.iter().find(|it| it.name == mount), below)
        } else {
            (tree.personal.as_ref(), name)
        };
        let stored = match mount {
            Some(mount) => {
                Some((mount.clone(), path_in(call, mount, &format!("{}{below}", mount.prefix)).await?))
            }
            None => None,
        };
        let needs_slash = !name.is_empty() && stored.as_ref().is_none_or(|(_, path)| path.is_folder());
        Ok(Self {
            tree,
            name: name.to_owned(),
            href: format!("{root}{name}{}", if needs_slash { "/" } else { "" }),
            stored,
        })
    }

    /// Whether this is the root or `Shared/`, which exist for every user.
    pub(super) fn is_fixed(&self) -> bool {
        self.name.is_empty() || self.name == SHARED
    }

    pub(super) fn path(&self) -> Result<&Path, Failure> {
        self.stored.as_ref().map(|(_, path)| path).ok_or_else(|| ErrorCode::NoSuchKey.into())
    }

    /// The place of something that is to be created, replaced, moved or deleted. A mount itself never is.
    pub(super) fn changeable(&self) -> Result<(&Mount, &Path), Failure> {
        match &self.stored {
            None if self.name.split('/').next() == Some(SHARED) => {
                Err(denied("the folder Shared holds only the folders that are shared with you"))
            }
            None => Err(denied("you have no personal bucket at this site; your other folders are in Shared")),
            Some((mount, path)) if path.key == mount.prefix => {
                Err(denied("this folder itself cannot be deleted, renamed or replaced"))
            }
            Some((mount, _)) if !mount.is_writable => Err(denied("this folder is read-only at this site")),
            Some((mount, path)) => Ok((mount, path)),
        }
    }

    /// As [`Location::changeable`], if the parent folder exists. A client must not bring back a folder that somebody else
    /// has just renamed.
    pub(super) async fn creatable(&self, call: &Call<'_>) -> Result<(&Mount, &Path), Failure> {
        let (mount, path) = self.changeable()?;
        let Some((parent, _)) = path.name().rsplit_once('/') else { return Ok((mount, path)) };
        let parent = path_in(call, mount, &format!("{parent}/")).await?;
        if parent.listed.is_none() && parent.find(call).await.is_err_and(|failure| failure.is_missing()) {
            return Err(
                S3Error::with_message(ErrorCode::PathConflict, "The parent folder does not exist.").into()
            );
        }
        Ok((mount, path))
    }
}

/// The path of a key in a mount. A folder hides a file of the same name.
pub(super) async fn path_in(call: &Call<'_>, mount: &Mount, key: &str) -> Result<Path, Failure> {
    let path = Path::new(&mount.bucket_name, key);
    if key == mount.prefix {
        return Ok(Path { listed: Some(folder_facts(call, mount, key, mount.folder)), ..path });
    }
    check_key(key)?;
    let prefix = path.prefix();
    let folder = match path.stat_folder(call).await {
        Ok(bucket) => bucket.folder(&call.fresh, &prefix).await?,
        Err(failure) if failure.is_denial() || !mount.is_ready => None,
        Err(failure) => return Err(failure),
    };
    Ok(match folder {
        Some(_) => Path { listed: Some(folder_facts(call, mount, &prefix, folder)), key: prefix, ..path },
        None => path,
    })
}

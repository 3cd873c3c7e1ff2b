//! Finds the mount, the bucket and the key of a path in the caller's tree.

use mucura_files::{Path, invalid};
use mucura_identity::computers::{self, Tree};
use mucura_identity::mounts::{Mount, SHARED};
use mucura_s3::front_end::{Call, Failure};
use mucura_s3_wire::dav::names::{Unescaped, unescape};
use mucura_s3_wire::dav::sync::{ClientKind, SyncUrl, agent_has};
use mucura_s3_wire::request::check_key;
use mucura_s3_wire::{ErrorCode, S3Error};

use super::activity;
use super::entries::folder_facts;

/// The message for every request to a mount that its user has lost access to.
pub(super) const CLOSED: &str = "You no longer have access to this folder. If your membership has lapsed, sign in at the console \
    again. Your copy stays on this computer until you remove it on its page Computers.";
/// One command saves 200 mounts.
const SAVES_MAX: usize = 8;

pub(super) struct Location {
    pub(super) tree: Tree,
    /// The path of the tree's root in the URL.
    pub(super) root: String,
    /// The path in the tree, without a slash at either end.
    pub(super) name: String,
    /// The path in the URL, with a slash at its end if it is a folder.
    pub(super) href: String,
    /// `None` for a path that no bucket holds.
    pub(super) stored: Option<(Mount, Path)>,
}

pub(super) async fn tree_of(call: &Call<'_>, with_shared: bool) -> Result<Tree, Failure> {
    let caller = call.signer.as_ref().ok_or(ErrorCode::AccessDenied)?.principal.clone();
    let client = ClientKind::of(call.facts.head.headers);
    Ok(call
        .fresh
        .read_accounts(move |accounts| computers::tree(accounts, &caller, client, with_shared))
        .await?)
}

/// Whether a name in the root could be taken for `Shared`. A Linux computer that may have such a name keeps it.
pub(super) fn clashes_with_shared(call: &Call<'_>, tree: &Tree, name: &str) -> bool {
    let headers = call.facts.head.headers;
    let may_ignore_case = || {
        let is_older = tree.computer.as_ref().is_none_or(|computer| computer.is_older_than_entries);
        ClientKind::of(headers).keeps_copies() && !(is_older && agent_has(headers, "(Linux)"))
    };
    name == SHARED || (name.eq_ignore_ascii_case(SHARED) && may_ignore_case())
}

/// Finds the key of a path below a mount, some of whose names may be escaped.
async fn resolve(call: &Call<'_>, mount: &Mount, below: &str) -> Result<Path, Failure> {
    let (mut key, mut names) = (mount.prefix.clone(), below.split('/').peekable());
    while let Some(shown) = names.next() {
        let is_last = names.peek().is_none();
        match unescape(shown) {
            Some(Unescaped { name, is_folder: false }) if is_last => {
                key += &name;
                check_key(&key)?;
                return Ok(Path::new(&mount.bucket_name, &key));
            }
            Some(Unescaped { is_folder: false, .. }) => return Err(ErrorCode::NoSuchKey.into()),
            Some(Unescaped { name, .. }) => key += &(name + "/"),
            None => key += &format!("{shown}{}", if is_last { "" } else { "/" }),
        }
    }
    path_in(call, mount, &key).await
}

/// The path that a URL in a header names; `None` if no bucket holds it.
pub(crate) async fn path_of_url(call: &Call<'_>, url: &str) -> Result<Option<Path>, Failure> {
    Ok(Location::of_url(call, url).await?.stored.map(|(_, path)| path))
}

pub(super) fn denied(reason: &str) -> Failure {
    S3Error::with_message(ErrorCode::AccessDenied, format!("Access Denied: {reason}.")).into()
}

pub(super) fn not_a_mount() -> Failure {
    denied("the folder Shared holds only the folders that are shared with you")
}

impl Location {
    /// As [`Location::counted`]. Before a listing, it saves what the computer has not been shown yet.
    pub(super) async fn open(call: &mut Call<'_>, root: &str, name: &str) -> Result<Self, Failure> {
        let (head, client) = (call.facts.head, ClientKind::of(call.facts.head.headers));
        for _ in 0..SAVES_MAX {
            let found = Box::pin(Self::counted(call, root, name)).await?;
            if found.tree.is_saved() || head.method != "PROPFIND" || activity::is_poll(&head) {
                return Ok(found);
            }
            activity::change(call, move |plan, caller| computers::save(plan, caller, client)).await?;
            call.fresh = call.incoming.fresh().await?;
        }
        Err(S3Error::with_message(ErrorCode::ServiceUnavailable, "Your shares are changing. Try again.")
            .into())
    }

    /// As [`Location::find`], and has the folders of the bucket counted if nobody has opened it before.
    async fn counted(call: &mut Call<'_>, root: &str, name: &str) -> Result<Self, Failure> {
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
        let (mount_name, below) = match first == SHARED {
            true => rest.split_once('/').unwrap_or((rest, "")),
            false => ("", name),
        };
        let is_personal = first != SHARED;
        if tree.closed.iter().any(|closed| closed.name == mount_name && closed.name.is_empty() == is_personal)
        {
            return Err(S3Error::with_message(ErrorCode::AccessDenied, CLOSED).into());
        }
        let mount = match is_personal {
            // A client follows the rename to the escaped name only if the plain one is gone.
            true if call.facts.head.method == "PROPFIND" && clashes_with_shared(call, &tree, first) => None,
            true => tree.personal.as_ref(),
            false => tree.shared.iter().find(|mount| mount.name == mount_name),
        };
        let stored = match mount {
            Some(mount) => Some((mount.clone(), resolve(call, mount, below).await?)),
            None => None,
        };
        let needs_slash = !name.is_empty() && stored.as_ref().is_none_or(|(_, path)| path.is_folder());
        Ok(Self {
            tree,
            root: root.to_owned(),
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

    /// Makes this the place of a new file if it is a folder without keys, and returns that folder.
    pub(super) fn replace_emptied_folder(&mut self) -> Option<Path> {
        let (mount, path) = self.stored.as_mut()?;
        let name = path.key.strip_suffix('/').filter(|name| !name.is_empty() && !name.ends_with('/'))?;
        let file = Path::new(&path.bucket, name);
        (path.listed.as_ref()?.is_emptied && path.key != mount.prefix).then(|| std::mem::replace(path, file))
    }

    /// The place of something that is to be created, replaced, moved or deleted. A mount itself never is.
    pub(super) fn changeable(&self) -> Result<(&Mount, &Path), Failure> {
        match &self.stored {
            None if self.name.split('/').next() == Some(SHARED) => Err(not_a_mount()),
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
        if path.key == "/" || path.key.ends_with("//") {
            return Err(invalid("A folder cannot be given an empty name."));
        }
        // The iOS app uploads photos without creating their folders.
        let makes_parents = ["x-nc-webdav-auto-mkcol", "x-nc-webdav-automkcol"]
            .iter()
            .any(|name| call.facts.head.headers.get(*name).is_some_and(|flag| flag == "1"));
        let Some((parent, _)) = path.name().rsplit_once('/').filter(|_| !makes_parents) else {
            return Ok((mount, path));
        };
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
        Ok(bucket) => bucket.folder(&call.fresh, &prefix, mount.copy.clone()).await?,
        Err(failure) if failure.is_denial() || !mount.is_ready => None,
        Err(failure) => return Err(failure),
    };
    Ok(match folder {
        Some(_) => Path { listed: Some(folder_facts(call, mount, &prefix, folder)), key: prefix, ..path },
        None => path,
    })
}

//! Describes the files and folders of the tree: their ids, ETags and permissions.

use md5::{Digest as _, Md5};
use mucura_access::Reason;
use mucura_access::policy::Action;
use mucura_identity::mounts::{Mount, Tree};
use mucura_metadata::folders::Folder;
use mucura_s3_wire::S3Error;
use mucura_s3_wire::dav::sync::{checksum_text, is_sync_client};
use mucura_s3_wire::dav::{DAV, Entry, NEXTCLOUD, OWNCLOUD, Propfind};
use mucura_store::ObjectInfo;

use crate::bucket::Bucket;
use crate::dav::locks::Locks;
use crate::dav::propfind;
use crate::dav::resource::Path;
use crate::errors::Failure;
use crate::folders::{FolderFacts, file_id, grant_tree};
use crate::request::call::Call;

/// What sync clients take for "no limit" in `quota-available-bytes`.
const UNLIMITED: &str = "-3";

/// Shares may overlap, so one file can be in the tree twice, and needs an id for each place.
pub(super) fn mounted_file_id(mount: &Mount, file: &ObjectInfo) -> String {
    file_id(file.order, &file.record) + &mount.id
}

/// `folder` is `None` for a mount that has no record.
pub(super) fn folder_facts(
    call: &Call<'_>,
    mount: &Mount,
    prefix: &str,
    folder: Option<Folder>,
) -> FolderFacts {
    let facts = match folder {
        Some(folder) => FolderFacts::new(call.fresh.site(), prefix.as_bytes(), folder),
        None => FolderFacts { modified_ms: mount.bucket.created.0, ..FolderFacts::default() },
    };
    FolderFacts {
        id: if prefix == mount.prefix { mount.id.clone() } else { format!("{}{}", facts.id, mount.id) },
        etag: hex::encode(Md5::new_with_prefix(mount.epoch).chain_update(&facts.etag).finalize()),
        ..facts
    }
}

/// The root or `Shared/`, as far as it follows from the mounts below it.
pub(super) fn above_mounts(call: &Call<'_>, tree: &Tree, href: String, is_root: bool) -> Entry {
    // Clients refuse the date 0.
    let (mut etag, mut modified_ms) = (Md5::new_with_prefix(&tree.fingerprint), 86_400_000);
    for mount in tree.personal.iter().chain(&tree.shared) {
        modified_ms = mount.bucket.created.0.max(modified_ms);
        if is_root || !mount.name.is_empty() {
            let facts = folder_facts(call, mount, &mount.prefix, mount.folder);
            etag.update(format!("{}/{}", mount.name, facts.etag));
            modified_ms = facts.modified_ms.max(modified_ms);
        }
    }
    Entry {
        path: href,
        modified_ms,
        id: Some(if is_root { "root" } else { "shared" }.to_owned()),
        etag: Some(hex::encode(etag.finalize())),
        others: vec![(OWNCLOUD, "permissions", "G".to_owned())],
        is_brief: is_sync_client(call.facts.head.headers),
        ..Entry::default()
    }
}

/// What the entries at and below one path have in common.
pub(super) struct Describer {
    pub(super) mount: Mount,
    bucket: Bucket,
    locks: Locks,
    space: Option<(u64, Option<u64>)>,
    /// Whether the caller may list the whole tree, and so may know its sums.
    shows_sums: bool,
}

impl Describer {
    /// Reads only what the request needs.
    pub(super) async fn new(
        call: &Call<'_>,
        mount: &Mount,
        path: &Path,
        request: &Propfind,
    ) -> Result<Self, Failure> {
        let asks_for = |names: [&str; 2]| path.is_folder() && names.iter().any(|name| request.asks_for(name));
        Ok(Self {
            mount: mount.clone(),
            bucket: Bucket::find(call, &path.bucket, None).await?,
            locks: propfind::locks(call, path, request).await?,
            space: match asks_for(["quota-used-bytes", "quota-available-bytes"]) {
                true => propfind::space(call, &path.bucket).await?,
                false => None,
            },
            shows_sums: mount.is_ready
                && asks_for(["size", "file-count"])
                && grant_tree(call, &path.bucket, &path.key).await?.is_some(),
        })
    }

    pub(super) fn file(
        &self,
        call: &Call<'_>,
        href: String,
        key: &str,
        file: &ObjectInfo,
    ) -> Result<Entry, S3Error> {
        let mut entry =
            self.complete(call, propfind::file(href, file.order, &file.record), key, Some(file))?;
        entry.id = Some(mounted_file_id(&self.mount, file));
        let checksum = checksum_text(file.record.summary.adler32, file.record.summary.size);
        entry
            .others
            .extend(checksum.map(|text| (OWNCLOUD, "checksums", format!("<checksum>{text}</checksum>"))));
        Ok(entry)
    }

    pub(super) fn folder(
        &self,
        call: &Call<'_>,
        href: String,
        key: &str,
        facts: FolderFacts,
    ) -> Result<Entry, S3Error> {
        let facts = if self.shows_sums { facts } else { FolderFacts { bytes: None, files: None, ..facts } };
        let mut entry = Entry {
            space: self.space,
            ..self.complete(call, propfind::folder(href, 0, Some(facts)), key, None)?
        };
        // The client would remember a full quota until the folder changes, and not upload after space was freed elsewhere.
        if is_sync_client(call.facts.head.headers) {
            entry.others.push((DAV, "quota-available-bytes", UNLIMITED.to_owned()));
        }
        Ok(entry)
    }

    fn complete(
        &self,
        call: &Call<'_>,
        entry: Entry,
        key: &str,
        file: Option<&ObjectInfo>,
    ) -> Result<Entry, S3Error> {
        let (is_mounted, is_top) = (!self.mount.name.is_empty(), key == self.mount.prefix);
        let may = |action, file| {
            call.decide_on_key(&self.bucket, action, key, None, file)
                .map(|it| it.allowed || it.reason == Reason::ShareWaits)
        };
        let may_read = file.is_none() || may(Action::GetObject, file)?;
        let may_write = self.mount.is_writable && may(Action::PutObject, None)?;
        let may_delete = self.mount.is_writable && !is_top && may(Action::DeleteObject, None)?;
        let letters = [
            (is_mounted, "M"),
            (may_read, "G"),
            (may_delete, "D"),
            (may_read && may_write && may_delete, "NV"),
            (may_write, if file.is_some() { "W" } else { "CK" }),
        ];
        let others = vec![
            (
                OWNCLOUD,
                "permissions",
                letters.iter().filter(|(has, _)| *has).map(|(_, letters)| *letters).collect(),
            ),
            (NEXTCLOUD, "is-mount-root", (is_mounted && is_top).to_string()),
        ];
        let (locks, is_brief) =
            (self.locks.describe(key, &entry.path), is_sync_client(call.facts.head.headers));
        Ok(Entry { locks, others, is_brief, ..entry })
    }
}

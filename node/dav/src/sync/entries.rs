//! Describes the files and folders of the tree: their ids, ETags and permissions.

use md5::{Digest as _, Md5};
use mucura_access::Reason;
use mucura_access::policy::Action;
use mucura_files::locks::Locks;
use mucura_files::{FolderFacts, Path, file_id, grant_tree};
use mucura_identity::computers::{ClosedMount, Tree};
use mucura_identity::mounts::Mount;
use mucura_metadata::folders::Folder;
use mucura_metadata::{MTIME_METADATA, VersionRecord};
use mucura_s3::front_end::{Bucket, Call, Failure};
use mucura_s3_wire::S3Error;
use mucura_s3_wire::dav::sync::is_sync_client;
use mucura_s3_wire::dav::{DAV, Dialect, Entry, NEXTCLOUD, OWNCLOUD, Propfind};
use mucura_s3_wire::time::http_date_of_seconds;
use mucura_store::ObjectInfo;

use super::protocol::{checksums_of, mtime_ms};
use crate::locks::discovery;
use crate::propfind;

/// What sync clients take for "no limit" in `quota-available-bytes`.
const UNLIMITED: &str = "-3";
/// Clients refuse the date 0.
const EARLIEST_MS: u64 = 86_400_000;

/// Adds what all entries of the tree have. The phone apps need an id that is a positive 64-bit number.
fn finish(call: &Call<'_>, mut entry: Entry) -> Entry {
    let hash = Md5::digest(entry.id.as_deref().unwrap_or_default());
    let number = hash.first_chunk().map_or(0, |bytes| u64::from_be_bytes(*bytes) >> 1).max(1);
    entry
        .others
        .extend([(OWNCLOUD, "fileid", number.to_string()), (NEXTCLOUD, "has-preview", "false".to_owned())]);
    Entry { dialect: Dialect::Nextcloud, is_brief: is_sync_client(call.facts.head.headers), ..entry }
}

/// A client gets 403 below this entry, and then leaves its local copy alone.
pub(super) fn closed_mount(call: &Call<'_>, mount: &ClosedMount, href: String) -> Entry {
    let others =
        vec![(OWNCLOUD, "permissions", "MGCK".to_owned()), (NEXTCLOUD, "is-mount-root", "true".to_owned())];
    let (id, etag) = (Some(mount.id.clone()), Some(format!("closed{}", mount.id)));
    finish(
        call,
        Entry { path: href, modified_ms: EARLIEST_MS, id, etag, bytes: Some(0), others, ..Entry::default() },
    )
}

/// Takes the permission to read away from an entry.
pub(super) fn unreadable(mut entry: Entry) -> Entry {
    for (_, _, letters) in entry.others.iter_mut().filter(|(_, name, _)| *name == "permissions") {
        letters.retain(|letter| letter != 'G');
    }
    entry
}

/// The size of those mounts in `Shared/` whose sums the caller may know.
pub(super) async fn shared_bytes(call: &Call<'_>, tree: &Tree) -> Result<u64, Failure> {
    let mut sum = 0_u64;
    for mount in &tree.shared {
        let bytes = folder_facts(call, mount, &mount.prefix, mount.folder).bytes.unwrap_or(0);
        if mount.is_ready && bytes > 0 && grant_tree(call, &mount.bucket_name, &mount.prefix).await?.is_some()
        {
            sum = sum.saturating_add(bytes);
        }
    }
    Ok(sum)
}

/// The stated date of a file if it is not after 1970. Only network drives accept such a date.
fn early_date(version: &VersionRecord) -> Option<String> {
    let (_, text) = version.attributes.user.iter().find(|(name, _)| name == MTIME_METADATA)?;
    http_date_of_seconds(text.split('.').next()?.parse().ok().filter(|seconds| *seconds <= 0)?)
}

/// Shares may overlap, so one file can be in the tree twice, and needs an id for each place. So does a restored version
/// of a file that was renamed: a client that saw one id twice would move its copy to one place, and leave the other empty.
pub(super) fn mounted_file_id(mount: &Mount, file: &ObjectInfo) -> String {
    file_id(file.order, &file.record) + &mount.id + file.record.last_restore().unwrap_or_default()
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
    let (mut etag, mut modified_ms) = (Md5::new_with_prefix(&tree.fingerprint), EARLIEST_MS);
    for mount in tree.personal.iter().chain(&tree.shared) {
        modified_ms = mount.bucket.created.0.max(modified_ms);
        if is_root || !mount.name.is_empty() {
            // Every poll comes here, so this hashes what the mount's ETag depends on without computing that.
            let record = mount.folder.map(|folder| folder.record);
            let numbers = record.map_or([0; 3], |it| [it.id.change, it.id.index.into(), it.stamp]);
            for part in
                [mount.name.as_bytes(), b"/", &mount.epoch, numbers.map(u64::to_be_bytes).as_flattened()]
            {
                etag.update(part);
            }
            modified_ms = record.map_or(0, |it| it.changed.0).max(modified_ms);
        }
    }
    tree.closed.iter().for_each(|mount| etag.update(format!("{}/closed", mount.name)));
    // The client would make a read-only Shared read-only on the computer. Removing an entry would then empty it instead.
    let permissions = if !is_root && is_sync_client(call.facts.head.headers) { "GCK" } else { "G" };
    let entry = Entry {
        path: href,
        modified_ms,
        id: Some(if is_root { "root" } else { "shared" }.to_owned()),
        etag: Some(hex::encode(etag.finalize())),
        others: vec![(OWNCLOUD, "permissions", permissions.to_owned())],
        ..Entry::default()
    };
    finish(call, entry)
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
        let content_type = file.record.attributes.headers.iter().find(|(name, _)| name == "content-type");
        let entry = Entry {
            id: Some(mounted_file_id(&self.mount, file)),
            modified_ms: mtime_ms(&file.record),
            content_type: Some(content_type.map_or("application/octet-stream", |(_, it)| it).to_owned()),
            ..propfind::file(href, file.order, &file.record)
        };
        let mut entry = self.complete(call, entry, key, Some(file))?;
        let checksums = checksums_of(&file.record).map(|text| format!("<oc:checksum>{text}</oc:checksum>"));
        entry.others.extend(checksums.map(|xml| (OWNCLOUD, "checksums", xml)));
        if self.mount.copy.is_none() {
            entry.others.extend(early_date(&file.record).map(|date| (DAV, "getlastmodified", date)));
        }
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
        let may_delete =
            self.mount.is_writable && !self.mount.is_restoring && !is_top && may(Action::DeleteObject, None)?;
        let letters = [
            (is_mounted, "M"),
            (may_read, "G"),
            (may_delete, "D"),
            (may_read && may_write && may_delete, "NV"),
            (may_write && file.is_some(), "W"),
            // The client deletes what is moved into a folder without these, also unsent work. After a 403 it keeps that.
            (file.is_none() && (may_write || is_sync_client(call.facts.head.headers)), "CK"),
        ];
        let others = vec![
            (
                OWNCLOUD,
                "permissions",
                letters.iter().filter(|(has, _)| *has).map(|(_, letters)| *letters).collect(),
            ),
            (NEXTCLOUD, "is-mount-root", (is_mounted && is_top).to_string()),
        ];
        Ok(finish(call, Entry { locks: discovery(&self.locks, key, &entry.path), others, ..entry }))
    }
}

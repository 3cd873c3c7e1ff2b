//! The method PROPFIND on the tree.

use std::collections::BTreeSet;
use std::net::IpAddr;

use bytes::Bytes;
use futures_util::stream;
use mucura_files::{Path, Resource};
use mucura_identity::mounts::SHARED;
use mucura_metadata::ListQuery;
use mucura_metadata::folders::Folder;
use mucura_s3::S3;
use mucura_s3::front_end::{
    Answer, Bucket, Call, Failure, Granted, Incoming, Payload, PlainHead, Sender, Signer, Step,
    has_customer_key, text,
};
use mucura_s3_wire::dav::names::{escape, needs_escape};
use mucura_s3_wire::dav::sync::is_sync_client;
use mucura_s3_wire::dav::{Depth, Dialect, Entry, OWNCLOUD, Propfind};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::ObjectInfo;
use mucura_types::Timestamp;

use super::activity::{self, Activity};
use super::entries::{Describer, above_mounts, closed_mount, folder_facts, shared_bytes, unreadable};
use super::location::{Location, clashes_with_shared, denied};
use super::protocol::not_ready;
use super::rename_checks;
use crate::endpoint::read_body;
use crate::propfind::{PAGE_ENTRIES, streamed, whole};

/// The subfolders are read at one instant, so that a rename between two pages cannot hide one.
const SUBFOLDERS_MAX: usize = 100_000;
/// A node may not have seen that a run has ended, so it takes one for running only this long.
const DISCOVERY_MS: u64 = 120_000;

pub(super) async fn find(
    s3: &S3,
    call: &mut Call<'_>,
    mut location: Location,
    payload: &mut Payload,
    activity: &mut Activity,
) -> Result<Answer, Failure> {
    let (depth, request) = (Depth::of(&call.facts.head)?, Propfind::parse(&read_body(call, payload).await?)?);
    // The client asks for the fingerprint only at the top of its folder.
    if depth == Depth::Children
        && request.names("data-fingerprint")
        && is_sync_client(call.facts.head.headers)
    {
        activity.begins_run = true;
        Box::pin(rename_checks::begin_run(call, &mut location)).await?;
        activity::begin_run(call, &location.tree).await;
    }
    let (call, Location { tree, name, href, .. }) = (&*call, &location);
    let Some((mount, path)) = &location.stored else {
        location.is_fixed().then_some(()).ok_or(ErrorCode::NoSuchKey)?;
        let itself = above_mounts(call, tree, href.clone(), name.is_empty());
        return Ok(whole(&first_entries(call, &location, itself, depth, &request).await?, &request));
    };
    if !mount.is_ready {
        return Ok(not_ready());
    }
    if depth == Depth::Children && path.listed.is_none() {
        Box::pin(rename_checks::refuse_if_offered(call, tree, mount, path)).await?;
    }
    let resource = path.find(call).await?;
    // The poll of a sync client needs no permissions, locks or sizes.
    if name.is_empty() && depth == Depth::Itself && request.names_only("getetag") {
        return Ok(whole(&[above_mounts(call, tree, href.clone(), true)], &request));
    }
    let describer = Describer::new(call, mount, path, &request).await?;
    let mut itself = match (resource, path.listed.clone()) {
        (Resource::File(file), _) => {
            return Ok(whole(&[describer.file(call, href.clone(), &path.key, &file)?], &request));
        }
        (Resource::Folder(_), facts) => {
            describer.folder(call, href.clone(), &path.key, facts.ok_or(ErrorCode::NoSuchKey)?)?
        }
    };
    if name.is_empty() {
        itself.etag = above_mounts(call, tree, String::new(), true).etag;
    }
    let first = first_entries(call, &location, itself, depth, &request).await?;
    if depth == Depth::Itself {
        return Ok(whole(&first, &request));
    }
    let folders = grant(call, path)
        .await?
        .subfolders(&call.fresh, &path.key, mount.copy.clone(), SUBFOLDERS_MAX)
        .await?;
    // A sync client that saw a folder under both names would later take the old one for deleted, with its unsent work.
    if folders.is_renaming && is_sync_client(call.facts.head.headers) {
        return Ok(not_ready());
    }
    let too_many =
        || denied(&format!("a folder with more than {SUBFOLDERS_MAX} subfolders cannot be listed here"));
    let folders = folders.all.ok_or_else(too_many)?;
    let run = activity::current_run(call, tree);
    if let Some(folder) = path.listed.as_ref().filter(|_| run.is_some() && !activity.begins_run) {
        activity::note_listing(call, path, Timestamp(folder.modified_ms));
    }
    // The run may have listed the new parent before the move, and would then find the folder in neither.
    let run = run.filter(|run| call.shared.accounts.now().since_ms(run.begun) < DISCOVERY_MS);
    if run.is_some_and(|run| folders.last_moved_out > Some(run.begun)) {
        return Err(S3Error::with_message(
            ErrorCode::ServiceUnavailable,
            "A folder has just been moved. Try again.",
        )
        .into());
    }
    let offered = Box::pin(rename_checks::offer(call, tree, folders.renamed)).await?;
    let (old_names, mut folders) = (offered.iter().map(|(path, _)| path.clone()).collect(), folders.visible);
    folders.extend(offered);
    folders.sort_by(|(one, _), (other, _)| one.cmp(other));
    let listing = Listing {
        caller: Caller::of(s3, call),
        describer,
        path: path.clone(),
        href: href.clone(),
        is_root: name.is_empty(),
        request: request.clone(),
        escapes_any_case: clashes_with_shared(call, tree, &SHARED.to_lowercase()),
        folders,
        old_names,
    };
    let pages = stream::try_unfold((listing, Some(Position::Folder(0))), |(listing, position)| async move {
        let Some(position) = position else { return Ok::<_, S3Error>(None) };
        let (xml, next) = listing.page(position).await.map_err(Failure::into_s3)?;
        Ok(Some((xml, (listing, next))))
    });
    Ok(streamed(&first, &request, pages))
}

/// The folder itself, and those of its entries that no bucket holds.
async fn first_entries(
    call: &Call<'_>,
    Location { tree, name, href, .. }: &Location,
    mut itself: Entry,
    depth: Depth,
    request: &Propfind,
) -> Result<Vec<Entry>, Failure> {
    let fingerprint = match is_sync_client(call.facts.head.headers) {
        true => tree.fingerprint_at(call.shared.accounts.now()),
        false => tree.fingerprint.clone(),
    };
    itself.others.push((OWNCLOUD, "data-fingerprint", fingerprint));
    let is_above_mounts = name.is_empty() || name == SHARED;
    let bytes =
        if is_above_mounts && request.names("size") { Some(shared_bytes(call, tree).await?) } else { None };
    itself.bytes = bytes.map(|shared| shared.saturating_add(itself.bytes.unwrap_or(0))).or(itself.bytes);
    let mut entries = vec![itself];
    match (depth, name.as_str()) {
        (Depth::Children, "") => {
            entries.push(Entry { bytes, ..above_mounts(call, tree, format!("{href}{SHARED}/"), false) });
        }
        (Depth::Children, SHARED) => {
            let closed = tree.closed.iter().filter(|mount| !mount.name.is_empty());
            entries.extend(closed.map(|mount| closed_mount(call, mount, format!("{href}{}/", mount.name))));
            for mount in &tree.shared {
                let describer =
                    Describer::new(call, mount, &Path::new(&mount.bucket_name, &mount.prefix), request)
                        .await?;
                let facts = folder_facts(call, mount, &mount.prefix, mount.folder);
                entries.push(describer.folder(
                    call,
                    format!("{href}{}/", mount.name),
                    &mount.prefix,
                    facts,
                )?);
            }
        }
        _ => {}
    }
    Ok(entries)
}

async fn grant(call: &Call<'_>, path: &Path) -> Result<Granted<Bucket>, Failure> {
    let bucket = Step::listing(call, &path.bucket, &path.key, false)?.authorise().await?.2.bucket()?;
    if bucket.only_folders.is_some() { Err(ErrorCode::AccessDenied.into()) } else { Ok(bucket) }
}

/// What access decisions know of a request, kept for the pages of its response.
struct Caller {
    s3: S3,
    signer: Option<Signer>,
    head: PlainHead,
    sender: Sender,
    source_ip: Option<IpAddr>,
    secure: bool,
}

impl Caller {
    fn of(s3: &S3, call: &Call<'_>) -> Self {
        let Incoming { head, source_ip, secure, .. } = call.incoming;
        let (s3, signer) = (s3.clone(), call.signer.clone());
        Self { s3, signer, head: PlainHead::of(&head), sender: Sender::default(), source_ip, secure }
    }

    async fn call(&self) -> Result<Call<'_>, Failure> {
        let incoming = Incoming::new(self.s3.shared(), "", self.head.borrow(), None, &self.sender);
        let incoming = Incoming { source_ip: self.source_ip, secure: self.secure, ..incoming };
        Ok(Call::new(incoming, incoming.fresh().await?, self.signer.clone(), incoming.head))
    }
}

/// Where the next page of a listing begins.
enum Position {
    Folder(usize),
    FileAfter(Bytes),
}

struct Listing {
    caller: Caller,
    describer: Describer,
    path: Path,
    href: String,
    is_root: bool,
    /// Whether all spellings of `Shared` are escaped in the root.
    escapes_any_case: bool,
    request: Propfind,
    folders: Vec<(Bytes, Folder)>,
    /// Those of `folders` that are listed only to check their renames.
    old_names: BTreeSet<Bytes>,
}

impl Listing {
    async fn page(&self, position: Position) -> Result<(String, Option<Position>), Failure> {
        let (call, mut xml) = (self.caller.call().await?, String::new());
        let after = match position {
            Position::FileAfter(after) => after,
            Position::Folder(first) => {
                xml = self.folder_entries(&call, first)?;
                if first + PAGE_ENTRIES < self.folders.len() {
                    return Ok((xml, Some(Position::Folder(first + PAGE_ENTRIES))));
                }
                Bytes::new()
            }
        };
        let query = ListQuery {
            prefix: self.path.key.clone().into(),
            delimiter: "/".into(),
            after,
            max: PAGE_ENTRIES,
        };
        let page = grant(&call, &self.path).await?.files(&call.fresh, query).await?;
        for listed in page.objects {
            let (key, file) = (text(&listed.key), ObjectInfo { order: listed.order, record: listed.summary });
            let as_folder = format!("{key}/");
            let has_namesake =
                self.folders.binary_search_by_key(&as_folder.as_bytes(), |(path, _)| path).is_ok();
            if let Some(href) = self.href_of(&key, has_namesake).filter(|_| !has_customer_key(&file.record)) {
                xml += &self.describer.file(&call, href, &key, &file)?.to_xml(&self.request);
            }
        }
        if page.truncated {
            return Ok((xml, Some(Position::FileAfter(page.last))));
        }
        self.check_still_there(&call).await?;
        Ok((xml + Dialect::Nextcloud.end(), None))
    }

    fn folder_entries(&self, call: &Call<'_>, first: usize) -> Result<String, Failure> {
        let mut xml = String::new();
        for (key, folder) in self.folders.iter().skip(first).take(PAGE_ENTRIES) {
            let (is_old_name, key) = (self.old_names.contains(key), text(key));
            if let Some(href) = self.href_of(&key, false) {
                let facts = folder_facts(call, &self.describer.mount, &key, Some(*folder));
                let entry = self.describer.folder(call, href, &key, facts)?;
                xml += &if is_old_name { unreadable(entry) } else { entry }.to_xml(&self.request);
            }
        }
        Ok(xml)
    }

    /// A folder that was renamed while it was read must not seem to have lost its entries.
    async fn check_still_there(&self, call: &Call<'_>) -> Result<(), Failure> {
        let (mount, key) = (&self.describer.mount, &self.path.key);
        let is_renaming =
            is_sync_client(call.facts.head.headers) && call.fresh.is_renaming(mount.bucket.id, key).await?;
        let found = grant(call, &self.path).await?.folder(&call.fresh, key, mount.copy.clone()).await?;
        let id = folder_facts(call, mount, key, found).id;
        // A mount keeps its id in any case.
        match !is_renaming
            && (found.is_some() || mount.folder.is_none())
            && self.path.listed.as_ref().is_some_and(|listed| listed.id == id)
        {
            true => Ok(()),
            false => {
                Err(S3Error::with_message(ErrorCode::OperationAborted, "The folder was renamed or deleted.")
                    .into())
            }
        }
    }

    /// Returns `None` for the folder's own marker, and for the real folder `Shared`, which is a mount.
    fn href_of(&self, key: &str, has_namesake: bool) -> Option<String> {
        let entry = key.strip_prefix(&self.path.key).filter(|entry| !entry.is_empty())?;
        let (name, end) = entry.strip_suffix('/').map_or((entry, ""), |name| (name, "/"));
        let is_shared =
            self.is_root && (name == SHARED || (self.escapes_any_case && name.eq_ignore_ascii_case(SHARED)));
        match has_namesake || is_shared || needs_escape(name) {
            _ if is_shared && name == SHARED && end == "/" => None,
            true => Some(format!("{}{}{end}", self.href, escape(name, end == "/"))),
            false => Some(format!("{}{entry}", self.href)),
        }
    }
}

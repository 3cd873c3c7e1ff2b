//! The method PROPFIND. The entries of a folder are sent page by page, so that it can have any number of them.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use http::{StatusCode, header};
use mucura_files::locks::Locks;
use mucura_files::{FolderFacts, Path, Resource, file_id, folder_facts, grant_tree};
use mucura_metadata::{ListQuery, VersionRecord};
use mucura_s3::front_end::{
    Answer, Bucket, Call, Content, Failure, Granted, Incomplete, Payload, Piece, Step, Target, buckets, text,
};
use mucura_s3_wire::dav::{Depth, Dialect, Entry, Propfind};
use mucura_s3_wire::request::{OperationName, bucket_of_host};
use mucura_store::{Store, StoreError};
use mucura_types::Order;
use tokio::time::Instant;

use crate::endpoint::{XML, read_body};
use crate::locks::discovery;

pub(crate) const PAGE_ENTRIES: usize = 250;

/// Lists the caller's buckets as the folders of the root.
pub(crate) async fn buckets(call: &Call<'_>, body: &[u8]) -> Result<Answer, Failure> {
    let caller = call.authorise(OperationName::ListBuckets, Target::key("", "")).await?.caller()?;
    let space = Some(call.fresh.space_of_owner(caller.user).await?);
    let mut entries =
        vec![Entry { space, ..folder("/".to_owned(), call.shared.runtime.clock.now_ms(), None) }];
    if Depth::of(&call.facts.head)? == Depth::Children {
        let all = buckets::visible(call, &caller).await?.into_iter();
        entries.extend(all.map(|(name, record)| folder(format!("/{name}/"), record.created.0, None)));
    }
    Ok(whole(&entries, &Propfind::parse(body)?))
}

pub(crate) async fn find(call: &Call<'_>, path: &Path, payload: &mut Payload) -> Result<Answer, Failure> {
    let (head, config) = (&call.facts.head, &call.shared.config);
    let (resource, depth) = (path.find(call).await?, Depth::of(head)?);
    let request = Propfind::parse(&read_body(call, payload).await?)?;
    let (base, locks) = (bucket_href(call, &path.bucket), locks(call, path, &request).await?);
    let (prefix, modified_ms) = match resource {
        Resource::File(info) => {
            let entry = file(format!("{base}{}", path.key), info.order, &info.record);
            return Ok(whole(
                &[Entry { locks: discovery(&locks, &path.key, &entry.path), ..entry }],
                &request,
            ));
        }
        Resource::Folder(found) => (path.prefix(), found.modified_ms),
    };
    let tree = grant_tree(call, &path.bucket, &prefix).await?;
    let facts = match &tree {
        Some(tree) => folder_facts(tree, &call.fresh, vec![prefix.clone().into()]).await?.pop().flatten(),
        None => None,
    };
    let tree = tree.filter(|_| facts.is_some());
    let itself = Entry {
        space: space(call, &path.bucket).await?,
        locks: discovery(&locks, &prefix, &format!("{base}{prefix}")),
        ..folder(format!("{base}{prefix}"), modified_ms, facts)
    };
    if depth == Depth::Itself {
        return Ok(whole(&[itself], &request));
    }
    let bucket = Step::listing(call, &path.bucket, &prefix, false)?.authorise().await?.2.bucket()?;
    let (store, timeout) = (call.store().clone(), config.metadata_timeout);
    let listing = Listing {
        store,
        timeout,
        bucket,
        tree,
        base,
        prefix,
        modified_ms,
        request: request.clone(),
        locks,
        after: Some(Bytes::new()),
    };
    let pages = stream::try_unfold(listing, Listing::next_page)
        .inspect_err(|error| tracing::warn!(%error, "the listing of a folder was aborted"));
    Ok(streamed(&[itself], &request, pages))
}

/// The path of a bucket in the URL.
pub(crate) fn bucket_href(call: &Call<'_>, bucket: &str) -> String {
    match bucket_of_host(call.facts.head.host().unwrap_or_default(), &call.shared.config.domains) {
        Some(_) => "/".to_owned(),
        None => format!("/{bucket}/"),
    }
}

/// A response with these entries and then the pages, the last of which ends the document. An error cuts it off.
pub(crate) fn streamed<E>(
    first: &[Entry],
    request: &Propfind,
    pages: impl Stream<Item = Result<String, E>> + Send + 'static,
) -> Answer {
    let start = first.iter().fold(dialect_of(first).start(), |xml, entry| xml + &entry.to_xml(request));
    let pages = pages.map_ok(Piece::Text).map_err(|_| Incomplete);
    let content = Content::Live(stream::iter([Ok(Piece::Text(start))]).chain(pages).boxed());
    Answer { content, ..Answer::bare(StatusCode::MULTI_STATUS) }.with(header::CONTENT_TYPE, XML)
}

/// The locks around a path, if the request asks for them. They name their holders, so anonymous callers see none.
pub(crate) async fn locks(call: &Call<'_>, path: &Path, request: &Propfind) -> Result<Locks, Failure> {
    match request.asks_for("lockdiscovery") && call.signer.is_some() {
        true => Locks::around(call, path).await,
        false => Ok(Locks::default()),
    }
}

/// The space of the whole bucket, if the caller may know it. Rucio asks for it on any folder.
pub(crate) async fn space(call: &Call<'_>, bucket: &str) -> Result<Option<(u64, Option<u64>)>, Failure> {
    let bucket = Bucket::find(call, bucket, None).await?;
    if call.acts_for(bucket.record.owner) {
        Ok(Some(call.fresh.space_of_bucket(&bucket.record).await?))
    } else {
        Ok(None)
    }
}

pub(crate) fn folder(path: String, modified_ms: u64, facts: Option<FolderFacts>) -> Entry {
    let Some(FolderFacts { id, etag, modified_ms, files, bytes, .. }) = facts else {
        return Entry { path, modified_ms, ..Entry::default() };
    };
    Entry { path, modified_ms, id: Some(id), etag: Some(etag), bytes, files, ..Entry::default() }
}

pub(crate) fn file(path: String, order: Order, version: &VersionRecord) -> Entry {
    Entry {
        path,
        modified_ms: version.mtime().0,
        is_file: true,
        id: Some(file_id(order, version)),
        etag: Some(version.summary.etag.to_string()),
        bytes: Some(version.summary.size),
        ..Entry::default()
    }
}

fn dialect_of(entries: &[Entry]) -> Dialect {
    entries.first().map(|entry| entry.dialect).unwrap_or_default()
}

pub(crate) fn whole(entries: &[Entry], request: &Propfind) -> Answer {
    let (dialect, entries) = (dialect_of(entries), entries.iter().map(|entry| entry.to_xml(request)));
    let document = dialect.start() + &entries.collect::<String>() + dialect.end();
    Answer { status: StatusCode::MULTI_STATUS, ..Answer::typed(XML, document) }
}

/// The part of a folder that has not been sent yet.
struct Listing {
    store: Store,
    timeout: Duration,
    bucket: Granted<Bucket>,
    /// Set if the subfolders have records that the caller may know.
    tree: Option<Granted<Bucket>>,
    /// The path of the bucket in the URL.
    base: String,
    prefix: String,
    /// The date that subfolders without a record are given.
    modified_ms: u64,
    request: Propfind,
    locks: Locks,
    /// `None` after the last page.
    after: Option<Bytes>,
}

impl Listing {
    async fn next_page(mut self) -> Result<Option<(String, Self)>, StoreError> {
        let Some(after) = self.after.take() else { return Ok(None) };
        let query =
            ListQuery { prefix: self.prefix.clone().into(), delimiter: "/".into(), after, max: PAGE_ENTRIES };
        let fresh = self.store.fresh(Instant::now() + self.timeout).await?;
        let page = self.bucket.files(&fresh, query).await?;
        let mut facts = match &self.tree {
            Some(tree) => folder_facts(tree, &fresh, page.common_prefixes.clone()).await?.into_iter(),
            None => Vec::new().into_iter(),
        };
        let folders = page.common_prefixes.iter().filter_map(|key| {
            let facts = facts.next().flatten();
            Some(folder(self.path_of(key)?, self.modified_ms, facts))
        });
        let files =
            page.objects.iter().filter_map(|it| Some(file(self.path_of(&it.key)?, it.order, &it.summary)));
        let with_locks = |entry: Entry| {
            let key = entry.path.strip_prefix(&self.base).unwrap_or_default();
            Entry { locks: discovery(&self.locks, key, &entry.path), ..entry }
        };
        let mut xml: String =
            folders.chain(files).map(|entry| with_locks(entry).to_xml(&self.request)).collect();
        match page.truncated {
            true => self.after = Some(page.last),
            false => xml.push_str(Dialect::Plain.end()),
        }
        Ok(Some((xml, self)))
    }

    /// Returns `None` for the folder's own marker, and for names that a file system cannot have.
    fn path_of(&self, key: &Bytes) -> Option<String> {
        let key = text(key);
        let name = key.strip_prefix(&self.prefix)?.trim_end_matches('/');
        (!["", ".", ".."].contains(&name)).then(|| format!("{}{key}", self.base))
    }
}

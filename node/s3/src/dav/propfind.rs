//! The method PROPFIND. The entries of a folder are sent page by page, so that it can have any number of them.

use std::time::Duration;

use bytes::Bytes;
use futures_util::{StreamExt as _, stream};
use http::{StatusCode, header};

use mucura_metadata::{ListQuery, VersionRecord};
use mucura_s3_wire::dav::{Depth, Entry, MULTISTATUS_END, Propfind, multistatus_start};
use mucura_s3_wire::request::{OperationName, bucket_of_host};
use mucura_store::{Store, StoreError};

use mucura_types::Order;
use tokio::time::Instant;

use super::read_body;
use super::resource::{Path, Resource};
use crate::access::grant::{Granted, Target};
use crate::answer::answer_body::{Incomplete, Piece};
use crate::answer::{Answer, Content};
use crate::body::payload::Payload;
use crate::bucket::listing::text;
use crate::bucket::{Bucket, buckets};
use crate::errors::Failure;
use crate::folders::{FolderFacts, file_id, grant_tree};
use crate::request::call::Call;
use crate::request::step::Step;

const CONTENT_TYPE: &str = "application/xml; charset=utf-8";
const PAGE_ENTRIES: usize = 250;

/// Lists the caller's buckets as the folders of the root.
pub(super) async fn buckets(call: &Call<'_>, body: &[u8]) -> Result<Answer, Failure> {
    let caller = call.grant(OperationName::ListBuckets, Target::key("", "")).await?.caller()?;
    let space = Some(call.fresh.space_of_owner(caller.user).await?);
    let mut entries =
        vec![Entry { space, ..folder("/".to_owned(), call.shared.runtime.clock.now_ms(), None) }];
    if Depth::of(&call.facts.head)? == Depth::Children {
        let all = buckets::visible(call, &caller).await?.into_iter();
        entries.extend(all.map(|(name, record)| folder(format!("/{name}/"), record.created.0, None)));
    }
    Ok(whole(&entries, &Propfind::parse(body)?))
}

pub(super) async fn find(call: &Call<'_>, path: &Path, payload: &mut Payload) -> Result<Answer, Failure> {
    let (head, config) = (&call.facts.head, &call.shared.config);
    let (resource, depth) = (path.find(call).await?, Depth::of(head)?);
    let request = Propfind::parse(&read_body(call, payload).await?)?;
    let base = match bucket_of_host(head.host().unwrap_or_default(), &config.domains) {
        Some(_) => "/".to_owned(),
        None => format!("/{}/", path.bucket),
    };
    let (prefix, modified_ms) = match resource {
        Resource::File(info) => {
            return Ok(whole(&[file(format!("{base}{}", path.key), info.order, &info.record)], &request));
        }
        Resource::Folder(found) => (path.prefix(), found.modified_ms),
    };
    let tree = grant_tree(call, &path.bucket, &prefix).await?;
    let facts = match &tree {
        Some(tree) => tree.folder_facts(&call.fresh, vec![prefix.clone().into()]).await?.pop().flatten(),
        None => None,
    };
    let tree = tree.filter(|_| facts.is_some());
    let itself = Entry {
        space: space(call, &path.bucket).await?,
        ..folder(format!("{base}{prefix}"), modified_ms, facts)
    };
    if depth == Depth::Itself {
        return Ok(whole(&[itself], &request));
    }
    let bucket = Step::listing(call, &path.bucket, &prefix, false)?.authorise().await?.2.bucket()?;
    let start = Piece::Text(multistatus_start() + &itself.to_xml(&request));
    let (store, timeout) = (call.store().clone(), config.metadata_timeout);
    let listing = Listing {
        store,
        timeout,
        bucket,
        tree,
        base,
        prefix,
        modified_ms,
        request,
        after: Some(Bytes::new()),
    };
    let pages = stream::try_unfold(listing, Listing::next_page).map(|page| {
        page.inspect_err(|error| tracing::warn!(%error, "the listing of a folder was aborted"))
            .map_err(|_| Incomplete)
    });
    let content = Content::Live(stream::iter([Ok(start)]).chain(pages).boxed());
    Ok(Answer { content, ..Answer::bare(StatusCode::MULTI_STATUS) }.with(header::CONTENT_TYPE, CONTENT_TYPE))
}

/// The space of the whole bucket, if the caller may know it. Rucio asks for it on any folder.
async fn space(call: &Call<'_>, bucket: &str) -> Result<Option<(u64, Option<u64>)>, Failure> {
    let bucket = Bucket::find(call, bucket, None).await?;
    if call.acts_for(bucket.record.owner) {
        Ok(Some(call.fresh.space_of_bucket(&bucket.record).await?))
    } else {
        Ok(None)
    }
}

fn folder(path: String, modified_ms: u64, facts: Option<FolderFacts>) -> Entry {
    let Some(FolderFacts { id, etag, modified_ms, files, bytes, .. }) = facts else {
        return Entry { path, modified_ms, ..Entry::default() };
    };
    Entry { path, modified_ms, id: Some(id), etag: Some(etag), bytes, files, ..Entry::default() }
}

fn file(path: String, order: Order, version: &VersionRecord) -> Entry {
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

fn whole(entries: &[Entry], request: &Propfind) -> Answer {
    let entries: String = entries.iter().map(|entry| entry.to_xml(request)).collect();
    let document = format!("{}{entries}{MULTISTATUS_END}", multistatus_start());
    Answer { status: StatusCode::MULTI_STATUS, ..Answer::typed(CONTENT_TYPE, document) }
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
    /// `None` after the last page.
    after: Option<Bytes>,
}

impl Listing {
    async fn next_page(mut self) -> Result<Option<(Piece, Self)>, StoreError> {
        let Some(after) = self.after.take() else { return Ok(None) };
        let query =
            ListQuery { prefix: self.prefix.clone().into(), delimiter: "/".into(), after, max: PAGE_ENTRIES };
        let fresh = self.store.fresh(Instant::now() + self.timeout).await?;
        let page = self.bucket.files(&fresh, query).await?;
        let mut facts = match &self.tree {
            Some(tree) => tree.folder_facts(&fresh, page.common_prefixes.clone()).await?.into_iter(),
            None => Vec::new().into_iter(),
        };
        let folders = page.common_prefixes.iter().filter_map(|key| {
            let facts = facts.next().flatten();
            Some(folder(self.path_of(key)?, self.modified_ms, facts))
        });
        let files =
            page.objects.iter().filter_map(|it| Some(file(self.path_of(&it.key)?, it.order, &it.summary)));
        let mut xml: String = folders.chain(files).map(|entry| entry.to_xml(&self.request)).collect();
        match page.truncated {
            true => self.after = Some(page.last),
            false => xml.push_str(MULTISTATUS_END),
        }
        Ok(Some((Piece::Text(xml), self)))
    }

    /// Returns `None` for the folder's own marker, and for names that a file system cannot have.
    fn path_of(&self, key: &Bytes) -> Option<String> {
        let key = text(key);
        let name = key.strip_prefix(&self.prefix)?.trim_end_matches('/');
        (!["", ".", ".."].contains(&name)).then(|| format!("{}{key}", self.base))
    }
}

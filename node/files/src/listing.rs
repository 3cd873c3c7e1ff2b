//! Lists a folder with the sites that have each file, searches it, and adds up its size.
//!
//! It is authorised as ListObjects.

mod audience;
mod search;

use std::collections::BTreeMap;

use bytes::Bytes;
use mucura_metadata::{ListQuery, VersionPlace, VersionRecord};
use mucura_s3::front_end::{Bucket, Call, Failure, Granted, Step, text, writer};
use mucura_s3_wire::S3Error;
use mucura_store::{Copies, KeptFolders, StoreError};
use serde::{Deserialize, Serialize};

use self::search::Search;
use crate::delete::is_marker;
use crate::facts::{FolderFacts, folder_facts, grant_tree};

/// The most earlier names of a file whose versions are listed.
const NAMES_MAX: usize = 32;
/// The most versions of a key whose writers are looked up.
const WRITERS_MAX: usize = 200;
const PAGE_ENTRIES: usize = 1000;
/// A request that returns only some of the objects looks at this many pages.
const PAGES_MAX: usize = 10;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum ListingMode {
    Folder,
    Tree,
    Totals,
    Conflicts,
}

pub struct Listing {
    mode: ListingMode,
    prefix: String,
    after: String,
    /// Applies to the part of a key after the prefix.
    search: Search,
}

/// A part of a folder or of its whole tree.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct FolderPage {
    pub folders: Vec<String>,
    /// The records of those folders that have one, by their prefixes.
    #[serde(skip_deserializing)]
    pub folder_facts: BTreeMap<String, FolderFacts>,
    pub files: Vec<ListedFile>,
    /// Those of the files and folders that anybody can read without a link.
    pub public: Vec<String>,
    /// The value of `marker` for the next page; `None` at the end.
    pub next: Option<String>,
    /// All files that were looked at, including those that a search leaves out.
    pub totals: Totals,
    /// The other sites that have the bucket.
    pub other_sites: Vec<String>,
    /// Whether this site accepts conditional writes to the bucket.
    pub is_home: bool,
    /// The marks of this folder, of those above it, and of its subfolders.
    #[serde(skip_deserializing)]
    pub kept: KeptFolders,
}

#[derive(Debug, Serialize, Deserialize)]
pub struct ListedFile {
    pub key: String,
    pub size: u64,
    /// When the file was uploaded.
    pub modified_ms: u64,
    /// The modification time that the uploader has stated, or else the same.
    pub mtime_ms: u64,
    pub etag: String,
    /// The name of the user who has uploaded it, if the caller may know that.
    pub writer: Option<String>,
    /// `None` if no other site has the bucket.
    #[serde(skip_deserializing)]
    pub copies: Option<Copies>,
}

/// A version under an earlier name of a file.
#[derive(Serialize)]
pub struct EarlierVersion {
    key: String,
    id: String,
    size: u64,
    modified_ms: u64,
    /// As in [`writers_of_versions`].
    writer: Option<String>,
}

/// Sums over files. The empty objects that mark folders are not counted.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct Totals {
    pub files: u64,
    pub bytes: u64,
    /// Files that some site does not have in full yet. A search by name does not count these or the conflicts.
    pub on_the_way: u64,
    pub conflicts: u64,
}

impl Listing {
    /// `after` is the `next` of the page before.
    pub fn new(mode: ListingMode, prefix: String, after: String, search: &str) -> Result<Self, S3Error> {
        Ok(Self { mode, prefix, after, search: Search::new(search)? })
    }

    pub async fn page(&self, call: &Call<'_>, bucket: &str) -> Result<FolderPage, Failure> {
        // Policies must see the prefix and the delimiter that are really used.
        let step = Step::listing(call, bucket, &self.prefix, self.mode != ListingMode::Folder)?;
        let bucket = step.authorise().await?.2.bucket()?;
        let is_home = match call.fresh.check_write(&bucket.record, true).await {
            Err(StoreError::Rejected(_)) => false,
            checked => checked.map(|()| true)?,
        };
        let tree = match self.mode {
            ListingMode::Folder if !call.is_link_visitor() => {
                open_tree(call, &bucket.name, &self.prefix).await?
            }
            _ => None,
        };
        let mut kept = call.fresh.kept_folders(&bucket.record).await?;
        // Somebody who sees only a part of the folder must not learn the names of the rest.
        let sees_all = bucket.only_folders.is_none() && !call.is_link_visitor();
        kept.marks
            .retain(|(path, _)| self.prefix.starts_with(path) || (sees_all && is_child(&self.prefix, path)));
        let mut page = FolderPage {
            kept,
            next: Some(self.after.clone()),
            other_sites: call.fresh.other_sites(&bucket.record).await?,
            is_home,
            ..FolderPage::default()
        };
        for _ in 0..PAGES_MAX {
            let Some(after) = page.next.take() else { break };
            self.add_page(call, &bucket, after, &mut page).await?;
            if page.files.len() + page.folders.len() >= PAGE_ENTRIES {
                break;
            }
        }
        if let Some(tree) = tree {
            let facts =
                folder_facts(&tree, &call.fresh, page.folders.iter().cloned().map(Bytes::from).collect())
                    .await?;
            page.folder_facts
                .extend(page.folders.iter().zip(facts).filter_map(|(path, it)| Some((path.clone(), it?))));
        }
        Ok(page)
    }

    async fn add_page(
        &self,
        call: &Call<'_>,
        bucket: &Granted<Bucket>,
        after: String,
        page: &mut FolderPage,
    ) -> Result<(), Failure> {
        let delimiter = Bytes::from(if self.mode == ListingMode::Folder { "/" } else { "" });
        let query = ListQuery {
            prefix: self.prefix.clone().into(),
            delimiter,
            after: after.into(),
            max: PAGE_ENTRIES,
        };
        let fresh = call.fresh.fork(call.deadline());
        let mut found = bucket.files(&fresh, query).await?;
        page.next = found.truncated.then(|| text(&found.last));
        page.folders.extend(found.common_prefixes.iter().map(text));
        for object in found.objects.iter().filter(|object| !is_marker(object)) {
            page.totals.files += 1;
            page.totals.bytes += object.summary.summary.size;
        }
        found
            .objects
            .retain(|object| self.search.matches(object.key.get(self.prefix.len()..).unwrap_or_default()));
        let listed = if self.mode == ListingMode::Totals { &[][..] } else { &found.objects };
        let writers = audience::writers(call, bucket, listed).await?;
        let files = listed.iter().map(|object| (text(&object.key), Some(&object.summary)));
        for (key, version) in files.chain(found.common_prefixes.iter().map(|folder| (text(folder), None))) {
            page.public.extend(audience::is_public(bucket, &key, version).then_some(key));
        }
        let versions = found.objects.iter().map(|object| (object.key.clone(), object.order)).collect();
        let mut all_copies = fresh.copies(&bucket.record, versions).await?.into_iter().flatten();
        for object in found.objects {
            let copies = all_copies.next();
            let of_file = copies.as_ref().filter(|_| !is_marker(&object));
            let has_conflict = of_file.is_some_and(|copies| copies.has_conflict);
            page.totals.conflicts += u64::from(has_conflict);
            page.totals.on_the_way += u64::from(of_file.is_some_and(|copies| !copies.is_complete()));
            if self.mode == ListingMode::Totals || (self.mode == ListingMode::Conflicts && !has_conflict) {
                continue;
            }
            let (summary, mtime_ms, key) =
                (&object.summary.summary, object.summary.mtime().0, text(&object.key));
            let (size, modified_ms, etag) = (summary.size, summary.modified.0, summary.etag.to_string());
            let writer = writers.get(&writer::of(&object.summary)).cloned();
            page.files.push(ListedFile { key, size, modified_ms, mtime_ms, etag, writer, copies });
        }
        Ok(())
    }
}

fn is_child(folder: &str, path: &str) -> bool {
    path.strip_prefix(folder).is_some_and(|name| !name.trim_end_matches('/').contains('/'))
}

/// Gives the bucket folder records if the caller may know them. The listing does not depend on that.
async fn open_tree(call: &Call<'_>, bucket: &str, prefix: &str) -> Result<Option<Granted<Bucket>>, Failure> {
    let tree = grant_tree(call, bucket, prefix).await?;
    if let Some(tree) = &tree
        && let Err(error) = call.store().open_folders(tree.record.id, call.deadline()).await
    {
        tracing::debug!(%error, "the folder records of a bucket were not begun");
    }
    Ok(tree)
}

/// The versions under the earlier names of a file, without the names whose versions the caller may not list.
pub async fn history(call: &Call<'_>, bucket: &str, key: &str) -> Result<Vec<EarlierVersion>, Failure> {
    let grant = async |key: &str| {
        let step = Step::listing(call, bucket, key, true)?.of_versions();
        let (listing, _, subject) = step.authorise().await?;
        let bucket = subject.bucket()?;
        Ok::<_, Failure>((listing.lists_versions_by_share(&bucket)?, bucket))
    };
    // For each name that the caller may list, whether only a share allows that.
    let (mut by_share, mut found, bucket) = (BTreeMap::new(), Vec::new(), grant(key).await?.1);
    let versions = bucket.history(&call.fresh, key).await?;
    let places = versions.iter().map(|it| VersionPlace { key: it.key.clone(), order: it.order }).collect();
    for (listed, is_shared) in versions.iter().zip(call.are_shared(&bucket, places).await?) {
        let (key, summary) = (text(&listed.key), &listed.version.summary);
        if !by_share.contains_key(&key) && by_share.len() < NAMES_MAX {
            let granted = match grant(&key).await {
                Err(failure) if !failure.is_denial() => return Err(failure),
                granted => granted.ok(),
            };
            by_share.insert(key.clone(), granted.map(|(is_by_share, _)| is_by_share));
        }
        if by_share.get(&key).copied().flatten().is_some_and(|is_by_share| is_shared || !is_by_share) {
            let id = listed.version.id(listed.order).to_string();
            let writer = writer_name(call, &bucket, &listed.version).await?;
            found.push(EarlierVersion {
                key,
                id,
                size: summary.size,
                modified_ms: summary.modified.0,
                writer,
            });
        }
    }
    Ok(found)
}

async fn writer_name(
    call: &Call<'_>,
    bucket: &Bucket,
    version: &VersionRecord,
) -> Result<Option<String>, Failure> {
    match call.acts_for(bucket.record.owner) {
        true => Ok(Some(call.named_owner(writer::of(version)).await?.display_name)),
        false => Ok(None),
    }
}

/// Who has made the newest versions and delete markers of a key, by version ID. Only the bucket's owner, or the members
/// of its group, learn that.
pub async fn writers_of_versions(
    call: &Call<'_>,
    bucket: &str,
    key: &str,
) -> Result<BTreeMap<String, String>, Failure> {
    let bucket = Step::listing(call, bucket, key, true)?.of_versions().authorise().await?.2.bucket()?;
    let mut names = BTreeMap::new();
    for version in bucket.versions_of(&call.fresh, key, WRITERS_MAX).await? {
        names.extend(
            writer_name(call, &bucket, &version.record)
                .await?
                .map(|name| (version.version_id().to_string(), name)),
        );
    }
    Ok(names)
}

//! What WebDAV and the console show of a file's identity and of a folder's record.

use bytes::Bytes;
use md5::{Digest as _, Md5};
use mucura_metadata::VersionRecord;
use mucura_metadata::folders::Folder;
use mucura_s3::front_end::{Bucket, Call, Failure, Granted, Step};
use mucura_store::{Fresh, StoreError};
use mucura_types::{Order, SiteId};
use serde::Serialize;

/// The identity of a file, which is the same at all sites.
pub fn file_id(order: Order, version: &VersionRecord) -> String {
    let file = version.file(order);
    format!("{:04x}{:012x}", file.site.0, file.sequence)
}

/// A folder with everything below it.
#[derive(Clone, Debug, Default, Serialize)]
pub struct FolderFacts {
    /// Identifies the folder at this site, also after a rename.
    pub id: String,
    /// Changes with anything below the folder.
    pub etag: String,
    pub modified_ms: u64,
    /// `None` for a folder that is too deep to have a record of its own.
    pub files: Option<u64>,
    pub bytes: Option<u64>,
    #[serde(skip)]
    pub stamp: u64,
    /// Whether no key is left below the folder.
    #[serde(skip)]
    pub is_emptied: bool,
}

impl FolderFacts {
    pub fn new(site: SiteId, path: &[u8], Folder { record, path_len }: Folder) -> Self {
        let below = path.get(path_len..).unwrap_or_default();
        let mut id = format!("{:04x}{:012x}{:08x}", site.0, record.id.change, record.id.index);
        if !below.is_empty() {
            id.push_str(&hex::encode(&Md5::digest(below)[..8]));
        }
        Self {
            etag: hex::encode(Md5::digest(format!("{id} {}", record.stamp))),
            id,
            modified_ms: record.changed.0,
            files: below.is_empty().then_some(record.files),
            bytes: below.is_empty().then_some(record.bytes),
            stamp: record.stamp,
            is_emptied: record.keys == 0,
        }
    }
}

/// The grant to know the records of a folder and of its subfolders. They sum up the whole tree, so the caller must be
/// allowed to list all of it.
pub async fn grant_tree(
    call: &Call<'_>,
    bucket: &str,
    prefix: &str,
) -> Result<Option<Granted<Bucket>>, Failure> {
    match Step::listing(call, bucket, prefix, true)?.authorise().await {
        Ok((_, _, subject)) => Ok(Some(subject.bucket()?).filter(|bucket| bucket.only_folders.is_none())),
        Err(failure) if failure.is_denial() => Ok(None),
        Err(failure) => Err(failure),
    }
}

/// The records of these folders, as far as the bucket has them. `tree` is the result of [`grant_tree`].
pub async fn folder_facts(
    tree: &Granted<Bucket>,
    fresh: &Fresh,
    paths: Vec<Bytes>,
) -> Result<Vec<Option<FolderFacts>>, StoreError> {
    let records = tree.folders(fresh, paths.clone()).await?;
    let facts =
        |(path, folder): (&Bytes, Option<Folder>)| Some(FolderFacts::new(fresh.site(), path, folder?));
    Ok(paths.iter().zip(records).map(facts).collect())
}

/// The record of one folder, if the bucket has records and the caller may know it.
pub(crate) async fn facts_of(
    call: &Call<'_>,
    bucket: &str,
    prefix: &str,
) -> Result<Option<FolderFacts>, Failure> {
    let Some(bucket) = grant_tree(call, bucket, prefix).await? else { return Ok(None) };
    Ok(folder_facts(&bucket, &call.fresh, vec![prefix.to_owned().into()]).await?.pop().flatten())
}

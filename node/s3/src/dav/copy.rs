//! The methods MOVE and COPY within the endpoint.
//!
//! S3 has no renaming, so a move copies every object, and deletes the sources only when all copies are stored.

use http::HeaderName;
use mucura_access::Intent;
use mucura_metadata::{ListedObject, VersionSummary};
use mucura_s3_wire::dav::{encode_path, may_overwrite};
use mucura_s3_wire::request::{Address, OBJECT_PART_LEN_MAX, OperationName, check_key};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::ObjectInfo;
use mucura_types::Order;

use super::change::{authorise_all, keep_parent, marker, perform_all, tree};
use super::invalid;
use super::resource::{Path, Resource};
use crate::answer::{Answer, quoted};

use crate::bucket::listing::text;
use crate::errors::Failure;
use crate::request::call::Call;
use crate::request::step::Step;

const COPY_SOURCE: HeaderName = HeaderName::from_static("x-amz-copy-source");
const SOURCE_IF_MATCH: HeaderName = HeaderName::from_static("x-amz-copy-source-if-match");
const STORAGE_CLASS: HeaderName = HeaderName::from_static("x-amz-storage-class");
const ENCRYPTION: HeaderName = HeaderName::from_static("x-amz-server-side-encryption");

/// One object with its present and its new key.
struct Item {
    from: String,
    to: String,
    summary: VersionSummary,
    order: Order,
    is_encrypted: bool,
}

pub(super) async fn copy(
    call: &Call<'_>,
    from: &Path,
    to: &Address,
    is_move: bool,
) -> Result<Answer, Failure> {
    let to = check_request(call, from, to)?;
    let may_overwrite = may_overwrite(&call.facts.head)?;
    let (items, folder) = match from.find(call).await? {
        Resource::File(info) => {
            read(call, (from, &from.key), intent(is_move, &to.key)).authorise().await?;
            (vec![Item::new(from.key.clone(), to.key.clone(), *info)], None)
        }
        Resource::Folder(_) => {
            let (objects, turn) = tree(call, from, intent(is_move, &to.key)).await?;
            (items(call, from, &to, &objects, is_move).await?, Some(turn))
        }
    };
    let copy = |may_overwrite| -> Vec<Step<'_>> {
        match items.is_empty() {
            // A shared folder exists even without keys.
            true => vec![marker(call, &to)],
            false => items
                .iter()
                .map(|item| item.copy(call, from, &to, is_move).overwriting(may_overwrite))
                .collect(),
        }
    };
    let deletions: Vec<Step<'_>> = match (is_move, items.is_empty()) {
        (false, _) => Vec::new(),
        (true, true) => vec![Step::new(call, OperationName::DeleteObject, &from.bucket, &from.prefix())],
        (true, false) => items.iter().map(|item| item.deletion(call, from)).collect(),
    };
    authorise_all(&copy(may_overwrite)).await?;
    authorise_all(&deletions).await?;

    let destination = Destination::of(call, &to).await?;
    if destination == Destination::Folder || (destination == Destination::File && folder.is_some()) {
        let message = "The destination exists. Only a file can replace a file; delete the destination first.";
        return Err(S3Error::with_message(ErrorCode::PreconditionFailed, message).into());
    }
    // A folder replaces nothing, also where the caller cannot see what is there.
    perform_all(&copy(may_overwrite && (folder.is_none() || destination != Destination::Unknown))).await?;
    perform_all(&deletions).await?;
    if is_move {
        Box::pin(keep_parent(call, from)).await;
    }
    Ok(if destination == Destination::File { Answer::no_content() } else { Answer::created() })
}

/// What is at the destination, as far as the caller may know.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Destination {
    Nothing,
    File,
    Folder,
    Unknown,
}

impl Destination {
    async fn of(call: &Call<'_>, to: &Path) -> Result<Self, Failure> {
        let without_file = match to.stat_folder(call).await {
            Ok(bucket) if to.first_keys(call, &bucket, 1).await?.objects.is_empty() => Self::Nothing,
            Ok(_) => return Ok(Self::Folder),
            Err(failure) if failure.is_denial() => Self::Unknown,
            Err(failure) => return Err(failure),
        };
        match Step::new(call, OperationName::HeadObject, &to.bucket, &to.key)
            .intending(Intent::Stat)
            .authorise()
            .await
        {
            Ok(_) => Ok(Self::File),
            Err(failure) if failure.is_missing() || failure.is_denial() => Ok(without_file),
            Err(failure) => Err(failure),
        }
    }
}

/// Returns the destination, without a slash at its end.
fn check_request(call: &Call<'_>, from: &Path, to: &Address) -> Result<Path, Failure> {
    let denied = |message: &'static str| Err(S3Error::with_message(ErrorCode::AccessDenied, message).into());
    if call.signer.as_ref().and_then(|signer| signer.form).is_some_and(|form| !form.is_in_header()) {
        return denied("Access Denied: a presigned URL does not cover the Destination.");
    }
    let to = Path::of(to).map(|to| Path { key: to.key.trim_end_matches('/').to_owned(), ..to });
    match to.filter(|to| !to.key.is_empty() && !from.key.is_empty()) {
        None => denied("Access Denied: a bucket cannot be the source or the destination."),
        Some(to) if to.bucket == from.bucket && to.prefix().starts_with(&from.prefix()) => {
            denied("Access Denied: the destination is the source, or lies inside it.")
        }
        Some(to) => Ok(to),
    }
}

/// Looks up each object with the right to read it, so that a missing permission changes nothing.
async fn items(
    call: &Call<'_>,
    from: &Path,
    to: &Path,
    objects: &[ListedObject],
    is_move: bool,
) -> Result<Vec<Item>, Failure> {
    if objects.iter().map(|object| object.summary.size).sum::<u64>() > OBJECT_PART_LEN_MAX {
        return Err(invalid("The folder holds more than 5 GiB. Work on its parts, or use an S3 client."));
    }
    let mut items = Vec::new();
    for key in objects.iter().map(|object| text(&object.key)) {
        let new_key = format!("{}{}", to.prefix(), key.strip_prefix(&from.prefix()).unwrap_or_default());
        check_key(&new_key)?;
        let found = read(call, (from, &key), intent(is_move, &new_key))
            .authorise()
            .await
            .and_then(|granted| granted.2.object());
        match found {
            Ok(object) => items.push(Item::new(key, new_key, object.into_inner().info)),
            Err(failure) if failure.is_missing() => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(items)
}

fn intent(is_move: bool, to: &str) -> Intent<'_> {
    if is_move { Intent::Move { to } } else { Intent::Plain }
}

/// This step is only authorised. The copy itself checks its source too, but only when it runs.
fn read<'a>(call: &'a Call<'a>, (from, key): (&Path, &str), intent: Intent<'a>) -> Step<'a> {
    Step::new(call, OperationName::GetObject, &from.bucket, key).intending(intent)
}

impl Item {
    /// Keeps only the summary, because the record of a small object includes its data.
    fn new(from: String, to: String, info: ObjectInfo) -> Self {
        let is_encrypted = info.record.attributes.encryption.is_some();
        Self { from, to, summary: info.record.summary, order: info.order, is_encrypted }
    }

    fn etag(&self) -> String {
        quoted(self.summary.etag)
    }

    /// Unlike a plain CopyObject, this keeps the storage class and the encryption.
    fn copy<'a>(&'a self, call: &'a Call<'a>, from: &Path, to: &Path, is_move: bool) -> Step<'a> {
        let mut step = Step::new(call, OperationName::CopyObject, &to.bucket, &self.to)
            .intending(intent(is_move, &self.to))
            .with(COPY_SOURCE, &encode_path(&format!("/{}/{}", from.bucket, self.from)))
            .with(SOURCE_IF_MATCH, &self.etag());
        if let Some(class) = &self.summary.storage_class {
            step = step.with(STORAGE_CLASS, class);
        }
        if self.is_encrypted { step.with(ENCRYPTION, "AES256") } else { step }
    }

    /// Fails if the source was replaced while it was copied, as deleting it would lose that write.
    fn deletion<'a>(&'a self, call: &'a Call<'a>, from: &Path) -> Step<'a> {
        Step::new(call, OperationName::DeleteObject, &from.bucket, &self.from)
            .intending(intent(true, &self.to))
            .only_of_version(self.order)
    }
}

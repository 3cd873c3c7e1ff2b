//! The methods MOVE and COPY within the endpoint.
//!
//! S3 has no renaming, so a move copies every object, and deletes the sources only when all copies are stored.

use http::{HeaderName, header};
use mucura_access::Intent;
use mucura_metadata::{ListedObject, VersionSummary};
use mucura_s3_wire::dav::{encode_path, may_overwrite};
use mucura_s3_wire::request::{Address, OBJECT_PART_LEN_MAX, OperationName, check_key};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_store::ObjectInfo;
use mucura_types::Order;

use super::change::{authorise_all, keep_parent, perform_all, tree};
use super::invalid;
use super::resource::{Path, Resource};
use crate::answer::{Answer, quoted};
use crate::bucket::Bucket;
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
    let source = Bucket::find(call, &from.bucket, None).await?;
    let (items, _turn) = match from.find(call).await? {
        Resource::File(info) => (vec![Item::new(from.key.clone(), to.key.clone(), *info)], None),
        Resource::Folder(_) => {
            let (objects, turn) = tree(call, from, intent(is_move, &to.key)).await?;
            (items(call, (from, &source), &to, &objects).await?, Some(turn))
        }
    };
    let copies: Vec<Step<'_>> =
        items.iter().map(|item| item.copy(call, from, &to, is_move).overwriting(may_overwrite)).collect();
    // Only the home site of a replicated bucket can decide a condition.
    let is_at_home = call.fresh.check_write(&source.record, true).await.is_ok();
    let deletions: Vec<Step<'_>> =
        items.iter().filter(|_| is_move).map(|item| item.deletion(call, from, is_at_home)).collect();
    let reads: Vec<Step<'_>> = items.iter().map(|item| item.read(call, from, is_move)).collect();
    for steps in [&reads, &copies, &deletions] {
        authorise_all(steps).await?;
    }

    let destination = Bucket::find(call, &to.bucket, None).await?;
    let replaces = to.has_file(call, &destination).await?;
    let is_file = items.iter().any(|item| item.to == to.key);
    if (replaces && !is_file) || !to.first_keys(call, &destination, 1).await?.objects.is_empty() {
        let message = "The destination exists. Only a file can replace a file; delete the destination first.";
        return Err(S3Error::with_message(ErrorCode::PreconditionFailed, message).into());
    }
    perform_all(&copies).await?;
    if is_move && !is_at_home {
        check_unchanged(call, &source, &items).await?;
    }
    perform_all(&deletions).await?;
    if is_move {
        Box::pin(keep_parent(call, from)).await;
    }
    Ok(if replaces { Answer::no_content() } else { Answer::created() })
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

async fn items(
    call: &Call<'_>,
    (from, bucket): (&Path, &Bucket),
    to: &Path,
    objects: &[ListedObject],
) -> Result<Vec<Item>, Failure> {
    if objects.iter().map(|object| object.summary.size).sum::<u64>() > OBJECT_PART_LEN_MAX {
        return Err(invalid("The folder holds more than 5 GiB. Work on its parts, or use an S3 client."));
    }
    let mut items = Vec::new();
    for key in objects.iter().map(|object| text(&object.key)) {
        let new_key = format!("{}{}", to.prefix(), key.strip_prefix(&from.prefix()).unwrap_or_default());
        check_key(&new_key)?;
        let info =
            call.fresh.object(bucket.record.id, &key, None).await?.filter(|info| !info.is_delete_marker());
        items.extend(info.map(|info| Item::new(key, new_key, info)));
    }
    Ok(items)
}

fn intent(is_move: bool, to: &str) -> Intent<'_> {
    if is_move { Intent::Move { to } } else { Intent::Plain }
}

/// Fails if a source was replaced while it was copied, as deleting it would lose that write.
async fn check_unchanged(call: &Call<'_>, bucket: &Bucket, items: &[Item]) -> Result<(), Failure> {
    let fresh = call.incoming.fresh().await?;
    for item in items {
        let current = fresh.object(bucket.record.id, &item.from, None).await?;
        if current.is_some_and(|current| current.order != item.order) {
            return Err(ErrorCode::PreconditionFailed.into());
        }
    }
    Ok(())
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

    /// This step is only authorised. The copy itself checks its source too, but only when it runs.
    fn read<'a>(&'a self, call: &'a Call<'a>, from: &Path, is_move: bool) -> Step<'a> {
        Step::new(call, OperationName::GetObject, &from.bucket, &self.from)
            .intending(intent(is_move, &self.to))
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

    fn deletion<'a>(&'a self, call: &'a Call<'a>, from: &Path, is_conditional: bool) -> Step<'a> {
        let step = Step::new(call, OperationName::DeleteObject, &from.bucket, &self.from)
            .intending(intent(true, &self.to));
        if is_conditional { step.with(header::IF_MATCH, &self.etag()) } else { step }
    }
}

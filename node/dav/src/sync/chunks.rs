//! Chunked uploads: MKCOL begins one, PUT adds a chunk, and MOVE of `.file` makes the file.

use http::header;
use mucura_access::Action;
use mucura_files::locks::Change;
use mucura_files::{Path, Tested, invalid};
use mucura_metadata::sync::chunked::ChunkedUpload;
use mucura_metadata::{
    BucketDocument, CompleteChunks, CompleteUpload, PartRecord, UploadRecord, bucket_name,
};
use mucura_s3::front_end::{
    Account, Answer, Bucket, Call, Failure, Granted, Key, NewObject, Payload, Step, checksums, conditions,
    quoted, text, upload_body,
};
use mucura_s3_wire::ErrorCode;
use mucura_s3_wire::conditions::WriteCondition;
use mucura_s3_wire::dav::{DavMethod, Dialect, Entry, Propfind, may_overwrite};
use mucura_s3_wire::request::{Operation, OperationName, Route};
use mucura_store::{NewUpload, PutPartRequest, SealWith, multipart_etag};

use super::chunk_sums::{md5_if_stated, total_length, verify};
use super::deletions::hide_removed;
use super::location::{Location, denied, tree_of};
use super::writes::with_id;
use super::{Verb, admit};
use crate::endpoint::{Endpoint, read_body};
use crate::locks;
use crate::object::{accepting_mtime, set_mtime, unchanged};
use crate::propfind::whole;

/// Some clients number their chunks from 0, so a chunk is the part with the next number.
const CHUNK_NUMBER_MAX: u16 = 9999;
/// Holds the uploads of clients that name the destination only at the end. No object is ever stored there.
const STAGING_PREFIX: &str = ".chunked-uploads/";

pub(super) struct ChunkRequest {
    pub(super) verb: Verb,
    /// The path of the upload in the URL.
    pub(super) folder: String,
    pub(super) name: String,
    pub(super) chunk: Option<String>,
}

impl ChunkRequest {
    pub(super) async fn serve(
        self,
        mut call: Call<'_>,
        payload: &mut Payload,
        account: &mut Account,
    ) -> Result<Answer, Failure> {
        let request = (self.verb, self.chunk.as_deref());
        let Some((upload, record)) = call.fresh.chunked_upload(call.user, &self.name).await? else {
            admit(&mut call, self.verb, None, payload, account).await?;
            return match request {
                (Verb::Dav(DavMethod::Mkcol), None) => Box::pin(begin(&call, &self.name)).await,
                _ => Err(ErrorCode::NoSuchUpload.into()),
            };
        };
        let id = upload.bucket;
        let bucket = call.fresh.read_accounts(move |accounts| Ok(bucket_name(accounts.view, id)?)).await?;
        let bucket = bucket.ok_or(ErrorCode::NoSuchUpload)?;
        admit(&mut call, self.verb, Some((&bucket, &upload.key)), payload, account).await?;
        let key = Box::pin(authorise(&call, &bucket, &upload, &record)).await?;
        match request {
            (Verb::Object(OperationName::PutObject), Some(chunk)) => {
                let number = part_number(&call, &upload, chunk).await?;
                put(&call, (bucket, upload, record), number, payload).await
            }
            (Verb::Dav(DavMethod::Move), Some(".file")) => {
                let mut destination = Location::of_destination(&call).await?;
                let replaced = destination.replace_emptied_folder();
                let (mount, path) = destination.creatable(&call).await?;
                // Another key of the same user may have sent the chunks, to a folder that this one cannot read.
                if !may_read(&call, &bucket, &key).await? && may_read(&call, &path.bucket, &path.key).await? {
                    return Err(denied("the upload was begun in a folder that you may not read"));
                }
                account.note_target(self.verb.name(), &Some(path.bucket.clone()), &Some(path.key.clone()));
                let answer = Box::pin(complete(&call, (upload, record), path)).await?;
                if let Some(folder) = replaced {
                    hide_removed(&call, &destination, mount, &folder).await;
                }
                Ok(with_id(&call, mount, path, answer).await)
            }
            (Verb::Dav(DavMethod::Propfind), None) => self.list(&call, &upload, payload).await,
            (Verb::Object(OperationName::DeleteObject), None) => {
                call.store().abort_chunks(upload, call.deadline()).await?;
                Ok(Answer::no_content())
            }
            _ => Err(ErrorCode::MethodNotAllowed.into()),
        }
    }

    /// Tells a client where to resume.
    async fn list(
        &self,
        call: &Call<'_>,
        upload: &ChunkedUpload,
        payload: &mut Payload,
    ) -> Result<Answer, Failure> {
        let request = Propfind::parse(&read_body(call, payload).await?)?;
        let mut entries =
            vec![Entry { path: self.folder.clone(), dialect: Dialect::Nextcloud, ..Entry::default() }];
        entries.extend(parts(call, upload).await?.into_iter().map(|(number, part)| Entry {
            path: format!("{}{:05}", self.folder, number.saturating_sub(1)),
            modified_ms: part.modified.0,
            is_file: true,
            bytes: Some(part.size),
            is_brief: true,
            dialect: Dialect::Nextcloud,
            ..Entry::default()
        }));
        Ok(whole(&entries, &request))
    }
}

/// Checks that the caller may write where the upload was begun, or where that folder is now. Returns that key.
async fn authorise(
    call: &Call<'_>,
    bucket: &str,
    upload: &ChunkedUpload,
    record: &UploadRecord,
) -> Result<String, Failure> {
    let may_write = async |key: &str| {
        Step::new(call, OperationName::PutObject, bucket, key).authorise().await.map(|_| key.to_owned())
    };
    match may_write(&upload.key).await {
        Err(failure) if failure.is_denial() => {
            may_write(&text(&call.fresh.name_since(upload.bucket, &upload.key, record.created).await?)).await
        }
        result => result,
    }
}

async fn may_read(call: &Call<'_>, bucket: &str, key: &str) -> Result<bool, Failure> {
    Ok(call
        .decide_on_key(&Bucket::find(call, bucket, None).await?, Action::GetObject, key, None, None)?
        .allowed)
}

async fn parts(call: &Call<'_>, upload: &ChunkedUpload) -> Result<Vec<(u16, PartRecord)>, Failure> {
    Ok(call.fresh.parts(upload.id, 0, usize::from(CHUNK_NUMBER_MAX) + 1).await?.parts)
}

/// Authorises a PUT to the path, and describes the object that it would create.
async fn prepare(call: &Call<'_>, path: &Path) -> Result<(Granted<Key>, NewObject), Failure> {
    let step = Step::new(call, OperationName::PutObject, &path.bucket, path.name());
    let (writer, request, subject) = step.authorise().await?;
    let (key, Operation::PutObject(mut put)) = (subject.key()?, request.operation) else {
        return Err(ErrorCode::InternalError.into());
    };
    set_mtime(call, &mut put.attributes.metadata)?;
    let new = NewObject::prepare(&writer, &key, Some(&put.attributes), &put.settings).await?;
    Ok((key, new))
}

async fn begin(call: &Call<'_>, name: &str) -> Result<Answer, Failure> {
    let (path, may_need_encryption) = if call.facts.head.headers.contains_key("destination") {
        (Location::of_destination(call).await?.changeable()?.1.clone(), false)
    } else {
        let tree = tree_of(call, true).await?;
        let personal = tree.personal.filter(|mount| mount.is_writable).ok_or_else(|| {
            denied("this client needs a writable personal bucket to upload large files; use a newer one")
        })?;
        let is_encrypted = tree.shared.iter().any(|mount| mount.bucket.has(BucketDocument::Encryption));
        (Path::new(&personal.bucket_name, &format!("{STAGING_PREFIX}{name}")), is_encrypted)
    };
    let (key, NewObject { owner, attributes, seal }) = prepare(call, &path).await?;
    let (bucket, seal) = (key.bucket.record.id, seal.or(may_need_encryption.then_some(SealWith::Site)));
    let new = NewUpload {
        bucket,
        key: key.name.clone(),
        initiator: call.user,
        owner,
        attributes,
        checksum: None,
        seal,
    };
    let is_final_key = call.facts.head.headers.contains_key("destination");
    call.store()
        .begin_chunks(new, name, (total_length(call)?.unwrap_or(0), is_final_key), call.deadline())
        .await?;
    Ok(Answer::created())
}

/// A chunk is named by its number, or as rclone does by its first and last byte. The latter must come in order.
async fn part_number(call: &Call<'_>, upload: &ChunkedUpload, chunk: &str) -> Result<u16, Failure> {
    let number = match chunk.split_once('-').map(|(first, _)| first.parse::<u64>()) {
        Some(Ok(first)) => {
            let ends = parts(call, upload).await?.into_iter().scan(0, |end, (number, part)| {
                *end += part.size;
                Some((number, *end))
            });
            [(0, 0)].into_iter().chain(ends).find(|(_, end)| *end == first).map(|(number, _)| number)
        }
        _ => chunk.parse().ok(),
    };
    let rule =
        || format!("A chunk must have a number up to {CHUNK_NUMBER_MAX}, or begin where another one ends.");
    Ok(number.filter(|number| *number <= CHUNK_NUMBER_MAX).ok_or_else(|| invalid(rule()))? + 1)
}

async fn put(
    call: &Call<'_>,
    (bucket, upload, record): (String, ChunkedUpload, UploadRecord),
    number: u16,
    payload: &mut Payload,
) -> Result<Answer, Failure> {
    let route = Route { name: OperationName::PutObject, bucket: Some(bucket), key: Some(upload.key.clone()) };
    let Operation::PutObject(put) =
        route.parse(&call.facts.head, call.shared.runtime.clock.now_ms())?.operation
    else {
        return Err(ErrorCode::InternalError.into());
    };
    let part = PutPartRequest {
        bucket: upload.bucket,
        key: upload.key,
        owner: record.owner,
        upload: upload.id,
        number,
        size: upload_body::size_of(&put.body),
        encryption: record.attributes.encryption,
        customer_key: None,
        is_chunk: true,
    };
    let mut body = call.upload(put.body, payload)?;
    let stored = call.store_part(part, &mut body).await;
    stored.map(|_| Answer::created()).map_err(|error| body.explain(error))
}

async fn complete(
    call: &Call<'_>,
    (upload, record): (ChunkedUpload, UploadRecord),
    path: &Path,
) -> Result<Answer, Failure> {
    let (key, NewObject { owner, mut attributes, seal }) = prepare(call, path).await?;
    path.check_new(call, &key).await?;
    let checked = crate::conditions::check(call, Endpoint::Sync, path, true).await?;
    locks::check(call, path, Change::Write).await?;
    let tested = if may_overwrite(&call.facts.head)? { checked.at(path) } else { Some(&Tested::Missing) };
    let condition: WriteCondition = unchanged(tested).unwrap_or_default();
    let stored = parts(call, &upload).await?;
    let md5 = Box::pin(md5_if_stated(call, &key, (&upload, &record), &stored)).await?;
    attributes.encryption = record.attributes.encryption;
    let usable = match seal.is_some() && attributes.encryption.is_none() {
        true => Err(invalid("The folder now encrypts its files. Upload the file again.")),
        false => verify(call, &key, &stored, md5),
    };
    if let Err(failure) = usable {
        // Otherwise the client would resume this upload for ever.
        call.store().abort_chunks(upload, call.deadline()).await?;
        return Err(failure);
    }
    let (parts, records): (Vec<_>, Vec<_>) =
        stored.into_iter().map(|(number, part)| ((number, part.md5), part)).unzip();
    let etag = multipart_etag(&parts);
    let complete = CompleteUpload {
        bucket: key.bucket.record.id,
        key: key.name.clone().into(),
        upload: upload.id,
        parts,
        etag,
        checksum: checksums::of_parts(None, &records),
        condition: conditions::of_write(call, &key, &condition),
        part_bytes_min: 0,
    };
    let chunks = CompleteChunks { upload, complete, owner, attributes };
    let version = call.store().complete_chunks(chunks, call.origin()).await?;
    call.complete_save(key.bucket.record.id, key.name.clone(), version).await;
    Ok(accepting_mtime(call, Answer::created().with(header::ETAG, &quoted(etag))))
}

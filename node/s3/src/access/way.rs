//! Responds to the probes with which S3 clients approach a folder, if their credential permits only that folder.

use http::header;
use md5::{Digest as _, Md5};
use mucura_access::leads_to_permitted_path;
use mucura_access::policy::Action;
use mucura_metadata::ETag;
use mucura_s3_wire::conditions::WriteCondition;
use mucura_s3_wire::request::{BodyLen, Operation, PutObject};
use mucura_s3_wire::{ErrorCode, S3Error};

use crate::answer::{Answer, quoted};
use crate::bucket::{Bucket, buckets};
use crate::errors::Failure;
use crate::request::call::Call;

const READ_OR_WRITE: &[Action] = &[Action::GetObject, Action::PutObject];

/// The response to an operation that was denied. No object is read or changed.
pub(crate) async fn answer(
    call: &Call<'_>,
    operation: &Operation,
    denial: Failure,
) -> Result<Answer, Failure> {
    let (bucket, key, action, wanted) = match operation {
        _ if call.principal().is_none() => return Err(denial),
        Operation::HeadBucket { bucket } => (bucket, None, Action::ListBucket, READ_OR_WRITE),
        Operation::GetObject(get) | Operation::HeadObject(get) if get.version.is_none() => {
            (&get.bucket, Some(get.key.as_str()), Action::GetObject, READ_OR_WRITE)
        }
        Operation::PutObject(put) if is_folder_marker(put) => {
            (&put.bucket, Some(put.key.as_str()), Action::PutObject, &[Action::PutObject][..])
        }
        _ => return Err(denial),
    };
    let bucket = Bucket::find(call, bucket, call.expected_owner.as_deref()).await?;
    let context = call.context_of(&bucket, None, None)?;
    if !leads_to_permitted_path(&call.question(&bucket, action, key, None, &context), wanted) {
        return Err(denial);
    }
    match (key, action) {
        (None, _) => Ok(buckets::identity(call, &bucket)),
        (Some(key), Action::GetObject) => Err(S3Error::new(ErrorCode::NoSuchKey).field("Key", key).into()),
        // A folder exists as soon as a file is in it, so the client needs no marker.
        (Some(_), _) => {
            Ok(Answer::ok().with(header::ETAG, &quoted(ETag { md5: Md5::digest([]).into(), parts: None })))
        }
    }
}

/// A condition would be reported as met without being checked.
fn is_folder_marker(put: &PutObject) -> bool {
    put.key.ends_with('/')
        && put.body.len == BodyLen::Exactly(0)
        && put.condition == WriteCondition::default()
}

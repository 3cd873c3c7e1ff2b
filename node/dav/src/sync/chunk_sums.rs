//! Verifies the length and the checksum of a chunked upload.

use futures_util::TryStreamExt as _;
use md5::{Digest as _, Md5};
use mucura_files::invalid;
use mucura_metadata::sync::chunked::ChunkedUpload;
use mucura_metadata::{PartRecord, UploadRecord};
use mucura_s3::front_end::{Call, Failure, Key};
use mucura_s3_wire::dav::{KnownChecksums, StatedChecksums};
use mucura_s3_wire::{ErrorCode, S3Error};
use mucura_types::Adler32;

/// Reading more would outlast the timeout of a usual proxy.
const READ_BACK_BYTES_MAX: u64 = 8 << 30;

pub(super) fn total_length(call: &Call<'_>) -> Result<Option<u64>, Failure> {
    let parse = |value: &http::HeaderValue| value.to_str().ok()?.trim().parse().ok();
    let value = call.facts.head.headers.get("oc-total-length");
    value
        .map(|value| parse(value).ok_or_else(|| invalid("OC-Total-Length must be a number of bytes.")))
        .transpose()
}

fn stated(call: &Call<'_>) -> Result<StatedChecksums, S3Error> {
    StatedChecksums::of_request(call.facts.head.headers, &["oc-checksum"])
}

fn needs_checksum(key: &Key) -> bool {
    key.bucket.record.lock.is_some_and(|lock| lock.default.is_some())
}

/// The MD5 of a file does not follow from those of its chunks, so they are read again if the client has stated one.
pub(super) async fn md5_if_stated(
    call: &Call<'_>,
    key: &Key,
    (upload, record): (&ChunkedUpload, &UploadRecord),
    parts: &[(u16, PartRecord)],
) -> Result<Option<[u8; 16]>, Failure> {
    let of_md5 = KnownChecksums { md5: Some([0; 16]), ..KnownChecksums::default() };
    let is_too_large = parts.iter().map(|(_, part)| part.size).sum::<u64>() > READ_BACK_BYTES_MAX;
    if stated(call).ok().is_none_or(|all| all.among(&of_md5).is_empty())
        || (is_too_large && !needs_checksum(key))
    {
        return Ok(None);
    }
    let (place, parts) =
        ((upload.bucket, &*upload.key), parts.iter().map(|(_, part)| part.clone()).collect());
    let mut stream = call.fresh.read_parts(place, record.attributes.encryption.as_ref(), parts).await?;
    let mut md5 = Md5::new();
    while let Some(bytes) = stream.try_next().await? {
        md5 = call.shared.compute(move || md5.chain_update(&bytes)).await?;
    }
    Ok(Some(md5.finalize().into()))
}

/// Fails unless the chunks have no gap, and have the length and the checksums that the client has stated.
pub(super) fn verify(
    call: &Call<'_>,
    key: &Key,
    parts: &[(u16, PartRecord)],
    md5: Option<[u8; 16]>,
) -> Result<(), Failure> {
    let size: u64 = parts.iter().map(|(_, part)| part.size).sum();
    if parts.first().is_none_or(|(number, _)| *number > 2)
        || !parts.is_sorted_by(|one, next| one.0 + 1 == next.0)
        || total_length(call)?.is_some_and(|total| total != size)
    {
        return Err(
            S3Error::with_message(ErrorCode::InvalidPart, "The chunks do not add up to the file.").into()
        );
    }
    let computed =
        parts.iter().fold(Adler32::default(), |sum, (_, part)| sum.followed_by(part.sums.adler32, part.size));
    let known = KnownChecksums { adler32: Some(computed), md5, ..KnownChecksums::default() };
    let stated = stated(call)?.among(&known);
    if stated.is_empty() && needs_checksum(key) {
        return Err(invalid(
            "A file for a bucket with a default retention needs an Adler32 or an MD5 in OC-Checksum.",
        ));
    }
    Ok(stated.check(&known)?)
}

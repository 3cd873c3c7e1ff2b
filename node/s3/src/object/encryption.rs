//! Encryption at rest: the headers of requests and answers about it.
//!
//! Customers may send keys over any connection. An operator who wants none over
//! plain HTTP forbids it by a policy, or offers HTTPS alone.

use http::HeaderMap;
use mucura_metadata::{BucketDocument, Encryption, EncryptionMethod};
use mucura_s3_wire::config::encryption::{DefaultEncryption, EncryptionConfiguration};
use mucura_s3_wire::sse::{AppliedSse, CustomerKey as WireKey, KeyHolder, KmsMethod, SseHeaders, SseRequest};
use mucura_s3_wire::{ErrorCode, RequestHead, S3Error};
use mucura_store::encryption::CustomerKey;
use mucura_store::{SealWith, StoreError};

use crate::bucket::Bucket;
use crate::errors::Failure;
use crate::request::call::Call;

/// The key that is to encrypt a new object: the one that its request asks for, or else the default of the bucket, or else that
/// of the site.
pub(crate) async fn of_new(call: &Call<'_>, bucket: &Bucket) -> Result<Option<SealWith>, Failure> {
    let requested = match SseHeaders::from_head(&call.facts.head)?.for_object()? {
        SseRequest::SseC(_) if call.is_link_visitor() => {
            let message = "Access Denied: the owner of a drop box could not read a file that is encrypted with your key.";
            return Err(S3Error::with_message(ErrorCode::AccessDenied, message).into());
        }
        SseRequest::SseC(key) => return Ok(Some(seal_with_customer_key(&key)?)),
        SseRequest::None => of_bucket(call, bucket).await?.map(|configuration| configuration.default),
        SseRequest::SseS3 => Some(DefaultEncryption::S3),
        SseRequest::SseKms(kms) => {
            if kms.method == KmsMethod::Dsse {
                return Err(S3Error::header_not_implemented("x-amz-server-side-encryption").into());
            }
            if kms.context.is_some() {
                return Err(S3Error::header_not_implemented("x-amz-server-side-encryption-context").into());
            }
            Some(DefaultEncryption::Kms { key_id: kms.key_id })
        }
    };
    Ok(match requested {
        None => None,
        Some(DefaultEncryption::S3) => Some(SealWith::Site),
        Some(DefaultEncryption::Kms { key_id }) => {
            Some(SealWith::Kms { key_id: kms_key(&call.shared.config.kms_keys, key_id)? })
        }
    })
}

/// How objects of a bucket are encrypted whose requests do not say how: as the bucket says, or else the site.
pub(crate) async fn of_bucket(
    call: &Call<'_>,
    bucket: &Bucket,
) -> Result<Option<EncryptionConfiguration>, Failure> {
    let Some(text) = call.fresh.document(&bucket.record, BucketDocument::Encryption).await? else {
        let of_site = EncryptionConfiguration { default: DefaultEncryption::S3, bucket_key_enabled: None };
        return Ok(call.fresh.encrypts_all().await?.then_some(of_site));
    };
    // Without it, objects that must be encrypted would be stored in the clear.
    let stored = EncryptionConfiguration::parse(&text).map_err(|error| {
        tracing::error!(%error, bucket = bucket.name, "the stored encryption of a bucket cannot be read");
        ErrorCode::InternalError
    })?;
    Ok(Some(stored))
}

/// The key that the operator has configured by this name; without a name the
/// first one.
fn kms_key(known: &[String], requested: Option<String>) -> Result<String, S3Error> {
    let Some(first) = known.first() else {
        return Err(S3Error::with_message(
            ErrorCode::NotImplemented,
            "This site has no keys for aws:kms: use AES256 or a customer-provided key.",
        ));
    };
    match requested {
        None => Ok(first.clone()),
        Some(requested) if known.contains(&requested) => Ok(requested),
        Some(requested) => {
            Err(S3Error::with_message(ErrorCode::KmsNotFound, format!("Key '{requested}' does not exist")))
        }
    }
}

fn seal_with_customer_key(key: &WireKey) -> Result<SealWith, StoreError> {
    Ok(SealWith::Customer { key: Box::new(customer_key(key)?), md5: key.md5() })
}

fn customer_key(key: &WireKey) -> Result<CustomerKey, StoreError> {
    CustomerKey::new(key.key()).map_err(|error| StoreError::Internal { detail: error.to_string() })
}

/// Whose key it takes to read an object, or to add a part to an upload.
fn holder(encryption: Option<&Encryption>) -> KeyHolder {
    match encryption.map(|encryption| &encryption.method) {
        Some(EncryptionMethod::SseC { .. }) => KeyHolder::Customer,
        _ => KeyHolder::Site,
    }
}

/// The customer's key of a read, checked against what the object needs.
pub fn of_read(
    head: &RequestHead<'_>,
    encryption: Option<&Encryption>,
) -> Result<Option<CustomerKey>, Failure> {
    let given = SseHeaders::from_head(head)?.for_read()?;
    holder(encryption).check_read(given.as_ref())?;
    Ok(given.as_ref().map(customer_key).transpose()?)
}

/// The customer's key of the source of a copy.
pub(crate) fn of_copy_source(
    head: &RequestHead<'_>,
    encryption: Option<&Encryption>,
) -> Result<Option<CustomerKey>, Failure> {
    let given = SseHeaders::from_head(head)?.for_copy_source()?;
    holder(encryption).check_read(given.as_ref())?;
    Ok(given.as_ref().map(customer_key).transpose()?)
}

/// The customer's key of a part.
pub(crate) fn of_part(
    head: &RequestHead<'_>,
    encryption: Option<&Encryption>,
) -> Result<Option<CustomerKey>, Failure> {
    let given = SseHeaders::from_head(head)?.for_part()?;
    holder(encryption).check_part(given.as_ref())?;
    Ok(given.as_ref().map(customer_key).transpose()?)
}

/// The customer's key of the end of an upload. As with AWS it may be left out
/// of one that has no checksum, which MinIO's clients do.
pub(crate) fn of_completion(
    head: &RequestHead<'_>,
    encryption: Option<&Encryption>,
    has_checksum: bool,
) -> Result<Option<CustomerKey>, Failure> {
    let given = SseHeaders::from_head(head)?.for_part()?;
    if given.is_some() || has_checksum {
        holder(encryption).check_part(given.as_ref())?;
    }
    Ok(given.as_ref().map(customer_key).transpose()?)
}

/// Sets the headers that tell how an object is encrypted.
pub(crate) fn show(encryption: Option<&Encryption>, headers: &mut HeaderMap) {
    let applied = match encryption.map(|encryption| &encryption.method) {
        None => AppliedSse::None,
        Some(EncryptionMethod::SseS3) => AppliedSse::SseS3,
        Some(EncryptionMethod::SseKms { key_id }) => {
            AppliedSse::SseKms { method: KmsMethod::Kms, key_id, bucket_key: false }
        }
        Some(EncryptionMethod::SseC { key_md5 }) => AppliedSse::SseC { key_md5: *key_md5 },
    };
    headers.extend(applied.headers());
}

/// Sets the headers that tell how a new object is encrypted.
pub(crate) fn show_new(seal: Option<&SealWith>, headers: &mut HeaderMap) {
    let applied = match seal {
        None => AppliedSse::None,
        Some(SealWith::Site) => AppliedSse::SseS3,
        Some(SealWith::Kms { key_id }) => {
            AppliedSse::SseKms { method: KmsMethod::Kms, key_id, bucket_key: false }
        }
        Some(SealWith::Customer { md5, .. }) => AppliedSse::SseC { key_md5: *md5 },
    };
    headers.extend(applied.headers());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_keys_that_the_operator_named_are_used() {
        let known = ["one".to_owned(), "two".to_owned()];
        let code = |requested: Option<&str>| {
            kms_key(&known, requested.map(str::to_owned)).map_err(|error| error.code)
        };
        assert_eq!(code(None), Ok("one".to_owned()));
        assert_eq!(code(Some("two")), Ok("two".to_owned()));
        assert_eq!(code(Some("three")), Err(ErrorCode::KmsNotFound));
        assert_eq!(kms_key(&[], None).unwrap_err().code, ErrorCode::NotImplemented);
    }
}

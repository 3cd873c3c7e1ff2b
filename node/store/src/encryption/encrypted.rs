//! Objects that are encrypted at rest: wraps the data keys of new ones, unwraps those of stored ones, and
//! stores bodies encrypted.

use std::sync::Arc;

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata::{Encryption, EncryptionMethod, Seal};
use mucura_s3_wire::checksum::Digests;
use mucura_types::BucketId;

use crate::body::request_body::{Body, BodySize};
use crate::chunk_io::write::{Label, StoredBody};
use crate::encryption::node_keys::NodeKeys;
use crate::encryption::{
    BodyKey, BodySalt, CustomerKey, DataKey, KeyContext, KeyError, KeyId, SealedKey, SealedLayout,
    SealingBody, WrappedKey,
};
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::objects::Objects;

/// The key that wraps the data key of a new object.
#[derive(Debug)]
pub enum SealWith {
    /// The active key of the site (SSE-S3).
    Site,
    /// The active key of the site too, for a client that requested it under a name (SSE-KMS).
    Kms { key_id: String },
    /// A key that the client sends with each request, and that is never stored (SSE-C).
    Customer {
        key: Box<CustomerKey>,
        /// The MD5 of the key, by which the client recognises it in responses.
        md5: [u8; 16],
    },
}

impl NodeKeys {
    /// A data key for a new object, and its wrapped form, which is stored in the record of the object.
    pub(crate) fn new_data_key(
        &self,
        with: &SealWith,
        bucket: BucketId,
        key: &str,
    ) -> Result<(DataKey, Encryption), StoreError> {
        let (context, entropy) = (KeyContext { bucket, key }, &*self.entropy);
        let data_key = DataKey::random(entropy).map_err(internal)?;
        let by_site = || Ok(self.encryption.ring().wrap(&data_key, context, entropy)?.to_bytes());
        let (method, wrapped_key) = match with {
            SealWith::Site => (EncryptionMethod::SseS3, by_site()),
            SealWith::Kms { key_id } => (EncryptionMethod::SseKms { key_id: key_id.clone() }, by_site()),
            SealWith::Customer { key, md5 } => {
                let sealed = key.wrap(&data_key, context, entropy);
                (EncryptionMethod::SseC { key_md5: *md5 }, sealed.map(|sealed| sealed.as_bytes().to_vec()))
            }
        };
        let wrapped_key = Bytes::from(wrapped_key.map_err(internal::<KeyError>)?);
        Ok((data_key, Encryption { method, wrapped_key }))
    }

    /// Unwraps the data key of an object. `customer` is the customer's key (SSE-C) in the request.
    pub(crate) fn data_key(
        &self,
        encryption: &Encryption,
        bucket: BucketId,
        key: &str,
        customer: Option<&CustomerKey>,
    ) -> Result<DataKey, StoreError> {
        let context = KeyContext { bucket, key };
        if let EncryptionMethod::SseC { .. } = encryption.method {
            let customer = customer.ok_or(StoreError::WrongKey)?;
            let sealed = SealedKey::from_bytes(&encryption.wrapped_key).map_err(internal)?;
            return customer.unwrap(&sealed, context).map_err(|error| match error {
                KeyError::Refused => StoreError::WrongKey,
                other => internal(other),
            });
        }
        let wrapped = WrappedKey::from_bytes(&encryption.wrapped_key).map_err(internal)?;
        self.encryption.ring().unwrap(&wrapped, context).map_err(|error| match error {
            KeyError::UnknownKey(KeyId(number)) => StoreError::NoKey { number },
            other => internal(other),
        })
    }
}

impl Objects {
    /// Stores a body, encrypted if `data_key` is given. Size and digests are those of the plaintext.
    pub(crate) fn store_body<'a>(
        &'a self,
        body: &'a mut dyn Body,
        size: BodySize,
        data_key: Option<&'a DataKey>,
        label: Label,
    ) -> BoxFuture<'a, Result<(StoredBody, Option<Seal>, Digests), StoreError>> {
        Box::pin(async move {
            if let Some(data_key) = data_key {
                let (stored, seal, digests) = self.write_sealed(body, size, data_key, label).await?;
                return Ok((stored, Some(seal), digests));
            }
            let stored = self.write_body(body, size, label).await?;
            let digests = stored.digests.clone();
            Ok((stored, None, digests))
        })
    }

    async fn write_sealed(
        &self,
        body: &mut dyn Body,
        size: BodySize,
        data_key: &DataKey,
        mut label: Label,
    ) -> Result<(StoredBody, Seal, Digests), StoreError> {
        let sealed_len = |size| {
            let layout = SealedLayout::of_plain(size);
            layout.map(SealedLayout::sealed_len).ok_or_else(|| StoreError::internal("a body is too long"))
        };
        let sealed = match size {
            BodySize::Exact(size) => BodySize::Exact(sealed_len(size)?),
            BodySize::AtMost(size) => BodySize::AtMost(sealed_len(size)?),
        };
        let salt = BodySalt::random(&*self.keys.entropy).map_err(internal)?;
        label.note.salt = Some(salt.0);
        let key = Arc::new(BodyKey::derive(data_key, salt).map_err(internal)?);
        let mut sealing = SealingBody::new(body, size, key, self.chunks.blocking.clone());
        let stored = self.write_body(&mut sealing, sealed, label).await;
        let mut stored = stored.map_err(|error| sealing.take_error().unwrap_or(error))?;
        let digests = sealing.digests().cloned();
        let digests = digests.ok_or_else(|| StoreError::internal("an encrypted object has no digests"))?;
        let seal = Seal { salt: salt.0, stored: stored.size };
        stored.size = sealing.plain_len();
        Ok((stored, seal, digests))
    }
}

impl Fresh {
    /// Checks that the data key of an object can be unwrapped: by `customer`, the key in the request, if the
    /// object is encrypted with a customer's key (SSE-C), else by a key of the site.
    ///
    /// # Errors
    /// `WrongKey`: `customer` is not the key that the object is encrypted with. `NoKey`: this node does not
    /// have the site's.
    pub fn check_key(
        &self,
        bucket: BucketId,
        key: &str,
        encryption: &Encryption,
        customer: Option<&CustomerKey>,
    ) -> Result<(), StoreError> {
        self.store.node_keys().data_key(encryption, bucket, key, customer).map(|_| ())
    }
}

fn internal<E: std::fmt::Display>(error: E) -> StoreError {
    StoreError::internal(error)
}

//! What clients do through the nodes of a site.

use std::ops::Range;

use futures_util::StreamExt;
use mucura_metadata::{Command, DeleteObject, Envelope, WriteCondition};
use mucura_store::{Fresh, NewUpload, ObjectInfo, PutObjectRequest, SealWith, StoreError, Stored};
use mucura_types::{BucketId, UserId};
use tokio::time::Instant;

use super::{MemoryBody, Site, deadline};

/// The root user, who needs no record in the metadata.
pub(crate) const OWNER: UserId = UserId(1);

impl Site {
    pub(crate) async fn fresh(&self, node: usize) -> Fresh {
        self.store(node).fresh(deadline()).await.unwrap()
    }

    pub(crate) async fn bucket(&self, name: &str) -> BucketId {
        self.store(0)
            .create_bucket(name, OWNER, Default::default(), Default::default(), deadline())
            .await
            .unwrap()
    }

    pub(crate) async fn put(
        &self,
        node: usize,
        bucket: BucketId,
        key: &str,
        body: &[u8],
    ) -> Result<Stored, StoreError> {
        self.put_body(node, bucket, key, &mut MemoryBody::whole(body)).await
    }

    pub(crate) async fn put_body(
        &self,
        node: usize,
        bucket: BucketId,
        key: &str,
        body: &mut MemoryBody,
    ) -> Result<Stored, StoreError> {
        self.put_with(node, bucket, key, body, WriteCondition::default()).await
    }

    pub(crate) async fn put_if(
        &self,
        node: usize,
        bucket: BucketId,
        key: &str,
        body: &[u8],
        condition: WriteCondition,
    ) -> Result<Stored, StoreError> {
        self.put_with(node, bucket, key, &mut MemoryBody::whole(body), condition).await
    }

    /// Has the site carry out a command that clients cannot send.
    pub(crate) async fn propose(&self, node: usize, command: impl Into<Command>) {
        let consensus = &self.nodes[node].as_ref().unwrap().consensus;
        let limit = deadline() - Instant::now();
        let proposed = consensus.propose(vec![Envelope::repeatable(command)], limit).await.unwrap();
        assert!(proposed.outcomes.iter().all(Result::is_ok), "{:?}", proposed.outcomes);
    }

    async fn put_with(
        &self,
        node: usize,
        bucket: BucketId,
        key: &str,
        body: &mut MemoryBody,
        condition: WriteCondition,
    ) -> Result<Stored, StoreError> {
        self.put_sealed(node, bucket, key, body, condition, None).await
    }

    pub(crate) async fn put_sealed(
        &self,
        node: usize,
        bucket: BucketId,
        key: &str,
        body: &mut MemoryBody,
        condition: WriteCondition,
        seal: Option<SealWith>,
    ) -> Result<Stored, StoreError> {
        let size = body.size;
        let attributes = Default::default();
        let request = PutObjectRequest {
            bucket,
            key: key.into(),
            owner: OWNER,
            size,
            attributes,
            condition,
            origin: Default::default(),
            seal,
        };
        self.store(node).put_object(request, body).await
    }

    pub(crate) async fn get(
        &self,
        node: usize,
        bucket: BucketId,
        key: &str,
        range: Range<u64>,
    ) -> Result<(ObjectInfo, Vec<u8>), StoreError> {
        let fresh = self.store(node).fresh(deadline()).await?;
        let info = fresh.object(bucket, key, None).await?.expect("the object is there");
        let mut stream = fresh.reader(bucket, key, &info, None)?.open(range).await?;
        let mut read = Vec::new();
        while let Some(piece) = stream.next().await {
            read.extend_from_slice(&piece?);
        }
        Ok((info, read))
    }

    pub(crate) async fn try_get(&self, node: usize, bucket: BucketId, key: &str) -> Option<Vec<u8>> {
        self.get(node, bucket, key, 0..u64::MAX).await.ok().map(|(_, read)| read)
    }
}

/// The request that deletes an object of a bucket without versioning.
pub(crate) fn deletion(bucket: BucketId, key: &str) -> DeleteObject {
    let key = key.to_owned().into();
    DeleteObject { bucket, key, version: None, by: OWNER, bypass: false, condition: Default::default() }
}

/// The request that begins a multipart upload.
pub(crate) fn upload(bucket: BucketId, key: &str) -> NewUpload {
    NewUpload {
        bucket,
        key: key.to_owned(),
        initiator: OWNER,
        owner: OWNER,
        attributes: Default::default(),
        checksum: None,
        seal: None,
    }
}

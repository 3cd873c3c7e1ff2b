//! Answers the calls and bulk streams of other nodes.

use std::time::Duration;

use bytes::Bytes;
use mucura_consensus::LogIndex;
use mucura_mesh::{BoxFuture, BulkRecv, BulkSend, Refusal, Service};
use mucura_types::NodeId;
use tokio::time::Instant;

use crate::error::StoreError;
use crate::shards::{Method, NodeHealth, decode, encode};
use crate::store::Store;
use crate::upkeep::compare_metadata::DIGEST_TIMEOUT;

/// How long this node may take to send a peer a range of a shard.
const SERVE_READ_TIMEOUT: Duration = Duration::from_secs(30);

impl Service for Store {
    fn call(&self, from: NodeId, method: u16, payload: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(async move {
            match Method::of(method) {
                Some(Method::Remove) => {
                    let request = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.local_drives().keeper.remove(&request).await).into())
                }
                Some(Method::Release) => {
                    let request = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.local_drives().keeper.release(&request)).into())
                }
                Some(Method::Health) => {
                    let metadata_is_short = self.metadata().room.is_short();
                    let drives = self.local_drives().keeper.health().await;
                    let fetches = self.fetches().of(self.config().node);
                    let serves_clients = self.chunk_io().clients.is_here();
                    let health = NodeHealth { drives, metadata_is_short, fetches, serves_clients };
                    let keeper = &self.local_drives().keeper;
                    Ok(encode(&(health, keeper.details(), keeper.read_only_drives())).into())
                }
                Some(Method::Header) => {
                    let (drive, shard) = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.local_drives().keeper.header(drive, shard).await).into())
                }
                Some(Method::Salvage) => {
                    let (drive, shard, group) = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.local_drives().keeper.salvage(drive, shard, group).await).into())
                }
                Some(Method::List) => {
                    let (drive, after) = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.local_drives().keeper.list(drive, after).await).into())
                }
                Some(Method::Missing) => {
                    let (drive, after) = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.local_drives().keeper.missing(drive, after)).into())
                }
                Some(Method::Demand) => {
                    self.rate_limits().heard(from, decode(&payload).map_err(|_| Refusal::Malformed)?);
                    Ok(Bytes::new())
                }
                Some(Method::Backends) => Ok(encode(&self.objects().backends.own_states()).into()),
                Some(Method::TestBackend) => {
                    let record = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&Box::pin(self.objects().backends.test(&record)).await).into())
                }
                Some(Method::Digest) => {
                    let index = LogIndex(decode(&payload).map_err(|_| Refusal::Malformed)?);
                    let digest =
                        self.metadata().consensus.digest_at(index, Instant::now() + DIGEST_TIMEOUT).await;
                    Ok(encode(&digest).into())
                }
                Some(Method::Works) => Ok(encode(&self.own_works()).into()),
                Some(Method::Hears) => {
                    let node = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    Ok(encode(&self.nodes().answers(node).await).into())
                }
                Some(Method::RunWork) => {
                    let name: String = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    let (_, bell) = self.runner().find(&name).ok_or(Refusal::Malformed)?;
                    bell.request();
                    Ok(Bytes::new())
                }
                Some(Method::NodeStatus) => Ok(encode(&self.nodes().own_report().await).into()),
                Some(Method::Keys) => Ok(encode(&self.own_keys()).into()),
                Some(Method::ReplaceDrive) => {
                    let request = decode(&payload).map_err(|_| Refusal::Malformed)?;
                    let result =
                        self.local_drives().replace_own_drive(request).await.map_err(|error| match error {
                            // The caller wraps the reason in this variant again.
                            StoreError::Unavailable { reason } => reason,
                            other => other.to_string(),
                        });
                    Ok(encode(&result).into())
                }
                Some(Method::Write | Method::Read) | None => Err(Refusal::UnknownMethod),
            }
        })
    }

    fn bulk(
        &self,
        _from: NodeId,
        method: u16,
        header: Bytes,
        send: BulkSend,
        recv: BulkRecv,
    ) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            match Method::of(method) {
                Some(Method::Write) => {
                    if let Ok(head) = decode(&header) {
                        Box::pin(self.local_drives().keeper.serve_write(head, send, recv)).await;
                    }
                }
                Some(Method::Read) => {
                    if let Ok(head) = decode(&header) {
                        self.local_drives()
                            .keeper
                            .serve_read(head, Instant::now() + SERVE_READ_TIMEOUT, send)
                            .await;
                    }
                }
                // The stream is dropped here, by which the peer learns that the method is not served.
                _ => {}
            }
        })
    }
}

//! Answers other sites that ask what has changed here.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt as _;
use mucura_consensus::LogIndex;
use mucura_mesh::{BoxFuture, BulkRecv, BulkSend, Refusal, Service};
use mucura_metadata::shares::{acknowledged_context, paths_after};
use mucura_metadata::stewards::{self, Statement, statement_for};
use mucura_metadata::{
    Acknowledged, DirectoryChanges, ExecuteError, HoldsVersions, Recipient, Scope, View, WithLineages,
    changes_after, copy_notes_for, directory_after, directory_page, exchange, followed_directory,
    is_handed_over, is_searching, lacks_data, missing_bytes, page, peers, scope, whole_through,
};
use mucura_store::{ObjectStream, SentBody};
use mucura_types::{BucketId, NodeId, SiteId};
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::{Instant, sleep};

use crate::audit::AskDigest;
use crate::error::SitesError;
use crate::protocol::{
    ACCOUNT_COPY, ACCOUNT_PROGRESS, ACCOUNTS, AskBody, AskBuckets, AskDirectory, AskHandedOver, AskRead,
    AskVersion, BODY, BUCKETS, BUCKETS_2, BUCKETS_3, BucketNews, CACHE_BODY, DIGEST, DIRECTORY, DIRECTORY_2,
    DIRECTORY_3, DirectoryNews, DirectoryNews2, FORWARD, GAPS, HANDED_OVER, HOLDS, LACKS_BODY, NODES,
    OWN_DIRECTORY, PathCursors, PathPages, Position, READ, ROOM_MAX, SPEED_TEST, TELL_AGAIN, decode, encode,
};
use crate::share::ANSWER;
use crate::sites::Sites;
use crate::speed_test;

/// About how many bytes of metadata one answer has: enough that a long line is full while the next question is under way.
const ANSWER_BYTES: usize = 2 << 20;
/// How long an answer waits for further changes once there is one, so that many small ones travel together.
const GATHER: Duration = Duration::from_millis(20);
/// The longest that an answer waits for a change.
const WAIT_MAX: Duration = Duration::from_secs(20);

/// Bytes of objects that one node may have under way to each other site, in KiB: 2 Gbit/s with a round trip of a quarter of
/// a second.
pub(crate) const UNDER_WAY_KIB: usize = 64 << 10;
/// Bytes that get memory for their way at once.
const PIECE_BYTES: usize = 128 << 10;

/// Bytes on their way, which count until they have arrived.
struct Piece {
    bytes: Vec<u8>,
    _permit: OwnedSemaphorePermit,
}

impl AsRef<[u8]> for Piece {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

impl Sites {
    /// Sends bytes from memory of their own, for quinn keeps them until they have arrived: on a long line that is long after
    /// they were read, and other readers need the memory for that.
    pub(crate) async fn send_pieces(
        &self,
        peer: SiteId,
        bytes: &[u8],
        send: &mut BulkSend,
    ) -> Result<(), SitesError> {
        let under_way = self.under_way(peer);
        for piece in bytes.chunks(PIECE_BYTES) {
            let kib = u32::try_from(piece.len().div_ceil(1024)).unwrap_or(u32::MAX);
            let permit = under_way.clone().acquire_many_owned(kib).await;
            let piece = Piece { bytes: piece.to_vec(), _permit: permit.map_err(|_| SitesError::Malformed)? };
            send.send(Bytes::from_owner(piece)).await.map_err(SitesError::Unreachable)?;
        }
        Ok(())
    }
}

pub(crate) struct ServeSites(pub(crate) Arc<Sites>);

impl ServeSites {
    async fn directory_2(
        &self,
        peer: SiteId,
        format_version: u32,
        request: &[u8],
    ) -> Result<Bytes, SitesError> {
        let (news, mut statement) = self.directory(Recipient { site: peer, format_version }, request).await?;
        statement.paused = self.0.scan(move |view| stewards::paused_for(view, peer)).await?;
        let news =
            DirectoryNews2 { news, copies: self.0.scan(move |view| copy_notes_for(view, peer)).await? };
        Ok(if format_version < stewards::FORMAT_VERSION { encode(&news) } else { encode(&(news, statement)) })
    }

    /// The statement is read together with the page, because it says whose accounts the page covers.
    async fn directory(
        &self,
        to: Recipient,
        request: &[u8],
    ) -> Result<(DirectoryNews, Statement), SitesError> {
        let peer = to.site;
        let AskDirectory { followed, wait_ms, room } = decode(request)?;
        self.0.check_whole(followed.iter().map(|followed| followed.through).collect()).await?;
        let room = command_bytes(room);
        let read = move |view: &dyn View| {
            let known = followed.as_ref();
            let news = match known.map(|known| (known.through, known.next.clone())) {
                None => None,
                Some((through, None)) => directory_after(view, to, through, room)?,
                Some((through, next)) => directory_page(view, to, next, Some(through), room)?,
            };
            let changes = match news {
                Some(changes) => Some(changes),
                None => directory_page(view, to, None, None, room)?,
            };
            let acknowledged = followed_directory(view, peer)?.filter(|known| known.next.is_none());
            Ok((changes, acknowledged.map(|known| known.through), statement_for(view, peer)?))
        };
        let has_news = |(changes, ..): &(Option<DirectoryChanges>, _, _)| {
            changes.as_ref().is_some_and(|changes| !changes.items.is_empty() || changes.range.is_some())
        };
        let (changes, acknowledged, statement) = self.wait_for(read, has_news, wait_ms).await?;
        let mut changes = changes.ok_or(SitesError::Malformed)?;
        self.0.inner().store.open_secrets(&mut changes.items)?;
        let about = self.0.about().await?.record;
        let behind_ms = self.0.behind(peer, 1).await?.ms(self.0.now());
        let taken = self.0.read(move |view| exchange(view, peer)).await?.taken;
        Ok((DirectoryNews { changes, acknowledged, about, behind_ms, taken }, statement))
    }

    async fn buckets(&self, peer: SiteId, request: &[u8], method: u16) -> Result<Bytes, SitesError> {
        let (AskBuckets { positions, all, wait_ms, room }, cursors) = match method {
            BUCKETS_3 => {
                decode::<(AskBuckets, PathCursors)>(request).map(|(ask, cursors)| (ask, Some(cursors)))?
            }
            _ => (decode(request)?, None),
        };
        let has_lineages = method != BUCKETS;
        let seen = positions.iter().map(|(_, position)| match position {
            Position::Changes { after } | Position::Comparison { since: after, .. } => *after,
            Position::Beginning => 0,
        });
        self.0.check_whole(seen.collect()).await?;
        let (of_command, own) = (command_bytes(room), self.0.inner().site);
        let read = move |view: &dyn View| {
            let link = Link { own, peer, peer_count: peers(view)?.len() };
            let (mut news, mut paths, mut room) = (Vec::new(), PathPages::new(), ANSWER_BYTES);
            for (bucket, position) in &positions {
                let (mut position, first) = (Some(position.clone()), news.len());
                while let Some(from) = position.take().filter(|_| room > 0) {
                    let Some(of_bucket) = news_of(view, link, *bucket, &from, room.min(of_command))? else {
                        break;
                    };
                    position = of_bucket.goes_on_at();
                    // An answer that only says that there is nothing new is for callers who ask for it.
                    if position.is_some() || all || matches!(of_bucket, BucketNews::Page(_)) {
                        room = room.saturating_sub(encode(&of_bucket).len());
                        news.push((*bucket, of_bucket));
                    }
                }
                if let Some(cursors) = cursors.as_ref().filter(|_| news.len() > first)
                    && let Some(page) = paths_after(
                        view,
                        *bucket,
                        cursors.get(bucket).copied().unwrap_or_default(),
                        of_command,
                    )?
                {
                    if page.has_more {
                        news.truncate(first);
                    }
                    room = room.saturating_sub(encode(&page).len());
                    paths.push((*bucket, page));
                }
            }
            Ok((news, paths))
        };
        let (mut news, paths) =
            self.wait_for(read, |(news, paths)| !news.is_empty() || !paths.is_empty(), wait_ms).await?;
        let store = self.0.inner().store.clone();
        let opened = self.0.inner().runtime.blocking.run(move || {
            for (bucket, news) in &mut news {
                if has_lineages && let BucketNews::Changes { changes, .. } = news {
                    changes.omit_renamed_data(own);
                }
                news.lists_mut()
                    .into_iter()
                    .try_for_each(|versions| store.open_versions(*bucket, versions))?;
            }
            if !has_lineages {
                return Ok(encode(&news));
            }
            let news: Vec<_> = news.into_iter().map(|(bucket, news)| (bucket, WithLineages(news))).collect();
            Ok::<_, SitesError>(if method == BUCKETS_3 { encode(&(news, paths)) } else { encode(&news) })
        });
        opened.await.map_err(|_| SitesError::Malformed)?
    }

    async fn handed_over(&self, request: &[u8]) -> Result<Bytes, SitesError> {
        let AskHandedOver { bucket, change } = decode(request)?;
        Ok(encode(&self.0.read(move |view| is_handed_over(view, bucket, change)).await?))
    }

    async fn own_directory(&self, peer: SiteId, request: &[u8]) -> Result<Bytes, SitesError> {
        Ok(encode(&self.0.own_directory(peer, decode(request)?).await?))
    }

    async fn tell_again(&self, peer: SiteId, request: &[u8]) -> Result<Bytes, SitesError> {
        let AskVersion { bucket, key, order } = decode(request)?;
        self.0.check_shared(bucket, peer).await?;
        self.0.tell_again(bucket, key, order).await.map(|()| Bytes::new())
    }

    async fn lacks_body(&self, peer: SiteId, request: &[u8]) -> Result<Bytes, SitesError> {
        let AskVersion { bucket, key, order } = decode(request)?;
        self.0.check_shared(bucket, peer).await?;
        // Another node of this site may have got the bytes just now.
        self.0.inner().consensus.linearize(ANSWER).await?;
        // A rebuilt site may still find them on its drives.
        let lacks = move |view: &dyn View| Ok(lacks_data(view, bucket, &key, order)? && !is_searching(view)?);
        Ok(encode(&self.0.read(lacks).await?))
    }

    async fn digest(&self, peer: SiteId, request: &[u8]) -> Result<Bytes, SitesError> {
        let request: AskDigest = decode(request)?;
        self.0.check_shared(request.bucket, peer).await?;
        Ok(encode(&self.0.answer_digest(request).await?))
    }

    async fn send_body(&self, peer: SiteId, request: &[u8], send: &mut BulkSend) -> Result<(), SitesError> {
        let AskBody { bucket, key, order, after, mut start } = decode(request)?;
        self.0.check_shared(bucket, peer).await?;
        let store = &self.0.inner().store;
        let bodies = store.stored_bodies((bucket, key, order), after).await?.unwrap_or_default();
        let (sent, places): (Vec<SentBody>, Vec<_>) = bodies.into_iter().unzip();
        send.send_message(&encode(&sent)).await.map_err(SitesError::Unreachable)?;
        for (sent, place) in sent.into_iter().zip(places) {
            let rest = std::mem::take(&mut start).min(sent.stored)..sent.stored;
            self.send(peer, store.read_stored(place, rest).await?, send).await?;
        }
        send.finish().map_err(SitesError::Unreachable)
    }

    async fn send_range(&self, peer: SiteId, request: &[u8], send: &mut BulkSend) -> Result<(), SitesError> {
        let AskRead { bucket, key, order, start, end } = decode(request)?;
        self.0.check_shared(bucket, peer).await?;
        let stream = self.0.inner().store.read_plain((bucket, key, order), start..end).await?;
        send.send_message(&encode(&stream.is_some())).await.map_err(SitesError::Unreachable)?;
        if let Some(stream) = stream {
            // A client waits for it.
            send.hurry();
            self.send(peer, stream, send).await?;
        }
        send.finish().map_err(SitesError::Unreachable)
    }

    async fn send(
        &self,
        peer: SiteId,
        mut stream: ObjectStream,
        send: &mut BulkSend,
    ) -> Result<(), SitesError> {
        while let Some(bytes) = stream.next().await {
            self.0.send_pieces(peer, &bytes?, send).await?;
        }
        Ok(())
    }

    /// Reads again and again until there is news, or the time is over.
    pub(crate) async fn wait_for<T: Send + 'static>(
        &self,
        read: impl Fn(&dyn View) -> Result<T, ExecuteError> + Clone + Send + 'static,
        has_news: impl Fn(&T) -> bool,
        wait_ms: u32,
    ) -> Result<T, SitesError> {
        let consensus = &self.0.inner().consensus;
        let end = Instant::now() + Duration::from_millis(wait_ms.into()).min(WAIT_MAX);
        loop {
            let (now, begun) = (read.clone(), Instant::now());
            let (found, index) = consensus.read(move |view, index| (now(view), index)).await?;
            let (found, took) = (found?, begun.elapsed());
            if has_news(&found) {
                return Ok(found);
            }
            if Instant::now() >= end {
                // A node that is cut off from its own site would else say for ever that there is nothing new.
                consensus.linearize(ANSWER).await?;
                return Ok(found);
            }
            // It returns with the next change of any kind, or when the time is over.
            consensus.wait_applied(LogIndex(index.0 + 1), end - Instant::now()).await.ok();
            // With thousands of buckets, reading takes at most a tenth of the time.
            sleep(GATHER.max((took * 10).min(end.saturating_duration_since(Instant::now())))).await;
        }
    }
}

fn command_bytes(room: u32) -> usize {
    usize::try_from(room.min(ROOM_MAX)).unwrap_or(0)
}

/// This site, the peer that asks, and the number of all peers.
#[derive(Clone, Copy)]
struct Link {
    own: SiteId,
    peer: SiteId,
    peer_count: usize,
}

/// What a peer that has come so far must know of a bucket; none if it is not to know anything of it.
fn news_of(
    view: &dyn View,
    Link { own, peer, peer_count }: Link,
    bucket: BucketId,
    position: &Position,
    room: usize,
) -> Result<Option<BucketNews>, ExecuteError> {
    let next = match position {
        Position::Changes { after } => match changes_after(view, peer, bucket, *after, room)? {
            Some(changes) if !changes.versions.is_empty() => {
                return Ok(Some(BucketNews::Changes { changes, acknowledged: None }));
            }
            Some(changes) => {
                let record = scope(view, Scope::Bucket(bucket))?;
                let acknowledged = Some(Acknowledged {
                    context: acknowledged_context(view, (bucket, &record), own, peer_count)?,
                    whole: whole_through(view, bucket, peer)?,
                    missing: missing_bytes(view, bucket)?,
                    is_comparing: record.comparison.is_some() || record.lost_through > 0,
                });
                return Ok(Some(BucketNews::Changes { changes, acknowledged }));
            }
            None => None,
        },
        Position::Beginning => None,
        Position::Comparison { next, since } => {
            page(view, peer, bucket, Some(next.clone()), Some(*since), room)?
        }
    };
    // The feed does not reach back so far, so the bucket is compared from the beginning.
    let page = match next {
        Some(page) => Some(page),
        None => page(view, peer, bucket, None, None, room)?,
    };
    Ok(page.map(BucketNews::Page))
}

impl Service for ServeSites {
    fn call(&self, from: NodeId, method: u16, payload: Bytes) -> BoxFuture<'_, Result<Bytes, Refusal>> {
        Box::pin(async move {
            let peer = from.site_and_node().0;
            let answer = match method {
                DIRECTORY => self.directory(peer.into(), &payload).await.map(|(news, _)| encode(&news)),
                DIRECTORY_2 => self.directory_2(peer, 2, &payload).await,
                ACCOUNTS if self.0.has_accounts().await.unwrap_or(false) => {
                    self.accounts(peer, &payload).await
                }
                BUCKETS | BUCKETS_2 => self.buckets(peer, &payload, method).await,
                // After `UnknownMethod` the caller would take versions without their departures, or skip a merge of
                // accounts, so a failed read must not give that.
                BUCKETS_3 | DIRECTORY_3 | ACCOUNT_COPY | ACCOUNT_PROGRESS | GAPS => {
                    match (self.0.has_anchors().await, method) {
                        (Ok(true), BUCKETS_3) => self.buckets(peer, &payload, method).await,
                        (Ok(true), DIRECTORY_3) => {
                            self.directory_2(peer, stewards::FORMAT_VERSION, &payload).await
                        }
                        (Ok(true), ACCOUNT_COPY) => self.0.account_copy(peer, &payload).await,
                        (Ok(true), GAPS) => self.0.gaps(peer, &payload).await,
                        (Ok(true), _) => self.0.account_progress(peer).await,
                        (Ok(false), _) => return Err(Refusal::UnknownMethod),
                        (Err(error), _) => Err(error),
                    }
                }
                HANDED_OVER => self.handed_over(&payload).await,
                OWN_DIRECTORY => self.own_directory(peer, &payload).await,
                TELL_AGAIN => self.tell_again(peer, &payload).await,
                LACKS_BODY => self.lacks_body(peer, &payload).await,
                NODES => self.0.take_nodes(peer, &payload).await,
                HOLDS => self.0.answer_holds(peer, &payload).await,
                DIGEST => self.digest(peer, &payload).await,
                _ => return Err(Refusal::UnknownMethod),
            };
            answer.map_err(|error| match error {
                SitesError::Malformed => Refusal::Malformed,
                other => Refusal::Failed(other.to_string()),
            })
        })
    }

    fn bulk(
        &self,
        from: NodeId,
        method: u16,
        header: Bytes,
        mut send: BulkSend,
        recv: BulkRecv,
    ) -> BoxFuture<'_, ()> {
        Box::pin(async move {
            let peer = from.site_and_node().0;
            let sent = match method {
                BODY => self.send_body(peer, &header, &mut send).await,
                CACHE_BODY => {
                    send.hurry();
                    self.send_body(peer, &header, &mut send).await
                }
                READ => self.send_range(peer, &header, &mut send).await,
                SPEED_TEST => speed_test::serve(&header, &mut send, recv).await,
                FORWARD => self.0.take_forwarded(peer, &header, &mut send, recv).await,
                // The stream is dropped here, by which the other site learns that there is nothing to get.
                _ => return,
            };
            if let Err(error) = sent {
                tracing::info!(%from, method, %error, "a transfer to another site has failed");
                send.reset();
            }
        })
    }
}

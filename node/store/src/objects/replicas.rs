//! What this site sends to others and takes from them. Secrets and small bodies are sealed by the keys of a site, so they
//! are opened before they leave it, and sealed again where they arrive.

use std::collections::BTreeSet;
use std::future::Future;
use std::ops::Range;
use std::pin::Pin;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use bytes::Bytes;
use futures_util::FutureExt as _;
use futures_util::future::BoxFuture;
use mucura_metadata::hold::{Hold, HoldCause, hold};
use mucura_metadata::keeping::KeepingRefusal;
use mucura_metadata::placement::current_copy;
use mucura_metadata::replicas::{DamagedBody, is_damaged};
use mucura_metadata::search;
use mucura_metadata::{
    Body, BucketRecord, COUNTED_CHANGES_MAX, Encryption, EncryptionMethod, ExecuteError, FillCache, Lag,
    Origin, PartRecord, Rejection, Replication, Scope, Seal, SentItem, SentVersion, TakeBody, TakenPart,
    TypedCommand, VersionRecord, View, exchange, format_version, is_incomplete, keys_ahead, lag,
    parts_of_upload, peers, recovery, refusal_of_write, replication_document, scope, trashed_at, version_at,
};
use mucura_types::{BucketId, Order, SiteId, Timestamp, UserId, WriteId};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;

use crate::body::note::{BodyOf, Replica};
use crate::body::remote::{Location, NOT_SENT};
use crate::body::request_body::{Body as RequestBody, BodySize};
use crate::body::write::BODY_PURPOSE;
use crate::chunk_io::write::Label;
use crate::encryption::node_keys::NodeKeys;
use crate::encryption::{DataKey, KeyContext, WrappedKey};
use crate::error::StoreError;
use crate::fresh::Fresh;
use crate::gateway::PendingReply;
use crate::objects::forwarding::{ForwardedBody, ForwardedRequest, ForwardedResponse};
use crate::objects::object::{ObjectInfo, ObjectStream};
use crate::store::Store;

/// How long a part waits for a session, if there is none.
const SESSION_TIMEOUT: Duration = Duration::from_secs(5);

impl Store {
    /// Opens what the keys of this site seal in versions that another site gets. Bodies that are not in the metadata stay
    /// here.
    ///
    /// # Errors
    /// `NoKey`, `Internal`.
    pub fn open_versions(&self, bucket: BucketId, versions: &mut [SentVersion]) -> Result<(), StoreError> {
        for SentVersion { key, version, .. } in versions {
            if let Some(version) = version {
                self.node_keys().open_version(bucket, key, version)?;
            }
        }
        Ok(())
    }

    /// The inverse of [`Store::open_versions`], with the keys of this site.
    ///
    /// # Errors
    /// `Internal`.
    pub fn seal_versions(&self, bucket: BucketId, versions: &mut [SentVersion]) -> Result<(), StoreError> {
        for SentVersion { key, version, .. } in versions {
            if let Some(version) = version {
                self.node_keys().seal_version(bucket, key, version)?;
            }
        }
        Ok(())
    }

    /// Opens the secrets of access keys that another site gets.
    ///
    /// # Errors
    /// `Internal`.
    pub fn open_secrets(&self, items: &mut [SentItem]) -> Result<(), StoreError> {
        let ring = self.node_keys().site_keys();
        each_secret(items, |access_key, sealed| ring.open(access_key.as_bytes(), sealed))
    }

    /// The inverse of [`Store::open_secrets`], with the keys of this site.
    ///
    /// # Errors
    /// `Internal`.
    pub fn seal_secrets(&self, items: &mut [SentItem]) -> Result<(), StoreError> {
        let (ring, entropy) = (self.node_keys().site_keys(), &*self.runtime().entropy);
        each_secret(items, |access_key, secret| ring.seal(access_key.as_bytes(), secret, entropy))
    }

    /// Carries out a command about another site, which does no harm if it is repeated.
    ///
    /// # Errors
    /// `Rejected`: what the other site sent does not follow what was taken of it last.
    pub fn about_sites<C: TypedCommand>(&self, command: C, deadline: Instant) -> PendingReply<'_, C::Reply> {
        self.metadata().gateway.repeatable(command, deadline)
    }
}

/// One body of a version as it is sent to another site: all of it, or a part. The bytes travel as they are stored, so that
/// what is encrypted stays so.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct SentBody {
    /// The part with its number; none: the version was not uploaded in parts.
    pub part: Option<(u16, PartRecord)>,
    /// How many bytes there are.
    pub stored: u64,
}

/// A version whose bytes come from another site.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TakenVersion {
    pub bucket: BucketId,
    pub key: Bytes,
    pub order: Order,
    pub owner: UserId,
}

/// One range that a client reads from another site.
#[derive(Clone, Copy, Debug)]
pub struct FarRead {
    pub len: u64,
    /// The size of the whole version.
    pub size: u64,
    /// Whether it is the first range of its request.
    pub is_first: bool,
}

/// Why a site fetches the data of a version.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    Keep,
    Cache,
}

/// What the replication configuration of a bucket asks for.
#[derive(Clone, Debug, Default)]
pub struct OwnersSharing {
    pub bucket: String,
    /// The names of all other sites that are to have the bucket. Without any, the configuration is deleted.
    pub sites: Vec<String>,
    /// The prefixes that these sites are to keep; `None` for the whole bucket.
    pub prefixes: Option<Vec<Bytes>>,
    /// The configuration as the client has sent it.
    pub document: Option<Bytes>,
}

/// What clients want of other sites: objects that are not here yet, and that they share a bucket. Implemented by a layer above.
pub trait OtherSites: Send + Sync + 'static {
    /// Streams a range of a version. Its bytes are those that a client gets, even if the other site has them encrypted.
    fn read(
        &self,
        version: TakenVersion,
        range: Range<u64>,
    ) -> Pin<Box<dyn Future<Output = Result<ObjectStream, StoreError>> + Send + '_>>;

    /// Lists the bodies of a version after the part with the number `after`, and streams them one after the other as they
    /// are stored, from byte `start` of the first.
    fn read_stored(
        &self,
        version: TakenVersion,
        after: u16,
        start: u64,
    ) -> BoxFuture<'_, Result<(Vec<SentBody>, ObjectStream), StoreError>>;

    /// Tells the cache that a client reads a body which this site has.
    fn note_local_read(&self, body: WriteId);

    /// Tells the cache that a client reads a version whose data is not here. Returns true if it has arrived in the meantime.
    fn note_far_read<'a>(&'a self, version: &'a TakenVersion, read: FarRead) -> BoxFuture<'a, bool>;

    fn share(&self, wanted: OwnersSharing) -> BoxFuture<'_, Result<(), StoreError>>;

    /// Lets the other sites of a bucket accept writes, or stops that and waits until all sites have all changes.
    fn set_writes(&self, bucket: BucketId, is_anywhere: bool) -> BoxFuture<'_, Result<(), StoreError>>;

    /// Sends a request to the site with this name. The buckets are those that the request reads or changes.
    fn forward<'a>(
        &'a self,
        to: (&'a str, Vec<BucketId>),
        request: ForwardedRequest,
        body: ForwardedBody<'a>,
    ) -> BoxFuture<'a, Result<ForwardedResponse, StoreError>>;
}

impl Fresh {
    /// Refuses a write that another site has to take, before a client sends its bytes.
    ///
    /// # Errors
    /// `Rejected`: the reason; `Unavailable`, `Internal`.
    pub async fn check_write(&self, bucket: &BucketRecord, is_conditional: bool) -> Result<(), StoreError> {
        if bucket.replication.is_none() {
            return Ok(());
        }
        let bucket = bucket.clone();
        let refusal = self.read(move |view| refusal_of_write(view, &bucket, is_conditional)).await?;
        refusal.map_or(Ok(()), |refusal| Err(refusal.into()))
    }

    /// Refuses to say that an object, or the version of this order, is not there, if it may only not have come yet from another
    /// site.
    ///
    /// # Errors
    /// `Elsewhere`; `Unavailable`, `Internal`.
    pub async fn check_has_come(
        &self,
        bucket: &BucketRecord,
        order: Option<Order>,
    ) -> Result<(), StoreError> {
        let own = self.store.config().site;
        let Some(replication) = bucket.replication.clone().filter(Replication::has_peers) else {
            return Ok(());
        };
        let id = bucket.id;
        let may_come = self.read(move |view| {
            let is_theirs = |order: &Order| order.site != own && replication.includes(order.site);
            let taken = scope(view, Scope::Bucket(id))?.context;
            let is_new = order.filter(is_theirs).is_some_and(|order| order.sequence > taken.last(order.site));
            Ok(is_new || is_incomplete(view, id)?)
        });
        if may_come.await? { Err(StoreError::Elsewhere) } else { Ok(()) }
    }

    /// Refuses to show a key at which this site has a change of another site without that site's earlier ones. `newest`
    /// is the order of the key's newest version.
    pub async fn check_is_in_order(
        &self,
        bucket: &BucketRecord,
        key: &str,
        newest: Option<Order>,
    ) -> Result<(), StoreError> {
        let is_own = newest.is_some_and(|order| order.site == self.store.config().site);
        if is_own || !bucket.replication.as_ref().is_some_and(Replication::has_peers) {
            return Ok(());
        }
        let (id, key) = (bucket.id, key.to_owned());
        let is_ahead =
            self.store.metadata().look_up(move |view| keys_ahead::is_ahead(view, id, key.as_bytes()));
        if is_ahead.await? { Err(StoreError::Elsewhere) } else { Ok(()) }
    }

    /// Refuses to list a bucket during its first synchronisation, or while a rebuilt or rolled-back site recovers it.
    /// Tools that synchronise would take the missing keys for deleted.
    ///
    /// # Errors
    /// `Rejected`, `Elsewhere`; `Unavailable`, `Internal`.
    pub async fn check_is_complete(&self, bucket: &BucketRecord) -> Result<(), StoreError> {
        if !bucket.replication.as_ref().is_some_and(Replication::has_peers) {
            return Ok(());
        }
        let id = bucket.id;
        let refusal = self.read(move |view| {
            let lost_through = scope(view, Scope::Bucket(id))?.lost_through;
            if lost_through == 0 {
                return Ok(None);
            }
            // A bucket that the old metadata did not have looks like a new one, so only the hold tells them apart.
            let has_lost_metadata = |hold: Hold| {
                hold.causes.contains(&HoldCause::Rebuild) || hold.causes.contains(&HoldCause::Rollback)
            };
            let recovers =
                lost_through == recovery(view)?.through || hold(view)?.is_some_and(has_lost_metadata);
            Ok(Some(if recovers { Rejection::BucketRecovers.into() } else { StoreError::Elsewhere }))
        });
        refusal.await?.map_or(Ok(()), Err)
    }

    /// For how many seconds another site has lacked changes of this one in a bucket, and how many bytes; none if no other site
    /// has the bucket. The seconds are none while a site compares the bucket.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn behind(&self, bucket: &BucketRecord) -> Result<Option<(Option<u64>, u64)>, StoreError> {
        let (own, now) = (self.store.config().site, self.store.metadata().consensus.clock().now_ms());
        let Some(replication) = bucket.replication.clone().filter(Replication::has_peers) else {
            return Ok(None);
        };
        let id = bucket.id;
        let lag = self.read(move |view| {
            let others = replication.sites.iter().filter(|site| **site != own);
            others
                .copied()
                .try_fold(Lag::default(), |sum, site| Ok(sum.and(lag(view, id, site, COUNTED_CHANGES_MAX)?)))
        });
        let lag = lag.await?;
        Ok(Some((lag.ms(Timestamp(now)).map(|ms| ms / 1000), lag.bytes)))
    }

    /// The names of the other sites that have a bucket.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn other_sites(&self, bucket: &BucketRecord) -> Result<Vec<String>, StoreError> {
        let own = self.store.config().site;
        let sites = bucket.replication.clone().map(|replication| replication.sites).unwrap_or_default();
        self.read(move |view| {
            let known = peers(view)?;
            let name =
                |site: &SiteId| known.get(site).map_or_else(|| site.to_string(), |peer| peer.name.clone());
            Ok(sites.iter().filter(|site| **site != own).map(name).collect())
        })
        .await
    }

    /// The replication configuration that a client has put, if the bucket still has the sites that it names.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn replication_document(&self, bucket: &BucketRecord) -> Result<Option<Bytes>, StoreError> {
        let bucket = bucket.clone();
        self.read(move |view| replication_document(view, &bucket)).await
    }

    /// For how many seconds this site and another may not have had all changes of each other in a bucket; none if no other
    /// site has it, or they never had.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn peer_lag_s(&self, bucket: &BucketRecord) -> Result<Option<u64>, StoreError> {
        let (own, now) = (self.store.config().site, self.store.metadata().consensus.clock().now_ms());
        let Some(replication) = bucket.replication.clone().filter(Replication::has_peers) else {
            return Ok(None);
        };
        self.read(move |view| {
            let mut oldest = Timestamp(now);
            for peer in replication.sites.into_iter().filter(|site| *site != own) {
                oldest = oldest.min(exchange(view, peer)?.in_step);
            }
            Ok((oldest != Timestamp::default()).then(|| Timestamp(now).since_ms(oldest) / 1000))
        })
        .await
    }
}

impl Store {
    /// Has just these other sites share a bucket. Those that are left out first hand over what was written there.
    ///
    /// # Errors
    /// `Rejected`: there is no such site, or the bucket belongs to another one; `NotHandedOver`; `Unavailable`.
    pub async fn share(&self, wanted: OwnersSharing) -> Result<(), StoreError> {
        let remote = &self.objects().remote;
        match remote.other_sites.get() {
            Some(_) => remote.other_sites()?.share(wanted).await,
            None if wanted.sites.is_empty() => Ok(()),
            None if wanted.prefixes.is_some() => Err(Rejection::Keeping(KeepingRefusal::NoAgreement).into()),
            None => Err(Rejection::NoSuchPeer.into()),
        }
    }

    /// Asks other sites for what clients want of them, for as long as the caller holds `sites`.
    pub fn read_through(&self, sites: &Arc<impl OtherSites + 'static>) {
        let sites = Arc::downgrade(sites);
        // An error means that it was set before, to the same.
        self.objects().remote.other_sites.set(sites).ok();
    }

    /// Streams a range of a version as clients get it, for another site. None if the version is gone, its bytes are not
    /// here, or only a client has its key.
    ///
    /// # Errors
    /// Those of reading an object.
    pub fn read_plain(
        &self,
        (bucket, key, order): (BucketId, Bytes, Order),
        range: Range<u64>,
    ) -> BoxFuture<'_, Result<Option<ObjectStream>, StoreError>> {
        Box::pin(async move {
            let name = text(&key)?.to_owned();
            let version =
                self.metadata().read(move |view| version_for_peer(view, bucket, &key, order)).await?;
            let Some(record) = version.filter(|version| Location::of(&version.body).is_held()) else {
                return Ok(None);
            };
            let customers =
                |encryption: &Encryption| matches!(encryption.method, EncryptionMethod::SseC { .. });
            if record.attributes.encryption.as_ref().is_some_and(customers) {
                return Ok(None);
            }
            let info = ObjectInfo { order, record };
            Ok(Some(self.objects().reader(bucket, &name, &info, None)?.open_for_client(range).await?))
        })
    }

    /// The bodies of a version, each with the place of its bytes at this site, without the parts up to the number `after`.
    /// None if the version is gone, or its bytes are not here either.
    ///
    /// # Errors
    /// `Unavailable`, `Internal`.
    pub async fn stored_bodies(
        &self,
        (bucket, key, order): (BucketId, Bytes, Order),
        after: u16,
    ) -> Result<Option<Vec<(SentBody, Body)>>, StoreError> {
        let read = move |view: &dyn View| {
            let Some(version) = version_for_peer(view, bucket, &key, order)? else { return Ok(None) };
            let stored = |size, seal: Option<Seal>| seal.map_or(size, |seal| seal.stored);
            let body_of = version.body_of(order);
            let bodies: Option<Vec<(SentBody, Body)>> = match version.body {
                ref body if !Location::of(body).is_held() => None,
                Body::Parts(upload) => {
                    let parts = parts_of_upload(view, upload, after, usize::MAX)?;
                    let sent = |(number, part): (u16, PartRecord)| {
                        let stored = stored(part.size, part.seal);
                        let body = part.body.clone();
                        let record = PartRecord { body: NOT_SENT, ..part };
                        (SentBody { part: Some((number, record)), stored }, body)
                    };
                    Some(parts.into_iter().map(sent).collect())
                }
                body => {
                    let stored = stored(version.summary.size, version.seal);
                    Some(vec![(SentBody { part: None, stored }, body)])
                }
            };
            // The caller then asks a third site.
            if let Some((_, Body::Chunks(body))) = bodies.iter().flatten().next()
                && is_damaged(
                    view,
                    &DamagedBody { bucket, body_of, body: *body, copy: current_copy(view, *body)? },
                )?
            {
                return Ok(None);
            }
            Ok(bodies)
        };
        self.metadata().read(read).await
    }

    /// Streams a range of a body as it is stored, to another site that may be slow.
    ///
    /// # Errors
    /// Those of reading an object.
    pub fn read_stored(
        &self,
        body: Body,
        stored: Range<u64>,
    ) -> BoxFuture<'_, Result<ObjectStream, StoreError>> {
        Box::pin(async move {
            let (objects, place) = (self.objects().clone(), Arc::new(Mutex::default()));
            let open = move |range| {
                let (objects, place, body) = (objects.clone(), place.clone(), body.clone());
                async move { objects.open_body(body, range, &place).await }.boxed()
            };
            self.objects().stream_slowly(Arc::new(open), stored).await
        })
    }

    /// Tells the other nodes of the site which versions this one gets from other sites now.
    pub fn note_fetches(&self, versions: BTreeSet<Order>) {
        self.fetches().heard(self.config().node, versions);
    }

    /// The versions that other nodes of the site are getting. One that began within the last seconds may be missing.
    pub fn fetched_by_others(&self) -> BTreeSet<Order> {
        self.fetches().of_others(self.config().node)
    }

    /// Stores a body that comes from another site. `is_last` tells whether the version is whole with it.
    ///
    /// # Errors
    /// Rejected: the version is gone, or its bytes are here already.
    pub fn take_body<'a>(
        &'a self,
        version: &'a TakenVersion,
        sent: &'a SentBody,
        (is_last, purpose): (bool, Purpose),
        bytes: &'a mut dyn RequestBody,
    ) -> BoxFuture<'a, Result<(), StoreError>> {
        Box::pin(async move {
            let TakenVersion { bucket, key, order, owner } = version.clone();
            let size = BodySize::Exact(sent.stored);
            let (mut note, name) = (self.objects().body_note(size, BodyOf::OtherSite), key.clone());
            let read =
                move |view: &dyn View| Ok((version_at(view, bucket, &name, order)?, format_version(view)?));
            let (record, format_version) = self.metadata().look_up(read).await?;
            let record = record.ok_or(Rejection::NoSuchVersion)?;
            if format_version >= search::FORMAT_VERSION {
                note.replica = Some(Replica::new((order, &record), sent.part.clone()));
            }
            let class = self.objects().placed_class(move |_| Ok(record.summary.storage_class)).await?;
            let label = Label { bucket, owner, key: text(&key)?.to_owned(), note, class };
            let stored = self.objects().write_body(bytes, size, label).await?;
            bytes.check(&stored.digests)?;
            let part = match &sent.part {
                None => None,
                Some((number, record)) => {
                    let session = self.metadata().gateway.session(Instant::now() + SESSION_TIMEOUT).await?;
                    let upload = session.next_write();
                    Some(TakenPart { upload, number: *number, record: record.clone(), is_last })
                }
            };
            let command = |body| {
                let (key, part) = (key.clone(), part.clone());
                TakeBody { bucket, key, order, part, body }
            };
            let (objects, origin) = (self.objects(), Origin::default());
            match purpose {
                Purpose::Keep => objects.commit(stored, &origin, command).await,
                Purpose::Cache => objects.commit(stored, &origin, |body| FillCache(command(body))).await,
            }
        })
    }
}

/// Looks in the trash too, because a site that has paused the bucket still shows what this one has deleted.
fn version_for_peer(
    view: &dyn View,
    bucket: BucketId,
    key: &Bytes,
    order: Order,
) -> Result<Option<VersionRecord>, ExecuteError> {
    match version_at(view, bucket, key, order)? {
        None => Ok(trashed_at(view, bucket, key, order)?.map(|(_, trashed)| trashed.version)),
        live => Ok(live),
    }
}

fn each_secret(
    items: &mut [SentItem],
    change: impl Fn(&str, &[u8]) -> Result<Vec<u8>, StoreError>,
) -> Result<(), StoreError> {
    for item in items {
        if let SentItem::AccessKey { access_key, record: Some(record) } = item {
            record.sealed_secret = change(access_key, &record.sealed_secret)?.into();
        }
    }
    Ok(())
}

impl NodeKeys {
    fn open_version(
        &self,
        bucket: BucketId,
        key: &[u8],
        version: &mut VersionRecord,
    ) -> Result<(), StoreError> {
        version.body = match Location::of(&version.body) {
            Location::Inline(sealed) if version.summary.delete_marker => Body::Inline(sealed.clone()),
            Location::Inline(sealed) => Body::Inline(self.site_keys().open(BODY_PURPOSE, sealed)?.into()),
            Location::Chunks(_) | Location::Parts(_) | Location::Remote(_) => NOT_SENT,
        };
        if let Some(encryption) = by_site(version) {
            let data_key = self.data_key(encryption, bucket, text(key)?, None)?;
            encryption.wrapped_key = Bytes::copy_from_slice(data_key.expose());
        }
        Ok(())
    }

    fn seal_version(
        &self,
        bucket: BucketId,
        key: &[u8],
        version: &mut VersionRecord,
    ) -> Result<(), StoreError> {
        let entropy = &*self.entropy;
        if let Body::Inline(plain) = &version.body
            && !version.summary.delete_marker
        {
            version.body = Body::Inline(self.site_keys().seal(BODY_PURPOSE, plain, entropy)?.into());
        }
        if let Some(encryption) = by_site(version) {
            let data_key = DataKey::received(&encryption.wrapped_key).map_err(StoreError::internal)?;
            let context = KeyContext { bucket, key: text(key)? };
            let wrapped: WrappedKey =
                self.encryption.ring().wrap(&data_key, context, entropy).map_err(StoreError::internal)?;
            encryption.wrapped_key = wrapped.to_bytes().into();
        }
        Ok(())
    }
}

/// How a version is encrypted, if its data key is wrapped by a key of its site.
fn by_site(version: &mut VersionRecord) -> Option<&mut Encryption> {
    let encryption = version.attributes.encryption.as_mut()?;
    match encryption.method {
        EncryptionMethod::SseS3 | EncryptionMethod::SseKms { .. } => Some(encryption),
        EncryptionMethod::SseC { .. } => None,
    }
}

fn text(key: &[u8]) -> Result<&str, StoreError> {
    std::str::from_utf8(key).map_err(|_| StoreError::internal("a key is not valid UTF-8"))
}

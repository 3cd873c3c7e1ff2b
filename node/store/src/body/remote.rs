//! Bodies that this site does not store itself, neither on its drives nor on its back ends.
//!
//! To add a kind: implement [`RemoteBody`] for it, return it from
//! [`Location::of`], and add the client that it reads through to [`RemoteSources`].
//!
//! Invariant: no other file of the store or of a layer above it names such a variant of [`Body`].

use std::fmt::Debug;
use std::ops::Range;
use std::sync::{Arc, OnceLock, Weak};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use mucura_metadata::Body;
use mucura_types::WriteId;

use crate::body::read::ObjectStream;
use crate::error::StoreError;
use crate::objects::folder_rename::RenameAuthority;
use crate::objects::replicas::{OtherSites, SentBody, TakenVersion};

/// What a record that is sent to another site has in place of a body that does not travel with it.
pub(crate) const NOT_SENT: Body = Body::Elsewhere;

/// Where the bytes of a version or of a part are.
pub(crate) enum Location<'a> {
    /// In the metadata, encrypted with the site key.
    Inline(&'a Bytes),
    /// In the chunks of this write, or wherever at this site they were moved to.
    Chunks(WriteId),
    /// In the parts of this upload, each of which has a location of its own.
    Parts(WriteId),
    Remote(Arc<dyn RemoteBody>),
}

impl<'a> Location<'a> {
    pub(crate) fn of(body: &'a Body) -> Self {
        match body {
            Body::Inline(sealed) => Self::Inline(sealed),
            Body::Chunks(write) => Self::Chunks(*write),
            Body::Parts(upload) => Self::Parts(*upload),
            Body::Elsewhere => Self::Remote(at_other_site()),
        }
    }

    /// Whether this site has its own copy of the bytes, on its drives or remotely.
    pub(crate) fn is_held(&self) -> bool {
        match self {
            Self::Inline(_) | Self::Chunks(_) | Self::Parts(_) => true,
            Self::Remote(body) => body.is_held(),
        }
    }
}

/// The clients through which remote bodies are read.
#[derive(Default)]
pub(crate) struct RemoteSources {
    /// Not set if the node takes no part in replication between sites. The reference is weak, because the
    /// replication holds the store, and a closed store must release its drives.
    pub(crate) other_sites: OnceLock<Weak<dyn OtherSites>>,
    /// Acts in the folder renames that other sites ask this one for.
    pub(crate) rename_authority: OnceLock<Weak<dyn RenameAuthority>>,
}

impl RemoteSources {
    pub(crate) fn other_sites(&self) -> Result<Arc<dyn OtherSites>, StoreError> {
        self.other_sites.get().and_then(Weak::upgrade).ok_or(StoreError::Elsewhere)
    }
}

/// Reads one remote body.
pub(crate) trait RemoteBody: Debug + Send + Sync {
    /// Whether this site has its own copy of the bytes. Only then does it know the parts of the version, and
    /// serve the bytes to other sites.
    fn is_held(&self) -> bool;

    /// Reads a range of a few MiB at most of the bytes as they were stored: those of an encrypted object are
    /// still encrypted. The caller reads ahead, joins parts and decrypts.
    fn read_stored<'a>(
        &'a self,
        sources: &'a RemoteSources,
        range: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>>;

    /// Streams a range of the plaintext of a whole version, if the source decrypts it and joins its parts
    /// itself. `None` has the caller use [`RemoteBody::read_stored`].
    fn open_plain<'a>(
        &'a self,
        sources: &'a RemoteSources,
        version: &'a TakenVersion,
        range: Range<u64>,
    ) -> Option<BoxFuture<'a, Result<ObjectStream, StoreError>>>;

    /// For a version that this site does not hold: see [`OtherSites::read_stored`].
    fn open_bodies<'a>(
        &'a self,
        sources: &'a RemoteSources,
        version: &'a TakenVersion,
        after: u16,
        start: u64,
    ) -> BoxFuture<'a, Result<(Vec<SentBody>, ObjectStream), StoreError>>;
}

/// A version that was replicated from another site, and whose bytes have not arrived yet.
#[derive(Debug)]
struct AtOtherSite;

pub(crate) fn at_other_site() -> Arc<dyn RemoteBody> {
    Arc::new(AtOtherSite)
}

impl RemoteBody for AtOtherSite {
    fn is_held(&self) -> bool {
        false
    }

    fn read_stored<'a>(
        &'a self,
        _: &'a RemoteSources,
        _: Range<u64>,
    ) -> BoxFuture<'a, Result<Bytes, StoreError>> {
        Box::pin(async { Err(StoreError::Elsewhere) })
    }

    fn open_plain<'a>(
        &'a self,
        sources: &'a RemoteSources,
        version: &'a TakenVersion,
        range: Range<u64>,
    ) -> Option<BoxFuture<'a, Result<ObjectStream, StoreError>>> {
        Some(Box::pin(async move {
            let sites = sources.other_sites()?;
            sites.read(version.clone(), range).await
        }))
    }

    fn open_bodies<'a>(
        &'a self,
        sources: &'a RemoteSources,
        version: &'a TakenVersion,
        after: u16,
        start: u64,
    ) -> BoxFuture<'a, Result<(Vec<SentBody>, ObjectStream), StoreError>> {
        Box::pin(async move {
            let sites = sources.other_sites()?;
            sites.read_stored(version.clone(), after, start).await
        })
    }
}

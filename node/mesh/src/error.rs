//! The errors of calls, streams, identities and of starting the mesh.

use std::io;
use std::net::SocketAddr;

use mucura_types::{NodeId, SiteId};

use crate::service::Refusal;

/// Why a call or a stream failed. Callers rely on the difference between "not
/// carried out" and "outcome unknown".
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallError {
    /// There was no connection to the node, and none could be made in time. The
    /// request was not sent, so it was not carried out.
    #[error("the node is unreachable: {reason}")]
    Unreachable {
        /// Why there was no connection.
        reason: String,
    },
    /// The deadline passed, or the stream made no progress for too long.
    /// Whether the request was carried out is unknown.
    #[error("the request timed out; the outcome is unknown")]
    Timeout,
    /// The peer refused the request, and would refuse it again.
    #[error("refused: {0}")]
    Refused(#[from] Refused),
    /// The message is larger than this node or the peer accepts.
    #[error("the message is too large")]
    TooLarge,
    /// Too many calls are in progress with this peer, or it is still starting.
    /// The request was not carried out; it may be tried again, later or on
    /// another node.
    #[error("the peer is busy or still starting")]
    Busy,
    /// The connection or the stream broke. Whether the request was carried out
    /// is unknown.
    #[error("the connection was lost; the outcome is unknown")]
    PeerClosed,
}

/// Why a peer refuses connections of this node, or one of its requests.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refused {
    /// One side did not accept the other's certificate: it is of another CA or
    /// names another node, or it has expired and the node is not known by its key.
    #[error("certificate not accepted: {reason}")]
    Certificate { reason: String },
    #[error("the node belongs to another site")]
    WrongSite,
    #[error("the node is not the one that its certificate names")]
    WrongNode,
    /// Another node of the same linked site has that address, as after a rebuild of its metadata.
    #[error("node {by} of that site has this address now")]
    Replaced { by: NodeId },
    /// The node has another metadata store than before: it was wiped.
    #[error("the node is registered with another metadata store")]
    WrongStore,
    /// Another machine poses as the node, or its key was replaced by hand.
    #[error("the node is registered with another key")]
    WrongKey,
    #[error("the node was removed from the site")]
    Removed,
    #[error("the site has no such node")]
    Unknown,
    #[error("no protocol version in common")]
    Version,
    /// The service has no method of this number.
    #[error("no such method")]
    UnknownMethod,
    /// The message could not be decoded.
    #[error("the message could not be decoded")]
    Malformed,
    /// The service failed, for the reason given.
    #[error("{0}")]
    Failed(String),
}

impl From<Refusal> for CallError {
    fn from(refusal: Refusal) -> Self {
        match refusal {
            Refusal::Busy | Refusal::Starting => Self::Busy,
            Refusal::TooLarge => Self::TooLarge,
            Refusal::TimedOut => Self::Timeout,
            Refusal::UnknownMethod => Self::Refused(Refused::UnknownMethod),
            Refusal::Malformed => Self::Refused(Refused::Malformed),
            Refusal::Failed(reason) => Self::Refused(Refused::Failed(reason)),
        }
    }
}

/// What is wrong with a certificate, a key or a join token.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The text is not a certificate, key, signing request or token.
    #[error("read {what}: {reason}")]
    Malformed {
        /// What the text should have been.
        what: &'static str,
        reason: String,
    },
    /// The certificate is valid but names another node.
    #[error("the certificate belongs to node {node} of site {site}")]
    OtherNode { site: SiteId, node: NodeId },
    /// The certificate or token has expired.
    #[error("it has expired")]
    Expired,
    /// The token was not made with the secret of this site, or it was altered.
    #[error("it was not created by this site, or was altered")]
    Forged,
    /// A key or a signature could not be made.
    #[error("{what}: {reason}")]
    Crypto { what: &'static str, reason: String },
}

/// Why the mesh could not start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The certificate or key of the node is not usable.
    #[error("node identity: {0}")]
    Identity(#[from] IdentityError),
    /// The UDP port could not be bound.
    #[error("bind UDP {addr}: {source}")]
    Socket { addr: SocketAddr, source: io::Error },
    #[error("bind TCP {addr} for shards: {source}")]
    TcpSocket { addr: SocketAddr, source: io::Error },
    /// A configured limit is out of bounds.
    #[error("mesh limits: {0}")]
    Limits(&'static str),
    /// The operating system gave no random bytes.
    #[error("generate random bytes: {0}")]
    Entropy(io::Error),
}

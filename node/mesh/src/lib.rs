//! Connects the nodes of a site: a QUIC endpoint with mutual TLS, calls with
//! deadlines, and bulk streams.
//!
//! [`Mesh`] owns one UDP port, on which it listens and from which it dials. To
//! each peer it has one *control* connection for calls and a few *bulk*
//! connections, so that large transfers never delay a heartbeat. The node that
//! dialled a connection makes the calls on it, and the other one serves them;
//! two nodes that call each other have connections in both directions.
//! With [`BulkTransport::Tcp`], bulk streams within a site use TLS on TCP instead.
//! [`identity`] holds the site's CA and the certificates of nodes;
//! [`JoinToken`] and [`join`] admit a machine that has no certificate yet. The
//! formats are in `docs/formats/mesh.md`.
//!
//! Invariants:
//! - A peer is only served, and only believed, if the site's CA signed its
//!   certificate for the very node that it claims to be, and the address book
//!   has the node with this key. The dates of the certificate then do not count.
//! - Every wait ends: calls at their deadline, streams at theirs or when they
//!   make no progress, connections when nothing arrives. Every queue is
//!   bounded, and what exceeds the bound is answered [`CallError::Busy`].
//! - After [`CallError::Unreachable`] and [`CallError::Busy`] the request was
//!   not carried out. After [`CallError::Timeout`] and
//!   [`CallError::PeerClosed`] this is unknown.
//! - No other crate names quinn.
//!
//! This crate does not know what a message means: methods are numbers and
//! payloads are bytes. It reads no files: keys are passed in and out as text.

mod admission;
mod authorities;
mod batching;
mod book;
mod bulk;
mod call;
mod codes;
mod config;
mod congestion;
mod connections;
mod dial;
mod endpoint;
mod error;
mod frame;
mod hello;
pub mod identity;
mod join;
mod join_token;
mod link;
mod mesh;
mod notices;
mod places;
mod resolver;
mod route;
mod serve;
mod service;
mod shared;
mod socket;
mod steering;
mod stream;
mod tcp;
#[cfg(test)]
mod tests;
mod tls;
mod trace;
mod undated;

pub use book::{PeerInfo, Strangers};
pub use bulk::{BulkRecv, BulkSend};
pub use config::{BulkTransport, JUMBO_FRAME_MTU, Limits, MTU_MAX, MeshConfig, URGENT_METHODS};
pub use connections::PeerState;
pub use error::{CallError, IdentityError, Refused, StartError};
pub use identity::NodeIdentity;
pub use join::join;
pub use join_token::JoinToken;
pub use mesh::Mesh;
pub use mucura_runtime::BoxFuture;
pub use route::{header_bytes, route_mtu};
pub use service::{JoinHandler, Refusal, Service};
pub use socket::{SocketFactory, datagrams};
pub use tcp::TcpStatus;
pub use trace::{current_trace, with_trace};

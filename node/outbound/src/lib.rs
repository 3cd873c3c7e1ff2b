//! Opens TCP connections to the host of a URL, directly or through the proxy that `HTTPS_PROXY` names.
//!
//! Invariant: TLS runs from end to end, so a proxy learns only the host and the port.

mod connector;

pub use connector::{Connector, Route};

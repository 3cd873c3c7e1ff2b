//! The HTTP connections of a node: the server behind its endpoints, and the clients that call webhooks,
//! identity providers, the mail server and the other ends of third-party copies.
//!
//! This is the part of the program `mucura` that runs for every request or event. It is a crate of its own
//! because `mucura-server` is compiled without optimisation. Its name begins with that crate's name, so a log
//! filter for `mucura_server` covers both.
//!
//! Invariant: the crate reads no settings. The caller passes in listeners, routers, certificates and limits.

mod client;
mod client_certificates;
mod connections;
mod crypto_provider;
mod gate;
mod handshake;
mod linger;
mod mail;
pub mod notify;
mod proxies;
mod response_body;
mod server;
mod transfer_client;
mod wire;

pub use client::WebClient;
pub use client_certificates::asking_for_certificates;
pub use crypto_provider::crypto_provider;
pub use gate::Gate;
pub use handshake::Tls;
pub use mail::{SmtpMailer, SmtpSecurity, SmtpSettings};
pub use proxies::TrustedProxies;
pub use server::HttpServer;
pub use transfer_client::TransferClient;

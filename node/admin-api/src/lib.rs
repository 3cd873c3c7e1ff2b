//! The admin API as types. Each call has one type for its request and one for its answer; the node
//! that answers it, and every program that makes it, compile the same two types.
//!
//! A call is declared in [`calls`]: its name, HTTP method, fields, meaning and an example. The router
//! of the node, the client and the OpenAPI document are made from that declaration.
//!
//! Invariant: this crate knows neither the store nor the metadata. It reads no clock: whoever makes a
//! [`Client`] gives it one.

mod any_certificate;
mod call;
pub mod calls;
mod client;
mod connection;
mod description;
mod download;
#[cfg(any(test, feature = "fake-node"))]
pub mod fake_node;
mod health;
mod openapi;
mod proof;
mod refusal;
pub mod self_service;
pub mod settings_file;
mod site_summary;

pub use call::{Call, Declaration, PATH_PREFIX, Role, SIGNED_FOR};
pub use client::{Client, ClientError, is_ready};
pub use description::DescribedObject;
pub use download::{CopyDownload, DownloadError};
pub use health::{Liveness, Readiness};
pub use openapi::{
    OPENAPI_PATH, openapi_document, openapi_text, self_service_openapi_document, self_service_openapi_text,
};
pub use proof::NodeProof;
pub use refusal::{ErrorCode, Refusal};

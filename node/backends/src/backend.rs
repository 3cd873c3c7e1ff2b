//! The interface of a back end.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use mucura_runtime::BoxFuture;
use mucura_types::Endpoint;

/// Stores blobs under names such as `folder/folder/name`, which have only letters, digits and `- _ .`.
///
/// A blob is never overwritten with other bytes, so a back end may be eventually consistent.
/// [`crate::check_conformance`] tests an implementation.
pub trait Backend: Send + Sync {
    /// Stores a blob, which is durable when this returns. No reader ever sees a part of it under its name.
    fn put<'a>(&'a self, name: &'a str, pieces: Vec<Bytes>) -> BoxFuture<'a, Result<(), BackendError>>;

    /// Reads a range that is not empty. The result is shorter if the blob ends before the range does.
    fn get<'a>(&'a self, name: &'a str, range: Range<u64>) -> BoxFuture<'a, Result<Bytes, BackendError>>;

    /// Deletes a blob. It is no error if there is none.
    fn delete<'a>(&'a self, name: &'a str) -> BoxFuture<'a, Result<(), BackendError>>;

    /// Lists about `max` of the blobs in a folder that has no subfolders, in order, beginning after the name `after`.
    fn list<'a>(
        &'a self,
        folder: &'a str,
        after: Option<&'a str>,
        max: usize,
    ) -> BoxFuture<'a, Result<NamePage, BackendError>>;

    /// Fails if the place does not exist, and with [`BackendError::Unsuitable`] if its settings would delete the blobs below
    /// `folder`, or keep deleted ones.
    fn check_suitable<'a>(&'a self, folder: &'a str) -> BoxFuture<'a, Result<(), BackendError>>;
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NamePage {
    /// Whole names, with their folder.
    pub names: Vec<String>,
    pub has_more: bool,
}

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum BackendError {
    /// The back end works, and says that it has no such blob.
    #[error("the blob does not exist")]
    NotFound,
    /// The request was not sent, so this says nothing about the blob.
    #[error("too many requests are in progress")]
    Busy,
    /// The back end works, but a setting of it is harmful.
    #[error("{reason}")]
    Unsuitable { reason: String },
    /// The text is for operators, and contains no secret.
    #[error("{reason}")]
    Failed { reason: String },
}

impl BackendError {
    pub fn failed(reason: impl std::fmt::Display) -> Self {
        Self::Failed { reason: reason.to_string() }
    }

    pub fn unsuitable(reason: impl std::fmt::Display) -> Self {
        Self::Unsuitable { reason: reason.to_string() }
    }
}

/// Makes the drivers of back ends. The simulation has its own.
pub trait Connector: Send + Sync {
    /// Fails only if the endpoint is invalid: nothing is contacted yet.
    fn connect(&self, endpoint: &Endpoint, secret: &str) -> Result<Arc<dyn Backend>, BackendError>;
}

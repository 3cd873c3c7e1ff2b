//! The bodies of requests: streams of an upload, forms, and documents read whole.

pub(crate) mod document;
pub(crate) mod form_file;
pub(crate) mod payload;
pub mod upload_body;
